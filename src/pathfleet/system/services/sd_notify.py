"""Report the state of a service to systemd: sd_notify(3), without its library.

Without systemd, or if it does not listen, nothing happens.
"""

from __future__ import annotations

import contextlib
import os
import socket
from collections.abc import Mapping
from typing import Self

_STATUS_LIMIT = 512


class Notifier:
    """systemd's socket at `address`, a path or `@name` in the abstract namespace. None: no systemd.

    systemd restarts the service if `watchdog()` is not called for `watchdog_seconds`, so call it at least twice as
    often.
    """

    def __init__(self, address: str | None, *, watchdog_seconds: float | None = None) -> None:
        self._address = f"\0{address[1:]}" if address and address.startswith("@") else address
        self.watchdog_seconds = watchdog_seconds

    @classmethod
    def from_environment(cls, environment: Mapping[str, str]) -> Self:
        """Return the notifier for NOTIFY_SOCKET, WATCHDOG_USEC and WATCHDOG_PID."""
        return cls(environment.get("NOTIFY_SOCKET"), watchdog_seconds=_watchdog_seconds(environment))

    def ready(self) -> None:
        """Report that the service runs."""
        self._send("READY=1")

    def stopping(self) -> None:
        """Report that the service stops."""
        self._send("STOPPING=1")

    def status(self, text: str) -> None:
        """Set the status line in `systemctl status`."""
        self._send(f"STATUS={' '.join(text.split())[:_STATUS_LIMIT]}")

    def watchdog(self) -> None:
        """Report that the service makes progress."""
        self._send("WATCHDOG=1")

    def _send(self, message: str) -> None:
        if not self._address:
            return
        # ValueError: an invalid address
        with (
            contextlib.suppress(OSError, ValueError),
            socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK | socket.SOCK_CLOEXEC) as sender,
        ):
            sender.sendto(message.encode(errors="replace"), self._address)


def _watchdog_seconds(environment: Mapping[str, str]) -> float | None:
    # sd_watchdog_enabled(3): with another process's WATCHDOG_PID, the variables are inherited
    if environment.get("WATCHDOG_PID", str(os.getpid())) != str(os.getpid()):
        return None
    try:
        microseconds = int(environment.get("WATCHDOG_USEC", ""))
    except ValueError:
        return None
    return microseconds / 1e6 if microseconds > 0 else None
