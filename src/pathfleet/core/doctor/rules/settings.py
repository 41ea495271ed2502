"""Rules about the effective settings of multipathd."""

from __future__ import annotations

from collections.abc import Iterator

from pathfleet.core.doctor.findings import Examined, Match, listed, rule


@rule(
    "queues-for-ever",
    "info",
    "If all paths fail, I/O to the LUN is queued indefinitely. Programs hang instead of moving to another node.",
    "If programs can move to another node, set a number of retries. Run `pathfleet config lun set WWID "
    "no-path-retry=30`, or for all LUNs `pathfleet config set no-path-retry=30`.",
    title="I/O to {luns} is queued indefinitely without paths",
    action="set a number of retries",
    is_advice=True,
    is_local=True,
    needs=("maps",),
    without_agent="If programs can move to another node, set `no_path_retry` to a number.",
)
def queues_for_ever(examined: Examined) -> Iterator[Match]:
    configuration = examined.configuration
    by_default = configuration.defaults.get("no-path-retry") == "queue"
    queued = [wwid for wwid, properties in configuration.wwids.items() if properties.get("no-path-retry") == "queue"]
    if by_default:
        yield Match("cluster", "cluster", "no-path-retry is `queue` for all LUNs")
    for wwid in queued:
        yield Match("lun", wwid, "no-path-retry is `queue` in the cluster configuration")
    found: dict[str, list[str]] = {}
    for node, facts in examined.facts.items():
        for map_ in facts.maps or ():
            if map_.queues and not by_default and map_.wwid not in queued:
                found.setdefault(map_.wwid, []).append(node)
    for wwid, nodes in found.items():
        yield Match("lun", wwid, f"its map queues I/O indefinitely on {listed(nodes)}", tuple(nodes))
