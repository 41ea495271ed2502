"""Muted findings, which the store has in `doctor-mutes.json`.

A mute ends at its date. One that accepts a problem also ends with the problem, so it needs a date only for an error.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable
from typing import Final, Literal

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.matrix.causes import LunsByNode, luns_by_node
from pathfleet.core.wire.wire import SEVERITIES, Time
from pathfleet.stored import Form

FILE = "doctor-mutes.json"
LIMIT = 500
#: The end of a mute without a date: the last day of the year 9999.
FOREVER: Final = 253_402_128_000
#: The subject of the mutes that cover what follows from a lower baseline, on any node.
LOWERED: Final = "fewer-paths"

#: The findings about causes. Each cause is muted alone, so that a later one is reported.
OF_CAUSES = ("part-down", "part-unsteady", "part-slow", "lun-not-served", "not-logged-in", "io-stalled")

#: Former codes, each with its new name.
_RENAMED = {"local-config-fights": "local-config-conflict", "two-luns-one-wwid": "duplicate-wwid"}
#: Former codes that are now part of a wider one. A mute with such a code covers only that part.
_MERGED = {"stale-map": "luns-failed", "storage-expects-missing": "luns-missing"}
#: Subjects that an acknowledgment of another one covers too.
_WIDER = {("nvme-controller-gone", "cluster-fc"): "cluster"}
#: The current finding for each former code, which admins can still type.
FORMER_CODES = _RENAMED | _MERGED


class Affected(Struct, frozen=True, omit_defaults=True):
    """LUNs with the same problem on the same nodes. `paths`: how many were usable when it was acknowledged."""

    nodes: frozenset[str]
    luns: frozenset[str]
    paths: int = 0


def grouped(places: LunsByNode, paths: int = 0) -> tuple[Affected, ...]:
    """Return LUNs by node, with one entry for all nodes that have the same."""
    nodes: dict[frozenset[str], set[str]] = {}
    for node, luns in sorted(places.items()):
        nodes.setdefault(luns, set()).add(node)
    return tuple(Affected(frozenset(of), luns, paths) for luns, of in nodes.items())


class Mute(Struct, frozen=True, rename="kebab"):
    """Problems of `code` about `subject` (None: any subject) that are muted until `until` (epoch seconds).

    `affected`: a problem about LUNs is muted only for the LUNs and nodes that it had at that time. A LUN that fails
    later is reported. A problem about a cause is muted only for this cause, which is the subject.

    `author` is the token or user that muted it, None if unknown.

    `accepted`: the severity with which the problem was acknowledged. It is then OK in `status --one-line`, until it
    has a higher severity, a further node or LUN, or fewer usable paths. `evidence` has checksums of what a node found
    in its files or LVM at that time, because other evidence is another fault. For an outage, it has checksums
    of the affected guests.

    `origins`: the ids of the acknowledged problems that this mute follows from, each with its nodes.
    """

    code: str
    until: Time
    reason: str
    subject: str | None = None
    affected: tuple[Affected, ...] = ()
    author: str | None = None
    accepted: Literal["error", "warning", "info"] | None = None
    evidence: tuple[str, ...] = ()
    origins: tuple[tuple[str, tuple[str, ...]], ...] = ()

    @property
    def finding(self) -> str:
        """The code of the findings that it mutes."""
        return finding_of(self.code)

    @property
    def key(self) -> tuple[str, str | None]:
        """What tells it from other mutes."""
        return self.code, self.subject

    @property
    def places(self) -> LunsByNode:
        """The LUNs that it covers on each node."""
        return luns_by_node(self.affected)

    def is_about(self, subject: str) -> bool:
        """Return whether an acceptance is meant for the problem with this subject."""
        return self.subject in (subject, LOWERED, _WIDER.get((self.code, subject), subject))

    def covers(self, code: str, subject: str, nodes: tuple[str, ...]) -> bool:
        """Return whether a finding is muted. A node is also the subject of findings that only it has."""
        if code != self.code or is_of_luns(code):
            return False
        return self.subject in (None, subject) or nodes == (self.subject,)

    def accepts(self, severity: str, nodes: Collection[str], luns: Collection[str]) -> bool:
        """Return whether a problem is no worse than when it was accepted. Other mutes have no such limit."""
        if self.accepted is None:
            return True
        if SEVERITIES.index(severity) < SEVERITIES.index(self.accepted):
            return False
        of_nodes = [[each.luns for each in self.affected if node in each.nodes] for node in nodes]
        known = of_nodes or [[each.luns for each in self.affected]]
        return all(of and frozenset[str]().union(*of).issuperset(luns) for of in known)

    def limited_to_outage(self, outage: LunsByNode) -> Mute:
        """Return the mute of a cause, noting that its LUNs outside this outage still have a path."""
        working = {node: luns.difference(outage.get(node, ())) for node, luns in self.places.items()}
        with_path = (group for group in grouped(working, paths=1) if group.luns)
        return replace(self, affected=(*self.affected, *with_path))

    def covers_outage(self, outage: LunsByNode) -> bool:
        """Return False if a LUN of this outage still had a path on its node when the cause was accepted."""
        with_path = (group for group in self.affected if group.paths)
        return all(group.luns.isdisjoint(outage.get(node, ())) for group in with_path for node in group.nodes)

    def covers_lun(self, wwid: str, node: str, *, has_paths: bool = True, paths: int = 0) -> bool:
        """Return whether a finding about LUNs is muted for this LUN on this node. Failed paths count as paths."""
        if self.code in _MERGED:
            return self.subject in (None, wwid, node) and not (self.code == "stale-map" and has_paths)
        return any(node in each.nodes and wwid in each.luns and paths >= each.paths for each in self.affected)

    def covers_cause(self, code: str, subject: str, luns: Iterable[str], nodes: Iterable[str] = ()) -> bool:
        """Return whether the finding about a cause is muted. If the cause is LUNs, no other LUN may have joined."""
        if (self.code, code) == ("storage-expects-missing", "lun-not-served"):
            return self.subject is None or {self.subject} in ({*luns}, {*nodes})
        if (code, subject) != (self.code, self.subject):
            return False
        is_of_part = code not in ("lun-not-served", "not-logged-in")
        return is_of_part or any(each.luns.issuperset(luns) for each in self.affected)


def finding_of(code: str) -> str:
    """Return the current finding for a current or former code."""
    return FORMER_CODES.get(code, code)


def mute_code(code: str) -> str:
    """Return the code that a mute has if it is set with a current or former code."""
    return _RENAMED.get(code, code)


def is_of_luns(code: str) -> bool:
    """Return whether mutes of this finding cover only what is affected when they are set."""
    return code.startswith("luns-") or code in OF_CAUSES


class _Mutes(Struct, frozen=True):
    mutes: tuple[Mute, ...] = ()


FORM: Final = Form(FILE, msgspec.json.Decoder(_Mutes).decode, "nothing is muted", "mutes")


def decode(content: bytes | None) -> tuple[Mute, ...]:
    """Return the mutes of the file, with those that have ended. Raises Malformed."""
    return (FORM.read(content) or _Mutes()).mutes


def encode(mutes: Iterable[Mute]) -> bytes | None:
    """Return the file, None without mutes."""
    kept = sorted(mutes, key=lambda mute: (mute.code, mute.subject or ""))
    return msgspec.json.format(msgspec.json.encode(_Mutes(tuple(kept)), order="sorted")) if kept else None
