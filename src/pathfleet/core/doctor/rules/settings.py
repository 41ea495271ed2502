"""Rules about the effective settings of multipathd."""

from __future__ import annotations

from collections.abc import Iterator

from msgspec.structs import replace

from pathfleet.core.config.language.effective import Model, Resolver, of_node
from pathfleet.core.doctor.findings import Examined, Match, listed, on_node, rule
from pathfleet.core.text.remedy import step

_IF_MOVABLE = "If programs can move to another node, set a number of retries"
_OF_ONE_LUN = f"{_IF_MOVABLE}: run `pathfleet config lun set WWID no-path-retry=30`."
_RECHECK = "recheck_wwid"


@rule(
    "queues-for-ever",
    "info",
    "If all paths fail, I/O to the LUN is queued indefinitely. Programs hang instead of moving to another node.",
    f"{_IF_MOVABLE} for all LUNs: run `pathfleet config set --overrides no-path-retry=30`. If a `multipath` section "
    "sets `queue` for this LUN, change it there.",
    title="I/O to {luns} is queued indefinitely without paths",
    action="set a number of retries",
    is_advice=True,
    is_local=True,
    needs=("maps",),
    without_agent=f"{_IF_MOVABLE}: add `no_path_retry 30` to the section `overrides` of /etc/multipath.conf, because "
    "the built-in entry of an array outranks `defaults`. Then run `multipathd reconfigure`.",
)
def queues_for_ever(examined: Examined) -> Iterator[Match]:
    # nothing outranks the property of a LUN, but a default may have no effect, so only the maps can show that
    queued = {wwid for wwid, values in examined.configuration.wwids.items() if values.get("no-path-retry") == "queue"}
    for wwid in sorted(queued):
        match = Match("lun", wwid, "no-path-retry is `queue` in the cluster configuration")
        yield replace(match, steps=(step(_OF_ONE_LUN),))
    found: dict[str, list[str]] = {}
    for node, facts in examined.facts.items():
        for map_ in facts.maps or ():
            if map_.queues and map_.wwid not in queued:
                found.setdefault(map_.wwid, []).append(node)
    for wwid, nodes in found.items():
        common = "its map queues I/O indefinitely"
        yield Match("lun", wwid, f"{common} on {listed(nodes)}", tuple(nodes), common=common)


@rule(
    "recheck-wwid-off",
    "info",
    "multipathd does not check whether a returning path still leads to its LUN. If the array has given the LUN number "
    "to another LUN in the meantime, writes go to that one.",
    "Run `pathfleet config set recheck-wwid=yes`. Its preview names any section that outranks it.",
    title="multipathd on {nodes} does not check the LUN of a returning path",
    action="run `pathfleet config set recheck-wwid=yes`",
    is_advice=True,
    is_local=True,
    needs=("maps", "effective"),
    without_agent="Add `recheck_wwid yes` to the section `defaults` of /etc/multipath.conf, and remove `recheck_wwid "
    "no` from all sections. Then run `multipathd reconfigure` on NODE.",
)
def recheck_wwid_off(examined: Examined) -> Iterator[Match]:
    for node, facts in examined.facts.items():
        # a release prints the keyword if it has it, also as a backport
        if facts.effective is None or _RECHECK not in facts.effective:
            continue
        resolver = Resolver(of_node(facts.effective, (file.text for file in facts.files)))
        models = {disk.map: Model(disk.vendor, disk.product) for disk in facts.disks or ()}
        scsi = (map_.wwid for map_ in facts.maps or () if any(name.startswith("sd") for name in map_.slaves))
        choices = (resolver.choose(wwid, models.get(wwid, Model()), _RECHECK) for wwid in scsi)
        if places := sorted({each.key[0] for each in choices if each.key and each.value == "no" and each.is_sure}):
            yield replace(on_node(node, f"{_RECHECK} is `no` in {listed(places)}"), key="nodes")
