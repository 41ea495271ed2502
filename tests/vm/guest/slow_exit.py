"""`slow_exit.py COMMAND...` stops multipathd, and holds its process just before the end while the command runs."""

import ctypes
import os
import subprocess
import sys
from pathlib import Path

#: From linux/ptrace.h.
CONTINUE, DETACH, SEIZE, TRACE_EXIT, EVENT_EXIT = 7, 17, 0x4206, 0x40, 6


def ptrace(request: int, pid: int, data: int = 0) -> None:
    if ctypes.CDLL(None, use_errno=True).ptrace(request, pid, None, ctypes.c_void_p(data)):
        raise OSError(ctypes.get_errno(), "ptrace")


def main() -> None:
    pid = int(Path("/run/multipathd.pid").read_text())
    ptrace(SEIZE, pid, TRACE_EXIT)
    with subprocess.Popen(["systemctl", "stop", "multipathd.service"]):
        while (status := os.waitpid(pid, 0)[1]) >> 16 != EVENT_EXIT:
            ptrace(CONTINUE, pid, 0 if status >> 16 else os.WSTOPSIG(status))
        subprocess.run(sys.argv[1:], check=False)
        ptrace(DETACH, pid)


if __name__ == "__main__":
    main()
