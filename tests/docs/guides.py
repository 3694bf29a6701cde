"""Lists the users' guides, each of which has an English and a Russian half."""

from __future__ import annotations

import re

GUIDES = ("STAFF", "FAMILY", "LOST", "FEED", "OPERATOR", "ERAS", "POSTGRESQL")
WALK = re.compile("<!-- the walk begins.*?<!-- the walk ends -->", re.DOTALL)
"""A part of the guide for staff that a test follows step by step."""
