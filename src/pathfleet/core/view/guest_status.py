"""Guests by their name or ID, each with its LUNs, paths and problems."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.doctor.broken_luns import READ_ONLY_IN_USE
from pathfleet.core.doctor.harmed import Harmed
from pathfleet.core.doctor.io_errors.unchecked_users import identity
from pathfleet.core.doctor.problems.examined import Examined
from pathfleet.core.doctor.problems.outputs import IO_FAILED, Problem
from pathfleet.core.doctor.rules.failed_io import NodeFailure, failures_of, open_failures, period
from pathfleet.core.doctor.rules.guests import CODE_OF_STATE, action_for, stuck_in
from pathfleet.core.fabric.answers import destinations
from pathfleet.core.matrix.matrix import WORST_FIRST, State
from pathfleet.core.report.cause_users import Destinations, GuestState, NodeUser
from pathfleet.core.report.users import GUEST, User
from pathfleet.core.text.words import count, listed
from pathfleet.core.use.guests.located import Located, Whereabouts
from pathfleet.core.use.guests.run_state import RunState, run_state
from pathfleet.core.view.lun_status import LunStatus, lun_status
from pathfleet.core.view.view import View

_LISTED: Final = 10
_NO_LUN: Final = "needs no known LUN to run"
#: A started guest can be paused by hand or for a backup.
_WHERE: Final = {"running": " is started on", "stopped": " is stopped on", "unknown": " on"}
_STUCK: Final = {"paused": "is paused after an I/O error", "dead-disk": "holds a dead disk and needs a restart"}


class GuestStatus(Struct, frozen=True, rename="kebab"):
    """A guest with its `luns`, each as its node has it.

    `health`: the worst state of its LUNs there, null if it has none or all are detached. It is `missing` for a
    stopped guest whose storage is not enabled there. `elsewhere`: its `destinations` in sentences.
    `title`: its node and health in words. `unknown`: sentences about what is left out.
    `io-failed`: its I/O has failed, and it is not checked yet, or it cannot write. `health` is only about its paths.
    `run-state`: whether it does I/O, as its node has observed it. `state` only shows whether it has a process.
    """

    name: str
    node: str
    state: GuestState
    health: State | None
    title: str
    luns: tuple[LunStatus, ...]
    problems: tuple[Problem, ...]
    advice: tuple[Problem, ...]
    destinations: Destinations | None
    elsewhere: tuple[str, ...]
    unknown: tuple[str, ...]
    io_failed: bool = False
    run_state: RunState = "unknown"


class FoundGuests(Struct, frozen=True):
    """Up to 10 guests, because several can have one name. `more` counts the rest."""

    guests: tuple[GuestStatus, ...]
    more: int = 0


def find_guests(view: View, name: str, now: float, *, partly: bool = False) -> FoundGuests:
    """Return the guests with a typed name or ID. `partly`: without any, those that have all its words in theirs."""
    everyone = [*Whereabouts(view.matrix.columns, view.fabric.stopped).everywhere()]
    found, words = [guest for guest in everyone if guest.is_called(name)], name.casefold().split()
    if partly and words and not found:
        found = [guest for guest in everyone if all(word in guest.name.casefold() for word in words)]
    return FoundGuests(tuple(_status(guest, view, now) for guest in found[:_LISTED]), len(found[_LISTED:]))


def _status(guest: Located, view: View, now: float) -> GuestStatus:
    reported_wwids = [wwid for wwid in sorted(guest.luns) if view.matrix.lun(wwid, int(now))]
    luns = tuple(lun_status(view, wwid, now, only=guest.node) for wwid in reported_wwids)
    is_partial = guest.is_partial or bool(guest.untraced) or len(luns) < len(guest.luns)
    health = guest_health(guest, view)
    moves = view.fabric.destinations([guest.node], only=[guest.name])
    running = run_state(guest.name, view.matrix.columns.get(guest.node))
    examined = view.examined(now)
    problems = list(_problems(guest, running, luns, view.problems(now), examined))
    advice = (problem for lun in luns for problem in lun.advice)

    unwritable = [lun.label for lun in luns if _cannot_write(guest, lun, view, now)]
    if any(NodeUser(guest.node, GUEST, guest.name) in Harmed(problem, examined).pool_users for problem in problems):
        unwritable.append("its thin pool")
    harm = _harm(_unchecked_failures(guest, running, examined), unwritable, int(now))
    return GuestStatus(
        name=guest.name,
        node=guest.node,
        state=guest.state,
        health=health,
        title="; ".join((_title(guest, running, health, harm), *_remarks(guest))),
        luns=luns,
        problems=_once(problems),
        advice=_once(advice),
        destinations=moves[0] if moves else None,
        elsewhere=tuple(destinations.sentences(moves)),
        unknown=tuple(_unknown(guest, running, is_heard=_is_heard(guest.node, examined), is_partial=is_partial)),
        io_failed=bool(harm) or running in _STUCK,
        run_state=running,
    )


def _is_heard(node: str, examined: Examined) -> bool:
    """Return whether a node has a current report of its LUNs."""
    column = examined.columns.get(node)
    return column is not None and not column.doubt


def _problems(
    guest: Located, running: RunState, luns: Iterable[LunStatus], all_problems: Sequence[Problem], examined: Examined
) -> Iterator[Problem]:
    """Yield the problems of a guest, some of them twice: that it is stuck, those of its LUNs, and its failed I/O."""
    for problem in all_problems:
        if problem.code == CODE_OF_STATE.get(running):
            yield _with_own_action(problem, guest, examined)
    for lun in luns:
        # failed I/O on a LUN can be that of other guests
        yield from (problem for problem in lun.problems if problem.code != IO_FAILED)
    yield from (problem for problem in all_problems if _may_have_failed_in(problem, guest, examined))
    if not _is_heard(guest.node, examined):
        for problem in all_problems:
            harmed_without_report = Harmed(problem, examined).silent.luns.get(guest.node, ())
            if not guest.luns.isdisjoint(harmed_without_report):
                yield problem


def _unchecked_failures(guest: Located, running: RunState, examined: Examined) -> list[NodeFailure]:
    """Return the open failures of a guest's I/O. An accepted one counts until its node knows whether it runs."""
    own = (failure for failure in open_failures(examined) if is_named(guest, failure))
    return [failure for failure in own if not failure.is_accepted or running == "unknown"]


def _with_own_action(problem: Problem, guest: Located, examined: Examined) -> Problem:
    """Return the problem of all stuck guests with the command for one of them."""
    own = [each for each in stuck_in(examined, problem.code) if (each.node, each.name) == (guest.node, guest.name)]
    return replace(problem, action=action_for(own, examined)) if own else problem


def _may_have_failed_in(problem: Problem, guest: Located, examined: Examined) -> bool:
    """Return whether a problem is failed I/O that has a guest, or may have it without its name."""
    if problem.code != IO_FAILED:
        return False
    failures = failures_of(examined.incidents_of(problem), examined)
    return any(is_named(guest, failure) or may_be_unnamed(guest, failure) for failure in failures)


def guest_health(guest: Located, view: View) -> State | None:
    """Return the worst state of a guest's LUNs on its node, None if it needs none."""
    column = view.matrix.columns.get(guest.node)
    states = set()
    for wwid in guest.luns:
        if cell := view.matrix.cell(wwid, guest.node):
            states.add(cell.state)
        elif column and not column.doubt and view.matrix.has_lun(wwid):
            states.add(State.MISSING)
        else:
            states.add(State.UNKNOWN)
    if guest.state == "stopped" and guest.lacks_storage_on(guest.node):
        states.add(State.MISSING)
    may_hide_luns = column is None or column.doubt or column.proxmox_reports
    if guest.is_partial or guest.untraced or (may_hide_luns and not guest.luns):
        states.add(State.UNKNOWN)
    return next((state for state in WORST_FIRST if state in states), None)


def _cannot_write(guest: Located, lun: LunStatus, view: View, now: float) -> bool:
    if all(problem.code != READ_ONLY_IN_USE for problem in lun.problems):
        return False
    return any(user.name == guest.name for user in view.examined(now).writers(guest.node, lun.wwid))


def _remarks(guest: Located) -> Iterator[str]:
    if guest.lacks_storage_on(guest.node):
        yield "its storage is not enabled there, which prevents a start"
    elif guest.detached:
        yield f"a plug-in attaches {count(len(guest.detached), 'LUN')} when it starts"


def _harm(unchecked: list[NodeFailure], unwritable: list[str], now: int) -> str:
    harms = []
    if unwritable:
        harms.append(f"cannot write to {listed(unwritable)}")
    if unchecked:
        harms.append(f"had I/O errors {period(unchecked, now)}")
    return " and ".join(harms)


def _title(guest: Located, running: RunState, health: State | None, harm: str) -> str:
    if running in _STUCK:
        return f"{guest.name} on {guest.node} {_STUCK[running]}"
    start = f"{guest.name}{_WHERE[guest.state]} {guest.node}"
    without_luns = "detached, which is normal" if guest.detached else _NO_LUN
    paths = health.value if health else without_luns
    if not harm:
        return f"{start}: {paths}"
    if health is not State.OPTIMAL:
        return f"{start}: {paths}; it {harm}"
    return f"{start}: {harm}; it runs" if running == "runs" else f"{start}: {harm}"


def is_named(guest: Located, failure: NodeFailure) -> bool:
    """Return whether a failure has this guest, which may have migrated since."""
    wanted = identity(User(GUEST, guest.name, guest.luns))
    namesakes = (user for user in failure.io.users if identity(user) == wanted)
    return any(failure.node == guest.node or user.luns & guest.luns for user in namesakes)


def may_be_unnamed(guest: Located, failure: NodeFailure) -> bool:
    """Return whether a failure on the node of a guest may have it without its name."""
    return failure.node == guest.node and (failure.io.cut > 0 or guest.state == "unknown")


def _once(problems: Iterable[Problem]) -> tuple[Problem, ...]:
    return tuple({problem.id: problem for problem in problems}.values())


def _unknown(guest: Located, running: RunState, *, is_heard: bool, is_partial: bool) -> Iterator[str]:
    if not is_heard:
        yield f"There is no current report of the LUNs on {guest.node}. The guest may still run there."
    if is_partial:
        yield f"Cannot trace {listed(guest.untraced) or 'all its disks'} to a LUN that a node reports."
    if is_heard and guest.state == "running" and running == "unknown":
        yield f"{guest.node} has not seen the guest run lately. It may be paused."
