// An error of the cryptography or the protocol. It has only a code, which frame.js puts into words.

/* exported Problem */

class Problem extends Error {
  constructor(code, details) {
    super(code);
    this.code = code;
    this.details = details || {};
  }
}
