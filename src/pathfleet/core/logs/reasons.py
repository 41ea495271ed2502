"""Pick the event that says why a login, a session or a LUN fails, and word its first step."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from contextlib import suppress
from ipaddress import ip_address, ip_network
from typing import Final

from msgspec.structs import replace

from pathfleet.core.facts.boot.facts import ip_of
from pathfleet.core.facts.failover import StorageNetwork
from pathfleet.core.logs.kinds import OFFLINED, UNMAPPED, Kind, kind_of, rank
from pathfleet.core.report.fabric import portal_of
from pathfleet.core.report.log_events import LOOP_COUNT, Event
from pathfleet.core.text.remedy import is_plain

#: A fault that repeats itself is over after this time without a message.
RECENT_SECONDS: Final = 180
#: Any fault on the way to a portal ends like this, so it does not say which.
UNREACHABLE: Final = "portal-unreachable"
#: These name their subsystem in `code`.
BY_SUBSYSTEM: Final = ("nvme-host-rejected", "nvme-subsystem-not-found")
_ISCSI_REJECTIONS: Final = ("chap-rejected", "initiator-rejected", "target-not-found", "target-error")
LOGIN_REASONS: Final = (
    *_ISCSI_REJECTIONS,
    *BY_SUBSYSTEM,
    "nvme-key-rejected",
    "login-rejected",
    "connection-refused",
    "bind-failed",
    UNREACHABLE,
)
LOOPS: Final = ("ping-timeout", "connection-closed")
#: The answers for a LUN that is mapped, and whose paths can fail. Others, such as a full pool, fail no path.
OF_BACK_END: Final = ("back-end-fails", "nvme-internal-error")
SET_RUNNING: Final = (
    "The disks stay offline after the repair. For each one that `lsblk -S -o +STATE` shows as offline, run "
    "`echo running > /sys/block/DEV/device/state`."
)
OFFLINE_ACTION: Final = "repair, then set the disks running"
_OFFLINE: Final = Kind(
    "command-timeout",
    "reason",
    "commands timed out, and the kernel has set the disks offline",
    f"{kind_of(Event('command-timeout')).step} {SET_RUNNING}",
    action=OFFLINE_ACTION,
)

#: The messages of one attempt to log in are no further apart.
_ATTEMPT_SECONDS: Final = 10
_USUAL_MTU: Final = 1500


def since(events: Iterable[Event], start: float | None) -> list[Event]:
    """Return the events that are not known to have stopped before a time."""
    if start is None:
        return [*events]
    return [event for event in events if event.last is None or event.last >= start]


def has_set_offline(event: Event) -> bool:
    """Return whether an event has set a disk offline, which is not known to run again. No message repeats that."""
    return event.code == OFFLINED and not (event.is_over or event.is_former)


def since_or_offline(events: Sequence[Event], start: float | None) -> list[Event]:
    """Return the events of an audit since a time, and the earlier ones whose disks are still offline."""
    return list(dict.fromkeys([*since(events, start), *filter(has_set_offline, events)]))


def recent(events: Iterable[Event], now: float | None) -> list[Event]:
    """Return the events that may still go on at a time."""
    return since(events, None if now is None else now - RECENT_SECONDS)


def at_portal(events: Iterable[Event], target: str, initiator: str = "") -> list[Event]:
    """Return the events about a target port, which is `IQN@ADDRESS:PORT` or a portal alone.

    With an `initiator`, they are those of a connection, which has the sessions of all targets at the portal.
    """
    portal = portal_of(target)
    own = []
    for event in events:
        if event.is_former or portal_of(event.target) != portal:
            continue
        if initiator and event.initiator:
            is_own = event.initiator == initiator
        else:
            is_own = target == portal or event.target in (target, portal)
        if is_own:
            own.append(event)
    return own


def portal_reason(events: Sequence[Event], target: str, initiator: str = "") -> Event | None:
    """Return why logins to a target port fail, None if the events of its node do not say."""
    own = at_portal(events, target, initiator)
    return login_reason([*own, *_nameless_rejections(events, own)])


def _nameless_rejections(events: Sequence[Event], own: Iterable[Event]) -> list[Event]:
    """Return the rejection that came with a portal's `own` failures. An older iscsid names no session in it."""
    rejections = [event for event in events if event.kind in _ISCSI_REJECTIONS and not event.is_former]
    named_kinds = {event.kind for event in rejections if event.device or event.target}
    nameless = [event for event in rejections if event.kind not in named_kinds]
    for failure in own:
        is_attempt = failure.kind == "login-rejected" or (failure.kind == "connection-closed" and failure.is_loop)
        if not is_attempt or failure.is_over or failure.last is None:
            continue
        together = [event for event in nameless if abs((event.last or 0) - failure.last) <= _ATTEMPT_SECONDS]
        if len(together) == 1:
            return [replace(together[0], device=failure.device, target=failure.target)]
    return []


def login_reason(events: Iterable[Event]) -> Event | None:
    """Return why the last login failed, from events about one portal or session."""
    faults = [event for event in events if event.kind in LOGIN_REASONS and not event.is_over]
    if any(event.kind in _ISCSI_REJECTIONS for event in faults):
        # iscsiadm repeats that less exactly, once all other logins have ended
        faults = [event for event in faults if event.kind != "login-rejected"]
    return _latest(faults)


def lun_reason(events: Iterable[Event]) -> Event | None:
    """Return why paths fail over a working connection, from events about one LUN."""
    return _latest([event for event in events if event.kind in (*OF_BACK_END, UNMAPPED) or has_set_offline(event)])


def _latest(events: Collection[Event]) -> Event | None:
    """Return the best explanation among the last events."""
    end = max((event.last or 0 for event in events), default=0)
    return min(since(events, end - _ATTEMPT_SECONDS), key=rank, default=None)


def loops(events: Sequence[Event]) -> list[Event]:
    """Return the drops of sessions that log in at once, only to drop again."""
    repeated = (event for event in events if event.kind in LOOPS and event.is_loop and not event.is_former)
    return sorted((drops for drops in repeated if _quick_returns(drops, events) >= LOOP_COUNT), key=rank)


def _quick_returns(drops: Event, events: Iterable[Event]) -> int:
    """Return how often a session was back at once after its drops, 0 if it has another fault now."""
    meanwhile = [event for event in since(events, drops.first) if _is_of_session(event, drops)]
    last_events = since(meanwhile, drops.last and drops.last - _ATTEMPT_SECONDS)
    if any(event.kind in LOGIN_REASONS for event in last_events):
        return 0
    timeouts = [event for event in meanwhile if event.kind == "session-failed" and not event.code]
    if any(not event.is_over for event in timeouts):
        return 0
    long_losses = sum(event.count for event in timeouts)
    if drops.kind == "ping-timeout":  # only a session that has logged in sends pings
        return drops.count - long_losses
    # a target also closes the connection after each login that it rejects
    return min(drops.count, _logins_after(drops, meanwhile)) - long_losses


def _logins_after(drops: Event, events: Sequence[Event]) -> int:
    """Count the logins of a session that followed these drops, and not a timeout of a ping."""
    logins = [event for event in events if event.kind == "logged-in"]
    after_pings = sum(event.count for event in events if event.kind == "ping-timeout")
    has_earlier_login = any((event.first or 0) < (drops.first or 0) for event in logins)
    return sum(event.count for event in logins) - after_pings - has_earlier_login


def _is_of_session(event: Event, drops: Event) -> bool:
    if event.is_former:
        return False
    if event.initiator and drops.initiator:  # an agent publishes one event for many sessions of a connection
        return (event.initiator, event.target) == (drops.initiator, drops.target)
    if event.device:
        return event.device == drops.device
    return bool(event.target) and event.target == portal_of(drops.target)


def words_for(reason: Event) -> Kind:
    """Return the row with the meaning and the steps of a reason."""
    return _OFFLINE if reason.code == OFFLINED else kind_of(reason)


def clause(reason: Event) -> str:
    """Return a reason in words that stay the same while it lasts."""
    kind = words_for(reason)
    return kind.loop_meaning or kind.meaning


def _address(event: Event) -> str | None:
    """Return the IP address of an event's portal, which is safe to print in a command."""
    return ip_of(portal_of(event.target).rpartition(":")[0])


def mtu_of(event: Event, networks: Iterable[StorageNetwork]) -> int | None:
    """Return the MTU with which a node sends to the portal of an event, None if it is unknown."""
    address = ip_of(event.initiator) or _address(event) or ""
    for network in networks:
        with suppress(ValueError):
            if ip_address(address) in ip_network(network.name):
                return max((interface.mtu for interface in network.interfaces if interface.mtu), default=None)
    return None


def first_step(reason: Event, mtu: int | None = None) -> str:
    """Return the first step against a reason. `mtu`: that of the host's interface, if it is known."""
    kind = words_for(reason)
    if reason.kind != "ping-timeout":
        return kind.in_loop or kind.step
    address = _address(reason) or "PORTAL"
    headers = 48 if ":" in address else 28
    step = kind.in_loop.replace("PORTAL", address)
    if mtu is None:
        return f"{step} SIZE is the MTU of the host's interface less {headers}, such as {9000 - headers}."
    if mtu <= _USUAL_MTU:
        return f"{kind.step} Check that the array does not use a larger MTU than the host's {mtu}."
    return step.replace("SIZE", str(mtu - headers))


def login_again(reason: Event, *, has_session: bool) -> str:
    """Return how to get an iSCSI session back after the repair, or an empty text if it returns by itself."""
    iqn, _, portal = reason.target.rpartition("@")
    address, port = _address(reason), portal.rpartition(":")[2]
    if address is None or not port.isdecimal():
        portal = "PORTAL"
    else:
        portal = f"'[{address}]:{port}'" if ":" in address else f"{address}:{port}"
    login = f"`iscsiadm -m node -T {iqn if is_plain(iqn) else 'TARGET'} -p {portal} --login`"
    if not has_session:
        return f"Then run {login}."
    if reason.kind not in ("chap-rejected", "login-rejected"):
        return ""
    # a logout by the record would also end the sessions of other interfaces
    number = reason.device.removeprefix("session")
    logout = f"`iscsiadm -m session -r {number if number.isdecimal() else 'SESSION'} --logout`"
    return f"A session keeps its old secret, so if you change the record, run {logout} and {login}."
