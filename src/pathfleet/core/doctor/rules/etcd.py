"""Rules about an etcd that still works: members that do not, and its room. `cluster/etcd/upkeep.py` looks."""

from __future__ import annotations

from collections.abc import Iterator

from msgspec.structs import replace

from pathfleet.core.doctor.findings import REBOOT, Examined, Match, listed, on_node, rule
from pathfleet.core.matrix.reason import shortened
from pathfleet.core.report import etcd
from pathfleet.core.text.remedy import step
from pathfleet.core.wire.etcd.upkeep import MAKE_ROOM, STATES, spare
from pathfleet.core.wire.wire import STALE

_FAILURES = ("down", "cut-off")
_OF_ANOTHER = (
    "Start etcd on MEMBER, and check that it reaches the other members. If it is gone for good, find its id with "
    "`etcdctl member list`, and run `etcdctl member remove ID`."
)


def _told(examined: Examined) -> Iterator[tuple[str, etcd.Troubles]]:
    """Yield what nodes that are online have found lately, by their own clocks.

    Nothing while the store fails: these warnings would hide that in the state for monitoring.
    """
    for node, column in examined.columns.items() if examined.quorate and not examined.store_trouble else ():
        found, info = etcd.salvage(column.published.values.get(etcd.KEY)), column.published.info
        if found and info and column.online and info.time - found.time <= STALE:
            yield node, found


@rule(
    "etcd-member-down",
    "warning",
    "A voting member of etcd does not work. Without most members, nothing can be changed and no node can report.",
    "On MEMBER, check `journalctl -u etcd` and port 2380, and run `systemctl restart etcd`. If it is gone for good, "
    "run `pathfleet cluster leave MEMBER` on another member, `pathfleet cluster promote` on a client, and then "
    "`pathfleet cluster settings` on all nodes.",
    action="start etcd on MEMBER",
    groups=(REBOOT,),
    may_leave=True,
)
def etcd_member_down(examined: Examined) -> Iterator[Match]:
    told = [found for _, found in _told(examined)]
    failed = {name: (state, each) for each in told for name, state in each.members.items() if state in _FAILURES}
    for name, (state, found) in sorted(failed.items()):
        working, shown = max(found.voters - len(failed), 0), shortened(name, 100)
        detail = spare(working, found.voters)
        seen, title = f"{shown} {STATES[state]}; {detail}", f"The etcd member {shown} is down"
        match = Match("cluster", name, seen, names={"MEMBER": name}, detail=detail, title=title)
        yield match if any(each.is_own for each in told) else replace(match, steps=(step(_OF_ANOTHER),))


@rule(
    "etcd-member-unknown",
    "info",
    "A member of etcd does not answer, and no other member gives the metrics that tell whether it works.",
    "Let the nodes reach the client address of each member, or `/metrics` at an address in the setting `store`.",
    title="It is unknown whether all members of etcd work",
    action="let the nodes reach them",
    is_advice=True,
)
def etcd_member_unknown(examined: Examined) -> Iterator[Match]:
    unknown = [(node, name) for node, each in _told(examined) for name, of in each.members.items() if of == "unknown"]
    if unknown:
        nodes, names = (listed(sorted({*each})) for each in zip(*unknown, strict=True))
        yield Match("cluster", "cluster", f"{nodes} cannot tell the state of {names}")


@rule(
    "etcd-nearly-full",
    "warning",
    "The file of etcd is close to its quota. At the quota, etcd rejects all writes, so no node can report.",
    "The agent of each member shrinks its file while etcd can spare that member. Start etcd and pathfleet-agent on "
    "all members. `journalctl -u pathfleet-agent` there has their errors.",
    title="etcd is nearly full",
    action="make room",
)
def etcd_nearly_full(examined: Examined) -> Iterator[Match]:
    if found := max(
        (each for _, each in _told(examined) if each.percent), key=lambda each: each.percent, default=None
    ):
        remedy = None if found.is_own else f"pathfleet does not change this etcd. To make room, {MAKE_ROOM}."
        yield Match("cluster", "cluster", f"its file has at least {found.percent}% of the quota", remedy=remedy)


@rule(
    "etcd-disk-low",
    "warning",
    "The disk of a member has no room for a copy of etcd's data, so its file cannot shrink and etcd can become full.",
    "On NODE, free space in the file system of /var/lib/etcd, or enlarge it. The agent then continues.",
    title="etcd on {nodes} lacks disk space",
    action="free space there",
)
def etcd_disk_low(examined: Examined) -> Iterator[Match]:
    for node, found in _told(examined):
        if found.needed_mib:
            yield on_node(node, f"a defragmentation needs {found.needed_mib} MiB of free space")


@rule(
    "etcd-not-restarted",
    "warning",
    "If the address of the node comes late at boot, its etcd exits, and systemd does not start it again.",
    "On NODE, run `pathfleet cluster settings`. It adds a drop-in to the unit, and does not restart etcd.",
    title="etcd on {nodes} may stay down after a boot",
    action="run `pathfleet cluster settings` there",
    is_advice=True,
)
def etcd_not_restarted(examined: Examined) -> Iterator[Match]:
    for node, found in _told(examined):
        if found.stays_down:
            yield on_node(node, "the unit of etcd lacks the drop-in of pathfleet")
