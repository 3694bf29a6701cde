"""``python -m tests.drill``: see `tests.drill.command`."""

import sys

from tests.drill.command import main

if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
