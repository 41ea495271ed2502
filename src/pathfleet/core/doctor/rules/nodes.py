"""Rules about nodes: releases, reports, clocks and the applied configuration."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator

from msgspec.structs import replace

from pathfleet.core.config import configuration, render
from pathfleet.core.config.releases import release, releases
from pathfleet.core.doctor.findings import (
    AGENT,
    REBOOT,
    TOGETHER,
    Examined,
    Match,
    MatchEvidence,
    on_cluster,
    on_node,
    rule,
)
from pathfleet.core.doctor.problems.outputs import OUTDATED, listed
from pathfleet.core.maps.maps import Daemon
from pathfleet.core.matrix.column import Column
from pathfleet.core.matrix.heads import proxmox_warnings
from pathfleet.core.matrix.published import CUT
from pathfleet.core.text import typed_names
from pathfleet.core.text.remedy import step, verbatim
from pathfleet.core.text.words import shortened
from pathfleet.core.wire.cluster_size import MOST_VOTERS
from pathfleet.core.wire.etcd.expiry import RENEW, expiry
from pathfleet.core.wire.wire import STALE

#: The age of a report and the duration of a request explain smaller differences.
_SKEW_SECONDS = 30
#: ACME clients renew with a third of the lifetime left, which is 15 days for a certificate of 45.
_RENEWAL_SECONDS = 10 * 86_400
#: First release with a defect, first release without it, and the defect (from the history of multipath-tools).
_DEFECTS = (
    ("0.0", "0.7.2", "`show maps json` stops multipathd if there are no maps"),
    ("0.8.5", "0.8.6", "a `multipath` section without `wwid` stops multipathd"),
    ("0.8.8", "0.9.2", "long or slow replies of multipathd are cut or mixed up"),
)
_BEFORE_UPGRADE = "If I/O is queued or stalled, first restore it, because an upgrade can restart multipathd."


@rule(
    "version-spread",
    "warning",
    "Nodes run different releases of multipath-tools, which may handle an array differently.",
    f"{_BEFORE_UPGRADE} Upgrade multipath-tools on the nodes with the older release, one node at a time.",
    title="Nodes run different releases of multipath-tools",
    action="upgrade the older ones",
    in_audit="info",
    is_advice=True,
)
def version_spread(examined: Examined) -> Iterator[Match]:
    """Yield a match if the releases differ in their first two numbers."""
    versions = dict(_versions(examined))
    newest = {version: releases([version])[1] for version in set(versions.values())}
    nodes_by_minor = defaultdict[tuple[int, ...], list[str]](list)
    for node in sorted(versions):
        if (numbers := newest[versions[node]]) is not None:
            nodes_by_minor[numbers[:2]].append(node)
    if len(nodes_by_minor) > 1:
        groups = [nodes_by_minor[minor] for minor in sorted(nodes_by_minor)]
        clauses = (f"{listed(sorted({versions[node] for node in nodes}))} on {listed(nodes)}" for nodes in groups)
        yield on_cluster("; ".join(clauses), (node for nodes in groups for node in nodes))


def _versions(examined: Examined) -> Iterator[tuple[str, str]]:
    """Yield each node with its release of multipath-tools, by its facts or else by its report."""
    for node in examined.nodes:
        version = examined.facts[node].version if node in examined.facts else None
        if not version and node in examined.columns and (info := examined.columns[node].published.info):
            version = info.versions.multipath_tools
        if version:
            yield node, shortened(version, 60)


@rule(
    "version-defects",
    "warning",
    "This release of multipath-tools has a known defect. Your distribution may have fixed it under the same number.",
    f"{_BEFORE_UPGRADE} "
    "Upgrade multipath-tools on NODE. If your distribution has the fix, run "
    "`pathfleet accept version-defects:NODE --days 365 --reason fixed`.",
    title="multipath-tools on {nodes} has a known defect",
    action="upgrade multipath-tools",
    is_advice=True,
    without_agent=f"{_BEFORE_UPGRADE} Upgrade multipath-tools on NODE, unless your distribution has the fix.",
)
def version_defects(examined: Examined) -> Iterator[Match]:
    versions = dict(_versions(examined))
    defects = {version: _known_defects(version) for version in set(versions.values())}
    for node, version in versions.items():
        if defects[version]:
            yield on_node(node, f"multipath-tools {version}: {'; '.join(defects[version])}")


def _known_defects(version: str) -> list[str]:
    _, newest = releases([version])
    if not newest:
        return []
    return [defect for since, fixed_in, defect in _DEFECTS if release(since) <= newest < release(fixed_in)]


@rule(
    OUTDATED,
    "warning",
    "The release of pathfleet on the node is too old to work beside this one. Until its upgrade, alerts can be "
    "repeated or end early, and problems of the node can go unnoticed.",
    "Upgrade pathfleet on NODE.",
    title="pathfleet is too old on {nodes}",
    action="upgrade it",
    needs=("cluster",),
)
def release_too_old(examined: Examined) -> Iterator[Match]:
    for node, column in examined.columns.items():
        info = column.published.info
        if info and info.outdated and column.online and not column.proxmox_reports:
            yield on_node(node, f"it has pathfleet {info.versions.pathfleet}")


@rule(
    "report-unreadable",
    "warning",
    "Values that the node published are invalid. Another release or program may have written them.",
    "Install the same release of pathfleet on NODE as on the others. Then run `systemctl restart pathfleet-agent`.",
    title="The report of {nodes} is invalid",
    action="install the same release there",
    plugin="UNKNOWN",
    without_agent="Capture the node again.",
    groups=(AGENT,),
)
def report_unreadable(examined: Examined) -> Iterator[Match]:
    for node, column in examined.columns.items():
        wrong = [text for text in (column.published.trouble, *column.published.invalid) if text]
        # `torn`: the node may be writing the value right now. `is_unheard`: the store is at fault, not the node.
        if wrong and not column.published.torn and not column.is_unheard:
            yield on_node(node, "; ".join(shortened(text) for text in wrong))


@rule(
    "state-unreadable",
    "warning",
    "The node cannot read which LUNs and paths it had, so it does not notice those that are gone.",
    "On NODE, restore the file and restart pathfleet-agent. Or check that it has all its LUNs and paths, and run "
    "`pathfleet baseline accept --all` there.",
    title="{nodes} cannot read its state files",
    action="restore the file",
)
def state_unreadable(examined: Examined) -> Iterator[Match]:
    for node, column in examined.columns.items():
        if column.unread_state:
            yield on_node(node, "; ".join(column.unread_state))


@rule(
    "node-warning",
    "warning",
    "The node has a problem of its own, so what it reports may be incomplete.",
    "Repair what the problem names. On NODE, `journalctl -u pathfleet-agent` has the details.",
    title="{nodes} needs attention",
    action="run `pathfleet status NODE`",
    without_agent="Repair what the problem names.",
)
def node_warning(examined: Examined) -> Iterator[Match]:
    for node, column in examined.columns.items():
        # its other warnings have rules of their own
        warnings = [*proxmox_warnings(column)]
        # the report had no room for the details of some maps, which alone is only information
        if column.published.cut and not column.published.is_cut_lossless:
            yield replace(on_node(node, "; ".join((CUT, *warnings))), severity=None if warnings else "info")
        elif warnings:
            yield on_node(node, "; ".join(warnings))


@rule(
    "cluster-warning",
    "warning",
    "Data of the cluster is invalid or contradicts itself, so what is shown may be incomplete.",
    "Repair what the problem names. `pathfleet store check` examines the files of the cluster store.",
    title="The cluster needs attention",
    action="run `pathfleet store check`",
    without_agent="Repair what the problem names.",
)
def cluster_warning(examined: Examined) -> Iterator[Match]:
    if examined.warnings:
        yield on_cluster("; ".join(examined.warnings))


@rule(
    "node-without-agent",
    "info",
    "No agent of pathfleet reports the node, and Proxmox VE leaves out the LUNs that it does not manage.",
    "Install pathfleet on NODE. If it has pathfleet, run `systemctl start pathfleet-agent` there.",
    title="Only Proxmox VE reports {nodes}",
    action="install pathfleet there",
)
def node_without_agent(examined: Examined) -> Iterator[Match]:
    for node, column in examined.columns.items():
        # `gap`: the report of Proxmox VE leaves LUNs out. A node in doubt or a forgotten one has another rule.
        if column.gap and column.proxmox_reports and column.doubt is None and node not in examined.forgotten:
            yield on_node(node, column.gap)


@rule(
    "node-forgotten",
    "info",
    "The node is in the cluster, but an admin had its agent forgotten. Its paths and guests are not seen.",
    "If NODE uses the SAN, install pathfleet there. If it is gone for good, keep it powered off, and run "
    "`pvecm delnode NODE`.",
    title="pathfleet does not see {nodes}",
    action="install pathfleet there",
)
def node_forgotten(examined: Examined) -> Iterator[Match]:
    for node in examined.forgotten:
        yield on_node(node, "the node is forgotten until an agent reports it again")


@rule(
    "clock-skew",
    "warning",
    "The clock of the node differs from the others, so the ages of reports are wrong.",
    "On NODE, run `timedatectl` and `chronyc tracking`, and repair the time synchronization.",
    title="The clock of {nodes} differs",
    action="repair the time synchronization",
    is_advice=True,
    accepted="unwatched",
)
def clock_skew(examined: Examined) -> Iterator[Match]:
    for node in examined.nodes:
        column = examined.columns.get(node)
        if node in examined.captured or (column and column.is_misjudged):
            continue  # a capture has a time of its own, and `own-clock-wrong` reports the reader's wrong clock
        ahead_seconds = 0
        if facts := examined.facts.get(node):
            ahead_seconds = facts.time - examined.now
        elif column and column.spoke_at is not None:
            ahead_seconds = max(column.spoke_at - examined.now, 0)  # a report from the past may just be old
        if abs(ahead_seconds) > _SKEW_SECONDS:
            yield on_node(node, f"its clock is {abs(ahead_seconds)} s {'ahead' if ahead_seconds > 0 else 'behind'}")


@rule(
    "certificate-expires",
    "warning",
    "A certificate is about to expire. After that, clients reject the API, or etcd rejects the node's reports.",
    "On NODE, replace the file in the setting `api-certificate`, or remove `/var/lib/pathfleet/api.crt` if there is "
    "none. Then run `systemctl restart pathfleet-agent`.",
    title="A certificate of {nodes} is about to expire",
    action="replace it",
)
def certificate_expires(examined: Examined) -> Iterator[Match]:
    for node, column in examined.columns.items():
        if (info := column.published.info) is None:
            continue
        if store_expiry := expiry(info.store_certificate_end, examined.now):  # the more urgent one
            match = on_node(node, f"its certificate for etcd {store_expiry}")
            yield match.with_wording(steps=(step(f"On NODE, {RENEW}."),))
        elif api_expiry := expiry(info.api_certificate_end, examined.now):
            may_renew_itself = (info.api_certificate_end or 0) - examined.now >= _RENEWAL_SECONDS
            yield replace(on_node(node, f"it {api_expiry}"), is_advice=may_renew_itself)


@rule(
    "config-not-applied",
    "warning",
    "The node has not applied the cluster configuration.",
    "After a change, nodes need some minutes to apply it one after the other. If this stays, run `pathfleet config "
    "status` and repair what it names. Then run `pathfleet config apply --retry`. On NODE, check `systemctl status "
    "pathfleet-executor`.",
    title="{nodes} has not applied the cluster configuration",
    action="run `pathfleet config status`",
    groups=(TOGETHER,),
)
def config_not_applied(examined: Examined) -> Iterator[Match]:
    for node, why in _behind(examined).items():
        if not (_awaits_turn(node, examined) or _holds_back(examined.columns[node])):
            yield on_node(node, why)


@rule(
    "config-held",
    "error",
    "The cluster configuration was changed without pathfleet, in a way that a command would refuse or ask about. "
    "The file may be cut or old. The node keeps its configuration, and applies no later change.",
    "To undo the change, run the command that `pathfleet config status` names. To see its effects and accept it, run "
    "`pathfleet config apply` on NODE.",
    title="A change of the configuration is held back on {nodes}",
    action="undo or accept it",
    groups=(TOGETHER,),
    error_if="blind",
)
def config_held(examined: Examined) -> Iterator[Match]:
    if not {configuration.FILE, configuration.OVERRIDES_FILE}.isdisjoint(examined.damaged):
        return  # the problem of the store has the remedy
    for node, why in _behind(examined).items():
        if _holds_back(examined.columns[node]):
            yield on_node(node, why)


def _holds_back(column: Column) -> bool:
    """Return whether a node refuses a change that was made without pathfleet."""
    return column.published.applied is not None and column.published.applied.held


@rule(
    "change-incomplete",
    "warning",
    "The kernel or multipathd keeps a value that the configuration no longer has.",
    "Run `pathfleet config status`, which shows the remaining step for each node.",
    title="A configuration change is incomplete on {nodes}",
    action="run `pathfleet config status`",
)
def change_incomplete(examined: Examined) -> Iterator[Match]:
    for node, column in examined.columns.items():
        applied = column.published.applied
        if applied is None or not applied.leftovers or not _reports_config(column):
            continue
        from pathfleet.core.config.rollout.leftover_texts import advice, fact  # noqa: PLC0415 - `status` only prints problems

        match = on_node(node, shortened("; ".join(map(fact, applied.leftovers)), 500))
        # the steps of a stopped executor can be out of date, because a map may have lost its paths since
        if not executor_has_stopped(column):
            clauses = dict.fromkeys(map(advice, applied.leftovers))
            match = match.with_wording(steps=tuple(verbatim(f"On {node}, {clause}.") for clause in clauses))
        yield match


@rule(
    "rollout",
    "info",
    "Nodes are applying a new configuration, one after the other.",
    "Wait. `pathfleet config status` shows each node.",
    title="Rollout: {seen}",
    action="wait",
)
def rollout(examined: Examined) -> Iterator[Match]:
    """Yield the progress of a rollout while nodes wait for their turn, so that their delay is no warning."""
    from pathfleet.core.config.rollout.stages import proves  # noqa: PLC0415 - `status` only prints

    behind = _behind(examined)
    if waiting := tuple(typed_names.in_order(node for node in behind if _awaits_turn(node, examined))):
        reports = [column.published.applied for column in examined.columns.values()]
        done = sum(proves(applied, examined.digest) for applied in reports if applied)  # applied without an error
        yield Match(
            "cluster",
            "cluster",
            f"{done} of {done + len(behind)} nodes",
            waiting,
            evidence=MatchEvidence(detail=rollout.meaning),
        )


@rule(
    "executor-not-running",
    "warning",
    "The executor of the node has stopped or hangs. The node does not notice requests that the array refuses. It "
    "applies no configuration and runs no storage task.",
    "On NODE, check `journalctl -u pathfleet-executor`, and run `systemctl restart pathfleet-executor`.",
    title="The executor of {nodes} has stopped",
    action="restart pathfleet-executor",
    groups=(REBOOT,),
)
def executor_not_running(examined: Examined) -> Iterator[Match]:
    behind = _behind(examined)  # for these nodes, `config-not-applied` names the stopped executor
    for node, column in examined.columns.items():
        if node not in behind and _reports_config(column) and executor_has_stopped(column):
            match = on_node(node, f"its agent reports, but its executor has not for more than {STALE} s")
            log = column.published.log
            is_needed = examined.digest or (log and log.lacks_executor)  # for a configuration or the journal
            yield replace(match, severity=None if is_needed else "info")


@rule(
    "journal-unread",
    "warning",
    "The node cannot read the kernel's messages. It does not notice requests that the array refuses, and can miss "
    "a file system that stops.",
    "On NODE, check `journalctl -u pathfleet-executor`, and that `journalctl -b -k` shows current messages. If "
    "journald.conf drops them, correct it and restart systemd-journald. Until then, look for I/O errors in `dmesg`.",
    title="I/O errors on {nodes} can go unnoticed: the journal is not read",
    action="check journald and the executor",
    delay=STALE,
    groups=(REBOOT, TOGETHER),
)
def journal_unread(examined: Examined) -> Iterator[Match]:
    """Yield the nodes that cannot read the kernel's messages, because of journald or because no executor responds."""
    for node, column in examined.columns.items():
        log = column.published.log
        info = column.published.info
        if log is None or info is None or not column.online:
            continue
        if not (log.unread and log.fault_since):
            continue
        match = on_node(node, f"the kernel's messages are not read: {shortened(log.unread, 200)}")
        is_lasting = abs(info.time - log.fault_since) > STALE
        if not log.lacks_executor:
            yield match
        elif is_lasting and not _has_executor_problem(column, examined):
            # the executor reads the journal, and no other rule reports its absence, so this one has its remedy
            yield match.with_wording(steps=(step(executor_not_running.remedy),), action=executor_not_running.action)


@rule(
    "no-executor",
    "info",
    "No executor responds on the node, so it cannot read the kernel's messages. I/O can fail there while all paths "
    "look healthy.",
    "On NODE, run `systemctl enable --now pathfleet-executor`. If you run no executor on purpose, acknowledge this.",
    title="I/O errors on {nodes} can go unnoticed: no executor responds",
    action="start pathfleet-executor",
    plugin="UNKNOWN",
    accepted="unwatched",
)
def no_executor(examined: Examined) -> Iterator[Match]:
    """Yield one match for all nodes, so that a site without executors acknowledges it once."""
    lacking = [node for node, column in examined.columns.items() if _lacks_executor(column, examined)]
    if not lacking:
        return
    warned = (match.subject for match in journal_unread.find(examined))
    # a reboot or a maintenance window explains the absence, and `journal-unread` already warns of it
    explained = examined.rebooting.union(examined.planned.nodes, warned)
    nodes = [node for node in lacking if not _has_executor_problem(examined.columns[node], examined)]
    if nodes := typed_names.in_order(set(nodes) - explained):
        yield Match("cluster", "cluster", f"no executor responds on {listed(nodes)}", tuple(nodes))


def _lacks_executor(column: Column, examined: Examined) -> bool:
    """Return whether an agent has no executor. Its report has that after a delay, and a doctor's facts at once."""
    if not column.online:
        return False
    log = column.published.log
    facts = examined.facts.get(column.node)
    return bool((log and log.lacks_executor) or (facts and facts.lacks_executor))


def _has_executor_problem(column: Column, examined: Examined) -> bool:
    """Return whether `executor-not-running` or `config-not-applied` already reports that the node has no executor."""
    if column.published.applied:  # only an executor publishes this, so the node had one
        return executor_has_stopped(column)
    return bool(examined.digest and _not_applied(column, examined.digest))


def _behind(examined: Examined) -> dict[str, str]:
    """Return the nodes that have not applied the configuration, with the reason."""
    if not examined.quorate or examined.digest == "":
        return {}  # the current configuration is unknown
    return {node: why for node, column in examined.columns.items() if (why := _not_applied(column, examined.digest))}


def _awaits_turn(node: str, examined: Examined) -> bool:
    """Return whether a node is behind only because a rollout has not reached it."""
    column = examined.columns[node]
    applied = column.published.applied
    return examined.is_rolling and applied is not None and not applied.error and not executor_has_stopped(column)


def executor_has_stopped(column: Column) -> bool:
    """Return whether the executor's last report was already stale when the agent of its node last reported."""
    applied, info = column.published.applied, column.published.info
    if applied is None or info is None or info.clock_stepped:
        return False  # there are no two times to compare, or the node's clock was set between them
    boot = column.published.boot
    # the executor's report is known only up to the time at which the store last got the agent's report
    known_until = column.published.stored_at or info.time
    if boot and boot.new and 0 <= known_until - boot.start <= STALE:  # just booted, so its report may be due
        return False
    return known_until - applied.time > STALE


def _reports_config(column: Column) -> bool:
    """Return whether the report about the configuration is current. It is so even if multipathd is stopped."""
    return column.doubt is None or (column.online is True and column.daemon == Daemon.NOT_RUNNING)


def _not_applied(column: Column, digest: str | None) -> str | None:
    """Return why a node lacks the configuration with this digest. None: it has it, needs none, or is unknown."""
    applied, info = column.published.applied, column.published.info
    if not _reports_config(column) or column.is_nvme_only:
        return None
    if applied is None:
        if digest is None or info is None or info.multipathd == Daemon.NOT_INSTALLED:
            return None
        return "it has never applied a configuration, because no executor runs there"
    stopped = "; its executor has stopped" if executor_has_stopped(column) else ""
    if applied.error:
        return shortened(applied.error, 500) + stopped
    if applied.digest == digest:
        return None
    return (
        f"it has applied {_configuration_name(applied.digest)}, and {_configuration_name(digest)} is pending{stopped}"
    )


def _configuration_name(digest: str | None) -> str:
    return f"configuration {shortened(digest, 8)}" if digest else "no cluster configuration"


@rule(
    "name-kept",
    "warning",
    "Maps on the node keep names that differ from the configuration until you confirm the rename.",
    "Run `pathfleet config alias WWID NAME`. It lists each rename and what uses the map, and asks for confirmation.",
    title="Maps on {nodes} keep their old names",
    action="confirm the rename",
    is_advice=True,
)
def name_kept(examined: Examined) -> Iterator[Match]:
    if examined.proxmox_configures:
        return
    for node, column in examined.columns.items():
        applied = column.published.applied
        if applied and applied.kept and _reports_config(column):
            seen = listed(f"{kept.name} instead of {kept.wanted} (LUN {kept.wwid})" for kept in applied.kept)
            yield Match("node", node, seen, (node,), {"WWID": applied.kept[0].wwid, "NAME": applied.kept[0].wanted})


@rule(
    "config-drifted",
    "warning",
    "The node has applied the cluster configuration, but effective values of its multipathd differ.",
    "Repair the local file that `local-config-conflict` names. Otherwise run `multipathd reconfigure` on NODE.",
    title="The effective configuration of {nodes} differs",
    action="repair its local file",
    is_advice=True,
    is_local=True,
    needs=("files", "effective"),
)
def config_drifted(examined: Examined) -> Iterator[Match]:
    """Yield the nodes that have applied the current configuration, but whose multipathd shows other values."""
    if not examined.digest:
        return
    for node, facts in examined.facts.items():
        applied = examined.columns[node].published.applied if node in examined.columns else None
        if not facts.effective or applied is None or applied.digest != examined.digest:
            continue
        from pathfleet.core.config import drift  # noqa: PLC0415 - `status` only prints problems

        drop_ins = render.render(examined.configuration, examined.overrides, examined.digest, version=facts.version)
        names = next((file.text for file in facts.files if file.name.endswith(render.NAMES_FILE)), None)
        drifted = []
        for difference in drift.differences(replace(drop_ins, names=names), facts.effective):
            if difference.needs_restart and applied.leftovers:
                continue  # `change-incomplete` has it
            # a value that multipathd does not print is not `proven` to differ, and reservation keys are hidden
            if difference.proven and difference.keyword != "reservation_key":
                drifted.append(str(difference))
        if drifted:
            yield on_node(node, listed(drifted))


@rule(
    "too-many-voters",
    "warning",
    "Each write waits for most members of etcd, which is made for at most seven. More make it slow and less stable.",
    "Keep five members. Run `pathfleet cluster demote` on the others, one at a time, then `pathfleet cluster settings`"
    " on all nodes.",
    title="etcd has too many voting members",
    action="keep five members",
    is_advice=True,
)
def too_many_voters(examined: Examined) -> Iterator[Match]:
    if examined.voters and examined.voters > MOST_VOTERS:
        yield on_cluster(f"etcd has {examined.voters} voting members")


@rule(
    "two-voters",
    "warning",
    "With two members, the loss of one stops the cluster store. Nothing can be changed then, and no node can report.",
    "Run `pathfleet cluster promote` on a client, or add a member, then `pathfleet cluster settings` on all nodes.",
    title="etcd has only two voting members",
    action="add a third",
    is_advice=True,
)
def two_voters(examined: Examined) -> Iterator[Match]:
    if examined.voters == 2 and len(examined.columns) > 2:
        yield on_cluster(f"2 of {len(examined.columns)} nodes are voting members")
