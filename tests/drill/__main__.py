"""``python -m tests.drill``: see `tests.drill.command`."""

import sys

from tests import clock
from tests.drill.command import main

if __name__ == "__main__":
    clock.start()
    sys.exit(main(sys.argv[1:]))
