// Reads the state of a record, as the node has found it (ledger/records/state.py). No script combines flags.
//
// Only the family gets a state. A record that a link shows has none, because nothing is in its way.

/* global titleOf -- words.js */
/* exported flagSentence, flagWord, hasFlag, isCurrent, may */

function hasFlag({flags = []}, flag) {
  return flags.includes(flag);
}

function may(record, use) {
  return !record.may || record.may.includes(use);
}

// Returns whether a record is its fact's newest version, and not withdrawn. It may be hidden or suspect.
function isCurrent(record) {
  return may(record, "withdraw");
}

function flagWord(flag) {
  return titleOf("flag", flag);
}

function flagSentence(flag) {
  return titleOf("flag_sentence", flag);
}
