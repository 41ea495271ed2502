"""Runs a command in a second process, so that it can exit while pmxcfs hangs.

A thread that waits for a file of a hung pmxcfs cannot be stopped, not even by SIGKILL, and its process cannot exit.
"""

from __future__ import annotations

import os
import signal
import sys
from contextlib import suppress
from types import FrameType

_PR_SET_PDEATHSIG = 1
_HANDED_ON = (signal.SIGTERM, signal.SIGHUP)

_told: int | None = None


def begin() -> None:
    """Continue in a new process. The first one waits for `end` there, and exits with its status."""
    global _told  # noqa: PLW0603 - a process exits once
    reading, writing = os.pipe()
    mask = signal.pthread_sigmask(signal.SIG_BLOCK, _HANDED_ON)  # until the first process can hand them on
    if child := os.fork():
        os.close(writing)
        os._exit(_status(child, reading))
    signal.pthread_sigmask(signal.SIG_SETMASK, mask)
    import ctypes  # noqa: PLC0415 - most commands do not need it

    os.close(reading)
    ctypes.CDLL(None).prctl(_PR_SET_PDEATHSIG, signal.SIGKILL)
    _told = writing


def end(status: int) -> None:
    """Let the first process exit, and close the output for its readers. Does nothing without `begin`."""
    if _told is None:
        return
    for output in (sys.stdout, sys.stderr):
        with suppress(OSError):  # the reader closed it
            output.flush()
    nowhere = os.open(os.devnull, os.O_RDWR)
    for stream in range(3):
        os.dup2(nowhere, stream)
    os.write(_told, bytes((status,)))


def _status(child: int, reading: int) -> int:
    def hand_on(number: int, _: FrameType | None) -> None:
        os.kill(child, number)

    signal.signal(signal.SIGINT, signal.SIG_IGN)  # the terminal sends it to both processes
    for number in _HANDED_ON:
        signal.signal(number, hand_on)
    signal.pthread_sigmask(signal.SIG_UNBLOCK, _HANDED_ON)
    if told := os.read(reading, 1):
        return told[0]
    status = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
    return status if status >= 0 else 128 - status
