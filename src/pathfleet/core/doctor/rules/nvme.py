"""Rules about NVMe namespaces whose paths the kernel handles itself."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator

from msgspec.structs import replace

from pathfleet.core.doctor.findings import TOGETHER, Examined, Match, filled, on_cluster, on_node, rule
from pathfleet.core.doctor.problems.outputs import listed
from pathfleet.core.doctor.rules.compared import shared_names
from pathfleet.core.facts.boot.facts import Session
from pathfleet.core.facts.node_facts import NodeFacts
from pathfleet.core.maps.nvme import ENDED_ON_FC, Controller
from pathfleet.core.matrix.causes import CauseEntry
from pathfleet.core.report.examination import DEAD_GROUPS, values_in
from pathfleet.core.report.nvme import NvmeInfo
from pathfleet.core.storage.volumes import volume_of_dm
from pathfleet.core.text.pasted_commands import argument
from pathfleet.core.text.remedy import Steps, verbatim
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.text.words import and_more, shortened

#: Two NQNs have up to 446 characters.
_COMMAND_LIMIT = 1000
_LASTING = "That lasts until the next reboot, unless /etc/nvme/discovery.conf has the port."
_ON_PURPOSE = "If the controller is gone on purpose, run `pathfleet accept nvme-controller-gone:NODE --decommission`."


def _reported(examined: Examined) -> Iterator[tuple[str, NvmeInfo]]:
    """Yield each node whose agent has a current report of its NVMe controllers, with that report."""
    for node in in_order(examined.columns):
        column = examined.columns[node]
        if column.published.info and column.published.info.nvme and not (column.nvme.doubt or column.proxmox_reports):
            yield node, column.published.info.nvme


def _without_left_out(examined: Examined, node: str, report: NvmeInfo) -> NvmeInfo:
    """Return a report without the lost controllers that the last boot did not connect. `not-logged-in` has those."""
    result = examined.columns[node].published.examination
    left_out = result.not_logged_in if result else None
    if not left_out or all(node not in cause.nodes for cause in examined.causes_of("not-logged-in")):
        return report
    portals = {portal for luns in left_out.lacking for portal, _ in luns.portals}
    rest = (lost for lost in report.given_up if Session(address=lost.traddr, port=lost.trsvcid).portal not in portals)
    return replace(report, given_up=tuple(rest))


def if_active_standby(cause: CauseEntry, examined: Examined) -> Steps:
    """Return a step that lowers the expected paths, if a cause leaves NVMe namespaces exactly half of their paths.

    An array that serves namespaces only on its active controller looks like that without any fault.
    """
    if examined.is_audit or not (cause.luns and examined.namespaces.issuperset(cause.luns)):
        return ()
    wwid = cause.luns[0]
    cells = (examined.troubled_cells(node).get(wwid) for node in cause.nodes)
    cell = next(filter(None, cells), None)
    if cell is None or not cell.paths_active or 2 * cell.paths_active != cell.paths_total:
        return ()
    commands = f"`pathfleet config lun set {argument(wwid, 'WWID')} paths-expected={cell.paths_active}`"
    if wwid not in examined.configuration.wwids:
        commands = f"`pathfleet config lun add {argument(wwid, 'WWID')}` and {commands}"
    limit = "pathfleet cannot recognize an array that serves namespaces only on its active controller."
    return (verbatim(f"{limit} If yours does, run {commands}. Do the same for its other namespaces."),)


def _unless_leftover(examined: Examined, match: Match) -> Match:
    """Lower the error of dead disks to advice if they hold only volume groups that nothing uses, so no I/O fails."""
    from pathfleet.core.use.states import use_of  # noqa: PLC0415 - not needed while no LUN is lost

    node = match.subject
    if node not in examined.columns or node not in examined.results:
        return match
    # the volume groups on the dead disks; an empty name stands for any other user, and so keeps the error
    groups = {group for group, _ in values_in(examined.results[node].traits.get(DEAD_GROUPS, ""))}
    uses = [use_of(wwid, node, examined.evidence_of_use) for wwid in examined.columns[node].nvme.had]
    leftovers = {user.name for use in uses if use.state == "unused" for user in use.users}
    leftovers -= {user.name for use in uses if use.state != "unused" for user in use.users}
    return replace(match, severity="warning", is_advice=True) if groups and groups <= leftovers else match


@rule(
    "nvme-dead-disk",
    "error",
    "A volume or a mount lies on an NVMe disk that the kernel removed, so its I/O fails. A namespace that returns "
    "gets a new disk, and the old one stays dead. A closed volume of an unused LUN is only advice.",
    "On NODE, stop what uses them, `umount` their file systems, and remove each volume, as with "
    "`dmsetup remove VOLUME`. "
    "When the namespace is connected, activate the volumes with `vgchange -ay GROUP` and mount again. Or restart "
    "the node.",
    title="A volume or mount on {nodes} lies on a removed NVMe disk",
    action="unmount or deactivate, then start again",
    adjust=_unless_leftover,
    groups=(TOGETHER,),
    is_local=True,
    needs=("disks",),
    error_if="failed-io",
)
def nvme_dead_disk(examined: Examined) -> Iterator[Match]:
    for node, facts in examined.facts.items():
        seen = [
            f"{listed([*disk.mounts, *(holder.label for holder in disk.holders)])} on {disk.device}"
            for disk in facts.dead_disks
        ]
        if seen:
            yield replace(on_node(node, "; ".join(seen)), names=_first_dead_volume(facts))


def _first_dead_volume(facts: NodeFacts) -> dict[str, str]:
    """Return the values of VOLUME and GROUP for the remedy, or none if no volume lies on a dead disk."""
    for disk in facts.dead_disks:
        for holder in disk.holders:
            if holder.name and holder.is_volume:
                return {"VOLUME": holder.name, "GROUP": volume_of_dm(holder.name).rpartition("/")[0]}
    return {}


@rule(
    "nvme-controller-gone",
    "warning",
    "An NVMe controller was disconnected, or its `ctrl_loss_tmo` has ended. The kernel never connects it again.",
    "Repair the connection, then run `nvme connect` on NODE. `pathfleet doctor` prints each command. "
    f"{_LASTING} On Fibre Channel, udev connects instead. {_ON_PURPOSE}",
    title="{nodes} needs a new NVMe connect",
    action="repair the connection, then connect",
    groups=(TOGETHER,),
    without_agent=f"Repair the connection, then run `nvme connect` on NODE. {_LASTING}",
    accepted="controller",
    may_leave=True,
)
def nvme_controller_gone(examined: Examined) -> Iterator[Match]:
    """Yield a match for each node that has lost controllers. Nodes that need the same remedy are one problem."""
    reports = {node: _without_left_out(examined, node, report) for node, report in _reported(examined)}
    in_maintenance = {node for cells in examined.planned.cells for node in cells.nodes}
    kinds = {node: (node in in_maintenance, _is_on_fc(report)) for node, report in reports.items() if report.given_up}
    node_counts = Counter(kinds.values())
    for node, (is_planned, is_on_fc) in kinds.items():
        match = _controllers_match(node, reports[node], examined)
        if (nodes := node_counts[is_planned, is_on_fc]) > 1:
            key = "planned" if is_planned else "cluster"
            state = "have lost NVMe/FC controllers" if is_on_fc else "need a new NVMe connect"
            match = replace(match, key=f"{key}-fc" if is_on_fc else key).with_wording(title=f"{nodes} nodes {state}")
        # a maintenance window explains the loss; if it took a controller outside the window, a cause reports that
        yield replace(match, severity="info", is_planned=True) if is_planned else match


def _is_on_fc(report: NvmeInfo) -> bool:
    return all(controller.transport == "fc" for controller in report.given_up)


def _controllers_match(node: str, report: NvmeInfo, examined: Examined) -> Match:
    """Return the match of the controllers that a node has lost, with the commands that connect them again."""
    subsystems = sorted({controller.nqn for controller in report.given_up})
    ports = in_order({controller.traddr for controller in report.given_up})
    match = on_node(node, f"no controller for {listed(subsystems)} at {listed(ports)}")
    commands = [controller.command for controller in report.given_up]
    # the commands come from the node, so they are shown only if they cannot break the text of the remedy
    is_safe = all(line.isprintable() and "`" not in line and len(line) < _COMMAND_LIMIT for line in commands)
    connect = " and ".join(f"`{line}`" for line in commands) + and_more(report.more) if is_safe else "`nvme connect`"
    on_purpose = "" if examined.is_audit else f" {filled(_ON_PURPOSE, match)}"
    if _is_on_fc(report):
        remedy = f"Repair the connection. Only if udev does not connect then, run on {node} {connect}.{on_purpose}"
        title = f"{node} has lost an NVMe/FC controller"
        return match.with_wording(title=title, meaning=ENDED_ON_FC, remedy=remedy, action="repair the connection")
    if not is_safe:
        return match
    remedy = f"Repair the connection, then run on {node} {connect}. Add the keys if the array needs any."
    return match.with_wording(remedy=f"{remedy} {_LASTING}{on_purpose}")


@rule(
    "nvme-host-nqn-shared",
    "warning",
    "Several nodes have the same host NQN. An array takes them for one host, so it cannot give them different access.",
    "On all but one of the nodes, run `nvme gen-hostnqn > /etc/nvme/hostnqn` and `uuidgen > /etc/nvme/hostid`. Allow "
    "the new NQN on the array, then restart the node.",
    title="{nodes} have the same host NQN",
    action="give each node its own NQN",
)
def nvme_host_nqn_shared(examined: Examined) -> Iterator[Match]:
    nodes_by_nqn = defaultdict[str, list[str]](list)
    for node, report in _reported(examined):
        for nqn in dict.fromkeys(report.host_nqns):
            nodes_by_nqn[nqn].append(node)
    return shared_names(nodes_by_nqn)


@rule(
    "nvme-iopolicy-differs",
    "warning",
    "Nodes spread the I/O to one NVMe subsystem in different ways. A guest changes its speed when it migrates.",
    "Write the policy that the vendor recommends to /sys/class/nvme-subsystem/*/iopolicy on every node. To keep it, "
    "add `nvme_core.iopolicy=POLICY` to the kernel's command line.",
    title="{nodes} differ in their NVMe I/O policy",
    action="set one policy on all nodes",
    in_audit="info",
    is_advice=True,
)
def nvme_iopolicy_differs(examined: Examined) -> Iterator[Match]:
    policies = defaultdict[str, dict[str, set[str]]](dict)
    for node, result in examined.results.items():
        for nqn, policy in result.iopolicies.items():
            policies[nqn].setdefault(policy, set()).add(node)
    for nqn, by_policy in sorted(policies.items()):
        if len(by_policy) > 1:
            places = (f"{shortened(name, 40)} on {listed(in_order(by_policy[name]))}" for name in sorted(by_policy))
            yield on_cluster(f"{shortened(nqn)}: {'; '.join(places)}", set().union(*by_policy.values()))


@rule(
    "nvme-ctrl-loss-tmo",
    "warning",
    "After a failure longer than `ctrl_loss_tmo`, or on Fibre Channel `dev_loss_tmo`, the kernel deletes the path. "
    "With the last path, it removes a disk that is in use, and its guests and mounts need a restart.",
    "On NODE, run `echo -1 | tee /sys/class/nvme/nvme*/ctrl_loss_tmo`. To keep it, add `--ctrl-loss-tmo=-1` where the "
    "node connects, such as /etc/nvme/discovery.conf. If I/O must fail instead of waiting, set `fast_io_fail_tmo`. "
    "On Fibre Channel, the lower timer counts: also raise `dev_loss_tmo` of the adapters and their remote ports, as "
    "far as the driver allows.",
    title="{nodes} gives up NVMe paths after a long failure",
    action="set `ctrl_loss_tmo` to -1",
    is_advice=True,
    ceiling="info",
    is_local=True,
    needs=("disks",),
)
def nvme_ctrl_loss_tmo(examined: Examined) -> Iterator[Match]:
    for node, facts in examined.facts.items():
        used = _in_use(examined, facts)
        limits = defaultdict[str, set[str]](set)
        at_risk = set[str]()
        for subsystem in facts.subsystems:
            if luns := used.intersection(subsystem.namespaces).union(subsystem.written):
                for seconds, timer in filter(None, map(_limit, subsystem.controllers)):
                    limits[timer].add(f"{seconds} s")
                    at_risk |= luns
        if at_risk:
            timers = " and ".join(f"{timer} is {listed(in_order(limits[timer]))}" for timer in sorted(limits))
            yield on_node(node, f"{timers} under {listed(sorted(at_risk))}")


def _limit(controller: Controller) -> tuple[int, str] | None:
    """Return the seconds and the name of the timer that ends a controller first, None if none does."""
    timers = {"ctrl_loss_tmo": controller.ctrl_loss_tmo or "", "dev_loss_tmo": controller.dev_loss_tmo or ""}
    return min(((int(text), name) for name, text in timers.items() if text.isdecimal()), default=None)


def _in_use(examined: Examined, facts: NodeFacts) -> set[str]:
    """Return the LUNs on which a node has a storage, a mount or another device, so that their removal does harm."""
    luns = {wwid for wwid, expected in examined.expectations.items() if expected.storages and expected.on(facts.node)}
    for disk in facts.disks or ():
        if disk.wwid and (disk.holders or disk.mounts):
            luns.add(disk.wwid)
    return luns
