"""The rule about LUNs that a node could not use when its state was last known."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator

from msgspec.structs import replace

from pathfleet.core.doctor.acknowledged_guests import luns_of_further_guests
from pathfleet.core.doctor.findings import Examined, Match, on_node, rule
from pathfleet.core.doctor.mutes import OF_CAUSES, is_of_luns
from pathfleet.core.doctor.pool_deadlock import if_deadlocked
from pathfleet.core.doctor.problems.examined import suspension_blocks_user
from pathfleet.core.doctor.problems.outputs import LAST_REPORT_FAILED, listed
from pathfleet.core.fabric.model.graph import ReportedSan, set_of
from pathfleet.core.fabric.model.host import SILENCE
from pathfleet.core.maps.health import Flag, Health
from pathfleet.core.maps.maps import Daemon
from pathfleet.core.matrix.causes import KILL_AND_START, NO_RETURN
from pathfleet.core.matrix.cells import cells
from pathfleet.core.matrix.column import NO_MAPS, Column, judge
from pathfleet.core.matrix.matrix import State
from pathfleet.core.report.cause_users import by_name, users_on
from pathfleet.core.report.examination import EMPTY, mark, split
from pathfleet.core.report.fabric import NO_PATH, FabricReport
from pathfleet.core.report.report import NO_MAP
from pathfleet.core.report.users import Users
from pathfleet.core.text.remedy import step

#: With the default of `fast_io_fail_tmo`, I/O waits this long for a lost connection before its path fails.
_HELD_SECONDS = 5
#: A shutdown can log out this long before it stops the agent, whose list of users is then out of date.
_SHUTDOWN_SECONDS = 10
#: The action and the remedy for each state of multipathd.
_REPAIRS = {
    Daemon.NOT_RESPONDING: (
        "send multipathd SIGKILL and start it",
        f"On NODE, run `systemctl status multipathd`. {KILL_AND_START}",
    ),
    Daemon.NOT_RUNNING: ("start multipathd", "On NODE, run `systemctl enable --now multipathd`."),
    Daemon.NOT_INSTALLED: ("install multipath-tools", "Install multipath-tools on NODE."),
}


@rule(
    LAST_REPORT_FAILED,
    "error",
    "The state of the node is unknown, and its last report had LUNs that it could not use.",
    "Make NODE report again. If it is gone for good, run `pathfleet store forget NODE`.",
    title="The last report of {nodes} had LUNs that it could not use",
    action="make the node report again",
    error_if="blind",
    without_agent="Check these LUNs on the node with `multipath -ll`.",
)
def last_report_failed(examined: Examined) -> Iterator[Match]:
    """Yield the nodes in an unknown state that had lost LUNs before, so that their silence does not end the error."""
    for node, column in examined.columns.items():
        if not column.doubt:
            continue
        luns = sorted(lost_by_last_report(column) | _never_had(column, examined))
        explained = {disk.device for cause in examined.causes for disk in cause.disks if disk.node == node}
        # disks that were in use without a map count too, unless a cause names them
        disks = sorted(_disconnected_disks(column) - explained)
        if not disks and not (luns and _was_error(column, luns, examined)):
            continue
        names = [examined.label(wwid) for wwid in luns] + disks
        noun = "LUNs" if len(names) > 1 else "LUN"
        match = on_node(node, f"{node} could not use {noun} {listed(names)}{_last_users_clause(node, luns, examined)}")
        if column.broken_daemon and not examined.is_audit:  # the usual remedy does not fit, because its agent reports
            match = if_deadlocked(examined, _without_daemon(match, column, column.broken_daemon))
        if node in examined.planned.nodes and not disks and not _harms_users(column, luns, examined):
            match = replace(match, severity="info", is_planned=True)
        yield match


def _was_error(column: Column, luns: list[str], examined: Examined) -> bool:
    """Return whether the loss of these LUNs was an error, and no mere warning, when the node last reported."""
    info = column.published.info
    if info is None or column.spoke_at is None:
        return True
    # judge the node as if its last report were current; that still holds, since nothing can begin to use a lost LUN
    running = replace(column.published, info=replace(info, stopped=False))
    columns = {**examined.columns, column.node: judge(column.node, True, running, column.spoke_at)}
    return replace(examined, columns=columns).is_error("outage", [(column.node, luns)])


def _last_users_clause(node: str, luns: list[str], examined: Examined) -> str:
    """Return a clause such as `; last in use by /srv on pve3`, or an empty text."""
    last = examined.last_users.get(node, Users())
    names = by_name(users_on({node: set(luns)}, {node: last.users}))
    return f"; last in use by {listed(names)}" if names else ""


def _harms_users(column: Column, lost: Iterable[str], examined: Examined) -> bool:
    """Return whether guests, mounts or pools may still run on lost LUNs, which no maintenance window excuses."""
    report = column.published.users
    if report is None:  # it has none, or only those from before its reboot
        return False
    if _has_shut_down(column):
        return False
    unexpected = set(lost) - _acknowledged(column.node, examined)
    if (report.cut or report.unseen) and not column.broken_daemon:  # the list is incomplete, so any map may be in use
        return not unexpected.isdisjoint(column.maps)
    return any(user.luns & unexpected for user in examined.last_users[column.node].users)


def _has_shut_down(column: Column) -> bool:
    """Return whether a node seems to have shut down: it lost connections just before its agent announced its stop."""
    info, report = column.published.info, column.published.fabric
    if info is None or report is None or not info.stopped:
        return False
    starts = (outage.start for outage in report.outages if outage.has_known_start and not outage.end)
    return any(info.time - start <= _SHUTDOWN_SECONDS for start in starts)


def _acknowledged(node: str, examined: Examined) -> set[str]:
    """Return the LUNs whose outage on a node an admin has acknowledged, and which have no further guest since."""
    luns = set[str]()
    for mute in examined.mutes:
        if mute.accepted != "error" or not is_of_luns(mute.code):
            continue
        for wwid in mute.places.get(node, frozenset()) - luns_of_further_guests(mute, node, examined.columns):
            # the mute of a cause covers no LUN that still had a path when the cause was acknowledged
            if mute.code not in OF_CAUSES or mute.covers_outage({node: frozenset([wwid])}):
                luns.add(wwid)
    return luns


def _without_daemon(match: Match, column: Column, daemon: Daemon) -> Match:
    """Return the match with the texts for a node whose agent reports, but whose multipathd does not work."""
    action, remedy = _REPAIRS[daemon]
    if _disconnected(column) or _disconnected_disks(column):
        action = f"restore a connection, then {action}"
        remedy = f"First restore a connection to these LUNs. {remedy}"
    if _suspended_in_use(column):
        remedy += " If a map stays suspended, run `dmsetup resume MAP`."
    return match.with_wording(
        title=f"{SILENCE[daemon].format(column.node)}, and LUNs there are unusable",
        meaning="The node has lost access to LUNs, and its multipathd does not work.",
        action=action,
        steps=(step(f"{remedy} {NO_RETURN}"),),
    )


def lost_by_last_report(column: Column) -> set[str]:
    """Return the LUNs whose state is unknown, and that the node could not use by its last report."""
    lost = _unusable(column) | _disappeared(column) | without_path(column)
    lost |= _read_only_in_use(column) | _left_with_size_zero(column) | _suspended_in_use(column)
    if not column.broken_daemon:  # else the agent still reports the stall, which has a cause
        lost |= column.stalled
    return lost.intersection(column.unknown_luns)


def without_path(column: Column) -> set[str]:
    """Return the LUNs that have no usable path by the evidence of the kernel alone."""
    return _disconnected(column) | _not_reinstated(column) | _pathless(column)


def _unusable(column: Column) -> set[str]:
    """Return the LUNs that had failed, had disks but no map, or shared their WWID with another LUN."""
    last_maps = {**column.had, **column.maps}
    failed = {wwid for wwid, map_ in last_maps.items() if map_.state in (Health.FAILED, NO_MAP)}
    duplicates = {wwid for wwid, detail in column.details.items() if Flag.DUPLICATE_WWID in detail.flags}
    return failed | duplicates


def _read_only_in_use(column: Column) -> set[str]:
    """Return the LUNs that were read-only under a writer."""
    report = column.published.users
    read_only = [wwid for wwid, detail in column.details.items() if Flag.READ_ONLY in detail.flags]
    if column.published.fabric:
        # while multipathd does not work, only this report has the read-only maps, each as the mark of its WWID
        read_only += _wwids(set(split(column.published.fabric.protected)), column.dm.had)
    if report is None or not read_only:
        return set()
    return {wwid for wwid in read_only if any(user.writes(wwid) for user in report.users)}


def _suspended_in_use(column: Column) -> set[str]:
    """Return the maps whose lasting suspension blocked a user."""
    return {wwid for wwid in column.suspended if suspension_blocks_user(column, wwid)}


def _left_with_size_zero(column: Column) -> set[str]:
    """Return the LUNs that had lost some paths, and whose other paths had size 0."""
    report, examination = column.published.fabric, column.published.examination
    if report is None or examination is None or not examination.traits.get(EMPTY):
        return set()
    from pathfleet.core.fabric.model import path_states  # noqa: PLC0415 - `status` loads rules only to print
    from pathfleet.core.fabric.model.lun_groups import lun_groups  # noqa: PLC0415

    reported = ReportedSan(column.node, report, column.counted_by(report), empty=examination.traits[EMPTY])
    down = set_of(report.down)
    luns = set[str]()
    for group in lun_groups(reported, start=0):
        has_lost_paths = path_states.failed(group) or group.paths & down
        # if no path is lost, `all-paths-size-zero` reports the LUNs
        if group.empty and has_lost_paths and not path_states.working_without(group, down):
            luns.update(group.luns)
    return luns


def _disappeared(column: Column) -> set[str]:
    """Return the maps and namespaces that the node once had, and that were gone by its last report."""
    nvme = column.published.info.nvme if column.published.info else None
    were_maps_read = bool(column.dm.maps) or column.daemon == NO_MAPS
    were_namespaces_read = nvme is not None and not nvme.error
    gone = set[str]()
    for source, was_read in ((column.dm, were_maps_read), (column.nvme, were_namespaces_read)):
        if was_read and not column.proxmox_reports:
            gone.update(source.had)
        else:
            # without a current reading, `had` has all maps; the lost ones were last seen before the others
            last_read = max((map_.since or 0 for map_ in source.had.values()), default=0)
            gone.update(wwid for wwid, map_ in source.had.items() if map_.since and map_.since < last_read)
    return {wwid for wwid in gone if wwid not in column.maps}


def _disconnected(column: Column) -> set[str]:
    """Return the LUNs that cannot be read now, and whose last known connections are all down."""
    report = column.published.fabric
    if report is None or not report.last:  # a node publishes the last paths only of LUNs that it cannot read
        return set()
    return _wwids(_marks_cut_off(report, report.down), column.had)


def _disconnected_disks(column: Column) -> set[str]:
    """Return the disks in use without a map whose connection was down by the last report."""
    report = column.published.fabric
    if report is None or not report.bare:
        return set()
    return {disk.device for disk in report.bare if disk.users and disk.over in report.down}


def _pathless(column: Column) -> set[str]:
    """Return the maps whose last path the kernel has failed, even if their connections are up again."""
    report = column.published.fabric
    return _wwids(set(split(report.pathless)), column.dm.had) if report else set()


def _not_reinstated(column: Column) -> set[str]:
    """Return the maps that were without any connection for a while since multipathd last responded.

    The kernel fails each path that I/O tries in that time, and only multipathd reinstates it. Idle maps stay intact.
    """
    report = column.published.fabric
    maps = column.dm.had
    if report is None or not report.last or not maps:
        return set()
    # after a restart, the agent knows only roughly when it last read the maps
    last_read = max(report.watched or 0, *(map_.since or 0 for map_ in maps.values()))
    outage_ends = {outage.end for outage in report.outages if outage.end and outage.has_known_start}
    marks = set[str]()
    for end in outage_ends:
        if end > last_read:
            marks |= _marks_cut_off(report, _connections_failing_io(report, end))
    return _wwids(marks.difference(split(report.intact)), maps)


def _connections_failing_io(report: FabricReport, moment: int) -> set[int]:
    """Return the indexes of the connections that, at this moment, had been down long enough to fail I/O."""
    failing = set[int]()
    for outage in report.outages:
        was_over = outage.end and outage.end < moment
        if outage.start + _HELD_SECONDS <= moment and not was_over:
            failing.update(outage.over)
    return failing


def _marks_cut_off(report: FabricReport, down: Collection[int]) -> set[str]:
    """Return the marks (short hashes of WWIDs) of the LUNs whose last known connections are all among `down`."""
    cut_off = set[str]()
    for path_states, marks in report.last:
        connections = {index for index, state in enumerate(path_states) if state != NO_PATH}
        if connections and connections.issubset(down):
            cut_off.update(split(marks))
    return cut_off


def _wwids(marks: set[str], candidates: Iterable[str]) -> set[str]:
    """Return the candidates that have one of these marks."""
    if not marks:  # the usual case, which needs no hashing
        return set()
    return {wwid for wwid in candidates if mark(wwid) in marks}


def _never_had(column: Column, examined: Examined) -> set[str]:
    """Return the LUNs that the cluster expects on a node, and that were missing by its last report."""
    expectations = examined.expectations
    never_seen = (wwid for wwid in expectations if wwid not in column.maps and wwid not in column.had)
    absent = {wwid: expectations[wwid] for wwid in never_seen if expectations[wwid].is_declared_on(column.node)}
    if not absent or column.spoke_at is None:
        return set()
    # compare the states by the last report at its own time with the states now
    column_when_fresh = judge(column.node, True, column.published, column.spoke_at)
    then = cells(column_when_fresh, absent)
    now = cells(column, absent)
    return {wwid for wwid in absent if then[wwid].state == State.MISSING and now[wwid].state == State.UNKNOWN}
