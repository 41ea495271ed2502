"""Rules about nodes whose state is unknown, because of their multipathd, their agent or a clock."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from msgspec.structs import replace

from pathfleet.core.doctor.findings import AGENT, REBOOT, SILENCE, Examined, Match, on_node, rule
from pathfleet.core.doctor.pool_deadlock import if_deadlocked
from pathfleet.core.doctor.problems.distribution import may_have_mpathconf
from pathfleet.core.doctor.problems.outputs import listed
from pathfleet.core.doctor.rules.disks import if_turned_off
from pathfleet.core.facts.boot.outlook import UNIT_OFF
from pathfleet.core.maps.maps import Daemon
from pathfleet.core.matrix.causes import KILL_AND_START, NO_RETURN
from pathfleet.core.text.remedy import step
from pathfleet.core.text.words import shortened
from pathfleet.core.wire.reasons import NodeDoubt
from pathfleet.core.wire.wire import STALE

CAPTURE_AGAIN = "Capture the node with `pathfleet audit --sudo ssh://HOST`."
_SILENT = ("node-not-reporting", "report-stale", "node-unknown")
_IO_CONTINUES = "I/O continues on the paths that work"
_START = "On NODE, run `systemctl enable --now multipathd`. `journalctl -u multipathd` shows why it stopped."
_NOT_NEEDED = (
    "multipathd does not run. No LUN is known to need it, but a new one would get no map, so `status --one-line` "
    "warns."
)


class _Multipathd(NamedTuple):
    """The state of multipathd on a node, and the reason for it. Both are empty if they are unknown."""

    state: str = ""
    reason: str = ""


def _multipathd(examined: Examined, node: str) -> _Multipathd:
    """Return the state of multipathd from the facts of a node, or else from its report if the node is online."""
    facts = examined.facts.get(node)
    if facts is not None:
        return _Multipathd(facts.daemon, facts.reason or "")
    column = examined.columns.get(node)
    if column is None or not column.online or column.published.info is None:
        return _Multipathd()
    return _Multipathd(column.published.info.multipathd, column.published.info.reason or "")


def _for_node(examined: Examined, match: Match) -> Match:
    """Return the match of a stopped multipathd with the remedy for the distribution and kernel of its node."""
    if not may_have_mpathconf(examined.distribution(match.nodes)):
        match = match.with_wording(steps=(step(f"{_START} {NO_RETURN}"),))
    return if_turned_off(examined, match)


@rule(
    "daemon-not-running",
    "error",
    "multipathd does not run, although the node has or needs maps. Failed paths are not detected.",
    f"{_START} On RHEL, it starts only with /etc/multipath.conf, which `mpathconf --enable` creates. {NO_RETURN}",
    title="multipathd does not run on {nodes}",
    action="enable and start multipathd",
    ceiling="warning",
    milder=_IO_CONTINUES,
    plugin="WARNING",
    cause="node",
    groups=(REBOOT, AGENT),
    muted_with=("daemon-cannot-tell",),
    adjust=_for_node,
    error_if="blind",
)
def daemon_not_running(examined: Examined) -> Iterator[Match]:
    for node in examined.nodes:
        if _multipathd(examined, node).state != Daemon.NOT_RUNNING:
            continue
        column = examined.columns.get(node)
        if need := _why_multipathd_is_needed(examined, node):
            match = on_node(node, f"multipathd does not run, and {need}")
            yield replace(match, is_repeated=_never_started(examined, node))
        elif column is None or not column.is_nvme_only:
            match = on_node(node, "multipathd does not run, but no LUN is known to need it")
            yield replace(match, severity="info").with_wording(meaning=_NOT_NEEDED)


def _never_started(examined: Examined, node: str) -> bool:
    """Return whether a stopped multipathd needs no row of its own, because `luns-without-map` names its disabled unit.

    It still needs one if the state of LUNs is unknown without multipathd, which is the cause `daemon:NODE`.
    """
    cells = (cell for cell in examined.broken if cell.node == node)
    is_unit_off = any(fault.code == UNIT_OFF for cell in cells for fault in cell.faults)
    return is_unit_off and all(cause.id != f"daemon:{node}" for cause in examined.causes)


def _why_multipathd_is_needed(examined: Examined, node: str) -> str | None:
    """Return the evidence that a node has or needs maps, None without any."""
    if map_count := _kernel_map_count(examined, node):
        return f"the kernel has {map_count} map(s)"
    if column := examined.columns.get(node):
        former_maps = column.dm.had or column.dm.maps
        if former_maps:
            return f"the node had {len(former_maps)} map(s)"
    needing_maps = []
    for wwid, expected in examined.expectations.items():
        is_expected_here = expected.nodes is None or node in expected.nodes
        is_native_nvme = expected.native or wwid in examined.namespaces
        if is_expected_here and not is_native_nvme and not expected.is_learned:
            needing_maps.append(wwid)
    return f"storages expect {listed(sorted(needing_maps))} there" if needing_maps else None


def _kernel_map_count(examined: Examined, node: str) -> int:
    """Return the number of maps on a node without multipathd, by its facts or else by its report."""
    facts = examined.facts.get(node)
    if facts and facts.maps:
        return len(facts.maps)
    column = examined.columns.get(node)
    if column and column.published.info:
        return column.published.info.unchecked_maps
    return 0


@rule(
    "daemon-cannot-tell",
    "error",
    "multipathd does not respond, or its reply is not valid. The state of its paths is unknown.",
    f"On NODE, run `systemctl status multipathd` and `ps -C multipathd -o stat,wchan`. {KILL_AND_START} "
    f"I/O on working paths continues. {NO_RETURN}",
    title="multipathd does not respond on {nodes}",
    action="if it hangs, send SIGKILL and start it",
    ceiling="warning",
    milder=_IO_CONTINUES,
    plugin="UNKNOWN",
    cause="node",
    groups=(REBOOT,),
    muted_with=("daemon-not-running",),
    error_if="blind",
)
def daemon_cannot_tell(examined: Examined) -> Iterator[Match]:
    for node in examined.nodes:
        multipathd = _multipathd(examined, node)
        if multipathd.state == Daemon.NOT_RESPONDING:
            yield if_deadlocked(examined, on_node(node, shortened(multipathd.reason or "no reason reported", 400)))


@rule(
    "node-not-reporting",
    "warning",
    "The node is offline or has never reported. The state of its LUNs is unknown.",
    "Start the node and its pathfleet-agent. If the node is gone for good, run `pathfleet store forget NODE`. If it "
    "is a member of etcd, remove it from etcd first.",
    title="{nodes} does not report",
    action="check the node and its agent",
    plugin="UNKNOWN",
    cause="node",
    groups=(REBOOT, SILENCE, AGENT),
    muted_with=_SILENT,
)
def node_not_reporting(examined: Examined) -> Iterator[Match]:
    for node, column in examined.columns.items():
        if column.online is False:
            yield on_node(node, NodeDoubt("offline").says)
        elif column.online and column.spoke_at is None:
            yield on_node(node, "the node is online and has not reported yet")


@rule(
    "report-stale",
    "warning",
    "The node is online, but its report is stale. The state of its LUNs is unknown.",
    "On NODE, check `systemctl status pathfleet-agent` and `journalctl -u pathfleet-agent`.",
    title="{nodes} does not report",
    action="check its agent",
    plugin="UNKNOWN",
    cause="node",
    groups=(REBOOT, SILENCE),
    muted_with=_SILENT,
)
def report_stale(examined: Examined) -> Iterator[Match]:
    for node, column in examined.columns.items():
        if not column.online or column.is_unheard or column.is_misjudged:
            continue  # other rules report an offline node, a failed store, and the reader's wrong clock
        if column.broken_daemon:  # while multipathd hangs, the last maps grow old although the agent reports
            continue
        now = examined.captured.get(node, examined.now)
        if column.spoke_at is not None and now - column.spoke_at > STALE:
            yield on_node(node, f"the last report is {now - column.spoke_at} s old")
        elif column.has_stopped and not column.proxmox_reports:
            yield on_node(node, "its agent was stopped")


@rule(
    "node-unknown",
    "warning",
    "The report of the node cannot be used. The state of its LUNs is unknown.",
    "Run `pathfleet status NODE`. It shows the reason and the last report.",
    title="The state of {nodes} is unknown",
    action="run `pathfleet status NODE`",
    plugin="UNKNOWN",
    cause="node",
    groups=(REBOOT, SILENCE, AGENT),
    muted_with=_SILENT,
    without_agent=CAPTURE_AGAIN,
)
def node_unknown(examined: Examined) -> Iterator[Match]:
    """Yield the nodes whose LUNs are unknown, wholly or in part, for a reason that no more specific rule reports."""
    specific_rules = (daemon_not_running, daemon_cannot_tell, node_not_reporting, report_stale)
    explained_nodes = {match.subject for specific in specific_rules for match in specific.find(examined)}
    for node, column in examined.columns.items():
        if column.doubt:
            is_due_to_store = column.is_unheard and examined.is_store_lost
            if node not in explained_nodes and not column.is_misjudged and not is_due_to_store:
                yield on_node(node, column.doubt)
        elif column.gap and not column.proxmox_reports:  # the agent's report may lack some LUNs
            yield on_node(node, column.gap)


@rule(
    "own-clock-wrong",
    "warning",
    "The clock of this node differs from most others, so it cannot tell whether their reports are current.",
    "On NODE, run `timedatectl` and `chronyc tracking`, and repair the time synchronization.",
    title="The clock of {nodes} differs",
    action="repair the time synchronization",
    plugin="UNKNOWN",
    cause="node",
)
def own_clock_wrong(examined: Examined) -> Iterator[Match]:
    for node, column in examined.columns.items():
        if column.clock and column.is_clock_wrong:
            yield on_node(node, column.clock.says)
