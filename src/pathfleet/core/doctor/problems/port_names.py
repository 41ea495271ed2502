"""Add the given names of target ports to evidence when it is shown.

Rules write only addresses, because an acknowledgment stores a checksum of the evidence and must survive a new name.
"""

from __future__ import annotations

import re
from collections import defaultdict
from typing import Final

from pathfleet.core.report.notes import Notes, labeled, port_name

_COMMAND_OR_WORD: Final = re.compile(r"`[^`]*`|[^\s,;`]*[^\s,;`.:]")


def with_port_names(evidence: str, notes: Notes) -> str:
    """Return evidence with `NAME (ADDRESS)` for each named target port. Commands and addresses in parentheses stay."""
    if not any(part.startswith("array-port:") for part in notes.names):
        return evidence
    names = _names_by_address(notes)

    def named(word: re.Match[str]) -> str:
        # NVMe/FC repeats nn-WWNN:pn-WWPN as the admin typed it
        _, is_nvme_fc, wwpn = word[0].lower().rpartition(":pn-")
        address = f"0x{wwpn.removeprefix('0x')}" if is_nvme_fc else word[0]
        return labeled(word[0], names.get(address))

    return _COMMAND_OR_WORD.sub(named, evidence)


def _names_by_address(notes: Notes) -> dict[str, str]:
    """Return the given names by each spelling that stands for only one port."""
    ports = defaultdict[str, set[str]](set)
    for portal in notes.arrays:
        without_tcp_port = re.sub(r":\d+$", "", portal).strip("[]")
        for spelling in (portal, port_name(portal), without_tcp_port):
            ports[spelling].add(portal)
    names = {}
    for spelling, (portal, *others) in ports.items():
        if not others and (name := notes.target_name(portal)):
            names[spelling] = name.replace("`", "'")
    return names
