"""``python -m tests.adversary``: see `tests.adversary.command`."""

import sys

from tests import clock
from tests.adversary.bounds import lowered
from tests.adversary.options import parse_options

if __name__ == "__main__":
    clock.start()
    options = parse_options(sys.argv[1:])
    with lowered(options.small):
        from tests.adversary.command import main
    sys.exit(main(options))
