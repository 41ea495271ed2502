"""Keep a disk open and read it four times a second, even after errors: `python3 -m guest.reader DISK`.

Prints a line of JSON for each read that fails or takes more than a second.
"""

import mmap
import os
import sys
import time
from contextlib import suppress
from pathlib import Path

from .load import say


def main(disk):
    while not Path(disk).exists():
        time.sleep(0.5)
    descriptor, page = os.open(disk, os.O_RDONLY | os.O_DIRECT), mmap.mmap(-1, 4096)
    while True:
        began, failed = time.time(), True
        with suppress(OSError):
            failed = not os.preadv(descriptor, [page], 0)
        if failed or time.time() - began > 1:
            say(disk=disk, seconds=time.time() - began, failed=failed)
        time.sleep(1 if failed else 0.25)
        if failed:  # an NVMe namespace returns as a new disk
            with suppress(OSError):
                old, descriptor = descriptor, os.open(disk, os.O_RDONLY | os.O_DIRECT)
                os.close(old)


if __name__ == "__main__":
    main(*sys.argv[1:])
