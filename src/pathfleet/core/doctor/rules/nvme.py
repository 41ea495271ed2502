"""Rules about NVMe namespaces whose paths the kernel handles itself."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator

from msgspec.structs import replace

from pathfleet.core.doctor.findings import TOGETHER, Examined, Match, filled, on_node, rule
from pathfleet.core.doctor.problems.outputs import listed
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
    for node in in_order(examined.columns):
        column = examined.columns[node]
        if column.published.info and column.published.info.nvme and not (column.nvme.doubt or column.proxmox_reports):
            yield node, column.published.info.nvme


def _tried(examined: Examined, node: str, told: NvmeInfo) -> NvmeInfo:
    """Return a report without the controllers that the boot has left out, because these have a cause."""
    found = examined.columns[node].published.examination
    left = found.not_logged_in if found else None
    if not left or all(node not in cause.nodes for cause in examined.causes_of("not-logged-in")):
        return told
    portals = {portal for each in left.lacking for portal, _ in each.portals}
    rest = (each for each in told.given_up if Session(address=each.traddr, port=each.trsvcid).portal not in portals)
    return replace(told, given_up=tuple(rest))


def if_active_standby(cause: CauseEntry, examined: Examined) -> Steps:
    """Return the step for an array with a standby controller, if a cause leaves namespaces half of their paths."""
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
    """Return a match as advice if the dead disks have only closed volumes, of LUNs that are lost and unused."""
    from pathfleet.core.use.states import use_of  # noqa: PLC0415 - not needed while no LUN is lost

    node = match.subject
    if node not in examined.columns or node not in examined.results:
        return match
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
            f"{listed([*disk.mounts, *(each.name or each.device for each in disk.holders)])} on {disk.device}"
            for disk in facts.dead_disks
        ]
        if seen:
            yield replace(on_node(node, "; ".join(seen)), names=_first_dead_volume(facts))


def _first_dead_volume(facts: NodeFacts) -> dict[str, str]:
    for disk in facts.dead_disks:
        for holder in disk.holders:
            if holder.name and (holder.uuid or "").startswith("LVM-"):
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
    tried = ((node, _tried(examined, node, told)) for node, told in _reported(examined))
    lacking = {node: told for node, told in tried if told.given_up}
    planned = {node for each in examined.planned.cells for node in each.nodes}
    on_fc = {node for node, told in lacking.items() if all(each.transport == "fc" for each in told.given_up)}
    for node, told in lacking.items():
        ports, names = ({getattr(each, field) for each in told.given_up} for field in ("traddr", "nqn"))
        found = on_node(node, f"no controller for {listed(sorted(names))} at {listed(in_order(ports))}")
        commands = [each.command for each in told.given_up]
        steps, on_purpose = "`nvme connect`", f" {filled(_ON_PURPOSE, found)}" if examined.captures is None else ""
        if all(each.isprintable() and "`" not in each and len(each) < _COMMAND_LIMIT for each in commands):
            steps = " and ".join(f"`{each}`" for each in commands) + and_more(told.more)
            remedy = f"Repair the connection, then run on {node} {steps}. Add the keys if the array needs any."
            found = found.with_wording(remedy=f"{remedy} {_LASTING}{on_purpose}")
        if node in on_fc:
            remedy = f"Repair the connection. Only if udev does not connect then, run on {node} {steps}.{on_purpose}"
            title = f"{node} has lost an NVMe/FC controller"
            found = found.with_wording(title=title, meaning=ENDED_ON_FC, remedy=remedy, action="repair the connection")
        kind = node in planned, node in on_fc
        if (alike := sum((each in planned, each in on_fc) == kind for each in lacking)) > 1:
            key = "planned" if node in planned else "cluster"
            found = replace(found, key=key).with_wording(title=f"{alike} nodes need a new NVMe connect")
            if node in on_fc:
                found = replace(found, key=f"{key}-fc").with_wording(
                    title=f"{alike} nodes have lost NVMe/FC controllers"
                )
        # the loss of any other controller is also a cause
        yield replace(found, severity="info", is_planned=True) if node in planned else found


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
    nodes = defaultdict[str, list[str]](list)
    for node, told in _reported(examined):
        for nqn in dict.fromkeys(told.host_nqns):
            nodes[nqn].append(node)
    if shared := {nqn: of for nqn, of in nodes.items() if len(of) > 1}:
        seen = "; ".join(f"{shortened(nqn)} on {listed(of)}" for nqn, of in shared.items())
        yield Match("cluster", "cluster", seen, tuple(in_order({node for of in shared.values() for node in of})))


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
    for nqn, of in sorted(policies.items()):
        if len(of) > 1:
            seen = "; ".join(f"{shortened(policy, 40)} on {listed(in_order(of[policy]))}" for policy in sorted(of))
            yield Match("cluster", "cluster", f"{shortened(nqn)}: {seen}", tuple(in_order(set().union(*of.values()))))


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
        used, limits, luns = _in_use(examined, facts), defaultdict[str, set[str]](set), set()
        for each in facts.subsystems:
            finite = [*filter(None, map(_limit, each.controllers))]
            if finite and (at_risk := {*each.written, *used.intersection(each.namespaces)}):
                for seconds, timer in finite:
                    limits[timer].add(f"{seconds} s")
                luns |= at_risk
        if luns:
            timers = " and ".join(f"{timer} is {listed(in_order(limits[timer]))}" for timer in sorted(limits))
            yield on_node(node, f"{timers} under {listed(sorted(luns))}")


def _limit(controller: Controller) -> tuple[int, str] | None:
    """Return the seconds and the name of the timer that ends a controller first, None if none does."""
    timers = {"ctrl_loss_tmo": controller.ctrl_loss_tmo or "", "dev_loss_tmo": controller.dev_loss_tmo or ""}
    return min(((int(text), name) for name, text in timers.items() if text.isdecimal()), default=None)


def _in_use(examined: Examined, facts: NodeFacts) -> set[str]:
    """Return the LUNs with a storage, a mount or another device on them."""
    stored = {wwid for wwid, each in examined.expectations.items() if each.storages and each.on(facts.node)}
    return stored | {disk.wwid for disk in facts.disks or () if disk.wwid and (disk.holders or disk.mounts)}
