"""The installer's entry point. It must parse on any Python, because a cluster's default one is often very old."""

import sys

if sys.hexversion < 0x030C0000:
    sys.exit("Murmuration needs Python 3.12 or later, but this is Python " + sys.version.split()[0] + ".")

from install import main

sys.exit(main())
