"""Rules about guests that do no I/O until an admin acts. Each is one problem for the cluster, so it pages once.

These problems have no LUNs, because the disk that has stopped a guest can be on any storage.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping
from typing import Final, NamedTuple

from pathfleet.core.doctor.findings import ITEMS, Examined, Match, on_cluster, rule
from pathfleet.core.doctor.problems.outputs import listed
from pathfleet.core.matrix.matrix import State
from pathfleet.core.report.users import DEAD_DISK, GUEST, User, number_of
from pathfleet.core.text.pasted_commands import argument
from pathfleet.core.text.remedy import step, verbatim
from pathfleet.core.text.typed_names import in_order, natural
from pathfleet.core.text.words import count
from pathfleet.core.use.contents import described, failed_pools, full_pools
from pathfleet.core.use.guests.run_state import RunState, stuck_guests
from pathfleet.core.use.reports import last_reported
from pathfleet.core.wire.wire import utc

GUEST_PAUSED: Final = "guest-paused"
GUEST_DEAD_DISK: Final = "guest-dead-disk"
CODE_OF_STATE: Final[Mapping[RunState, str]] = {"paused": GUEST_PAUSED, "dead-disk": GUEST_DEAD_DISK}
STUCK_CODES: Final = tuple(CODE_OF_STATE.values())
#: A remedy has the commands for no more guests. The problem then lasts, with the next ones.
_MOST_COMMANDS: Final = 50
#: Guests pause one after the other, and Proxmox VE publishes that every 10 s.
_GATHER_SECONDS: Final = 20
_IF_PAUSED_AGAIN: Final = (
    "A guest pauses again if any of its disks still fails or is full, even one that is on no LUN."
)
_AS_POWER_LOSS: Final = (
    "If another tool, such as Pacemaker, has started the guest, use that instead. For the guest, the restart is a "
    "power loss. A reboot or a reset keeps the dead disk."
)


class StuckGuest(NamedTuple):
    """A guest with the `code` of its problem. `luns`: all that it uses, whether or not they have stopped it."""

    node: str
    name: str
    code: str
    since: int
    luns: frozenset[str]


def stuck_in(examined: Examined, code: str) -> list[StuckGuest]:
    """Return the guests of one of the two problems, the latest first."""
    guests = []
    for node, column in examined.columns.items():
        if not (stuck_on_node := stuck_guests(column)):
            continue
        report = examined.last_users.get(node) or last_reported(column)  # without those that run elsewhere now
        luns = {user.name: user.luns for user in report.users if user.kind == GUEST}
        for stuck in stuck_on_node:
            own_code = GUEST_DEAD_DISK if stuck.reason == DEAD_DISK else GUEST_PAUSED
            if own_code == code and stuck.guest in luns:
                guests.append(StuckGuest(node, stuck.guest, code, stuck.since, luns[stuck.guest]))
    return sorted(guests, key=lambda guest: (-guest.since, natural(guest.name)))


def commands_for(guests: Collection[tuple[str, str]], code: str) -> str:
    """Return the sentences that resume or restart guests, which are given as nodes and names."""
    by_node = defaultdict[str, list[str]](list)
    for node, name in [*guests][:_MOST_COMMANDS]:
        by_node[node].append(command_for(name, code))
    sentences = [f"On {node}, run `{'; '.join(by_node[node])}`." for node in in_order(by_node)]
    if len(guests) > _MOST_COMMANDS:
        sentences.append("`pathfleet status` then has the commands for the others.")
    return " ".join(sentences)


def command_for(guest: str, code: str) -> str:
    """Return the command that resumes a guest, or that gives it a new process."""
    number = number_of(User(GUEST, guest, frozenset()))
    if number is None:  # it has no ID of Proxmox VE, so it is a guest of libvirt
        name = argument(guest.partition(" ")[2], "NAME")
        return f"virsh resume {name}" if code == GUEST_PAUSED else f"virsh destroy {name} && virsh start {name}"
    if code == GUEST_PAUSED:
        return f"qm resume {number}"
    # with HA, `qm stop` only requests the stop, and that request would override an early start
    return f"qm stop {number} && qm wait {number} && qm start {number}"


@rule(
    GUEST_PAUSED,
    "error",
    "QEMU has paused a guest after an I/O error. It stays paused after the repair, until you resume it.",
    f"Repair the storage. Then run `qm resume ID` or `virsh resume NAME` on the guest's node. {_IF_PAUSED_AGAIN}",
    action="resume the guests",
    delay=_GATHER_SECONDS,
    groups=(ITEMS,),
    error_if="failed-io",
)
def guest_paused(examined: Examined) -> Iterator[Match]:
    if guests := stuck_in(examined, GUEST_PAUSED):
        state = "is paused" if len(guests) == 1 else "are paused"
        yield _match(guests, f"{state} after an I/O error", _IF_PAUSED_AGAIN, examined)


@rule(
    GUEST_DEAD_DISK,
    "error",
    "A guest holds a disk that the kernel has removed. Even if the LUN is back, only a new QEMU process can use it.",
    "Restore the LUN. Then run `qm stop ID && qm wait ID && qm start ID` or `virsh destroy NAME && virsh start NAME` "
    f"on the guest's node. {_AS_POWER_LOSS}",
    action="power-cycle the guests",
    delay=_GATHER_SECONDS,
    groups=(ITEMS,),
    error_if="failed-io",
)
def guest_dead_disk(examined: Examined) -> Iterator[Match]:
    if guests := stuck_in(examined, GUEST_DEAD_DISK):
        state = "holds a dead disk" if len(guests) == 1 else "hold dead disks"
        yield _match(guests, state, _AS_POWER_LOSS, examined)


def _match(guests: list[StuckGuest], state: str, caution: str, examined: Examined) -> Match:
    """Return one match for all stuck guests, with the commands that make them run again. `state` ends its title."""
    who = guests[0].name if len(guests) == 1 else count(len(guests), "guest")
    steps = [verbatim(commands_for([(guest.node, guest.name) for guest in guests], guests[0].code)), step(caution)]
    if broken := listed(dict.fromkeys(part for guest in guests for part in _broken_below(guest, examined))):
        steps.insert(0, verbatim(f"First repair {broken.replace('`', '?')}."))
    # the latest guest comes first, so that a further one changes the evidence and ends an acknowledgment
    seen = listed(f"{guest.name} has been down since {utc(guest.since):%Y-%m-%d %H:%M:%S} UTC" for guest in guests)
    match = on_cluster(seen, {guest.node for guest in guests})
    title = f"{who} on {listed(match.nodes)} {state}"
    return match.with_wording(title=title, action=action_for(guests, examined), steps=tuple(steps))


def action_for(guests: list[StuckGuest], examined: Examined) -> str:
    """Return the short remedy for guests with one problem. That of a single guest has its command."""
    node, name, code, *_ = guests[0]
    verb = "resume" if code == GUEST_PAUSED else "power-cycle"
    how = f" with `{command_for(name, code)}` on {node}" if len(guests) == 1 else ""
    action = f"{verb} {listed(guest.name for guest in guests)}{how}"
    is_storage_broken = any(part for guest in guests for part in _broken_below(guest, examined))
    return f"repair the storage, then {action}" if is_storage_broken else action


def _broken_below(guest: StuckGuest, examined: Examined) -> Iterator[str]:
    """Yield the LUNs of a guest that have no path now, and its thin pools that take no writes."""
    cells = examined.troubled_cells(guest.node)
    for wwid in sorted(guest.luns & cells.keys()):
        if cells[wwid].state in (State.FAILED, State.MISSING):
            yield f"LUN {examined.label(wwid)}"
    published = examined.columns[guest.node].published
    for pool in full_pools(published) | failed_pools(published):
        may_hold_guest = pool.pool_users is None or (GUEST, guest.name) in pool.pool_users
        if may_hold_guest and not guest.luns.isdisjoint(pool.luns):
            yield f"the {described(pool)}"
