"""Protect members with an older pathfleet from settings for which they would reject the whole multipath.cfg.

Before 0.2, that is any unknown property. 0.2 leaves those out, but rejects new values of most that it knows.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Final

from pathfleet.cluster.view import forgotten
from pathfleet.core.config.configuration import Configuration
from pathfleet.core.config.properties import POLICY
from pathfleet.core.config.releases import release, releases
from pathfleet.core.config.rollout import applied
from pathfleet.core.report import node
from pathfleet.errors import Malformed, Refused
from pathfleet.store import Member, Store

_PROPERTIES: Final = frozenset(("nodes", "paths-expected"))
#: Properties with the values that 0.3 added.
NEWEST: Final = frozenset(
    (
        ("flush-on-last-del", "never"),
        ("max-retries", "off"),
        *((POLICY, word) for word in ("yes", "no", "greedy", "smart")),
    )
)
_VALUES: Final = NEWEST | {("marginal-pathgroups", "fpin")}


class Unread(Refused, code="unread-property"):
    """A member would reject the file, because its release does not support a property."""


def news(configured: Configuration) -> frozenset[str]:
    """Return the properties that older releases reject."""
    properties = [*configured.defaults.items(), *(pair for lun in configured.wwids.values() for pair in lun.items())]
    return frozenset(name for name, value in properties if name in _PROPERTIES or (name, value) in _VALUES)


async def refuse_unread(store: Store, names: Collection[str]) -> None:
    """Raise Unread if a member may not support these properties; StoreError."""
    if why := await why_unread(store, "0.3" if any(name in names for name, _ in NEWEST) else "0.2"):
        raise Unread(
            f"{' and '.join(f'`{name}`' for name in sorted(names))} cannot be set yet, nothing was changed: {why}"
        )


async def why_unread(store: Store, since: str, effect: str = "would reject the whole configuration") -> str | None:
    """Return the members that may be older than a release with the remedy, None without any. Raises StoreError."""
    members, values = await forgotten.current(store, (await store.members()).nodes, await store.all_values())
    doubts = {name: _doubt(member, values.get(name, {}), since) for name, member in members.items()}
    if told := [f"{name} {doubt}" for name, doubt in doubts.items() if doubt is not None]:
        return (
            f"a node with pathfleet before {since} {effect}, and {'; '.join(told)}."
            " Upgrade and start pathfleet there, or remove a node that no longer exists with"
            " `pathfleet store forget NODE`"
        )
    return None


def _doubt(member: Member, values: Mapping[str, bytes], since: str) -> str | None:
    """Return why a node may not support them. An online node without any report does not run pathfleet."""
    if node.KEY not in values:
        return None if member.online and applied.KEY not in values else "has not published its release"
    try:
        info = node.decode(values[node.KEY])
    except Malformed:
        return "has published an invalid report"
    found, _ = releases((info.versions.pathfleet or "",))
    if found is not None and found >= release(since):
        return None
    return f"has {info.versions.pathfleet or 'an unknown release'}"
