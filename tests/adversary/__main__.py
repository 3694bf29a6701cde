"""``python -m tests.adversary``: see `tests.adversary.command`."""

import sys

from tests.adversary.command import main

if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
