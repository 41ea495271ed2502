"""The two sources of alerts in release 0.2."""

from __future__ import annotations

from collections.abc import Collection, Iterator

from msgspec.structs import replace

from pathfleet.core._alerts.by_proxmox import KINDS
from pathfleet.core._alerts.conditions import DELAYS, Condition, of_problems
from pathfleet.core._doctor.findings import Examined
from pathfleet.core._doctor.mutes import Mute
from pathfleet.core._doctor.problems import problems
from pathfleet.core._doctor.rules import RULES
from pathfleet.core._fabric.causes.document import CauseEntry

#: The delay that releases 0.2 and 0.3 have for a part that is down, and is known to come and go.
AGAIN_SECONDS = 3600


def of_causes(
    causes: Collection[CauseEntry], mutes: Collection[Mute] = (), *, by_proxmox: bool = False
) -> Iterator[Condition]:
    """Yield the conditions of these causes."""
    examined = Examined(0, causes=tuple(causes), mutes=tuple(mutes), by_proxmox=by_proxmox)
    for found in of_problems(problems(examined), examined):
        yield replace(found, by_proxmox=by_proxmox and found.kind in KINDS)  # there are no reports to go by
    for each in causes:
        if each.kind in ("daemon", "report"):  # their rules need the columns of the nodes
            codes = {rule.code for rule in RULES if rule.cause == "node"}
            muted = any(mute.code in codes and mute.subject in (None, *each.nodes) for mute in mutes)
            told = each.id, each.kind, each.severity, each.title, each.effect, each.remedy, each.since, each.nodes
            yield Condition(*told, DELAYS[each.severity], muted=muted, luns=each.luns)


def of_findings(examined: Examined) -> Iterator[Condition]:
    """Yield the conditions that are no causes."""
    return (each for each in of_problems(problems(examined), examined) if not each.cause)
