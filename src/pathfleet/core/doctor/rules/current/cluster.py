"""Rules about the state of the whole cluster: its store, its maintenance windows, and checks that failed."""

from __future__ import annotations

from collections.abc import Iterator

from msgspec.structs import replace

from pathfleet.core.doctor.findings import Examined, Match, MatchEvidence, Wording, on_cluster, rule
from pathfleet.core.doctor.problems.outputs import Concerned
from pathfleet.core.fabric.maintenance.window_status import STOP_ACTION, STOP_REMEDY, MaintenanceWindow
from pathfleet.core.matrix.causes import STORE_TITLE
from pathfleet.core.text.remedy import step


@rule(
    "store-unavailable",
    "error",
    "The cluster store cannot be read or written. Other nodes are shown as last read, and nothing can be changed.",
    "Run `pathfleet store check`. It names the problem.",
    title=STORE_TITLE,
    action="run `pathfleet store check`",
    plugin="UNKNOWN",
    cause="store",
    error_if="blind",
)
def store_unavailable(examined: Examined) -> Iterator[Match]:
    if examined.store_trouble:
        yield on_cluster(examined.store_trouble)


@rule(
    "no-quorum",
    "error",
    "Most members of the cluster store are offline. Nothing can be changed, and the state of other nodes is unknown.",
    "Start the missing members. List them with `pathfleet cluster members`, or on Proxmox VE with `pvecm status`.",
    title="The cluster store has no quorum",
    action="start the missing members",
    plugin="UNKNOWN",
    cause="store",
    error_if="blind",
)
def no_quorum(examined: Examined) -> Iterator[Match]:
    if not examined.quorate:
        yield on_cluster("the cluster store has no quorum")


@rule(
    "store-file-damaged",
    "error",
    "A file of the cluster store is missing, empty or invalid, or lacks changes that the nodes have seen. The nodes "
    "keep their configuration. They use their own copies of what admins have set, except of tokens.",
    "Put the copies back with `pathfleet store repair`, or restore a backup with `pathfleet store restore FILE`.",
    title="A file of the cluster store is lost, damaged or outdated",
    action="restore or repair the cluster store",
    error_if="blind",
)
def store_file_damaged(examined: Examined) -> Iterator[Match]:
    if examined.damaged:
        yield on_cluster(f"lost, damaged or outdated: {', '.join(examined.damaged)}")


def _window_match(window: MaintenanceWindow, examined: Examined, verb: str, progress: str) -> Match:
    """Return the match of a window. If its work is no longer safe, the remedy is to stop it."""
    wording = Wording(title=f"Maintenance of {window.subject} {verb}", note=window.purpose)
    if warning := dict(examined.planned.unsafe).get(window.id):
        progress = f"{progress}. {warning}"
        title = f"{wording.title}, and is not safe now"
        wording = replace(wording, title=title, action=STOP_ACTION, steps=(step(STOP_REMEDY),))
    match = Match("cluster", f"window-{window.id}", f"{window.subject}: {progress}", names={"WINDOW": str(window.id)})
    return replace(match, evidence=MatchEvidence(detail=progress), wording=wording)


def _why_overdue(window: MaintenanceWindow) -> str:
    """Return the reason why an expired window has not ended."""
    if window.missing:
        return window.progress
    if window.was_down:  # the work is done, so only a wrong start time can keep the window open
        return "it was started while the clock was ahead"
    return window.no_outage


@rule(
    "maintenance-outage",
    "info",
    "LUNs lost their last path or failed I/O during a maintenance window. Similar work may cause that again, so "
    "`pathfleet impact` refuses its components and their partners.",
    "Find the cause with `pathfleet history`, such as one switch below two fabrics, and remove it. "
    "Then run `pathfleet accept ID --decommission`.",
    action="remove its cause",
    accepted="cleared",
)
def maintenance_outage(examined: Examined) -> Iterator[Match]:
    for outage in examined.planned.past_outages:
        yield Match(
            "cluster",
            f"window-{outage.window}",
            f"{outage.subject}: {outage.text}",
            cells=tuple(Concerned(hit.nodes, hit.luns, hit.kind) for hit in outage.outages),
            evidence=MatchEvidence(detail=outage.text),
            wording=Wording(
                title=f"Maintenance of {outage.subject} had an outage",
                remedy=f"Find the cause with `pathfleet history`, and remove it. Then run `{outage.command}`.",
            ),
        )


@rule(
    "maintenance-overdue",
    "warning",
    "A maintenance window has expired, and paths of its components are not back, or they were never down.",
    "Repair the paths, then run `pathfleet maintenance end WINDOW`. If the work goes on, run "
    "`pathfleet maintenance extend WINDOW --for 1h`.",
    action="end it, or extend it",
    delay=0,
)
def maintenance_overdue(examined: Examined) -> Iterator[Match]:
    for window in examined.planned.windows:
        if window.state == "overdue":
            yield _window_match(window, examined, "is overdue", _why_overdue(window))


@rule(
    "maintenance",
    "info",
    "Components are in maintenance. They count as gone, and their loss sends no warning.",
    "After the work, run `pathfleet maintenance end WINDOW`.",
    action="end it after the work",
)
def maintenance(examined: Examined) -> Iterator[Match]:
    for window in examined.planned.windows:
        if window.state == "active":
            yield _window_match(window, examined, "is in progress", window.summary)


@rule(
    "check-failed",
    "warning",
    "A check failed because of a defect of pathfleet, so problems may be missing.",
    "Report the defect with the text of this problem.",
    title="pathfleet cannot check everything",
    action="report the defect",
    plugin="UNKNOWN",
)
def check_failed(examined: Examined) -> Iterator[Match]:
    if examined.defects:
        yield on_cluster("; ".join(examined.defects))
