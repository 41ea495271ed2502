"""Rules about pathfleet itself: alerts that reach no one, its etcd, and commands that ended between two steps.

`features/etcd_setup/upkeep.py` looks at the members and the room of an etcd that still works.
"""

from __future__ import annotations

import shlex
from collections.abc import Iterator

from msgspec.structs import replace

from pathfleet.core.doctor.findings import REBOOT, Examined, Match, MatchEvidence, on_cluster, on_node, rule
from pathfleet.core.doctor.problems.outputs import NO_TARGET, listed
from pathfleet.core.report import etcd
from pathfleet.core.storage.unfinished_work import Run, abandoned
from pathfleet.core.text.remedy import is_plain, step
from pathfleet.core.text.words import shortened
from pathfleet.core.wire.etcd.upkeep import MAKE_ROOM, STATES, spare
from pathfleet.core.wire.wire import STALE, utc

_FAILURES = ("down", "cut-off")
_OF_ANOTHER = (
    "Start etcd on MEMBER, and check that it reaches the other members. If it is gone for good, find its id with "
    "`etcdctl member list`, and run `etcdctl member remove ID`."
)
_UNKNOWN = "Compare `pathfleet config history` with what was intended, and run the command again if a step is missing."


@rule(
    "alert-route-failing",
    "warning",
    "A notification target has refused a message for 3 minutes, or has lost one. "
    "Its readers may not know of a problem.",
    "Repair the service, then run `pathfleet alerts test ROUTE`. If its URL is wrong, or it goes on refusing a "
    "message, remove the notification target and add it again.",
    action="repair it, then run `pathfleet alerts test ROUTE`",
    delay=0,
)
def alert_route_failing(examined: Examined) -> Iterator[Match]:
    for name, why in examined.routes.failing:
        match = _route_match(name, why, f"Alerts do not reach the notification target {name}")
        yield replace(match, names={"ROUTE": name})


def _route_match(name: str, why: str, title: str) -> Match:
    return Match("cluster", f"route-{name}", f"{name}: {why}").with_evidence(detail=why).with_wording(title=title)


@rule(
    "alert-route-without-tls",
    "warning",
    "The password or token of a notification target can travel without TLS, so others on the network can read it.",
    "Remove the notification target, and add it again with a URL that uses TLS. Then change its password or token. If "
    "its server has no TLS, acknowledge this warning.",
    action="add it again with TLS",
)
def alert_route_without_tls(examined: Examined) -> Iterator[Match]:
    for name, why in examined.routes.exposed:
        yield _route_match(name, why, f"The notification target {name} can expose its password")


@rule(
    NO_TARGET,
    "warning",
    "The cluster has no notification target, so pathfleet sends no alert, even for an outage.",
    "Run `pathfleet alerts routes add ops URL` with the address of a mail server, chat or pager. If Prometheus or "
    f"Nagios watches the cluster instead, run `pathfleet accept {NO_TARGET}:cluster --reason monitored`.",
    title="No one is notified of problems",
    action="add a notification target",
    needs=("cluster",),
    plugin="OK",  # its reader is the monitoring
    accepted="unwatched",
)
def no_notification_target(examined: Examined) -> Iterator[Match]:
    if examined.routes.has_none and examined.columns:
        match = on_cluster("the cluster has no notification target")
        is_acknowledged = any(mute.covers(NO_TARGET, match.subject, ()) for mute in examined.mutes)
        yield replace(match, severity="info", is_advice=True) if is_acknowledged else match


def _etcd_reports(examined: Examined) -> dict[str, etcd.Troubles]:
    """Return what each node that is online has found out about etcd lately, by its own clock."""
    if examined.is_store_lost:
        return {}  # these warnings would hide the failure in the state for monitoring
    reports = {}
    for node, column in examined.columns.items():
        report = etcd.salvage(column.published.values.get(etcd.KEY))
        info = column.published.info
        if report and info and column.online and info.time - report.time <= STALE:
            reports[node] = report
    return reports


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
    reports = _etcd_reports(examined).values()
    failed = {name: report for report in reports for name, state in report.members.items() if state in _FAILURES}
    is_own_etcd = any(report.is_own for report in reports)  # the usual remedy needs an etcd that pathfleet set up
    for name, report in sorted(failed.items()):
        member = shortened(name, 100)
        detail = spare(max(report.voters - len(failed), 0), report.voters)
        match = Match("cluster", name, f"{member} {STATES[report.members[name]]}; {detail}", names={"MEMBER": name})
        match = match.with_evidence(detail=detail).with_wording(title=f"The etcd member {member} is down")
        yield match if is_own_etcd else match.with_wording(steps=(step(_OF_ANOTHER),))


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
    nodes = []
    members = set()
    for node, report in _etcd_reports(examined).items():
        if unknown := [name for name, state in report.members.items() if state == "unknown"]:
            nodes.append(node)
            members.update(unknown)
    if nodes:
        yield on_cluster(f"{listed(sorted(nodes))} cannot tell the state of {listed(sorted(members))}")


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
    fullest = max(_etcd_reports(examined).values(), key=lambda report: report.percent, default=None)
    if fullest and fullest.percent:
        remedy = None if fullest.is_own else f"pathfleet does not change this etcd. To make room, {MAKE_ROOM}."
        yield on_cluster(f"its file has at least {fullest.percent}% of the quota").with_wording(remedy=remedy)


@rule(
    "etcd-disk-low",
    "warning",
    "The disk of a member has no room for a copy of etcd's data, so its file cannot shrink and etcd can become full.",
    "On NODE, free space in the file system of /var/lib/etcd, or enlarge it. The agent then continues.",
    title="etcd on {nodes} lacks disk space",
    action="free space there",
)
def etcd_disk_low(examined: Examined) -> Iterator[Match]:
    for node, report in _etcd_reports(examined).items():
        if report.needed_mib:
            yield on_node(node, f"a defragmentation needs {report.needed_mib} MiB of free space")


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
    for node, report in _etcd_reports(examined).items():
        if report.stays_down:
            yield on_node(node, "the unit of etcd lacks the drop-in of pathfleet")


@rule(
    "work-unfinished",
    "warning",
    "A command of several steps was interrupted, was killed, or failed halfway. Its completed steps stay.",
    "Run the command again. If nothing is left to do, or you no longer want it, run "
    "`pathfleet accept ID --decommission`.",
    action="finish it or give it up",
    accepted="dropped",
)
def work_unfinished(examined: Examined) -> Iterator[Match]:
    for run in abandoned(examined.runs, examined.now, can_renew=not examined.is_store_lost):
        work = run.work
        detail = _last_seen(run, examined.now)
        resume = f"To continue, run `{work.command}`." if work.command else _UNKNOWN
        problem_id = f"{work_unfinished.code}:{work.key}"
        give_up = f"pathfleet accept {shlex.quote(problem_id)} --decommission"
        match = Match("cluster", work.key, f"{work.title}: {detail}", evidence=MatchEvidence(detail=detail))
        yield match.with_wording(
            title=f"Not finished: {work.title}",
            action=work.command and f"run `{work.command}`",
            remedy=f"{resume} If nothing is left to do, or you no longer want it, run `{give_up}`.",
        )


def _last_seen(run: Run, now: int) -> str:
    """Return a clause such as `the command of root on pve1 stopped at 2026-01-10 08:06 UTC`."""
    command = "the command"
    if run.author and is_plain(run.author):
        command += f" of {run.author}"
    if run.node and is_plain(run.node):
        command += f" on {run.node}"
    state = "stopped" if run.stopped else "was last seen running"
    return f"{command} {state} at {utc(min(run.time, now)):%F %H:%M} UTC"
