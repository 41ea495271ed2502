"""The facts in a bundle of release 0.4, which has only sentences where later ones have kinds."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Final

from msgspec.structs import replace

from pathfleet.core.facts.boot.facts import part_of
from pathfleet.core.facts.node_facts import NodeFacts
from pathfleet.core.wire.reasons import Unread

#: What was not examined, by its kind.
_SUBJECTS: Final = {
    Unread.DISKS: "disks",
    Unread.LVM: "LVM",
    Unread.CONFIGURATION: r".*(\.conf|conf\.d)",
    Unread.STATE_FILE: ".*/(wwids|prkeys)",
}
#: The ends of the reasons about a file of the boot that was read, but not understood.
_NOT_UNDERSTOOD: Final = ("is not understood", "has no valid node.startup", "than its path", "to another program")


def migrated(facts: NodeFacts) -> NodeFacts:
    """Return the facts of a capture in their current form."""
    unexamined = tuple(replace(gap, kind=gap.kind or unread_kind(gap.what)) for gap in facts.unexamined)
    boot = facts.boot
    if boot and boot.unread and boot.unclear is None:
        boot = replace(boot, unclear=_unclear_parts(boot.unread))
    return replace(facts, unexamined=unexamined, boot=boot)


def unread_kind(what: str) -> Unread:
    """Return the kind of something that a node has not examined."""
    for kind, pattern in _SUBJECTS.items():
        if re.fullmatch(pattern, what, re.DOTALL):
            return kind
    return Unread.OTHER


def _unclear_parts(unread: Mapping[str, str]) -> tuple[str, ...]:
    """Return the parts of the boot for which another capture does not help, because all their files were read."""
    lacking = {part_of(what) for what, why in unread.items() if not why.endswith(_NOT_UNDERSTOOD)}
    return tuple(sorted({part_of(what) for what in unread} - lacking))
