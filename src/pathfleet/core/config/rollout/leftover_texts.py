"""Describe the values that a change did not reach, and the steps that complete it."""

from __future__ import annotations

from collections.abc import Iterable

from pathfleet.core.config.drift import NEED_RESTART
from pathfleet.core.config.rollout.applied import QUEUEING, SYSFS_CLASSES, Leftover
from pathfleet.core.text.pasted_commands import argument

_NAMED = 3


def fact(leftover: Leftover) -> str:
    """Return a clause about what differs from the configuration."""
    names = ", ".join(leftover.names[:_NAMED])
    if leftover.count > _NAMED:
        names += f" and {leftover.count - _NAMED} more"
    if leftover.keyword == QUEUEING:
        return f"no_path_retry is unset, but I/O to {names} is queued indefinitely without a path"
    if leftover.keyword in NEED_RESTART:
        return f"multipathd keeps {leftover.keyword} {leftover.value} until it restarts"
    return f"{leftover.keyword} of {names} is still {leftover.value}, although its setting is gone"


def advice(leftover: Leftover) -> str:
    """Return a clause with the next step on the node."""
    if leftover.waits:
        return "first restore a path to each map that has none, because the next step can fail queued I/O"
    if leftover.keyword in NEED_RESTART:
        restart = "run `systemctl restart multipathd`"
        if leftover.wanted == "fpin":
            return f"{restart}; if that does not help, this build lacks fpin, so unset marginal-pathgroups"
        return restart
    if commands := _commands(leftover):
        rest = ", and check again for the others" if leftover.count > len(commands) else ""
        return f"run `{'; '.join(commands)}`{rest}"
    return "plan a reboot, because existing maps keep the value"


def _commands(leftover: Leftover) -> list[str]:
    """Return a command for each map or device that resets the value. Without a known one, only a reboot helps."""
    if leftover.keyword == QUEUEING:
        return [f"multipathd reload map {argument(name, 'MAP')}" for name in leftover.names]
    if leftover.keyword not in SYSFS_CLASSES or leftover.wanted is None:
        return []
    directory = f"/sys/class/{SYSFS_CLASSES[leftover.keyword]}"
    files = [f"{directory}/{name}/{leftover.keyword}" for name in leftover.names if "/" not in name]
    value = "-1" if leftover.wanted == "-1" else argument(leftover.wanted, "VALUE")
    return [f"echo {value} > {argument(file, 'FILE')}" for file in files]


def remark(leftovers: Iterable[Leftover]) -> str:
    """Return all facts, each with its step."""
    return "; ".join(f"{fact(leftover)}: {advice(leftover)}" for leftover in leftovers)
