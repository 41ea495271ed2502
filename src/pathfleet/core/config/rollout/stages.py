"""The rollout of a configuration: a canary node applies it first, then all others. After a failure, they do not.

No server controls this. Nodes decide from the reports of others (`multipath-apply`), the file `multipath-roll.json`
and a lock in the store. The node with the lock is the canary node.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import TypeVar

import msgspec
from msgspec import Struct, field

from pathfleet.core.config.rollout.applied import Applied
from pathfleet.stored import Form

_T = TypeVar("_T")

FILE = "multipath-roll.json"
LOCK = "multipath-roll"


class Repair(Struct, frozen=True, rename="kebab"):
    """What a node awaits before a retry: the `connections` that it lost `since` a time work for some seconds."""

    since: int
    quiet_seconds: int
    connections: tuple[tuple[str, str], ...] = ()


class Roll(Struct, frozen=True, rename="kebab"):
    """The file: the rollout of `digest`. `failed` has the errors by node. With `no_canary`, no node waits for another.

    `first` is the canary node. It writes this before it changes anything, so that the others stop if it disappears.
    `awaited` has the failed nodes that met a fault of the SAN. `retries` counts the automatic retries of each node.
    """

    digest: str | None
    no_canary: bool = field(default=False, name="at-once")
    failed: dict[str, str] = {}
    first: str | None = None
    awaited: dict[str, Repair] = {}
    retries: dict[str, int] = {}


class Go(Struct, frozen=True):
    """Apply the configuration now."""


class Wait(Struct, frozen=True):
    """Take the lock to become the canary node, then decide again."""


class Stopped(Struct, frozen=True):
    """Do not apply the configuration, because it failed. `reason` is for the status of the node."""

    reason: str


Turn = Go | Wait | Stopped


def turn(
    digest: str | None, node: str, roll: Roll | None, applied: Mapping[str, Applied], *, has_lock: bool = False
) -> Turn:
    """Return the next step of a node whose configuration is `digest`, None to remove it.

    `applied` has the current reports of the nodes.
    """
    roll = _for_digest(roll, digest)
    if node in roll.failed:
        return Stopped(roll.failed[node])
    if for_good := roll.failed.keys() - roll.awaited.keys():
        return Stopped(
            f"not applied, because node {min(for_good)} failed; "
            "correct the configuration, or run `pathfleet config apply --retry`"
        )
    if roll.failed:
        return Stopped(
            f"not applied yet, because node {min(roll.failed)} met a fault of the SAN; "
            "the rollout continues after its repair"
        )
    canary = roll.first
    witnesses = applied.keys() - {node}
    if digest is None:  # any other node may never have had a configuration, and so proves nothing about removing it
        witnesses &= {canary}
    if roll.no_canary or any(proves(applied[witness], digest) for witness in witnesses):
        return Go()
    is_canary_free = canary is None or canary == node
    return Go() if has_lock and is_canary_free else Wait()


def proves(report: Applied, digest: str | None) -> bool:
    """Return whether a node reports that it applied a configuration without an error."""
    return (report.digest or None) == digest and report.error is None


def begun(roll: Roll | None, digest: str | None, node: str) -> Roll:
    """Return the file when a node starts as the canary node."""
    return msgspec.structs.replace(_for_digest(roll, digest), first=node)


def given_back(roll: Roll | None, digest: str | None, node: str) -> Roll:
    """Return the file when the canary node cannot try, so that another node can."""
    known = roll if roll is not None else Roll(digest)
    is_canary = (known.digest, known.first) == (digest, node)
    return msgspec.structs.replace(known, first=None) if is_canary else known


def failed(roll: Roll | None, digest: str | None, node: str, error: str, repair: Repair | None = None) -> Roll:
    """Return the rollout with the failure of a node, which stops the others. With a `repair`, the node retries."""
    known = _for_digest(roll, digest)
    awaited = {**known.awaited, node: repair} if repair else _without(known.awaited, node)
    return msgspec.structs.replace(known, failed={**known.failed, node: error}, awaited=awaited)


def resumed(roll: Roll | None, digest: str | None, node: str) -> Roll:
    """Return the rollout without the failure of a node whose awaited repair is done, and count its retry."""
    known = roll if roll is not None else Roll(digest)
    if known.digest != digest or node not in known.awaited:
        return known
    return msgspec.structs.replace(
        known,
        failed=_without(known.failed, node),
        awaited=_without(known.awaited, node),
        retries={**known.retries, node: known.retries.get(node, 0) + 1},
    )


def _without(by_node: Mapping[str, _T], node: str) -> dict[str, _T]:
    return {name: value for name, value in by_node.items() if name != node}


def _for_digest(roll: Roll | None, digest: str | None) -> Roll:
    """Return the rollout of a configuration. The file may still have that of another one, which does not count."""
    return roll if roll is not None and roll.digest == digest else Roll(digest)


def encode(roll: Roll) -> bytes:
    """Return the content of the file."""
    return msgspec.json.format(msgspec.json.encode(roll, order="sorted")) + b"\n"


FORM = Form(FILE, msgspec.json.Decoder(Roll).decode, "the state of the rollout is unknown", "digest")


def decode(content: bytes | None) -> Roll | None:
    """Return the rollout. None for a missing or damaged file; then a new canary node is necessary.

    Raises LaterRelease.
    """
    return FORM.salvage(content)
