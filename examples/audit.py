"""Verifies a dossier, a published folder or a node: python audit.py SOURCE LEDGER_ID"""

import sys

import pledger

report = pledger.verify(sys.argv[1], ledger_id=sys.argv[2])
for log in report.logs:
    print(f"{log.origin}: {log.size} entries, {log.certified_size} certified")
for problem in report.problems:
    print(f"{problem.log}: {problem.code}: {problem.text} (cause: {problem.fault})")
print(report.verdict)
sys.exit(0 if report.verdict == "verified" else 1)
