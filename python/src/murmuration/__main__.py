"""The `murmur` command."""

import os
import signal
import subprocess
import sys

from ._core.node import command_of


def main() -> None:
    command = [*command_of("murmur.mjs"), *sys.argv[1:]]
    if sys.argv[1:2] == ["doctor"]:
        os.environ["MURMUR_PYTHON"] = sys.executable
    if os.name != "nt":
        os.execv(command[0], command)
    # Ctrl-C reaches the child too, which decides when to exit.
    signal.signal(signal.SIGINT, lambda *_: None)
    sys.exit(subprocess.call(command))


if __name__ == "__main__":
    main()
