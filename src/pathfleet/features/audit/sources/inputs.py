"""The inputs of a capture: for each subject, the commands that print it and its files in support reports."""

from __future__ import annotations

import re
from typing import Final

from pathfleet.features.audit.maps import subsystems, topology

#: A subject of this form and a path is the text of that file, in the output of the script too.
FILE: Final = "file "
#: The files of multipath that sos, supportconfig and pvereport copy. `bindings` and `prkeys` are never read.
FILES: Final = r"etc/multipath\.conf|etc/multipath/wwids|etc/multipath/conf\.d/[^/\s]+\.conf"

#: The same for the files that decide about the next boot, which can have secrets.
BOOT: Final = "boot "
BOOT_FILES: Final = (
    r"etc/(?:fstab|crypttab|pve/storage\.cfg|default/grub|kernel/cmdline|iscsi/iscsi\.initramfs)|proc/cmdline"
    r"|etc/iscsi/initiatorname\.iscsi"
    r"|etc/nvme/(?:discovery\.conf|config\.json|hostnqn|nvme-fabrics\.conf(?:\.d/[^/\s]+)?)"
    r"|etc/(?:rc\.local|rc\.d/rc\.local|init\.d/boot\.local|crontab|network/interfaces|default/open-iscsi)"
    r"|etc/(?:cron\.d|network/interfaces\.d|libvirt/storage/autostart)/[^/\s]+|var/spool/cron/(?:crontabs/|tabs/)?root"
    r"|(?:etc|lib|usr/lib)/systemd/system/[^/\s]+\.(?:service|socket|target)"
)

#: The directory of a tree with the timeout of each SCSI address, because a report does not name its disk there.
TIMEOUTS: Final = "timeouts"

#: The rest of a command without a pipe, and without a second command.
_OPTIONS: Final = r"(?: [^;&|]*)?"
#: sos names a file after its command, with dots for slashes.
_COMMANDS: Final = {
    "maps": r"multipath(?: -v ?[0-9])? ?-ll?(?:v[0-9])?\b.*"
    r"|multipathd .*(?:topology|json|(?:show|list) (?:paths|maps)).*",
    "config": r"multipathd .*show config.*",
    "files": r"multipath -[tT]",
    "dmsetup": r"dmsetup status(?: --target.*)?",
    "nvme": r"nvme list-subsys(?! -v$).*",
    "namespaces": r"nvme list",
    "sessions": r"iscsiadm -m session -P ?[123]",
    "records": r"iscsiadm -m node (?:--op[= ]show|-T \S+)",
    "firmware": r"iscsiadm -m fw|nvme show-nbft -o json",
    "units": r"systemctl (?:--no-pager )?list-unit-files",
    "sysctl": r"sysctl -a",
    "module": r"modinfo scsi_mod",
    "addresses": r"ip (?:-\w+ )*a(?:ddr(?:ess)?)?(?: show)?",
    "disks": r"ls (?:-\S+ )+.sys.block.?",
    "links": r"ls (?:-\S+ )+.dev(?:.disk.?(?:by-(?:[*p]\S*|id.?))?)?",
    "classes": r"(?:udevadm info -a .sys.class.|systool (?:-v )?-v?c )fc.(?:host|remote.ports).*",
    "pvs": r"pvs(?: -a(?: [^;&|]*)?)?",
    "lsblk": rf"lsblk(?! -[tDf]\b){_OPTIONS}",
    "zpool": r"zpool status(?: -[LPvp]+)*(?: \w[\w.:-]*)?",
    "guids": r"zpool get all [^;&|]+",
    "mounted": r"mount(?: -l)?|findmnt(?: --ascii)?",
    "hostname": r"hostname|uname -[an]",
    "uptime": r"uptime",
    "date": r"date(?: -R| -u| --utc)?",
}
_COMMAND: Final = re.compile(
    r"(?:sudo )?(?:/\S*/)?(?:" + "|".join(f"(?P<{subject}>{form})" for subject, form in _COMMANDS.items()) + ")"
)
_LUNS: Final = re.compile(
    r'hwhandler=|"(?:major_version|maps?|dm_st|Subsystems)" ?:|nvme-subsys[0-9]++ - |#pathfleet (?:script|read)'
)


def shows_luns(text: str) -> bool:
    """Return whether a text has a listing of maps or NVMe subsystems, a part of one, or the output of the script."""
    return bool(text.strip() and (_LUNS.search(text) or subsystems.START.search(text) or topology.is_listing(text)))


def subject_of(command: str) -> str | None:
    """Return what the output of a command is about, None if nothing reads it."""
    found = _COMMAND.fullmatch(" ".join(command[:200].split()))
    return found.lastgroup if found else None


def subject_of_file(path: str) -> str | None:
    """Return the subject of the file with this absolute path, None if nothing reads it."""
    path = path.strip()
    if path == "/proc/stat":
        return "uptime"
    if path == "/proc/diskstats":
        return "diskstats"
    if re.fullmatch(f"/(?:{BOOT_FILES})", name := path.removesuffix(" - File not found")):
        return BOOT + name if name == path or name.startswith("/etc/nvme/") else None
    return FILE + path if re.fullmatch(f"/(?:{FILES})", path) else None
