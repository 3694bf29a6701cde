"""The program's sentences, and the modules that speak only to operators."""

import re
from functools import cache

from tools import texts

OF_OPERATORS = re.compile(
    "cli/commands/(agency/(agency|agency_prompts|backup|forks|node|repair|restore(_check|_plans)?|roster)"
    "|agency/((card|repair|roster)_steps|repair_(dialogue|outcome|text)|source_text)"
    "|auditor/(export|fork_text|verify)|start/demo[a-z_]*)[.]py"
)
"""What these print stays English, beside their errors and help: no member of staff reads it."""


@cache
def sentences() -> set[str]:
    """Return all sentences that people read."""
    return {form for said in texts.said() for form in (said.text, said.plural) if form}
