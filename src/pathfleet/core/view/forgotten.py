"""Members of a Proxmox VE cluster from which pathfleet was removed. The store has them in `pathfleet-forgotten.json`.

Such a node stays a member, and other nodes keep its last values, which only the node itself could clear. So readers
ignore these values until an agent writes newer ones.
"""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from typing import Final

import msgspec
from msgspec import Struct

from pathfleet.core.report import node, proxmox, report
from pathfleet.core.wire.wire import Time
from pathfleet.errors import Malformed
from pathfleet.stored import Form

FILE: Final = "pathfleet-forgotten.json"

#: By node, the time up to which its reports are ignored (epoch seconds).
Forgotten = Mapping[str, int]


class _File(Struct, frozen=True):
    nodes: dict[str, Time]
    version: int = 1


FORM: Final = Form(FILE, msgspec.json.Decoder(_File).decode, "it is unknown which nodes are forgotten", "nodes")


def decode(content: bytes | None) -> Forgotten:
    """Return the forgotten nodes. Raises Malformed."""
    found = FORM.read(content)
    return found.nodes if found else {}


def salvage(content: bytes | None) -> Forgotten:
    """Return the forgotten nodes. If the file cannot be read, there are none, so all silent nodes are reported."""
    with suppress(Malformed):
        return decode(content)
    return {}


def encode(nodes: Forgotten) -> bytes | None:
    """Return the file, None without nodes."""
    return msgspec.json.encode(_File(dict(nodes)), order="sorted") if nodes else None


def last_report(values: Mapping[str, bytes]) -> int:
    """Return when the agent of a node last wrote its values (epoch seconds), 0 if that is unknown."""
    with suppress(Malformed):
        return node.decode(values[node.KEY]).time if node.KEY in values else 0
    return 0


def is_forgotten(name: str, nodes: Forgotten, last: int) -> bool:
    """Return whether a node is forgotten, if its agent reported `last` at this time."""
    return name in nodes and last <= nodes[name]


def of_proxmox(values: Mapping[str, bytes]) -> dict[str, bytes]:
    """Return those values of a node that Proxmox VE wrote."""
    return {report.KEY: values[report.KEY]} if proxmox.wrote(values.get(report.KEY, b"")) else {}
