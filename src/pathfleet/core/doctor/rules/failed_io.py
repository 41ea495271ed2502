"""The rule about I/O that failed under a user. It is the only one about the past, because its harm can last."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from datetime import UTC, datetime
from typing import Final

from pathfleet.core.doctor.findings import Examined, Match, listed, rule
from pathfleet.core.fabric.naming import count
from pathfleet.core.fabric.users import by_name
from pathfleet.core.problems.outputs import concerned
from pathfleet.core.report.examination import mark
from pathfleet.core.report.failed_io import SHOWN_SECONDS, FailedIo
from pathfleet.core.typed import in_order
from pathfleet.core.words import and_more

IO_FAILED: Final = "io-failed"
_USERS_NAMED: Final = 200
_TITLE: Final = "I/O to {luns} in use failed on {nodes}"


def failures(examined: Examined) -> dict[str, FailedIo]:
    """Return the failures that count now, by node."""
    found = {node: each.published.failed_io for node, each in examined.columns.items() if each.published.failed_io}
    return {node: found[node] for node in in_order(found) if found[node].is_shown(examined.now)}


def at_one_time(found: Mapping[str, FailedIo]) -> list[dict[str, FailedIo]]:
    """Return failures in groups whose times overlap, the oldest first."""
    groups, end = list[dict[str, FailedIo]](), -1
    for node, failed in sorted(found.items(), key=lambda pair: pair[1].start):
        if failed.start > end:
            groups.append({})
        groups[-1][node], end = failed, max(end, failed.end)
    return groups


def unaccepted(examined: Examined) -> dict[str, FailedIo]:
    """Return the failures of the nodes whose users nobody has checked, or else all."""
    found = failures(examined)
    checked = {sign for mute in examined.mutes if mute.code == IO_FAILED and mute.accepted for sign in mute.evidence}
    return {
        node: found[node] for node, sign in zip(found, marks_of(found), strict=True) if sign not in checked
    } or found


def marks_of(found: Mapping[str, FailedIo]) -> tuple[str, ...]:
    """Return a mark for each node, which changes with a further failure."""
    return tuple(mark(f"{node} {each.end} {each.times} {len(each.users)}") for node, each in found.items())


def to_check(found: Mapping[str, FailedIo]) -> str:
    """Return the sentence with the users, guests first."""
    return f"{_check(found)}."


def _check(found: Mapping[str, FailedIo]) -> str:
    names = by_name((node, user) for node, each in found.items() for user in each.users)
    more = len(names[_USERS_NAMED:]) + sum(each.cut for each in found.values())
    return f"Check {', '.join(names[:_USERS_NAMED])}{and_more(more)}"


def _last_luns(found: Mapping[str, FailedIo]) -> list[str]:
    """Return the LUNs of the most recent failure."""
    last = at_one_time({node: failed.last or failed for node, failed in found.items()})[-1]
    return sorted({wwid for failed in last.values() for user in failed.users for wwid in user.luns})


def _moment(time: int) -> str:
    return f"{datetime.fromtimestamp(min(time, 1 << 36), UTC):%H:%M:%S}"


@rule(
    IO_FAILED,
    "error",
    "A LUN in use had no path, and its I/O failed instead of waiting. It has a path again, but its users may have "
    "stopped, lost writes, or made their file systems read-only.",
    "Look for I/O errors in the logs of these users, then resume or restart them, and check their file systems. "
    f"pathfleet cannot see their state, so this problem ends by itself after {SHOWN_SECONDS // 60} minutes. "
    "A longer `no_path_retry`, or for NVMe `ctrl_loss_tmo` without `fast_io_fail_tmo`, lets I/O wait.",
    title=_TITLE,
    action="check their users",
    delay=30,
    events=lambda examined: marks_of(failures(examined)),
)
def io_failed(examined: Examined) -> Iterator[Match]:
    if not (found := failures(examined)):
        return
    luns = tuple(sorted({wwid for each in found.values() for user in each.users for wwid in user.luns}))
    start, end = min(each.start for each in found.values()), max(each.end for each in found.values())
    times = sum(max(failed.times for failed in group.values()) for group in at_one_time(found))
    how_often = f" {count(times, 'time')}" if times > 1 else ""
    accepted = [each for each in examined.mutes if each.code == IO_FAILED and each.accepted]
    mute = next((each for each in accepted if {*marks_of(found)}.issubset(each.evidence)), None)
    where, title = listed(map(examined.label, luns)), ""
    # accepted LUNs stay listed, because a report does not show whether they failed again before the last failure
    if accepted and not mute and 0 < len(last := _last_luns(found)) < len(luns):
        where += f", most recently on {listed(map(examined.label, last))}"
        title = _TITLE.format(luns=count(len(luns), "LUN"), nodes=listed(found))
        title += f", most recently to {len(last)} of these LUNs"
    seen = (
        f"I/O failed{how_often} between {_moment(start)} and {_moment(end)} UTC on {where}. "
        f"{_check(unaccepted(examined))}"
    )
    hit = {node: {wwid for user in failed.users for wwid in user.luns} for node, failed in found.items()}
    cells = concerned((wwid, node, IO_FAILED) for node, wwids in hit.items() for wwid in wwids)
    yield Match("cluster", "cluster", seen, tuple(found), mute=mute, luns=luns, cells=cells, title=title)
