"""``python -m tests.adversary``: see `tests.adversary.command`."""

import sys

from tests import clock
from tests.adversary.command import main

if __name__ == "__main__":
    clock.start()
    sys.exit(main(sys.argv[1:]))
