"""The entries of `journalctl -o json`. Only fields that journald sets decide whose message an entry is."""

from __future__ import annotations

from typing import Final

import msgspec
from msgspec import Struct, field
from msgspec.structs import replace

from pathfleet.core.logs.reader import Message, Source
from pathfleet.core.wire.wire import Bytes

#: At boot, iscsiadm runs in one of the last two.
UNITS: Final = ("multipathd.service", "iscsid.service", "open-iscsi.service", "iscsi.service")
_STEP_MICROSECONDS: Final = 1_000_000
_LAST_TIME: Final = (1 << 36) - 1


class Entry(Struct, frozen=True, gc=False):
    """One entry. Its `text` is a list of bytes if it is not printable, and null if it is very long."""

    microseconds: Bytes = field(name="__REALTIME_TIMESTAMP")
    text: str | list[int] | None = field(default=None, name="MESSAGE")
    cursor: str = field(default="", name="__CURSOR")
    boot: str = field(default="", name="_BOOT_ID")
    host: str = field(default="", name="_HOSTNAME")
    transport: str = field(default="", name="_TRANSPORT")
    unit: str = field(default="", name="_SYSTEMD_UNIT")
    uptime_microseconds: Bytes | None = field(default=None, name="__MONOTONIC_TIMESTAMP")

    def by_clock(self, booted: float) -> Entry:
        """Return it with the time of a clock that may have been set since. By that clock, the boot was at `booted`."""
        if self.uptime_microseconds is None:
            return self
        microseconds = max(int(booted * 1_000_000) + self.uptime_microseconds, 0)
        is_stepped = abs(microseconds - self.microseconds) > _STEP_MICROSECONDS
        return replace(self, microseconds=microseconds) if is_stepped else self

    @property
    def message(self) -> Message:
        """Its message. The text is empty unless the kernel or a storage daemon wrote it."""
        source: Source = "kernel" if self.transport == "kernel" else "daemon"
        is_trusted = source == "kernel" or self.unit in UNITS
        text = self.text if is_trusted and isinstance(self.text, str) else ""
        return Message(text, source, min(self.microseconds // 1_000_000, _LAST_TIME), self.host, self.boot)


_decoder = msgspec.json.Decoder(Entry, strict=False)


def entry_of(line: bytes | str) -> Entry | None:
    """Return the entry in a line, None if it has none."""
    try:
        return _decoder.decode(line)
    except (msgspec.DecodeError, UnicodeError, RecursionError):
        return None
