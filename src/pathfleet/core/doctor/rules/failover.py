"""Rules about faults that wait for a failover, an upgrade of the array, or a shutdown."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator

from msgspec.structs import replace

from pathfleet.core.doctor.findings import Examined, Match, on_cluster, on_node, rule
from pathfleet.core.doctor.problems.distribution import add_kernel_argument
from pathfleet.core.doctor.problems.outputs import listed
from pathfleet.core.facts.failover import SANLOCK, SANLOCK_TIMES, SBD, LongPause
from pathfleet.core.facts.node_facts import NodeFacts
from pathfleet.core.facts.vendors import IN_OVERRIDES, REQUIREMENTS
from pathfleet.core.text.remedy import step
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.text.words import shortened

_OTHER_TIMERS = (
    "For iSCSI, also set `node.conn[0].timeo.noop_out_interval` and `noop_out_timeout` to 5 in the node records and "
    "in /etc/iscsi/iscsid.conf, and log in again, one session at a time while all paths work. "
    "For NVMe, connect with `--keep-alive-tmo=5`. Or raise "
    "sanlock's `io_timeout` to SECONDS on all nodes, and restart the lockspaces. oVirt takes it from the section "
    "`sanlock` in /etc/vdsm/vdsm.conf.d."
)


def _paused(examined: Examined, watcher: str) -> Iterator[tuple[str, str, LongPause]]:
    """Yield each node on which a lost path pauses I/O too long for a watcher, its evidence and its worst pause."""
    for node, facts in examined.facts.items():
        if pauses := [pause for pause in facts.failover.pauses if pause.watcher == watcher]:
            worst = max(pauses, key=lambda pause: pause.seconds)
            names = {map_.wwid: map_.name for map_ in facts.maps or ()}
            luns = listed(names.get(pause.wwid, pause.wwid) for pause in pauses)
            yield node, f"one lost path pauses {luns} for up to {worst.seconds} s", worst


@rule(
    "sbd-timeout-short",
    "warning",
    "The loss of one path pauses the disk of SBD for longer than its watchdog timeout, and SBD's Pacemaker "
    "integration is off. SBD then resets the node, although another path works.",
    # SBD takes its disks from the file. They can be partitions, so the name of a map could overwrite other data.
    "Stop the cluster on all nodes. On one, run `systemd-run --wait -p EnvironmentFile=-/etc/default/sbd "
    "-p EnvironmentFile=-/etc/sysconfig/sbd sbd -1 WATCHDOG -4 MSGWAIT create`. This rewrites the header of each disk "
    "in `SBD_DEVICE`, which outranks the timeout in the file. Start the cluster, and raise Pacemaker's "
    "`stonith-timeout` to at least STONITH seconds. Or set `SBD_PACEMAKER=yes`, remove `-P` from `SBD_OPTS`, and "
    "restart the cluster. A node with quorum then survives the pause.",
    title="SBD resets {nodes} if one path fails",
    action="raise the watchdog timeout to WATCHDOG s",
    is_advice=True,
    is_local=True,
    needs=("maps",),
)
def sbd_timeout_short(examined: Examined) -> Iterator[Match]:
    for node, seen, pause in _paused(examined, SBD):
        # the new timeout is a multiple of 5 s, and more than 5 s above the pause
        watchdog = (pause.seconds // 5 + 2) * 5
        # sbd(8): msgwait is twice the watchdog timeout, and Pacemaker waits a fifth longer
        names = {"WATCHDOG": watchdog, "MSGWAIT": 2 * watchdog, "STONITH": watchdog * 12 // 5}
        match = on_node(node, f"{seen}, and the watchdog timeout is {pause.timeout} s")
        yield replace(match, names={key: str(value) for key, value in names.items()})


@rule(
    "sanlock-timeout-short",
    "warning",
    "The loss of one path pauses a LUN with leases of sanlock for longer than five times its `io_timeout`. The leases "
    "can expire although another path works. sanlock then stops their guests and mounts, "
    "or the watchdog resets the node.",
    "Shorten the pause. For SCSI, add `fast_io_fail_tmo 5` to the section `overrides` of multipath's configuration. "
    + _OTHER_TIMERS,
    if_managed="Shorten the pause. For SCSI, run `pathfleet config set --overrides fast-io-fail-tmo=5`. "
    + _OTHER_TIMERS,
    title="The leases of sanlock on {nodes} can expire if one path fails",
    action="shorten the pause",
    is_advice=True,
    is_local=True,
    needs=("maps",),
)
def sanlock_timeout_short(examined: Examined) -> Iterator[Match]:
    for node, seen, pause in _paused(examined, SANLOCK):
        limit = f"sanlock allows {SANLOCK_TIMES * pause.timeout} s with an io_timeout of {pause.timeout} s"
        yield replace(
            on_node(node, f"{seen}, and {limit}"), names={"SECONDS": str(pause.seconds // SANLOCK_TIMES + 1)}
        )


@rule(
    "nvme-shutdown-hangs",
    "info",
    "At shutdown, ifupdown takes the network down before `lvm2-monitor` stops. LVM then waits for the NVMe/TCP disks, "
    "which hold I/O while they reconnect, so the node can hang for minutes.",
    "Keep the network up to the end. On NODE, run `for u in networking ifup@; do mkdir -p "
    "/etc/systemd/system/$u.service.d && printf '[Service]\\nExecStop=\\n' > "
    "/etc/systemd/system/$u.service.d/keep-up.conf; done; systemctl daemon-reload`. From then on, only `ifdown` takes "
    "an interface down. Setting `fast_io_fail_tmo` also ends the hang, but turns a short outage of all paths into I/O "
    "errors.",
    title="NVMe/TCP hangs the shutdown of {nodes}",
    action="keep the network up at shutdown",
    is_advice=True,
    is_local=True,
    needs=("lvm",),
)
def nvme_shutdown_hangs(examined: Examined) -> Iterator[Match]:
    for node, facts in examined.facts.items():
        if facts.failover.stranded and _is_scanned(facts):
            yield replace(on_node(node, "fast_io_fail_tmo is off, and the network stops before LVM"), key="nodes")


def _is_scanned(facts: NodeFacts) -> bool:
    """Return whether LVM reads a namespace that loses its network at shutdown, because only then the node hangs."""
    disks = [disk for disk in facts.disks or () if disk.wwid in facts.failover.stranded]
    names = {name for disk in disks for name in (disk.device, *disk.partitions)}
    has_volume = any(holder.is_volume for disk in disks for holder in disk.holders)
    # if LVM's list of devices is unknown, only a volume on the namespace shows that
    return has_volume or any(scanned.device in names for scanned in (facts.lvm.devices if facts.lvm else ()))


@rule(
    "array-setting-harmful",
    "warning",
    "The vendor of the array requires another value, and describes what goes wrong without it.",
    "Set the value that the vendor requires. `pathfleet doctor` prints the steps for each setting.",
    action="set the value that the vendor requires",
    is_advice=True,
    needs=("effective",),
    without_agent="Set the value that the vendor requires.",
)
def array_setting_harmful(examined: Examined) -> Iterator[Match]:
    unmet = defaultdict[str, dict[str, list[str]]](dict)
    for node, result in examined.results.items():
        for name, value in result.unmet.items():
            unmet[name].setdefault(value, []).append(node)
    return (_requirement_match(name, unmet[name], examined) for name in REQUIREMENTS if name in unmet)


def _requirement_match(name: str, values: dict[str, list[str]], examined: Examined) -> Match:
    """Return the match of a vendor's requirement. `values` has the wrong values, each with its nodes."""
    row = REQUIREMENTS[name]
    places = "; ".join(f"{shortened(value, 40)} on {listed(in_order(values[value]))}" for value in sorted(values))
    wanted = row.wanted if row.wanted.isdecimal() else f'"{row.wanted}"'
    seen = f"{row.setting} is {places}. {row.array} needs {wanted}, or {row.harm} ({row.source})"
    match = replace(on_cluster(seen, (node for nodes in values.values() for node in nodes)), key=name)
    remedy = row.without_agent if examined.is_audit and row.without_agent else row.remedy
    # some node has the wrong value in `overrides`, where the usual remedy would have no effect
    if any(name + IN_OVERRIDES in result.unmet for result in examined.results.values()):
        remedy = f"Remove `{row.setting}` from the section `overrides`, which outranks all others. {remedy}"
    if row.kernel_argument:
        remedy += f" To keep it, {add_kernel_argument(row.kernel_argument, examined.distribution(match.nodes))}."
    return match.with_wording(title=f"{row.array} needs {wanted} for {row.setting}", steps=(step(remedy),))
