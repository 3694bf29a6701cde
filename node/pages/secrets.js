// Reads and writes the secrets of slips and links: in addresses, as digits on paper, and sealed for a node to keep.

/* global hex, joined, unhex, utf8 -- bytes.js */
/* global sha256, sha512, sharedSecret -- keys.js */
/* global Problem -- problem.js */
/* global BASE_POINT, bigEndian, decode, encode, openSealed, seal, signingKey -- protocol.js */
/* exported PARTS_MAX, behindHash, groupsOf, isSameName, linkKey, nameHash, openPadded, sealPadded,
   secretIn */

const SEALED_ROOM = 974; // with two bytes of length and what HPKE adds, 1,024 bytes
const PARTS_MAX = 8;

// Returns the part of an address after the "#", even if a messaging app wrote "%23"; "" if there is none.
function behindHash(address) {
  return (/(?:#|%23)+\s*([\s\S]*)/.exec(address) || ["", ""])[1];
}

// Returns the first 32 hex digits behind the "#" as bytes, or null. What a messenger added after them is ignored.
function secretIn(address) {
  const found = /^[0-9a-f]{32}/i.exec(behindHash(address));
  return found && unhex(found[0]);
}

// Returns 16 bytes as people type them: 8 groups of 6 digits, each a number of 16 bits times 11.
function groupsOf(secret) {
  const groups = Array.from({length: 8}, (_, at) => String((secret[2 * at] * 256 + secret[2 * at + 1]) * 11));
  return groups.map((group) => "0".repeat(6 - group.length) + group);
}

async function linkKey(secret) {
  return signingKey(await sha256(joined(utf8("pledger/link/v1\0"), secret)));
}

// Returns the hash of the child's name that the school records. Comparing a name with it takes the secret.
async function nameHash(name, nameSecret) {
  return hex(await sha256(joined(utf8("pledger/name/v1\0"), encode([nameSecret, name]))));
}

// Returns whether two names have the same words. A club may write the surname last, and a school first.
function isSameName(name, other) {
  const words = (text) => text.toLowerCase().split(" ").sort().join(" ");
  return words(name) === words(other);
}

// Seals a value to a signing key, always in 1,024 bytes. `use` is "name" or "note".
async function sealPadded(use, key, value) {
  const plain = encode(value);
  if (plain.length > SEALED_ROOM) throw new Problem("too_long");
  const recipient = await sharedSecret((await sha512(key.seed)).slice(0, 32), BASE_POINT);
  return seal(use, recipient, joined(bigEndian(plain.length, 2), plain, new Uint8Array(SEALED_ROOM - plain.length)));
}

// Returns the list that `sealPadded` has sealed; an empty list for anything else.
async function openPadded(use, key, sealed) {
  const unpadded = (padded) => decode(padded.subarray(2, 2 + padded[0] * 256 + padded[1]));
  const isForged = (error) => error instanceof Problem && error.code === "strange"; // any other error is the browser's
  const value = await openSealed(use, key, sealed)
    .then(unpadded)
    .catch((error) => isForged(error) || Promise.reject(error));
  return Array.isArray(value) ? value : [];
}
