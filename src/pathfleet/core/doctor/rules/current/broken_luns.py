"""Rules about LUNs that a node cannot fully use, and that no cause explains. Each problem is one finding."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import NamedTuple, Unpack

from msgspec.structs import replace

from pathfleet.core.doctor import rescan
from pathfleet.core.doctor.acknowledged_guests import luns_of_further_guests
from pathfleet.core.doctor.broken_luns import NOT_MAPPED, READ_ONLY_IN_USE, SUSPENDED, Broken
from pathfleet.core.doctor.findings import (
    ON_DEMAND,
    PATHS,
    REDUNDANCY,
    RESCAN,
    TOGETHER,
    USERS,
    Examined,
    Match,
    MatchEvidence,
    Rule,
    RuleOptions,
    Severity,
)
from pathfleet.core.doctor.leaving_steps import RETIRE, if_gone
from pathfleet.core.doctor.mutes import Mute
from pathfleet.core.doctor.problems.outputs import listed
from pathfleet.core.doctor.rules import disks, files, lvm
from pathfleet.core.doctor.rules.current.unknown_nodes import CAPTURE_AGAIN
from pathfleet.core.doctor.rules.disks import if_outside, if_retiring, if_turned_off
from pathfleet.core.doctor.rules.logins import if_login_refused
from pathfleet.core.fabric.model import untried
from pathfleet.core.fabric.model.untried import changes, with_luns
from pathfleet.core.matrix.causes import CHECK_POOL, PASSES_CHECK, REMOVE_DELETED
from pathfleet.core.matrix.column import Column
from pathfleet.core.report.cause_users import summary
from pathfleet.core.report.examination import mark
from pathfleet.core.report.fabric import RETURNING, UP, path_patterns_of
from pathfleet.core.storage import storagecfg
from pathfleet.core.text.pasted_commands import argument
from pathfleet.core.text.remedy import Steps, step, verbatim
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.text.words import plural, shortened

_REASONS_SHOWN = 3
_COMMANDS_SHOWN = 6
_RETURNING = "The connections work again, and the paths are coming back. That can take two minutes."
#: A WWID begins with its type, its format and the OUI of the array's vendor.
_VENDOR_LENGTH = 8
_PROBABLY_DELETED = (
    "The LUN was probably deleted or unmapped on the array, because another LUN of that vendor has all its paths."
)
MAKE_WRITABLE = f"On NODE, run {rescan.PATHS_OF_MAP} and `multipathd reload map MAP`."
_FIND_LUN = "Check that the array maps the LUN to NODE. Then run `pathfleet storage rescan`."


def _lun_rule(
    code: str, severity: Severity, meaning: str, remedy: str, *, may_retire: bool = False, **more: Unpack[RuleOptions]
) -> Rule:
    """Return the rule about all LUNs with one problem. `may_retire`: the LUNs may be gone for good."""
    groups = more.get("groups", ())

    def find(examined: Examined) -> Iterator[Match]:
        """Yield each match with the most specific remedy that holds for all its cells."""
        for match in _matches(code, severity, examined):
            if all(cell.left_out for cell in match.broken):  # their nodes have not logged in since the boot
                yield match.with_wording(remedy=_login_remedy(match.broken), action="start multipathd, and log in")
            elif PATHS in groups and _are_returning(match.broken, examined):
                yield match.with_wording(remedy=_RETURNING, action="wait: the paths are coming back")
            elif may_retire and not examined.is_audit:
                retire = if_gone(((cell.wwid, cell.node) for cell in match.broken), examined)
                yield match.with_wording(steps=(step(remedy), *retire))
            elif all(cell.faults for cell in match.broken) and not _needs_allowlist(match.broken, examined):
                # the nodes report which of their settings keep the disks from getting a map
                yield match.with_wording(steps=_map_remedy(match.broken))
            else:
                yield match

    more["groups"] = (*groups, USERS)
    return Rule(code, severity, meaning, f"{remedy} {RETIRE}" if may_retire else remedy, find, **more)


def _matches(code: str, severity: Severity, examined: Examined) -> Iterator[Match]:
    """Yield the LUNs with one problem: a match for those of each mute, and one for the rest."""
    cells = [cell for cell in examined.broken if cell.code == code]
    if code == "luns-unknown":
        # if a whole node is unknown, the finding about the node or the store stands for its LUNs
        unknown_nodes = {node for node, column in examined.columns.items() if column.doubt}
        cells = [cell for cell in cells if cell.node not in unknown_nodes]
    for mute in examined.mutes:
        if mute.finding == code:
            muted = _covered(mute, cells, severity, examined)
            places = {(cell.node, cell.wwid) for cell in muted}
            cells = [cell for cell in cells if (cell.node, cell.wwid) not in places]
            yield from together(muted, examined, mute)
    yield from together(cells, examined, None)


def _covered(mute: Mute, cells: Sequence[Broken], severity: Severity, examined: Examined) -> list[Broken]:
    """Return the cells that a mute covers, without those that have become worse since they were acknowledged."""
    own = [cell for cell in cells if mute.covers_lun(cell.wwid, cell.node, has_paths=cell.has_paths, paths=cell.paths)]
    if mute.accepted != "warning":
        # an acknowledged outage covers only the guests that it affected at that time
        worse = {node: luns_of_further_guests(mute, node, examined.columns) for node in {cell.node for cell in own}}
        return [cell for cell in own if cell.wwid not in worse[cell.node]]
    # it was acknowledged as a warning, so it covers nothing that has become an error
    if severity == "error" and examined.is_error("outage", ((cell.node, [cell.wwid]) for cell in own)):
        return []
    return [cell for cell in own if not _is_suspended_in_use(cell, examined)]


def together(cells: list[Broken], examined: Examined, mute: Mute | None) -> Iterator[Match]:
    """Yield one match for all these LUNs."""
    if cells:
        yield replace(_match(cells, examined), mute=mute, broken=tuple(cells))


def _match(cells: Sequence[Broken], examined: Examined) -> Match:
    """Return a match whose subject is the only LUN of these cells, else their only node, else the cluster."""
    luns = sorted({cell.wwid for cell in cells})
    nodes = tuple(in_order({cell.node for cell in cells}))
    if len(luns) == 1:
        detail = _first_reasons([shortened(reason) for reason in sorted({cell.reason for cell in cells})])
        return Match("lun", luns[0], f"on {listed(nodes)}: {detail}", nodes, evidence=MatchEvidence(detail=detail))
    detail = f"{_shared_reasons(cells)}. LUNs: {listed(map(examined.label, luns))}"
    evidence = f"{len(luns)} LUNs on {listed(nodes)}: {detail}"
    if len(nodes) == 1:
        return Match("node", nodes[0], evidence, nodes, evidence=MatchEvidence(detail=detail))
    return Match("cluster", "cluster", evidence, nodes, evidence=MatchEvidence(detail=detail))


def _shared_reasons(cells: Sequence[Broken]) -> str:
    """Return the reasons of several LUNs. If they differ, each has its number of LUNs, and the highest is first."""
    lun_reasons = sorted({(cell.wwid, cell.common_reason) for cell in cells})
    lun_counts = Counter(reason for _, reason in lun_reasons)
    if len(lun_counts) == 1:
        return shortened(cells[0].common_reason)
    return _first_reasons(
        [f"{shortened(reason)} ({number} {plural(number, 'LUN')})" for reason, number in lun_counts.most_common()]
    )


def _first_reasons(reasons: Sequence[str]) -> str:
    """Return the first few reasons, and the number of the others."""
    shown = "; ".join(reasons[:_REASONS_SHOWN])
    hidden = len(reasons) - _REASONS_SHOWN
    return f"{shown}; and {hidden} other {plural(hidden, 'reason')}" if hidden > 0 else shown


def _are_returning(cells: Sequence[Broken], examined: Examined) -> bool:
    """Return whether each of these LUNs is about to get a path back."""
    nodes = {cell.node for cell in cells}
    returning = {node: _returning_luns(examined.columns.get(node)) for node in nodes}
    return all(cell.wwid in returning[cell.node] for cell in cells)


def _returning_luns(column: Column | None) -> set[str]:
    """Return the LUNs of a node that are about to get a path back, over a connection that is up again."""
    if column is None:
        return set()
    report = column.published.fabric
    if report is None or not any(RETURNING in path_pattern for path_pattern in report.profiles):
        return set()
    connection_states = [state for _, _, state in report.nexuses]
    returning = set[str]()
    for path_states, luns in path_patterns_of(report, column.counted_by(report) or ()):
        if (RETURNING, UP) in zip(path_states, connection_states, strict=True):
            returning.update(luns)
    # `misled`: the map has a path to another LUN, so to wait is the wrong advice
    return {wwid for wwid in returning if mark(wwid) not in column.misled}


def _login_remedy(cells: Sequence[Broken]) -> str:
    """Return the remedy for LUNs whose nodes have neither logged in nor started multipathd since their boot."""
    missing_logins = {cell.node: cell.left_out for cell in cells if cell.left_out}
    node = in_order(missing_logins)[0]
    remedy = f"{untried.remedy(node, missing_logins[node])} Then run `systemctl enable --now multipathd` there."
    if len(missing_logins) > 1:
        remedy += " Afterward, this problem names the next node."
    return remedy


def _needs_allowlist(cells: Sequence[Broken], examined: Examined) -> bool:
    """Return whether the wwids file of a managed node lacks one of these LUNs."""
    return examined.is_managed and any(fault.kind == "wwids" for cell in cells for fault in cell.faults)


def _map_remedy(cells: Sequence[Broken]) -> Steps:
    """Return the remedy for LUNs whose nodes report why they have no map."""
    reported = [fault for cell in cells for fault in with_luns(cell.faults, [cell.wwid])]
    # the wwids file needs a command for each LUN, so those come last, where the list is cut
    faults = sorted(dict.fromkeys(reported), key=lambda fault: fault.kind == "wwids")
    repairs = f"{changes(faults[:_COMMANDS_SHOWN])}."
    if len(faults) > _COMMANDS_SHOWN:
        repairs += " Do the same for the other LUNs."
    is_daemon_off = any(fault.is_of_multipathd for fault in faults)
    command = "systemctl start multipathd" if is_daemon_off else "multipathd reconfigure"
    return (
        step("On NODE,"),
        verbatim(repairs),
        step(f"Then stop what uses the disks, and run `{command}`."),
        step("If the LUN needs no map, run `pathfleet accept luns-without-map --decommission`."),
    )


def _if_maybe_connected(examined: Examined, match: Match) -> Match:
    """Return failed LUNs with a check of their disks first, if the captures leave open whether connections work."""
    captures = examined.captures
    if not captures or not all(cell.wwid in captures[cell.node].maybe_connected for cell in match.broken):
        return match
    remedy = (
        "On NODE, run `grep . /sys/block/sd*/device/state`, because multipath can print `running` for a lost "
        "connection. If the failed disks are `running` there, check that the array still maps the LUN. Otherwise "
        f"check ports, cables and switches. {REMOVE_DELETED}"
    )
    return match.with_wording(action="check the disks' state, then the mapping", steps=(step(remedy),))


def _if_passing_check(examined: Examined, match: Match) -> Match:
    """Return failed LUNs with a look at the array first, if the captures show that their paths pass their check."""
    captures = examined.captures
    if not captures or not all(cell.wwid in captures[cell.node].passing_check for cell in match.broken):
        return _if_maybe_connected(examined, match)
    return match.with_wording(action=CHECK_POOL, steps=(step(PASSES_CHECK),))


def _if_probably_deleted(examined: Examined, match: Match) -> Match:
    """Return failed LUNs with a look at their mapping first, if they have no disks while their array seems to work."""
    places = match.places()
    if match.wording.remedy or not all(
        _is_probably_deleted(examined.columns.get(node), wwid) for node, wwid in places
    ):
        return match
    if examined.is_audit:
        removal: Steps = (step("If so, stop what uses it, and flush its map with `multipath -f MAP` on NODE."),)
    else:
        removal = if_gone(((wwid, node) for node, wwid in places), examined)
    steps = (step(_PROBABLY_DELETED), *removal, step("Otherwise check the ports, cables and switches to its array."))
    return match.with_wording(action="check for deleted or unmapped LUNs", steps=steps)


def _is_probably_deleted(column: Column | None, wwid: str) -> bool:
    """Return whether a map has no path at all, while a LUN of the same vendor has all its paths."""
    if column is None or wwid not in column.maps or column.maps[wwid].paths_total or wwid in column.nvme.maps:
        return False
    vendor = wwid[:_VENDOR_LENGTH]
    siblings = (map_ for other, map_ in column.maps.items() if other.startswith(vendor))
    return any(0 < map_.paths_active == map_.paths_total for map_ in siblings)


def _adjust_failed(examined: Examined, match: Match) -> Match:
    """Return failed LUNs with the first step that their paths and the logs point to."""
    match = _if_passing_check(examined, match)
    match = _if_probably_deleted(examined, match)
    return _if_logged(luns_failed, examined, match)


def _if_logged(rule: Rule, examined: Examined, match: Match) -> Match:
    """Return failed paths with the reasons in the logs of an audit. Agents give these to the causes."""
    from pathfleet.core.doctor import logged_reasons  # noqa: PLC0415 - `status` loads the rules only to print

    return logged_reasons.with_path_reasons(match, rule, examined) if examined.is_audit and examined.logs else match


luns_failed: Rule = _lun_rule(
    "luns-failed",
    "error",
    "No path to the LUN works. Its I/O fails or is queued.",
    "Run `pathfleet status NODE --all` to see the failed paths. Check the ports, cables and switches that they share, "
    "and the array.",
    may_retire=True,
    title="{luns} {have} no working path on {nodes}",
    action="check ports, cables and array",
    adjust=_adjust_failed,
    groups=(PATHS, TOGETHER),
    for_nvme="Run `pathfleet status NODE --all` to see the controllers and ANA states. Check network and array.",
    without_agent="On NODE, check the ports, cables and switches that the failed paths share, and the array. If the "
    "LUN is gone for good, flush its map with `multipath -f MAP`.",
    harm="no-path",
    error_if="outage",
    may_leave=True,
)


def _if_configured(examined: Examined, match: Match) -> Match:
    """Give missing LUNs that storage.cfg or multipath.cfg expects a remedy that changes these files.

    The usual remedy offers to accept their absence, which does not work while a file expects them.
    """
    expecting_files = set[str]()
    for node, wwid in match.places():
        expected = examined.expectations.get(wwid)
        if expected and expected.is_declared_on(node):
            expecting_files.add("storage.cfg" if expected.storages else "multipath.cfg")
    if not expecting_files or examined.is_audit or match.wording.remedy:
        return match
    if restrictions := _restriction_steps(examined, match):
        expecting_files.discard("storage.cfg")  # these steps have the commands that change it
    change = f"If a node does not need the LUN, leave it out of `nodes` in {' and '.join(sorted(expecting_files))}."
    first = step(f"{_FIND_LUN} {change}" if expecting_files else _FIND_LUN)
    return match.with_wording(steps=(first, *restrictions, *_entry_steps(examined, match), *match.wording.steps[1:]))


def _entry_steps(examined: Examined, match: Match) -> Steps:
    """Return the steps that narrow the allowlist, if an entry without `nodes` expects a LUN where it never was."""
    places = match.places()
    never_had = (examined.expectations.get(wwid) for node, wwid in places if wwid not in examined.columns[node].had)
    if not any(expected and expected.everywhere and not expected.storages for expected in never_had):
        return ()
    return (
        step("To limit all entries to the nodes that see their LUNs, run `pathfleet config migrate`."),
        step("If a LUN is gone or comes on demand, you can also run `pathfleet config lun remove WWID`."),
    )


class _Obstacle(NamedTuple):
    """A match of another rule that explains why a LUN gets no map. `cells`: its nodes, each with the WWID."""

    rule: Rule
    match: Match
    cells: set[tuple[str, str]]


def _obstacles(examined: Examined) -> Iterator[_Obstacle]:
    """Yield everything on the nodes that keeps the disks of a LUN from getting a map."""
    rules = lvm.component_device_in_use, lvm.lvm_on_component_device, files.lun_blacklisted, disks.disks_without_map
    for rule in rules:
        for match in rule.matches(examined):
            yield _Obstacle(rule, match, {(node, match.subject) for node in match.nodes})


def _if_prevented(examined: Examined, match: Match) -> Match:
    """Give missing LUNs the remedy of another rule, if that finds a reason on the node why their disks get no map."""
    missing = set(match.places())
    obstacles = [obstacle for obstacle in _obstacles(examined) if obstacle.cells & missing]
    if not obstacles:
        return match
    first = obstacles[0]
    remedy = first.rule.remedy_of(first.match)
    remove_obstacle = verbatim(f"LUN {first.match.subject}: {first.match.seen}. {remedy}")
    explained = {cell for obstacle in obstacles for cell in obstacle.cells}
    if missing <= explained:
        return match.with_wording(action=first.match.wording.action or first.rule.action, steps=(remove_obstacle,))
    find_disks = luns_missing.steps(match)
    if examined.is_audit and not match.wording.steps:
        find_disks = (step(luns_missing.without_agent),)
    return match.with_wording(steps=(remove_obstacle, step("Where the disks are missing too:"), *find_disks))


luns_missing: Rule = _lun_rule(
    "luns-missing",
    "error",
    "A node has no map of a LUN that is expected there. Services on this node cannot use the disk.",
    f"{_FIND_LUN} If you removed the LUN on purpose, run `pathfleet accept luns-missing --decommission`.",
    may_retire=True,
    title="{luns} {are} missing on {nodes}",
    action="check the mapping on the array",
    adjust=lambda examined, match: _if_prevented(examined, _if_configured(examined, match)),
    groups=(PATHS, TOGETHER, ON_DEMAND),
    for_nvme="Check that the array maps the namespace to the host NQN of NODE, and that `nvme list-subsys` there has "
    "its subsystem. If you removed the namespace on purpose, and neither storage.cfg nor multipath.cfg expects it, "
    "run `pathfleet accept luns-missing --decommission`.",
    without_agent="Check that the array maps the LUN to NODE. Then run `rescan-scsi-bus.sh`.",
    harm="no-map",
    error_if="outage",
    accepted="baseline",
    may_leave=True,
)


def _with_restrictions(examined: Examined, match: Match) -> Match:
    """Return LUNs that nodes lack with the commands that restrict their storages."""
    if examined.is_audit:  # it may have only some of the nodes
        return match
    return match.with_wording(steps=(step(_FIND_LUN), *_restriction_steps(examined, match)))


def _restriction_steps(examined: Examined, match: Match) -> Steps:
    """Return the step that takes storages from the nodes that lack their LUNs, if there is a command for it."""
    places = [(node, wwid) for node, wwid in match.places() if wwid in examined.expectations]
    names = in_order({name for node, wwid in places for name in _storages_of(node, wwid, examined)})
    # a command sets all nodes of a storage, so it must also leave out those of `storage-not-mapped`
    places += ((cell.node, cell.wwid) for cell in examined.broken if cell.code == NOT_MAPPED)
    commands = (_restriction(name, places, examined) for name in names[:_COMMANDS_SHOWN])
    text = " and ".join(filter(None, commands))
    return (verbatim(f"If the storage is not needed there, run {text}."),) if text else ()


def _storages_of(node: str, wwid: str, examined: Examined) -> list[str]:
    """Return the storages that need a LUN on a node."""
    storages = filter(None, map(examined.storages.storages.get, examined.expectations[wwid].storages))
    return [storage.id for storage in storages if storage.nodes is None or node in storage.nodes]


def _restriction(name: str, unmapped: Sequence[tuple[str, str]], examined: Examined) -> str | None:
    """Return the command that takes a storage from the nodes that lack its LUNs, None if no node would keep it."""
    storage = examined.storages.storages[name]
    lacking = {node for node, wwid in unmapped if name in examined.expectations[wwid].storages}
    members = {*examined.columns, *examined.forgotten}  # a node that does not report keeps the storage
    keeping = members.intersection(storage.nodes or members) - lacking
    if not keeping:
        return None
    nodes = ",".join(in_order(keeping))
    if storage.kind in storagecfg.KINDS:
        return f"`pathfleet storage set {argument(name, 'ID')} nodes={argument(nodes, 'NAMES')}`"
    # only pvesm creates the other types
    return f"`pvesm set {argument(name, 'ID')} --nodes {argument(nodes, 'NAMES')}`"


storage_not_mapped = _lun_rule(
    NOT_MAPPED,
    "warning",
    "A shared storage is enabled on a node that has no map of its LUN. The node has not lost the LUN, but guests "
    "with a disk on it cannot start there.",
    f"{_FIND_LUN} If the storage is not needed there, run `pathfleet storage set ID nodes=NAMES`.",
    title="{luns} of a shared storage {are} missing on {nodes}",
    action="map the LUN, or restrict the storage",
    adjust=lambda examined, match: _if_prevented(examined, _with_restrictions(examined, match)),
    groups=(TOGETHER,),
    without_agent="Check that the array maps the LUN to NODE. Then run `rescan-scsi-bus.sh`. If the storage is not "
    "needed there, leave the node out of its `nodes` in storage.cfg.",
    harm="not-mapped",
)

luns_without_map = _lun_rule(
    "luns-without-map",
    "error",
    "The node has the disks of a LUN, but no longer its map. Services cannot open the LUN, or use a single path.",
    "On NODE, run `systemctl enable --now multipathd`. If it runs, stop what uses the disks, and run `multipath -a "
    "WWID` and `multipathd reconfigure`. If the LUN needs no map, run "
    "`pathfleet accept luns-without-map --decommission`.",
    if_managed="On NODE, run `systemctl enable --now multipathd`. If the allowlist lacks the LUN, run `pathfleet "
    "config lun add WWID`. Stop what uses the disks, and run `multipathd reconfigure`. If the LUN needs no map, run "
    "`pathfleet accept luns-without-map --decommission`.",
    title="{luns} {have} disks but no map on {nodes}",
    action="check multipathd and its wwids file",
    adjust=lambda examined, match: if_retiring(examined, if_turned_off(examined, match)),
    groups=(PATHS, TOGETHER),
    harm="no-map",
    error_if="outage",
    accepted="baseline",
    may_leave=True,
)


def _is_suspended_in_use(cell: Broken, examined: Examined) -> bool:
    return cell.code == SUSPENDED and (cell.node, cell.wwid) in examined.suspended_in_use


def _if_suspended_in_use(examined: Examined, match: Match) -> Match:
    """Return suspended LUNs as an error if one of them is in use or needed, and that has lasted."""
    is_outage = any(_is_suspended_in_use(cell, examined) for cell in match.broken)
    return replace(match, severity="error") if is_outage else match


luns_suspended = _lun_rule(
    SUSPENDED,
    "warning",
    "The map is suspended. The kernel holds its I/O, whatever the state of its paths. If the LUN is in use or "
    "needed, that is an error after 30 s.",
    "Find out what suspended the map. Unless it is a running reload, run `dmsetup resume MAP` on NODE.",
    title="{luns} {are} suspended on {nodes}",
    action="find out what suspended the map",
    adjust=_if_suspended_in_use,
    harm="suspended",
    error_if="outage",
)

luns_standby_only = _lun_rule(
    "luns-standby-only",
    "warning",
    "All usable paths to the LUN are standby paths. Its I/O stops until the array fails over.",
    "Repair a path to the active controller, or make a controller active for this LUN on the array.",
    title="{luns} {have} only standby paths on {nodes}",
    action="repair a path to the active controller",
    groups=(REDUNDANCY,),
    harm="standby",
)

luns_degraded: Rule = _lun_rule(
    "luns-degraded",
    "warning",
    "Some paths to the LUN do not work. If the others fail, the LUN fails.",
    "Run `pathfleet status NODE --all` to see the failed paths. Check the ports, cables and switches that they share.",
    title="{luns} {have} lost paths on {nodes}",
    action="check ports, cables and switches",
    adjust=lambda examined, match: _if_logged(luns_degraded, examined, match),
    groups=(PATHS, TOGETHER, REDUNDANCY),
    without_agent="On NODE, check the ports, cables and switches that the failed paths share.",
    harm="fewer",
)

luns_below_expected = _lun_rule(
    "luns-below-expected",
    "warning",
    "The LUN has fewer paths than expected. The others have disappeared from the node.",
    "Repair sessions, cables or zones. If the paths are gone for good, run "
    "`pathfleet accept luns-below-expected --decommission`.",
    title="{luns} {have} fewer paths than expected on {nodes}",
    action="check sessions, cables and zones",
    groups=(PATHS, REDUNDANCY, RESCAN),
    adjust=lambda examined, match: if_outside(examined, if_login_refused(examined, match)),
    without_agent="Another node, the earlier capture or another LUN of the array has more paths. Check "
    "sessions, cables and zones.",
    harm="fewer",
    accepted="baseline",
    may_leave=True,
)

luns_marginal = _lun_rule(
    "luns-marginal",
    "warning",
    "A path loses I/O from time to time. multipathd uses it only if no better path works.",
    "Run `pathfleet status NODE --all` to see the marginal paths. Check their cables, SFPs and port counters.",
    title="{luns} {have} marginal paths on {nodes}",
    action="check cables and SFPs",
    delay=600,
    without_agent="On NODE, check the cables, SFPs and port counters of the marginal paths.",
    groups=(REDUNDANCY,),
    harm="unreliable",
)

luns_non_optimal = _lun_rule(
    "luns-non-optimal",
    "warning",
    "I/O uses a path group with a lower priority, although a better one works. With `failback manual`, that lasts "
    "after a controller returns. No path is lost, so it is only advice.",
    "On NODE, run `multipath -r`, which reloads each map with its best path group. Or set `failback immediate`.",
    if_managed="On NODE, run `multipath -r`, which reloads each map with its best path group. Or set `failback "
    "immediate` for this array in `pathfleet config overrides edit`.",
    title="{luns} {are} not on the best paths on {nodes}",
    action="switch to the best path group",
    adjust=lambda _, match: replace(match, is_advice=True),
    delay=3600,
    groups=(REDUNDANCY,),
)

luns_mixed_priorities = _lun_rule(
    "luns-mixed-priorities",
    "warning",
    "A path group has paths of different priorities, so I/O also uses the slow paths. No path is lost, so this is "
    "only advice, except in an audit.",
    "Set `path_grouping_policy group_by_prio` for this array, and run `multipathd reconfigure` on NODE.",
    if_managed="In `pathfleet config overrides edit`, set `path_grouping_policy group_by_prio` for this array.",
    title="{luns} {have} mixed priorities in a path group on {nodes}",
    action="group the paths by priority",
    adjust=lambda examined, match: replace(match, is_advice=not examined.is_audit),
    delay=3600,
    groups=(REDUNDANCY,),
)


def _with_writers(examined: Examined, match: Match) -> Match:
    """Return read-only LUNs with their writers in the title."""
    writers = {
        (cell.node, user.kind, user.name) for cell in match.broken for user in examined.writers(cell.node, cell.wwid)
    }
    labels = [examined.label(wwid) for wwid in {cell.wwid for cell in match.broken}]
    return match.with_wording(title=f"{luns_read_only_in_use.titled(labels, match.nodes)}: {summary(writers)}")


def _if_also_namespaces(rule: Rule, examined: Examined, match: Match) -> Match:
    """Add the step for read-only namespaces, which have no map. If there are only such, `for_nvme` replaces all."""
    if examined.namespaces.isdisjoint(cell.wwid for cell in match.broken):
        return match
    return match.with_wording(
        steps=(step(rule.remedy), step(f"For the NVMe namespaces, run {rescan.NAMESPACES} instead."))
    )


luns_read_only_in_use: Rule = _lun_rule(
    READ_ONLY_IN_USE,
    "error",
    "The LUN is read-only under a writable mount, a guest or a pool, so their writes fail.",
    "Remove the write protection on the array, and repair failed paths. "
    f"{MAKE_WRITABLE} Then check the guests and mounts.",
    title="{luns} in use {are} read-only on {nodes}",
    action="end the write protection",
    adjust=lambda examined, match: _if_also_namespaces(
        luns_read_only_in_use, examined, _with_writers(examined, match)
    ),
    delay=20,
    error_if="failed-io",
    for_nvme=f"Remove the write protection on the array. On NODE, run {rescan.NAMESPACES}. "
    "Then check the guests and mounts.",
)

luns_read_only: Rule = _lun_rule(
    "luns-read-only",
    "info",
    "The map is read-only, so writes fail.",
    f"If that is not intended, remove the write protection on the array, and repair failed paths. {MAKE_WRITABLE}",
    title="{luns} {are} read-only on {nodes}",
    action="check the write protection",
    adjust=lambda examined, match: _if_also_namespaces(luns_read_only, examined, match),
    for_nvme=f"If that is not intended, remove the write protection on the array. On NODE, run {rescan.NAMESPACES}.",
)

luns_unknown = _lun_rule(
    "luns-unknown",
    "warning",
    "The state of the LUN is unknown, because its node or multipathd does not report it.",
    "Run `pathfleet status NODE`. It shows the reason and the last report.",
    title="{luns} {are} in an unknown state on {nodes}",
    action="run `pathfleet status NODE`",
    plugin="UNKNOWN",
    without_agent=CAPTURE_AGAIN,
    harm="unknown",
)
