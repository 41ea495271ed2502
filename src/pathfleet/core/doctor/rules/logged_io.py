"""The words for failed I/O that messages show: its reasons, and the steps that fit them."""

from __future__ import annotations

import shlex
from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from msgspec.structs import replace

from pathfleet.core.doctor import rescan
from pathfleet.core.doctor.findings import Examined, Match
from pathfleet.core.doctor.problems.outputs import ALL_FAILED_IO, listed
from pathfleet.core.doctor.rules.current.broken_luns import MAKE_WRITABLE
from pathfleet.core.logs.kinds import (
    ABOVE_LUN,
    MOST_EVENTS,
    NOT_SERVING,
    RESERVED,
    STOPPED,
    as_evidence,
    is_answer,
    kind_of,
    meaning,
    rank,
)
from pathfleet.core.logs.lun_errors import LunError
from pathfleet.core.report import examination
from pathfleet.core.report.failed_io import FailedIo
from pathfleet.core.report.log_events import Event, LogEvent
from pathfleet.core.text.remedy import step, verbatim, worded
from pathfleet.core.text.words import first_few
from pathfleet.core.use.writers import is_mounted_elsewhere

_REASONS_IN_TITLE: Final = 3
_FOR_MAPS: Final = {
    RESERVED: "On NODE, run `mpathpersist --in -k /dev/mapper/MAP` and `mpathpersist --in -r /dev/mapper/MAP`.",
    "write-protected": f"The map may have become read-only too. {MAKE_WRITABLE}",
}
_FOR_NAMESPACES: Final = {
    RESERVED: "On NODE, run `nvme resv-report --eds /dev/disk/by-id/nvme-WWID`.",
    "write-protected": f"If the namespace stays read-only, run {rescan.NAMESPACES} on NODE.",
}
_OF_REQUESTS: Final = (
    "Requests to a LUN have failed. Its guests and mounts may have paused, lost writes, "
    "or made their file systems read-only."
)
_OF_FILE_SYSTEM: Final = (
    "A file system or volume on a LUN has stopped or lost writes. No request to the LUN is known to have failed, so "
    "the fault may be on the host."
)
#: The kernel reports "callbacks suppressed" only with a later error, so the lack of that line proves nothing.
_MAY_BE_MORE: Final = "Other LUNs may have errors too, because the kernel logs only some."
_QUEUE_LONGER: Final = (
    "Where all paths were lost, a longer `no_path_retry`, or for NVMe `ctrl_loss_tmo`, queues I/O for longer."
)

#: Failures with their nodes.
_Failures = Sequence[tuple[str, FailedIo]]


class _Reason(NamedTuple):
    """The event that best explains the errors of a LUN on a node. `newer`: how many of its reasons began later."""

    node: str
    lun: str
    event: Event
    newer: int
    had_no_path: bool


def explained(match: Match, failed: _Failures, examined: Examined) -> Match:
    """Return a match with the reasons of its failures, and the meaning and remedy that fit them."""
    reasons = sorted(_reasons(failed), key=lambda reason: (reason.newer, rank(reason.event)))
    if not reasons:
        return match
    names_luns = len({lun for _, io in failed for lun in io.luns}) > 1
    short = _phrases(reasons, examined, names_luns=names_luns, with_codes=False)
    exact = "; ".join(_phrases(reasons, examined, names_luns=names_luns, with_codes=True))
    sentences = [exact[0].upper() + exact[1:], *_still_stopped(failed), match.seen]
    is_of_lun = _has_failed_requests(reasons) or _has_lost_paths(failed)
    match = replace(match, seen=". ".join(filter(None, sentences))).with_evidence(events=_evidence(failed, examined))
    match = match.with_wording(
        title=f"{match.wording.title}: {first_few(short, _REASONS_IN_TITLE)}",
        meaning=_OF_REQUESTS if is_of_lun else _OF_FILE_SYSTEM,
    )
    return _with_remedy(match, reasons, failed, examined)


def _with_remedy(match: Match, reasons: Sequence[_Reason], failed: _Failures, examined: Examined) -> Match:
    """Return a match with its steps: repair the reasons, check the users, acknowledge, and prevent a repetition."""
    lost_paths = _has_lost_paths(failed)
    steps = list(_repairs(reasons, examined, lost_paths=lost_paths))
    if _has_failed_requests(reasons):
        steps.append(_MAY_BE_MORE)
    columns = examined.columns.values()
    # another node has mounted the stopped file system since, so a check or a new mount would damage it
    taken_over = (node for node, io in failed if io.stopped and is_mounted_elsewhere(node, io.stopped, columns))
    if nodes := listed(dict.fromkeys(taken_over)):
        action = f"reboot {nodes}"
        steps.append(f"Reboot {nodes}. Do not check or mount a stopped file system while another node has it mounted.")
    else:
        action = match.wording.action or _action(reasons[0].event, failed)
        steps += _checks(failed)
    if not examined.is_audit:
        problem_id = match.failed_io.incident_id if match.failed_io and match.key else ALL_FAILED_IO
        steps.append(f"Finally run `pathfleet accept {shlex.quote(problem_id)} --acknowledge`.")
    if lost_paths:
        steps.append(_QUEUE_LONGER)
    return match.with_wording(action=action, steps=tuple(map(verbatim, dict.fromkeys(steps))))


def _has_failed_requests(reasons: Sequence[_Reason]) -> bool:
    return any(reason.event.kind not in ABOVE_LUN for reason in reasons)


def _has_lost_paths(failed: _Failures) -> bool:
    return any(io.lost_paths for _, io in failed)


def _suspended_pools(failed: _Failures) -> list[tuple[str, str]]:
    return [(node, pool) for node, io in failed for pool in io.suspended_pools]


def _stopped_mounts(failed: _Failures) -> str:
    pools = _suspended_pools(failed)
    return listed(f"{name} on {node}" for node, io in failed for name in io.stopped if (node, name) not in pools)


def _still_stopped(failed: _Failures) -> Iterator[str]:
    """Yield a sentence for the file systems that have not recovered, and one for the ZFS pools."""
    if mounts := _stopped_mounts(failed):
        yield f"Still stopped: {mounts}"
    if pools := listed(f"ZFS pool {pool} on {node}" for node, pool in _suspended_pools(failed)):
        yield f"Still suspended: {pools}"


def _reasons(failed: _Failures) -> Iterator[_Reason]:
    """Yield the logged events that best explain why the I/O of each LUN failed on each node.

    These are all answers of the array. Without any, it is one failed request, or else a stopped file system.
    """
    for node, io in failed:
        for lun in sorted(io.luns):
            events = [event for event in io.events if lun in event.luns]
            events.sort(key=lambda event: (event.kind == STOPPED, rank(event)))
            answers = list(filter(is_answer, events))
            for event in answers or events[:1]:
                # the title begins with the latest answer of each LUN, which has no newer one
                newer = sum((answer.first or 0) > (event.first or 0) for answer in answers)
                # blame the loss of all paths only if the array gave no answer, and such a loss gives this error
                had_no_path = io.lost_paths and not answers and LunError(lun, event).fits_lost_paths
                yield _Reason(node, lun, event, newer, had_no_path)


def _phrases(reasons: Sequence[_Reason], examined: Examined, *, names_luns: bool, with_codes: bool) -> list[str]:
    """Return each reason once in words. `names_luns` adds its LUNs, and `with_codes` the codes of the array."""
    labels: dict[str, set[str]] = {}
    for node, lun, event, _, had_no_path in reasons:
        if event.kind == NOT_SERVING:
            text = "target ports were unavailable, and no path was left"
        elif had_no_path and _never_queues(node, lun, examined):
            text = "no path was left, and the map does not queue I/O"
        elif had_no_path:
            text = "no path was left"
        elif event.code and not is_answer(event):
            text = f'the kernel reports "{event.code} error"'
        elif with_codes or event.kind == "other-answer":
            text = meaning(event)
        else:
            text = kind_of(event).meaning
        labels.setdefault(text, set()).add(examined.label(lun))
    return [f"{text} [{listed(sorted(luns))}]" if names_luns else text for text, luns in labels.items()]


def _never_queues(node: str, wwid: str, examined: Examined) -> bool:
    """Return whether a map is known to lack queueing while it has paths."""
    nodes_by_settings = examined.answers(examination.SETTINGS).get(wwid, {})
    return any(node in nodes for settings, nodes in nodes_by_settings.items() if "queue_if_no_path=off" in settings)


def _action(event: Event, failed: _Failures) -> str:
    """Return the first step for the main reason. If the array has refused requests, its repair comes first."""
    if event.kind == RESERVED:
        check = "reboot the node if it was fenced"
    elif _suspended_pools(failed):
        check = "resume the ZFS pool"
    elif _stopped_mounts(failed):
        check = "unmount, check and mount the file system"
    else:
        check = "check the guests and mounts"
    return f"{kind_of(event).action or 'check the array'}, then {check}" if is_answer(event) else check


def _repairs(reasons: Sequence[_Reason], examined: Examined, *, lost_paths: bool) -> Iterator[str]:
    """Yield the steps against each kind of reason. Commands name its first LUN."""
    by_kind: dict[str, list[_Reason]] = {}
    for reason in reasons:
        by_kind.setdefault(reason.event.kind, []).append(reason)
    for (node, lun, event, *_), *others in by_kind.values():
        if is_answer(event) or event.kind == NOT_SERVING:
            yield kind_of(event).step
        elif not lost_paths:
            yield "Look for the reason in the kernel's messages of that time."
            if event.kind in ABOVE_LUN:
                yield "A thin pool or snapshot of LVM may be full."
        commands = _FOR_NAMESPACES if lun in examined.namespaces else _FOR_MAPS
        if event.kind in commands:
            names = {"NODE": node, "WWID": lun, "MAP": examined.map_name(node, lun)}
            yield worded([step(commands[event.kind])], names)
            if any((other.node, other.lun) != (node, lun) for other in others):
                yield "Do the same for the other LUNs and nodes."
    if lost_paths:
        yield "Check that each LUN has a path again."


def _checks(failed: _Failures) -> Iterator[str]:
    """Yield the steps after the repair: resume pools, mount stopped file systems again, and check all users."""
    if pools := _suspended_pools(failed):
        node, pool = pools[0]
        # zpool-clear(8): older releases never resume a pool with multihost. Newer ones check for another host first,
        # but can refuse wrongly or hang (openzfs/zfs issues 19033 and 19036).
        resume = step(
            "Then run `zpool clear POOL` on NODE, unless another host has imported the pool. With `multihost=on`, "
            "that command can fail or hang, so reboot NODE instead."
        )
        yield worded([resume], {"NODE": node, "POOL": pool})
    if len(pools) > 1:
        yield "Do the same for the other pools."
    if stopped := _stopped_mounts(failed):
        # backticks would make a command of a name
        names = stopped.replace("`", "?")
        yield f"Then unmount {names}, check the file system, and mount it again."
    if any(io.has_cluster_stop for _, io in failed):
        yield "Check GFS2 or OCFS2 only while no node has it mounted."
    yield "Look for I/O errors in the logs of the guests and the node. Then check their file systems."


def _evidence(failed: _Failures, examined: Examined) -> tuple[LogEvent, ...]:
    """Return the few logged events that a problem shows. One message on many nodes must not hide the others."""
    events = [(node, event) for node, io in failed for event in io.events if not io.luns.isdisjoint(event.luns)]
    events.sort(key=lambda pair: rank(pair[1]))
    of_kind = Counter[str]()
    of_luns = Counter[tuple[str, tuple[str, ...]]]()
    turns = {}
    for node, event in events:
        repeats = of_luns[event.kind, event.luns]
        # the first event of each kind sorts first, then the first for other LUNs, and repetitions last
        turns[node, event] = repeats, of_kind[event.kind] > 0
        of_luns[event.kind, event.luns] += 1
        of_kind[event.kind] += 1
    shown = sorted(turns, key=turns.__getitem__)[:MOST_EVENTS]
    return tuple(_with_luns(node, event, examined) for node, event in shown)


def _with_luns(node: str, event: Event, examined: Examined) -> LogEvent:
    """Return an event as evidence, with the names of its LUNs."""
    if len(event.luns) > 1:  # its device belongs to only one of them
        event = replace(event, device="")
    evidence = as_evidence(node, event)
    return replace(evidence, text=f"{evidence.text} [{listed(sorted(map(examined.label, event.luns)))}]")
