"""``python -m tests.forger``: see `tests.forger.command`."""

import sys

from tests import clock
from tests.forger.command import main

if __name__ == "__main__":
    clock.start()
    sys.exit(main(sys.argv[1:]))
