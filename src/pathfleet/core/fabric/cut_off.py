"""What will happen to the I/O of LUNs that have lost all connections. Their paths fail only some seconds later."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping

from msgspec.structs import replace

from pathfleet.core.maps.health import Facts, Health, Hold, Verdict, hold, waiting
from pathfleet.core.maps.nvme import Controller, Namespace
from pathfleet.core.report.fabric import USABLE, Pair


def cut_off_luns(
    verdicts: Iterable[Verdict], facts: Facts, letters: Mapping[str, Mapping[Pair, str]], failing: Collection[Pair]
) -> dict[str, list[str]]:
    """Return the WWIDs whose usable paths are all on `failing` connections, by their field in the node's report."""
    if not failing:
        return {}
    luns = defaultdict(list)
    for verdict in verdicts:
        paths = letters.get(verdict.map.uuid, {})
        in_use = [pair for pair, letter in paths.items() if letter in USABLE]
        if not in_use or any(pair not in failing for pair in in_use):
            continue
        held = _hold_by_settings(verdict, facts)
        if held is None:
            continue
        if held.indefinitely:
            luns["will_queue"].append(verdict.map.uuid)
        elif held.seconds == 0:
            luns["will_fail"].append(verdict.map.uuid)
        else:
            luns["will_expire"].append(verdict.map.uuid)
    return luns


def _hold_by_settings(verdict: Verdict, facts: Facts) -> Hold | None:
    if isinstance(verdict.map, Namespace):
        # the kernel holds I/O while any controller still reconnects (`nvme_available_path`)
        return Hold(indefinitely=any(map(_never_gives_up, verdict.map.subsystem.controllers)))
    if facts.is_queue_limited and waiting(verdict.map):  # nothing shows when the kernel's own timer ends the queue
        return None
    return hold(replace(verdict, health=Health.FAILED, queueing=waiting(verdict.map)), facts)


def _never_gives_up(controller: Controller) -> bool:
    if controller.association.transport == "fc" and controller.dev_loss_tmo != "off":
        return False
    return controller.ctrl_loss_tmo == "off" and controller.fast_io_fail_tmo == "off"
