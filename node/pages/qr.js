// The QR code of an address (ISO/IEC 18004), for the camera of a phone. The page draws it, because the address has a secret
// that no node may see. The level is always M, and the mask the first.

/* global utf8 -- bytes.js */
/* exported qrCodePicture */

// The smallest version is enough for most addresses. The largest has room for 251 bytes: a card's address has at most 200.
// `versionBits` is the version's number with its check bits, and `check` the number of check bytes of each block.
const VERSIONS = [
  {number: 6, data: 108, blocks: 4, check: 16, centres: [6, 34]},
  {number: 7, data: 124, blocks: 4, check: 18, centres: [6, 22, 38], versionBits: 0x7c94},
  {number: 8, data: 154, blocks: 4, check: 22, centres: [6, 24, 42], versionBits: 0x85bc},
  {number: 9, data: 182, blocks: 5, check: 22, centres: [6, 26, 46], versionBits: 0x9a99},
  {number: 10, data: 216, blocks: 5, check: 26, centres: [6, 28, 50], versionBits: 0xa4d3},
  {number: 11, data: 254, blocks: 5, check: 30, centres: [6, 30, 54], versionBits: 0xbbf6}
];

// The powers of 2 in the field of the check bytes, twice over.
const POWERS = [1];
while (POWERS.length < 510) POWERS.push((POWERS[POWERS.length - 1] << 1) ^ (POWERS[POWERS.length - 1] > 127 ? 285 : 0));

function product(a, b) {
  return a && b ? POWERS[POWERS.indexOf(a) + POWERS.indexOf(b)] : 0;
}

// Reed-Solomon: the remainder of the data, as a polynomial, by the polynomial whose roots are the first `count` powers.
function checkBytes(data, count) {
  let divisor = [1];
  for (const root of POWERS.slice(0, count)) {
    divisor = divisor.concat(0).map((factor, at) => factor ^ product(divisor[at - 1], root));
  }
  return data.reduce(
    (rest, byte) => rest.slice(1).concat(0).map((one, at) => one ^ product(divisor[at + 1], byte ^ rest[0])),
    Array(count).fill(0)
  );
}

// Four bits for "bytes follow", their number, the bytes, and four bits for the end.
function segment(bytes, version) {
  const counted = (version.number < 10 ? [bytes.length] : [bytes.length >> 8, bytes.length & 255]).concat(bytes);
  return counted.concat(0).map((byte, at) => ((at ? counted[at - 1] & 15 : 4) << 4) | (byte >> 4));
}

// The filled data in blocks, of which the later ones may be a byte longer, and then their check bytes; each part interleaved.
function codeBytes(bytes, version) {
  const rest = segment(bytes, version);
  for (let fill = 0; rest.length < version.data; fill++) rest.push(fill % 2 ? 17 : 236);
  const blocks = Array.from({length: version.blocks}, (_, at) => rest.splice(0, Math.floor(rest.length / (version.blocks - at))));
  const woven = (parts) => [].concat(...parts[parts.length - 1].map((_, at) => [].concat(...parts.map((part) => part.slice(at, at + 1)))));
  return woven(blocks).concat(woven(blocks.map((block) => checkBytes(block, version.check))));
}

// The module at a place that is the same in each code of a version; undefined where data goes.
function fixedModule(x, y, {number, centres, versionBits}) {
  const last = 16 + 4 * number;
  const ring = (left, top) => Math.max(Math.abs(x - left), Math.abs(y - top));
  const corner = Math.min(ring(3, 3), ring(last - 3, 3), ring(3, last - 3));
  if (corner < 5) return corner !== 2 && corner !== 4;
  if (x === 6 || y === 6) return (x + y) % 2 === 0;
  const [left, top] = [x, y].map((place) => centres.find((centre) => Math.abs(place - centre) < 3));
  const isAtCorner = Math.min(left, top) === 6 && [6, last - 6].includes(Math.max(left, top));
  if (left && top && !isAtCorner) return ring(left, top) !== 1;
  const near = Math.min(x, y);
  const far = Math.max(x, y) - (last - 10);
  if (versionBits && near < 6 && far >= 0) return ((versionBits >> (3 * near + far)) & 1) === 1;
  return formatModule(x, y, last);
}

// The module at a place of the format information; undefined elsewhere.
function formatModule(x, y, last) {
  if (x === 8 && y === last - 7) return true;
  const format = (bit) => ((0x5412 >> bit) & 1) === 1; // level and mask, written twice
  if (x === 8 && y < 9) return format(y - (y > 6));
  if (x === 8 && y > last - 7) return format(y - last + 14);
  if (y === 8 && x < 8) return format(14 - x + (x > 6));
  if (y === 8 && x > last - 8) return format(last - x);
  return undefined;
}

// Rows of true for black. Data goes up and down in columns of two, from the right.
function qrCode(text) {
  const plain = Array.from(utf8(text));
  const version = VERSIONS.find((one) => segment(plain, one).length <= one.data);
  if (!version) throw new RangeError("no QR code for " + plain.length + " bytes");
  const bytes = codeBytes(plain, version);
  const size = 17 + 4 * version.number;
  const rows = Array.from({length: size}, (_, y) => Array.from({length: size}, (_, x) => fixedModule(x, y, version)));
  let place = 0;
  for (let right = size - 1, isUp = true; right > 0; right -= right === 8 ? 3 : 2, isUp = !isUp) {
    for (let step = 0; step < size; step++) {
      const y = isUp ? size - 1 - step : step;
      for (const x of [right, right - 1]) {
        if (rows[y][x] !== undefined) continue;
        const bit = (bytes[place >> 3] >> (7 - (place & 7))) & 1;
        rows[y][x] = (bit === 1) !== ((x + y) % 2 === 0);
        place += 1;
      }
    }
  }
  return rows;
}

// Returns the QR code with its white border as a data: URL for an image.
function qrCodePicture(text) {
  const rows = qrCode(text);
  const lines = rows.map((row, y) => row.map((isBlack, x) => (isBlack ? "M" + x + " " + y + "h1v1h-1z" : "")).join(""));
  const side = rows.length + 8;
  const start = "<svg xmlns='http://www.w3.org/2000/svg' shape-rendering='crispEdges' viewBox='-4 -4 " + side + " " + side + "'>";
  const paths = "<path fill='white' d='M-4-4h99v99h-99z'/><path d='" + lines.join("") + "'/></svg>";
  return "data:image/svg+xml," + encodeURIComponent(start + paths);
}
