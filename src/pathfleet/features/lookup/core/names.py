"""Read a name as admins type it, or as they copy it from a log."""

from __future__ import annotations

import re
from collections.abc import Collection
from typing import Final

from msgspec import Struct

from pathfleet.core.text import typed_names
from pathfleet.errors import NotFound

#: A function of a card, or without the last number the whole card.
PCI_ADDRESS: Final = r"[0-9a-f]{4,5}:[0-9a-f]{2}:[0-9a-f]{2}(?:\.[0-7])?"
#: The kernel's names, each with its spelling in sysfs. If a line has several, the first pattern wins.
_KERNEL_NAMES: Final = (
    (r"(\d+:\d+:\d+:\d+)", r"\1"),
    (r"(sd[a-z]{1,3}\d*|nvme\d+(?:c\d+)?n\d+(?:p\d+)?)(?:-8)?", r"\1"),  # ext4 calls its journal DEVICE-8
    (r"(dm-\d+|md\d+(?:p\d+)?)(?:-8)?", r"\1"),
    (r"(rport-\d+:\d+-\d+|session\d+|host\d+|nvme\d+)", r"\1"),
    (r"connection(\d+):\d+", r"session\1"),
    (r"-[0-9a-f]{4}:(\d+)", r"host\1"),  # qla2xxx [PCI]-MESSAGE:HOST:
    (rf"({PCI_ADDRESS})", r"\1"),
    (r"([1-9]\d*:\d+)", r"\1"),
)
#: Admins choose the names of NICs and maps, so only their place in a line identifies them.
_NIC_IN_LINE: Final = (
    r"\(slave ([\w.-]+)\): ",
    rf"{PCI_ADDRESS} ([a-z][\w.-]*): ",
    r"NETDEV WATCHDOG: ([\w.-]+) \(",
    r"(?:^| )([a-z][\w.-]*):? (?:NIC Link is|Link is) (?:Up|Down)",
)
_MAP_IN_LINE: Final = re.compile(r"(?:multipathd(?:\[\d+\])?: |^(?!kernel:|iscsid:))([\w.-]+): \S+ \S")
_PUNCTUATION: Final = " \t\r\n[](),:;.'\"`"
_LOG_HOST: Final = re.compile(r"(?:^|\s)([A-Za-z][\w.-]*) (?:kernel|multipathd|iscsid)(?:\[\d+\])?: ")
#: A mistyped node must not lead to a device of another one.
_WITH_UNKNOWN_NODE: Final = re.compile(
    r"(?!I/O |dev |device |path |sd |scsi |nvme |lpfc |qla2xxx )[\w.-]+(?: \S+|/.*)"
)
_DIRECTORY: Final = re.compile(r"\A/(?:dev/(?:mapper/|block/|disk/by-id/dm-name-)?|sys/block/)")


class Name(Struct, frozen=True):
    """A name without punctuation and `/dev/`. `node`: the node that was given with it."""

    text: str
    node: str | None = None
    is_of_kernel: bool = False

    @property
    def device(self) -> str:
        """The name to look for on a node. LVM calls the device of `vg/my-lv` `vg-my--lv`."""
        if "/" not in self.text:
            return self.text
        return self.text.replace("-", "--").replace("/", "-")


def read_name(text: str, nodes: Collection[str], node: str | None = None) -> Name:
    """Return the name in `NAME`, `NODE/NAME` or a line of a log. Raises NotFound for an unknown node."""
    text = text.strip()
    prefixed = re.fullmatch(r"([^/: ]+)[/: ](.+)", text, re.DOTALL)
    if prefixed and typed_names.node(prefixed[1], nodes) in nodes:
        node, text = prefixed[1], prefixed[2]
    elif node is None and (host := _LOG_HOST.search(text)):
        node = host[1]
    if node is not None:
        node = typed_names.node(node, nodes)
        if node not in nodes:
            raise NotFound(f"no node {node[:127]!r} in this cluster{typed_names.hint(node, nodes)}")
    if device := kernel_name(text):
        return Name(device, node, is_of_kernel=True)
    if map_name := _MAP_IN_LINE.search(text):
        return Name(map_name[1], node)
    return Name(_bare(text), node)


def kernel_name(text: str) -> str | None:
    """Return the most exact name of a device in a word or a line, None if there is none."""
    if _WITH_UNKNOWN_NODE.fullmatch(text):
        return None
    for pattern in _NIC_IN_LINE:
        if nic := re.search(pattern, text, re.ASCII):
            return nic[1]
    words = [_bare(word) for word in re.split(r"[\s\[\](),=]+", text.lower())]
    for pattern, spelling in _KERNEL_NAMES:
        for word in reversed(words):  # "253:2: Failing path 8:32" is about the path
            if match := re.fullmatch(pattern, word, re.ASCII):
                return match.expand(spelling)
    return None


def _bare(text: str) -> str:
    return _DIRECTORY.sub("", text.strip(_PUNCTUATION))
