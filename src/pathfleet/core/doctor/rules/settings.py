"""Rules about the effective settings of multipathd."""

from __future__ import annotations

from collections.abc import Callable, Iterator

from msgspec.structs import replace

from pathfleet.core.config.language.effective import Resolver, merged, of_node, of_text
from pathfleet.core.config.proxmox import DROP_INS
from pathfleet.core.config.render import OUR_FILES
from pathfleet.core.doctor.findings import ITEMS, Examined, Match, MatchEvidence, on_node, rule
from pathfleet.core.doctor.problems.outputs import listed
from pathfleet.core.facts.node_facts import MapFacts, NodeFacts
from pathfleet.core.maps.maps import Model
from pathfleet.core.text.remedy import step
from pathfleet.core.text.words import shortened

_IF_MOVABLE = "If programs can move to another node, set a number of retries"
_OF_ONE_LUN = f"{_IF_MOVABLE}: run `pathfleet config lun set WWID no-path-retry=30`."
_RECHECK = "recheck_wwid"
_IF_WANTED = "If a mirror or a cluster manager must see the loss at once, set `fail` instead."
#: The keywords whose value a site chooses. For the others, such as `prio`, the built-in entry fits the array better.
_POLICIES = ("no_path_retry", "failback", "path_selector", "fast_io_fail_tmo", "dev_loss_tmo")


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
        yield match.with_wording(steps=(step(_OF_ONE_LUN),))
    common = "its map queues I/O indefinitely"
    yield from _per_examined_lun(examined, lambda map_: map_.queues and map_.wwid not in queued, common)


def _per_examined_lun(examined: Examined, applies: Callable[[MapFacts], bool], common: str) -> Iterator[Match]:
    """Yield a match for each LUN, with the nodes to whose map a condition `applies`. `common` is the evidence."""
    nodes_by_lun: dict[str, list[str]] = {}
    for node, facts in examined.facts.items():
        for map_ in filter(applies, facts.maps or ()):
            nodes_by_lun.setdefault(map_.wwid, []).append(node)
    for wwid, nodes in nodes_by_lun.items():
        yield Match("lun", wwid, f"{common} on {listed(nodes)}", tuple(nodes), evidence=MatchEvidence(common=common))


@rule(
    "never-queues",
    "info",
    "No setting and no built-in entry gives the LUN a `no_path_retry`. If all paths fail for a few seconds, as in a "
    "failover of the array, I/O fails at once and file systems stop.",
    f"Run `pathfleet config set no-path-retry=30`. {_IF_WANTED}",
    title="I/O to {luns} fails at once without paths",
    action="set a number of retries",
    is_advice=True,
    is_local=True,
    needs=("maps",),
    without_agent="Add `no_path_retry 30` to the section `defaults` of /etc/multipath.conf, and run `multipathd "
    f"reconfigure`. {_IF_WANTED}",
)
def never_queues(examined: Examined) -> Iterator[Match]:
    common = "no_path_retry is not set"
    return _per_examined_lun(examined, lambda map_: map_.lacks_retries and not map_.is_local, common)


@rule(
    "default-outranked",
    "info",
    "A line in the section `defaults` of a local file has no effect on any map, because the built-in entry of the "
    "array outranks it.",
    "If the built-in value suits you, remove the line on NODE. Otherwise run `pathfleet config set --overrides "
    "KEYWORD=VALUE`, because the section `overrides` outranks built-in entries. It also applies to boot LUNs.",
    title="A setting in `defaults` has no effect on {nodes}",
    action="move it to `overrides`, or remove it",
    groups=(ITEMS,),
    is_advice=True,
    is_local=True,
    needs=("maps", "files", "effective"),
    without_agent="If the built-in value suits you, remove the line on NODE. Otherwise move it to the section "
    "`overrides`, which outranks built-in entries, and run `multipathd reconfigure`. It also applies to boot LUNs.",
)
def default_outranked(examined: Examined) -> Iterator[Match]:
    for node, facts in examined.facts.items():
        if evidence := "; ".join(_outranked_defaults(facts)):
            yield replace(on_node(node, evidence), key="nodes")


def _outranked_defaults(facts: NodeFacts) -> Iterator[str]:
    """Yield the evidence for each line in local `defaults` whose value no map uses.

    A value that only some maps use is a fallback for their arrays.
    """
    written = merged(file.text for file in facts.files)
    local = merged(file.text for file in facts.files if not file.name.endswith((*OUR_FILES, *DROP_INS)))
    loaded = of_text(facts.effective or "")
    luns = {map_.wwid for map_ in facts.maps or () if not map_.is_local}
    for keyword in _POLICIES:
        default = "defaults", keyword
        wanted = local.get(default)
        is_set_elsewhere = any(key[-1] == keyword and key != default for key in written)
        # skip a line that multipathd has not loaded, or that a written section outranks instead of a built-in entry
        if wanted is None or wanted != loaded.get(default) or is_set_elsewhere:
            continue
        used = {values.get(keyword, wanted) for values, wwids in facts.settings if not luns.isdisjoint(wwids)}
        if used and wanted not in used:
            yield f"{keyword} is {shortened(wanted, 60)} in `defaults` but the maps use {' or '.join(sorted(used))}"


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
        if sections := sorted(set(_sections_without_recheck(facts))):
            yield replace(on_node(node, f"{_RECHECK} is `no` in {listed(sections)}"), key="nodes")


def _sections_without_recheck(facts: NodeFacts) -> Iterator[str]:
    """Yield for each SCSI map the name of the section that sets `recheck_wwid no` for it, such as `defaults`."""
    if facts.effective is None or _RECHECK not in facts.effective:
        return  # multipathd prints each keyword that it supports, so this release may lack the setting
    resolver = Resolver(of_node(facts.effective, (file.text for file in facts.files)))
    models = {disk.map: Model(disk.vendor, disk.product) for disk in facts.disks or ()}
    for map_ in facts.maps or ():
        if any(name.startswith("sd") for name in map_.slaves):
            choice = resolver.choose(map_.wwid, models.get(map_.wwid, Model()), _RECHECK)
            if choice.key and choice.value == "no" and choice.is_sure:  # sure: no rival setting may win
                yield choice.key[0]
