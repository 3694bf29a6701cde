// Computes what a node computes too: canonical msgpack, keys and sealing. It uses no network, and draws nothing.

/* global hex, joined, utf8 -- bytes.js */
/* global publicKeyOf, sha256, sha512, sharedSecret -- keys.js */
/* global Problem -- problem.js */
/* exported BASE_POINT, DIGITS, bigEndian, decode, derived, drawDigits, encode, familyKey, luhn, numberOf, openSealed,
   random, seal, signingKey, slipKey */

// Canonical msgpack (ledger/codec.py): shortest forms, keys in order. All keys here are ASCII.
function encode(value) {
  if (typeof value === "number") return encodedNumber(value);
  if (value instanceof Uint8Array) return joined(head(value.length, [0xc4, 0xc5, 0xc6]), value);
  if (typeof value === "string") {
    const text = utf8(value);
    return joined(text.length < 32 ? [0xa0 | text.length] : head(text.length, [0xd9, 0xda, 0xdb]), text);
  }
  const keys = Array.isArray(value) ? null : Object.keys(value).sort();
  const items = keys ? keys.reduce((all, key) => all.concat(key, [value[key]]), []) : value;
  const size = keys ? keys.length : value.length;
  const start = size < 16 ? [(keys ? 0x80 : 0x90) | size] : head(size, keys ? [0, 0xde, 0xdf] : [0, 0xdc, 0xdd]);
  return joined(start, ...items.map(encode));
}

function encodedNumber(value) {
  if (value < 128) return Uint8Array.of(value);
  if (value < 2 ** 32) return head(value, [0xcc, 0xcd, 0xce]);
  return joined([0xcf], bigEndian(Math.floor(value / 2 ** 32), 4), bigEndian(value % 2 ** 32, 4));
}

// Returns a type byte from `firsts`, followed by `size` in one, two or four bytes, as few as the type allows.
function head(size, firsts) {
  if (firsts[0] && size < 256) return joined([firsts[0]], bigEndian(size, 1));
  if (size < 65536) return joined([firsts[1]], bigEndian(size, 2));
  return joined([firsts[2]], bigEndian(size, 4));
}

function bigEndian(value, size) {
  return Uint8Array.from({length: size}, (_, at) => Math.floor(value / 256 ** (size - 1 - at)) % 256);
}

function decode(bytes) {
  let at = 0;
  const take = (size) => {
    if (at + size > bytes.length) throw new Problem("strange");
    return bytes.subarray(at, (at += size));
  };
  const number = (size) => take(size).reduce((sum, one) => sum * 256 + one, 0);
  const text = (size) => new TextDecoder().decode(take(size));
  const list = (size) => Array.from({length: checked(size)}, () => value());
  const map = (size) => {
    const found = Object.create(null);
    for (let left = checked(size); left; left--) {
      const key = value();
      found[key] = value();
    }
    return found;
  };
  const checked = (size) => {
    if (size > bytes.length - at) throw new Problem("strange");
    return size;
  };
  const value = () => {
    const first = number(1);
    if (first < 0x80) return first;
    if (first < 0x90) return map(first & 15);
    if (first < 0xa0) return list(first & 15);
    if (first < 0xc0) return text(first & 31);
    if (first === 0xc0) return null;
    if (first >= 0xc4 && first <= 0xc6) return take(number(2 ** (first - 0xc4))).slice();
    if (first >= 0xcc && first <= 0xcf) return number(2 ** (first - 0xcc));
    if (first >= 0xd9 && first <= 0xdb) return text(number(2 ** (first - 0xd9)));
    if (first === 0xdc || first === 0xdd) return list(number(first === 0xdc ? 2 : 4));
    if (first === 0xde || first === 0xdf) return map(number(first === 0xde ? 2 : 4));
    throw new Problem("strange");
  };
  const whole = value();
  if (at !== bytes.length) throw new Problem("strange");
  return whole;
}

// Keys

const DIGITS = 16;

function random(size) {
  return crypto.getRandomValues(new Uint8Array(size));
}

async function signingKey(seed) {
  return {seed, publicKey: await publicKeyOf(seed)};
}

async function slipKey(seed) {
  return signingKey(await sha256(joined(utf8("pledger/slip/v1\0"), seed)));
}

async function derived(digits, ...salt) {
  const password = await crypto.subtle.importKey("raw", utf8(digits), "PBKDF2", false, ["deriveBits"]);
  const rule = {name: "PBKDF2", hash: "SHA-256", salt: joined(...salt), iterations: 100000};
  return new Uint8Array(await crypto.subtle.deriveBits(rule, password, 256));
}

async function familyKey(seed, digits) {
  return signingKey(await derived(digits, utf8("pledger/family/v1\0"), seed));
}

// The number of a key, as people read it.
async function numberOf(key) {
  return hex(await sha256(key.publicKey)).slice(0, 8);
}

function luhn(digits) {
  const sum = Array.from(digits)
    .reverse()
    .reduce((total, digit, place) => {
      const value = Number(digit) * ((place % 2) + 1);
      return total + (value > 9 ? value - 9 : value);
    }, 0);
  return sum % 10;
}

function drawDigits() {
  let drawn = "";
  while (drawn.length < DIGITS - 1) {
    const byte = random(1)[0];
    if (byte < 250) drawn += byte % 10; // 250 to 255 would make some digits likelier than others
  }
  return drawn + ((10 - luhn(drawn + "0")) % 10);
}

// Sealing: HPKE (RFC 9180), base mode, with X25519, HKDF-SHA256 and AES-128-GCM.
// Each `use` ("request", "answer", "name" or "note") has its own info, so its data opens for no other use.

const BASE_POINT = Uint8Array.of(9, ...new Uint8Array(31));
const KEM = "KEM\x00\x20";
const SUITE = "HPKE\x00\x20\x00\x01\x00\x01";

async function hmac(key, ...parts) {
  const rule = {name: "HMAC", hash: "SHA-256"};
  const imported = await crypto.subtle.importKey("raw", key, rule, false, ["sign"]);
  return new Uint8Array(await crypto.subtle.sign("HMAC", imported, joined(...parts)));
}

// LabeledExtract. Browsers take no empty key for HMAC: zeros are the same key.
function extracted(suite, salt, label, secret) {
  return hmac(salt || new Uint8Array(32), utf8("HPKE-v1" + suite + label), secret);
}

// LabeledExpand, up to 32 bytes.
async function expanded(suite, key, label, info, size) {
  return (await hmac(key, [0, size], utf8("HPKE-v1" + suite + label), info, [1])).slice(0, size);
}

// What AES-GCM needs, from the secret that sender and recipient share: sections 4.1 and 5.1.
async function messageKey(use, shared, sender, recipient) {
  const first = await extracted(KEM, null, "eae_prk", shared);
  const secret = await expanded(KEM, first, "shared_secret", joined(sender, recipient), 32);
  const id = await extracted(SUITE, null, "psk_id_hash", []);
  const info = await extracted(SUITE, null, "info_hash", utf8(`pledger/sealed/${use}/v1`));
  const context = joined([0], id, info);
  const last = await extracted(SUITE, secret, "secret", []);
  const key = await expanded(SUITE, last, "key", context, 16);
  return {
    rule: {name: "AES-GCM", iv: await expanded(SUITE, last, "base_nonce", context, 12)},
    key: await crypto.subtle.importKey("raw", key, "AES-GCM", false, ["encrypt", "decrypt"])
  };
}

async function seal(use, recipient, plain) {
  const secret = random(32);
  const sender = await sharedSecret(secret, BASE_POINT);
  const {rule, key} = await messageKey(use, await sharedSecret(secret, recipient), sender, recipient);
  return joined(sender, new Uint8Array(await crypto.subtle.encrypt(rule, key, plain)));
}

// Decrypts data that was sealed to the X25519 key derived from a signing key.
async function openSealed(use, {seed}, sealed) {
  const secret = (await sha512(seed)).slice(0, 32);
  const sender = sealed.slice(0, 32);
  const recipient = await sharedSecret(secret, BASE_POINT);
  const {rule, key} = await messageKey(use, await sharedSecret(secret, sender), sender, recipient);
  const opened = await crypto.subtle.decrypt(rule, key, sealed.slice(32)).catch((error) => {
    throw error.name === "OperationError" ? new Problem("strange") : error; // sealed to another key, or changed
  });
  return new Uint8Array(opened);
}
