"""What the last boot of a node left out: the logins that it did not try, and the maps that it did not make.

Only the node's memory has the sessions from before the boot, because a session that is not opened leaves no trace.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Final

from msgspec import Struct
from msgspec.structs import astuple

from pathfleet.core.facts.boot.facts import ISCSI, NETWORKS, BootFacts, Session, Text
from pathfleet.core.facts.boot.outlook import Fate, Fault
from pathfleet.core.wire.wire import Count

_MOST_FAULTS: Final = 4
_MOST_RECORDS: Final = 4


class Had(Struct, frozen=True, omit_defaults=True):
    """A session with its LUNs. `awaited`: it is from before the boot, and the node is not known to have tried it.

    `faults`: why the boot left it out. They stay after their repair, because that does not log in.
    """

    session: Session
    luns: tuple[str, ...]
    awaited: bool = False
    faults: tuple[Fault, ...] = ()


class Lacking(Struct, frozen=True, omit_defaults=True):
    """LUNs, as marks, without the sessions to these portals. Each has the `rank` of its session."""

    luns: str
    portals: tuple[tuple[Text, Count], ...]


class NotLoggedIn(Struct, frozen=True, omit_defaults=True):
    """The logins that a node has left out since its boot, over iSCSI, NVMe or both.

    `faults` are their reasons, of which `more` had no room. `changed`: all are repaired by now.
    """

    lacking: tuple[Lacking, ...]
    faults: tuple[Fault, ...]
    iscsi: bool = False
    nvme: bool = False
    more: Count = 0
    changed: bool = False
    #: The iSCSI sessions, or none if they are too many.
    records: tuple[Session, ...] = ()


class NotMapped(Struct, frozen=True, omit_defaults=True):
    """LUNs, as marks, whose disks get no map for these reasons."""

    luns: str
    faults: tuple[Fault, ...]


def rebooted(before: Iterable[Had]) -> tuple[Had, ...]:
    """Return the sessions at the start of a new boot."""
    return tuple(Had(each.session, each.luns, awaited=True) for each in before)


def followed(
    before: Sequence[Had], boot: BootFacts, expected: Mapping[str, int], fate: Callable[[Session], Fate]
) -> tuple[Had, ...]:
    """Return the sessions after an examination. One that is gone stays for the LUNs with fewer paths than expected."""
    luns, paths = defaultdict[Session, set[str]](set), Counter[str]()
    for group in boot.luns:
        for index in (index for index in group.sessions if 0 <= index < len(boot.sessions)):
            luns[boot.sessions[index]].update(group.wwids)
            paths.update(group.wwids)
    present = {*boot.sessions, *boot.unused}
    alike = {*map(_unbound, present.difference(each.session for each in before))}
    awaited: dict[Session, tuple[Fault, ...]] = {}
    for each in before:
        if lacking := [wwid for wwid in each.luns if paths[wwid] < expected.get(wwid, 0)]:
            luns[each.session].update(lacking)
            if each.awaited and each.session not in present and _unbound(each.session) not in alike:
                found = Fate(False, each.faults) if each.faults else fate(each.session)
                if not found.returns:
                    awaited[each.session] = found.faults
    sessions = sorted((each for each in luns if each.transport in NETWORKS), key=astuple)
    return tuple(Had(each, tuple(sorted(luns[each])), each in awaited, awaited.get(each, ())) for each in sessions)


def tried_portals(sessions: Sequence[Had], fate: Callable[[Session], Fate]) -> set[str]:
    """Return the portals at which the node has tried all these sessions since its boot."""
    awaited = (had for had in sessions if had.awaited)
    untried = {had.session.portal for had in awaited if had.faults or not fate(had.session).returns}
    return {had.session.portal for had in sessions} - untried


def _unbound(session: Session) -> Session:
    """Return what a login by hand has in common with the earlier session."""
    return Session(session.transport, session.target, session.address, session.port)


def _distinct(faults: Iterable[Fault]) -> list[Fault]:
    """Return each fault once. Sessions come in the order of their rank, so a record's last count is the highest."""
    return [*{fault.session if fault.kind == "sessions" else fault: fault for fault in faults}.values()]


def _lacking(left_out: Iterable[Had], marks: Callable[[Iterable[str]], str]) -> tuple[Lacking, ...]:
    """Return the LUNs of these sessions, grouped by the portals that they lack."""
    portals_by_lun = defaultdict[str, list[tuple[str, int]]](list)
    for had in left_out:
        for wwid in had.luns:
            portals_by_lun[wwid].append((had.session.portal, had.session.rank))
    luns_by_portals = defaultdict[tuple[tuple[str, int], ...], list[str]](list)
    for wwid, portals in portals_by_lun.items():
        luns_by_portals[tuple(sorted(portals))].append(wwid)
    return tuple(Lacking(marks(luns), portals) for portals, luns in sorted(luns_by_portals.items()))


def not_logged_in(
    sessions: Iterable[Had], fate: Callable[[Session], Fate], marks: Callable[[Iterable[str]], str]
) -> NotLoggedIn | None:
    """Return what a node publishes of its sessions, None if it is not known to have left out any."""
    left_out = [had for had in sessions if had.faults]
    if not left_out:
        return None
    unrepaired: list[Fault] = []
    for had in left_out:
        next_boot = fate(had.session)
        if not next_boot.returns:
            unrepaired += next_boot.faults or had.faults
    faults = _distinct(unrepaired or (fault for had in left_out for fault in had.faults))
    records = tuple(had.session for had in left_out if had.session.transport == ISCSI)
    return NotLoggedIn(
        _lacking(left_out, marks),
        tuple(faults[:_MOST_FAULTS]),
        iscsi=bool(records),
        nvme=len(records) < len(left_out),
        more=len(faults[_MOST_FAULTS:]),
        changed=not unrepaired,
        records=records if len(records) <= _MOST_RECORDS else (),
    )
