"""Verifies a dossier, a published folder or a node: python audit.py SOURCE INVITATION"""

import sys

import pledger

report = pledger.verify(sys.argv[1], sys.argv[2])
if report.input_kind != "ledger":  # the sender of a file chooses its kind
    sys.exit(f"this is not a whole ledger, but a single file: {report.input_kind}")
for log in report.logs:
    print(f"{log.origin}: {log.size} entries, {log.certified_size} certified")
for problem in report.problems:
    print(f"{problem.log}: {problem.code}: {problem.text} (cause: {problem.fault})")
print(*report.caveats, report.headline, sep="\n")
sys.exit(0 if report.verdict == "verified" else 1)
