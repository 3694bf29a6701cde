#!/bin/sh
# Fetches the receipt of an entry, and checks it without any code of pledger:
#     sh check_receipt.sh NODE_URL ENTRY_ID LOG_KEY
# Needs curl, and a verifier of C2SP tlog-proofs: pip install proofbundle
#
# The node serves LOG_KEY at /log/AGENCY/ERA/vkey. Fetch it once by a way that you trust, and keep it.
set -eu
work=$(mktemp -d)
trap 'rm -r "$work"' EXIT

curl --fail --silent --show-error "$1/v1/entries/$2" >"$work/receipt"

# The line "extra" of the receipt has the leaf: the entry as it stands in the log.
sed -n 's/^extra //p' "$work/receipt" | base64 -d >"$work/leaf"

# Proves that the log's key has signed a tree with this leaf.
proofbundle verify-proof "$work/receipt" --payload-file "$work/leaf" --log-vkey "$3"
echo "Not checked: that the leaf is the entry $2, its author's rights, cosignatures, forks and stolen keys."
echo "For these, use pledger verify."
