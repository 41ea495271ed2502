"""The file `multipath-renames.json`: the new names of maps that an administrator has confirmed, by node."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

import msgspec
from msgspec import Struct

from pathfleet.stored import Form

FILE = "multipath-renames.json"
#: A rename as the text NODE/WWID/BEFORE/AFTER. Only the WWID may contain a slash.
PATTERN = r"^[^/\n]+/[^\n]+/[^/\n]+/[^/\n]+$"

#: More names than 200 nodes with 5,000 LUNs have. Each node keeps its own, so a small file could fill the memory.
_NAMES_LIMIT = 1_000_000

#: The old and the new name by node and WWID.
Confirmed = dict[str, dict[str, tuple[str, str]]]


class Rename(Struct, frozen=True, rename="kebab"):
    """A new name for a map on one node. `used_by` lists what uses it, and the guests that need the old name.

    `needed_by` has only these guests.
    """

    node: str
    wwid: str
    before: str
    after: str
    used_by: tuple[str, ...] = ()
    needed_by: tuple[str, ...] = ()


def read(text: str) -> Rename:
    """Return the rename in a text that matches `PATTERN`."""
    node, _, rest = text.partition("/")
    wwid, before, after = rest.rsplit("/", 2)
    return Rename(node, wwid, before, after)


class _Alike(Struct, frozen=True):
    """Nodes with the same renames. Most nodes have the same names, and 64 copies would exceed the file size."""

    nodes: tuple[str, ...]
    names: dict[str, tuple[str, str]]


FORM = Form(FILE, msgspec.json.Decoder(tuple[_Alike, ...]).decode, "the confirmed names of maps are unknown")


def decode(content: bytes | None) -> Confirmed:
    """Return the confirmed renames. A damaged file has none, so maps keep their names. Raises LaterRelease."""
    groups = FORM.salvage(content) or ()
    if sum(len(group.nodes) * len(group.names) for group in groups) > _NAMES_LIMIT:
        return {}
    return {node: group.names for group in groups for node in group.nodes}


def encode(confirmed: Confirmed) -> bytes:
    """Return the content of the file."""
    groups: dict[bytes, list[str]] = {}
    for node, names in sorted(confirmed.items()):
        groups.setdefault(msgspec.json.encode(names, order="sorted"), []).append(node)
    alike = [_Alike(tuple(nodes), msgspec.json.decode(names)) for names, nodes in groups.items()]
    return msgspec.json.format(msgspec.json.encode(alike)) + b"\n"


def with_more(confirmed: Confirmed, renames: Iterable[Rename], aliases: Mapping[str, str]) -> Confirmed:
    """Return the confirmed renames with new ones, and without those whose alias has changed since."""
    fresh: Confirmed = {node: dict(names) for node, names in confirmed.items()}
    for each in renames:
        fresh.setdefault(each.node, {})[each.wwid] = (each.before, each.after)
    kept = {
        node: {wwid: pair for wwid, pair in names.items() if aliases.get(wwid) == pair[1]}
        for node, names in fresh.items()
    }
    return {node: names for node, names in kept.items() if names}
