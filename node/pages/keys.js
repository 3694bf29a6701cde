// Ed25519 (RFC 8032) and X25519 (RFC 7748), from the browser's Web Crypto. Only browsers that fail `hasCurve`, like those
// before 2025, load TweetNaCl from the node. Any other error of Web Crypto reaches the reader, without a fallback.

/* global TWEETNACL -- page.py */
/* global fromBase64url, joined, unhex, utf8 -- bytes.js */
/* global fetched -- network.js */
/* global Problem -- problem.js */
/* exported publicKeyOf, runScriptsWith, sha256, sha512, sharedSecret, signatureOf */

const curvesKnown = {};
let tweetNaCl = null;
let runScript = null;

// The page must say how it runs the text of TweetNaCl, once its hash is checked.
function runScriptsWith(run) {
  runScript = run;
}

async function publicKeyOf(seed) {
  if (!(await hasCurve("Ed25519"))) return (await loadedTweetNaCl()).sign.keyPair.fromSeed(seed).publicKey;
  const {x} = await crypto.subtle.exportKey("jwk", await browserKey("Ed25519", seed));
  return fromBase64url(x);
}

async function signatureOf({seed, publicKey}, message) {
  if (!(await hasCurve("Ed25519"))) return (await loadedTweetNaCl()).sign.detached(message, joined(seed, publicKey));
  return new Uint8Array(await crypto.subtle.sign("Ed25519", await browserKey("Ed25519", seed), message));
}

// The secret that two X25519 keys share, from the secret half of one and the public half of the other. With a public key of
// small order the secret is all zeros, which everybody knows.
async function sharedSecret(secret, publicKey) {
  if (publicKey.length !== 32) throw new Problem("strange");
  const shared = (await hasCurve("X25519"))
    ? await browserSharedSecret(secret, publicKey)
    : (await loadedTweetNaCl()).scalarMult(secret, publicKey);
  if (shared.every((byte) => byte === 0)) throw new Problem("strange");
  return shared;
}

async function browserSharedSecret(secret, publicKey) {
  const rule = {name: "X25519", public: await crypto.subtle.importKey("raw", publicKey, {name: "X25519"}, false, [])};
  const bits = await crypto.subtle.deriveBits(rule, await browserKey("X25519", secret), 256).catch((error) => {
    throw error.name === "OperationError" ? new Problem("strange") : error; // the result would be all zeros
  });
  return new Uint8Array(bits);
}

async function sha256(bytes) {
  return new Uint8Array(await crypto.subtle.digest("SHA-256", bytes));
}

async function sha512(...parts) {
  return new Uint8Array(await crypto.subtle.digest("SHA-512", joined(...parts)));
}

// A secret key in the form that browsers read: PKCS #8, as in RFC 8410.
function browserKey(name, secret) {
  const [identifier, use] = name === "Ed25519" ? ["70", "sign"] : ["6e", "deriveBits"];
  const start = unhex("302e020100300506032b65" + identifier + "04220420");
  return crypto.subtle.importKey("pkcs8", joined(start, secret), {name}, true, [use]);
}

// Whether Web Crypto can use a curve. The test uses a fixed key, so no data can affect the result. That key begins with
// a zero byte, because WebKit on Linux knows both curves, but refuses all such keys with a DataError.
async function hasCurve(name) {
  if (!(name in curvesKnown)) {
    try {
      await browserKey(name, new Uint8Array(32).fill(1, 1));
      curvesKnown[name] = true;
    } catch (error) {
      // Old versions of Firefox call an unknown name a syntax error.
      if (!["NotSupportedError", "SyntaxError", "DataError"].includes(error.name)) throw error;
      curvesKnown[name] = false;
    }
  }
  return curvesKnown[name];
}

async function loadedTweetNaCl() {
  if (!tweetNaCl) {
    if (location.protocol === "file:") throw new Problem("old_browser");
    const {response, body} = await fetched(TWEETNACL.path);
    if (!response.ok) throw new Problem(response.status === 404 ? "old_browser" : "strange");
    const text = new TextDecoder().decode(body);
    if ("sha256-" + btoa(String.fromCharCode(...(await sha256(utf8(text))))) !== TWEETNACL.hash) throw new Problem("strange");
    runScript(text);
    tweetNaCl = self.nacl;
  }
  return tweetNaCl;
}
