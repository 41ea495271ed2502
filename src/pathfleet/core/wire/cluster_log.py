"""A line for the cluster log of Proxmox VE, which its web UI shows below each page."""

from __future__ import annotations

from typing import Literal

from msgspec import Struct


class LogLine(Struct, frozen=True):
    """A `text` without secrets, and its `priority` in the terms of syslog."""

    priority: Literal["error", "warning", "notice", "info"]
    text: str
