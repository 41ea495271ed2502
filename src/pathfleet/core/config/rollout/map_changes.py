"""Compare the maps of a node before and after it applied a configuration."""

from __future__ import annotations

import shlex
from collections.abc import Collection, Iterable, Mapping

from pathfleet.core.maps.health import Facts, Health, Verdict, judge
from pathfleet.core.maps.maps import Map
from pathfleet.core.text.words import first_few

_NAMED = 3
#: multipathd leaves the queueing of a map alone if no `no_path_retry` applies to it (select_action).
UNTIL_RELOAD = "until you run `multipathd reload map MAP` for each map while it has a usable path"


def verdicts(maps: Iterable[Map]) -> dict[str, Verdict]:
    """Return the health of maps by WWID."""
    return {map_.uuid: judge(map_, Facts()) for map_ in maps if map_.uuid}


def worse(
    before: Mapping[str, Verdict], after: Mapping[str, Verdict], *, may_go: Collection[str] = ()
) -> tuple[str, ...]:
    """Return a phrase for each map that is gone or lost usable paths, except for the WWIDs in `may_go`."""
    losses = []
    for wwid, was in before.items():
        now = after.get(wwid)
        if was.health not in (Health.OPTIMAL, Health.DEGRADED) or wwid in may_go:
            continue
        if now is None:
            losses.append(f"map {wwid} is gone")
        elif now.active < was.active:
            losses.append(f"map {wwid} has {now.active} usable paths instead of {was.active}")
    return tuple(losses)


def renamed(names: Mapping[str, str], after: Mapping[str, Verdict]) -> tuple[str, ...]:
    """Return a phrase for each map that does not have its name in `names` anymore."""
    pairs = ((name, after[wwid].map.name) for wwid, name in names.items() if wwid in after)
    return tuple(f"map {old} is now called {new}" for old, new in pairs if new != old)


def still_queueing(maps: Iterable[Map]) -> str | None:
    """Return a remark about the maps that queue I/O although no setting asks for it, None without any."""
    # multipathd also shows `-` for a map that it does not manage, but then no paths
    managed = (map_ for map_ in maps if any(group.paths for group in map_.path_groups))
    unset = (map_ for map_ in managed if map_.queueing == "-")
    if names := sorted(map_.name for map_ in unset if "queue_if_no_path" in map_.features):
        return f"no_path_retry is unset, but I/O to {some(names)} waits indefinitely without a path, {UNTIL_RELOAD}"
    return None


def why_wait(stranded: Collection[str]) -> str | None:
    """Return why these maps, which queue I/O without a path, forbid a reconfigure. None without maps."""
    if not stranded:
        return None
    risk = f"I/O is queued without a path for {some(stranded)}, and a reconfigure of multipathd can fail it"
    return f"{risk}; {_ways_out(stranded)}"


def why_not_reload(stalled: Collection[str]) -> str | None:
    """Return why these stalled maps forbid a reconfigure, which can reload any map. None without maps."""
    if not stalled:
        return None
    return (
        f"I/O is stalled for {some(stalled)}, and a reconfigure can hang multipathd;"
        " if the stall lasts, find its cause with `pathfleet status`, and repair it"
    )


def waiting_io_at_risk(maps: Collection[str], cause: str) -> str:
    """Return that `cause` can fail the queued or stalled I/O of some maps, and both ways out."""
    return f"I/O is queued or stalled for {some(maps)}, and {cause} can fail it; {_ways_out(maps)}"


def _ways_out(maps: Collection[str]) -> str:
    return f"restore a path, or give up that I/O with `multipathd disablequeueing map {shlex.quote(min(maps))}`"


def queued(maps: Iterable[Map]) -> tuple[str, ...]:
    """Return the WWIDs of the maps that have no usable path and queue I/O."""
    return tuple(wwid for wwid, verdict in verdicts(maps).items() if verdict.queueing)


def some(phrases: Collection[str]) -> str:
    """Return the first phrases and the number of the others."""
    return first_few(phrases, _NAMED)
