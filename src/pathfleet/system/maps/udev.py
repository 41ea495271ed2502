"""Read what udev has recorded about a block device. This starts no program, and sends nothing to the device."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Final

from pathfleet.system.maps.sysfs import Sysfs

#: A record has a line for each property. The audit's script joins these lines with spaces.
_PROPERTY: Final = re.compile(r"E:(?<!\SE:)([^=\s]+)=([^ \n]*(?: (?!E:)[^ \n]*)*)")
_INITIALIZED: Final = re.compile(rb"^I:(\d{1,20})\n", re.MULTILINE)
#: Sysfs reads no more of a file.
_CUT_BYTES: Final = 4096
#: The properties that libudev adds to those in its record of a disk.
_UNRECORDED: Final = (
    *("CURRENT_TAGS", "DEVLINKS", "DEVNAME", "DEVPATH", "DEVTYPE", "DISKSEQ"),
    *("MAJOR", "MINOR", "SUBSYSTEM", "TAGS", "USEC_INITIALIZED"),
)


def record(sysfs: Sysfs, directory: str) -> dict[str, str]:
    """Return the properties of the device in a directory such as `block/sda`. It has none if they are unknown."""
    content = _content(sysfs, directory)
    return dict(_PROPERTY.findall(content.decode(errors="replace"))) if len(content) < _CUT_BYTES else {}


def first_seen(sysfs: Sysfs, directory: str) -> float | None:
    """Return when udev first handled the device, in seconds since the boot. None if that is unknown."""
    microseconds = _INITIALIZED.search(_content(sysfs, directory))
    return int(microseconds[1]) / 1_000_000 if microseconds else None


def _content(sysfs: Sysfs, directory: str) -> bytes:
    return sysfs.content(f"../run/udev/data/b{sysfs.text(f'{directory}/dev')}") or b""


def names(properties: Mapping[str, str]) -> tuple[str, ...] | None:
    """Return the names that a blacklist meets in a record, in their order. None if they are unknown."""
    return tuple(sorted({*properties, *_UNRECORDED})) if properties else None
