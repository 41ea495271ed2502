"""Find the parts that an admin names, and explain a name that is no part."""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterable

from pathfleet.core.fabric.answers.lookup import find, find_lun, find_shown
from pathfleet.core.fabric.model import ids
from pathfleet.core.fabric.model.graph import Part
from pathfleet.core.fabric.state.san_state import SanState
from pathfleet.core.text import typed_names
from pathfleet.errors import BadRequest, NotFound


def named(san: SanState, name: str, *, for_change: bool) -> list[Part]:
    """Return the parts with this id or name. Unless `for_change`, a title from outputs works too. Raises NotFound."""
    try:
        return find(san.graph, name, san.nodes.columns, san.parts_command)
    except NotFound:
        part = find_shown(san.graph, name, san.names)
        if part and for_change:
            raise NotFound(f"{name!r} does not work for changes; did you mean {part.id}?") from None
        if part:
            return [part]
        if explanation := _why_no_part(san, name):
            raise NotFound(explanation) from None
        raise


def parts_named(san: SanState, names: Iterable[str]) -> list[Part]:
    """Return the parts with these ids, names or titles. Raises NotFound."""
    return [part for name in names for part in named(san, name, for_change=False)]


def _why_no_part(san: SanState, name: str) -> str | None:
    """Return an explanation if a name means a LUN or a forgotten node, else None."""
    stripped = name.strip()
    if _is_lun(san, name):
        return (
            f"{stripped} is a LUN, not a SAN component: `pathfleet status {shlex.quote(stripped)}`"
            " shows what uses it, and the ports that it needs"
        )
    if typed_names.is_disk(stripped) or re.fullmatch(r"(/dev/)?dm-[0-9]+|[0-9]+(:[0-9]+){3}", stripped):
        return f"{stripped} is a device: `pathfleet status {shlex.quote(stripped)}` shows its LUN and its ports"
    node = typed_names.node(ids.without_kind(stripped, "node"), san.inputs.forgotten)
    if node in san.inputs.forgotten:
        return (
            f"{node} is forgotten, so its paths and guests are not seen; work on it needs no window, but check"
            " its guests in Proxmox VE"
        )
    return None


def _is_lun(san: SanState, name: str) -> bool:
    """Return whether a name means at least one LUN that a node has or had."""
    luns = set[tuple[str, str | None]]()
    for column in san.nodes.columns.values():
        luns.update((wwid, column.name_of(wwid)) for wwid in (*column.maps, *column.had))
    try:
        return find_lun(name, luns, san.notes, labels=san.inputs.labels) is not None
    except BadRequest:  # several LUNs match
        return True
