"""Find the parts that an admin names, their connections, and the arrays of a LUN.

`san` has the facts, and `fabric` answers further questions about them.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterable

from pathfleet.core.fabric.answers.lookup import find, find_lun, find_shown
from pathfleet.core.fabric.answers.questions import Questions
from pathfleet.core.fabric.model import ids
from pathfleet.core.fabric.model.graph import Connection, Part, members, union
from pathfleet.core.fabric.model.naming import device_of
from pathfleet.core.fabric.state.snapshot import Snapshot
from pathfleet.core.text import typed_names
from pathfleet.core.text.words import listed
from pathfleet.errors import BadRequest, NotFound


def named(san: Snapshot, fabric: Questions, name: str, *, for_change: bool) -> list[Part]:
    """Return the parts with this id or name. Unless `for_change`, a title from outputs works too. Raises NotFound."""
    try:
        return find(san.graph, name, san.nodes.columns, fabric.parts_command)
    except NotFound:
        part = find_shown(san.graph, name, fabric.names)
        if part and for_change:
            raise NotFound(f"{name!r} does not work for changes; did you mean {part.id}?") from None
        if part:
            return [part]
        if explanation := _why_no_part(san, name):
            raise NotFound(explanation) from None
        raise


def _why_no_part(san: Snapshot, name: str) -> str | None:
    """Return an explanation if a name means a LUN or a forgotten node, else None."""
    stripped = name.strip()
    if _is_lun(san, name):
        return (
            f"{stripped} is a LUN, not a SAN component: `pathfleet status {shlex.quote(stripped)}`"
            " shows what uses it, and the ports that it needs"
        )
    if typed_names.is_disk(stripped) or re.fullmatch(r"(/dev/)?dm-[0-9]+|[0-9]+(:[0-9]+){3}", stripped):
        return f"{stripped} is a device: `pathfleet status {shlex.quote(stripped)}` shows its LUN and its ports"
    node = typed_names.node(ids.without_kind(stripped, "node"), san.forgotten)
    if node in san.forgotten:
        return (
            f"{node} is forgotten, so its paths and guests are not seen; work on it needs no window, but check"
            " its guests in Proxmox VE"
        )
    return None


def _is_lun(san: Snapshot, name: str) -> bool:
    """Return whether a name means at least one LUN that a node has or had."""
    luns = set[tuple[str, str | None]]()
    for column in san.nodes.columns.values():
        luns.update((wwid, column.name_of(wwid)) for wwid in (*column.maps, *column.had))
    try:
        return find_lun(name, luns, san.notes, labels=san.labels) is not None
    except BadRequest:  # several LUNs match
        return True


def array_name(san: Snapshot, fabric: Questions, wwid: str) -> str | None:
    """Return the name of the array or arrays of a LUN, None if its paths are unknown."""
    arrays = set[str]()
    for paths in fabric.paths(wwid).values():
        arrays.update(san.graph.array_of[path.target] for path in paths)
    return listed(map(fabric.names.array, sorted(arrays))) or None


def lun_arrays(san: Snapshot, fabric: Questions) -> dict[str, tuple[str, str]]:
    """Return by WWID the id and the name of the array to which any node has or had a path."""
    graph = san.graph
    luns_by_array = dict[str, set[tuple[str, ...]]]()
    for group in (*graph.luns, *graph.last_luns):
        if group.paths:
            array = graph.array_of[graph.first_of(group.paths).target]
            luns_by_array.setdefault(array, set()).add(group.luns)
    names = fabric.names
    arrays: dict[str, tuple[str, str]] = {}
    for array, groups in luns_by_array.items():
        arrays |= dict.fromkeys(set[str]().union(*groups), (f"array:{array}", names.array(array)))
    return arrays


def port_device(san: Snapshot, part_id: str) -> str | None:
    """Return the SCSI host or the network interfaces of an initiator port, such as `host2` or `ens1+ens2`."""
    part = san.graph.parts.get(part_id)
    if part is None or part.kind != "host-port":
        return None
    return device_of(san.graph.initiators[part.of or "", part.name])


def connections(san: Snapshot, parts: Iterable[Part]) -> list[Connection]:
    """Return the connections through any of these parts."""
    through_any = union(part.through for part in parts)
    return [san.graph.connections[number] for number in members(through_any)]


def luns_through(san: Snapshot, part: Part) -> dict[str, set[str]]:
    """Return by node the LUNs that have or had a path through a part."""
    luns = dict[str, set[str]]()
    for group in (*san.graph.luns, *san.graph.last_luns):
        if group.paths & part.through:
            luns.setdefault(group.node, set()).update(group.luns)
    return luns
