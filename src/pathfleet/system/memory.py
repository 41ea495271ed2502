"""Keep the memory of a long-running process small."""

from __future__ import annotations

import ctypes

#: From glibc's malloc.h.
_M_TRIM_THRESHOLD, _M_MMAP_THRESHOLD, _M_ARENA_MAX = -1, -3, -8
_LARGE_BYTES = 1 << 20


def return_when_freed() -> None:
    """Make the C library return freed memory to the kernel. Call this before any thread starts.

    By default, glibc keeps some for each thread, and twice the size of multipathd's reply (mallopt(3)).
    """
    if mallopt := getattr(ctypes.CDLL(None), "mallopt", None):
        mallopt(_M_TRIM_THRESHOLD, _LARGE_BYTES)
        mallopt(_M_MMAP_THRESHOLD, _LARGE_BYTES)
        mallopt(_M_ARENA_MAX, 1)
