"""The adapter for values that have only a sentence: those of releases up to 0.4, and of callers of their constructors.

The sentences here are copies from those releases. They stay when the wording of the product changes.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Final

from pathfleet.core.wire.reasons import DoubtKind, Unread

if TYPE_CHECKING:
    from pathfleet.core.report.cause_users import AffectedUser

_DOUBTS: Final[Mapping[DoubtKind, str]] = {
    "offline": "the node is offline",
    "unaccepted": "the store does not accept this node's reports",
    "stale": "stale: the last report",
    "ahead": "the node's clock is more than",
    "misjudged": "the clock of ",
    "no-namespaces": "the node does not report NVMe namespaces",
}
_UNREAD: Final = {
    Unread.DISKS: "disks",
    Unread.LVM: "LVM",
    Unread.CONFIGURATION: r".*(\.conf|conf\.d)",
    Unread.STATE_FILE: ".*/(wwids|prkeys)",
    Unread.RECENT: "recent changes, and clocks that are a minute behind",
}


def doubt_kind(doubt: str) -> DoubtKind:
    """Return the kind of a doubt about a node, as far as code tells kinds apart."""
    return next((kind for kind, start in _DOUBTS.items() if doubt.startswith(start)), "error")


def unread_kind(what: str, why: str) -> Unread:
    """Return the kind of something that was not examined."""
    if what == "the node" and doubt_kind(why) == "offline":
        return Unread.OFFLINE
    return next((kind for kind, form in _UNREAD.items() if re.fullmatch(form, what, re.DOTALL)), Unread.OTHER)


def invalid_values(warnings: Iterable[str]) -> tuple[str, ...]:
    """Return the warnings about published values, without the one about their size."""
    return tuple(text for text in warnings if not text.startswith("some problems and names of its maps are missing"))


def unread_state(warnings: Iterable[str]) -> tuple[str, ...]:
    """Return those warnings of a node that are about its state files."""
    return tuple(text for text in warnings if text.startswith("lost LUNs and paths may not be shown"))


def after_silence(title: str, node: str) -> str | None:
    """Return the rest of a title that says that a node does not report, None for another title."""
    start = f"{node} does not report"
    return title.removeprefix(start) if title.startswith(start) else None


def common_reason(reason: str) -> str:
    """Return the reason of a cell without the last reported state."""
    return reason.partition("; last reported: ")[0]


def own_reason(reason: str, of_node: str | None) -> str:
    """Return the reason of a cell without that of its node."""
    return reason.removeprefix(f"{of_node}; ")


def without_users(text: str, users: Sequence[AffectedUser] = ()) -> str:
    """Return the evidence of a problem without its clause about users, or without the sentences about `users`."""
    before, found, _ = text.partition(". Stopped ")
    text = f"{before}." if found else text
    if not users:
        return text.partition("; in use by ")[0]
    first = {"volume-group": "volume group ", "zfs-pool": "ZFS pool "}.get(users[0].kind, "") + users[0].name
    before, found, _ = text.partition(f". {first[:1].upper()}{first[1:]} on ")
    return f"{before}." if found else text


def is_unclear(why: str) -> bool:
    """Return whether a file of the boot was read, so that another capture does not help."""
    return why.endswith(("is not understood", "has no valid node.startup", "than its path", "to another program"))


def boot_part(unread: str, parts: Iterable[str]) -> str:
    """Return the part of the boot facts to which something unread belongs."""
    return next((part for part in parts if unread.endswith(part)), unread)


def unclear_parts(unread: Mapping[str, str], parts: Sequence[str]) -> tuple[str, ...]:
    """Return the parts of the boot facts that were read, but not understood."""
    lacking = {boot_part(what, parts) for what, why in unread.items() if not is_unclear(why)}
    return tuple(sorted({boot_part(what, parts) for what in unread} - lacking))
