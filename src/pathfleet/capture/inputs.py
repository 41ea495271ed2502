"""The inputs of a capture: for each subject, the commands that print it and its files in support reports."""

from __future__ import annotations

import re
from typing import Final

#: A subject of this form and a path is the text of that file, in the output of the script too.
FILE: Final = "file "
#: The files of multipath that sos, supportconfig and pvereport copy. `bindings` and `prkeys` are never read.
FILES: Final = r"etc/multipath\.conf|etc/multipath/wwids|etc/multipath/conf\.d/[^/\s]+\.conf"

#: The rest of a command without a pipe, and without a second command.
_OPTIONS: Final = r"(?: [^;&|]*)?"
#: sos names a file after its command, with dots for slashes.
_COMMANDS: Final = {
    "maps": r"multipath (?:-v ?[0-9] )?-ll?\b.*|multipathd .*(?:topology|json|(?:show|list) (?:paths|maps)).*",
    "config": r"multipathd .*show config.*",
    "files": r"multipath -[tT]",
    "dmsetup": r"dmsetup status(?: --target.*)?",
    "nvme": r"nvme list-subsys(?! -v$).*",
    "sessions": r"iscsiadm -m session -P ?[123]",
    "addresses": r"ip (?:-\w+ )*a(?:ddr(?:ess)?)?(?: show)?",
    "disks": r"ls (?:-\S+ )+.sys.block.?",
    "links": r"ls (?:-\S+ )+.dev(?:.disk.?(?:by-(?:[*p]\S*|id.?))?)?",
    "classes": r"(?:udevadm info -a .sys.class.|systool (?:-v )?-v?c )fc.(?:host|remote.ports).*",
    "pvs": r"pvs(?: -a(?: [^;&|]*)?)?",
    "lsblk": rf"lsblk(?! -[tDf]\b){_OPTIONS}",
    "mounted": r"mount(?: -l)?|findmnt(?: --ascii)?",
    "hostname": r"hostname|uname -[an]",
    "date": r"date(?: -R| -u| --utc)?",
}
_COMMAND: Final = re.compile(
    r"(?:sudo )?(?:/\S*/)?(?:" + "|".join(f"(?P<{subject}>{form})" for subject, form in _COMMANDS.items()) + ")"
)


def subject_of(command: str) -> str | None:
    """Return what the output of a command is about, None if nothing reads it."""
    found = _COMMAND.fullmatch(" ".join(command[:200].split()))
    return found.lastgroup if found else None


def subject_of_file(path: str) -> str | None:
    """Return the subject of the file with this absolute path, None if nothing reads it."""
    path = path.strip()
    return FILE + path if re.fullmatch(f"/(?:{FILES})", path) else None
