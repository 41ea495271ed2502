"""Rules about the names of maps."""

from __future__ import annotations

from collections.abc import Iterator

from msgspec.structs import replace

from pathfleet.core.config.proxmox import on_node
from pathfleet.core.doctor.findings import COMPARED, FOLLOW_SECONDS, Examined, Match, by_lun, of_lun, rule
from pathfleet.core.doctor.problems.examined import NodeMap
from pathfleet.core.doctor.problems.outputs import listed
from pathfleet.core.matrix.disagreement import FRIENDLY, meeting
from pathfleet.core.report.users import GROUP, GUEST, MOUNT, POOL, Users
from pathfleet.core.text.words import shortened
from pathfleet.core.use.reports import last_reported

_NAME_IT = (
    "Run `pathfleet config lun add WWID --alias NAME`, or `pathfleet config alias WWID NAME` if the LUN is on the "
    "allowlist."
)
_ALIASES = "Give each LUN the same `alias` on all nodes, or open LUNs only by WWID."


@rule(
    "friendly-names",
    "warning",
    "Each node names this map on its own (mpatha, …). On another node, the name may belong to a different LUN. "
    "LVM is not affected, but a guest that opens the map by this name must not move to another node.",
    _NAME_IT,
    title="{luns} {have} a name such as mpatha on {nodes}",
    action="give shared LUNs an alias",
    is_advice=True,
    ceiling="info",
    needs=("cluster",),
    without_agent=_ALIASES,
)
def friendly_names(examined: Examined) -> Iterator[Match]:
    """Yield the LUNs with such a name, unless `alias-differs` or `alias-conflict` has them."""
    left_out = {match.subject for match in alias_differs.find(examined)}
    # an alias needs an entry in the allowlist, which the disk of a storage plug-in must not have
    left_out.update(filter(examined.demand.is_of_plugin, examined.demand.plugin_luns))
    for _, maps in _shared_names(examined):
        if any(_is_opened_by_name(map_, examined) or _may_be_opened_by_name(map_, examined) for map_ in maps):
            left_out.update(map_.wwid for map_ in maps)
    return (match for match in _named_by_nodes(examined) if match.subject not in left_out)


def _is_opened_by_name(map_: NodeMap, examined: Examined) -> bool:
    """Return whether a guest or a storage refers to a map by its name, and so gets the wrong LUN if names differ."""
    is_configured = map_.name in examined.named_by_guests or map_.name in examined.expectations
    return map_.name != map_.wwid and (is_configured or map_.wwid in _users_on(map_.node, examined).by_map_name)


def _may_be_opened_by_name(map_: NodeMap, examined: Examined) -> bool:
    """Return whether a guest has a map as its whole disk, and it is unknown whether it opens the map by its name."""
    if examined.guests and examined.guests.knows_guests(map_.node):
        return False  # the configurations of the guests were read, so `_is_opened_by_name` is certain
    report = _users_on(map_.node, examined)
    kinds = {user.kind for user in report.users if map_.wwid in user.luns}
    return GUEST in kinds and kinds.isdisjoint((GROUP, MOUNT, POOL)) and map_.wwid not in report.by_other_name


def _users_on(node: str, examined: Examined) -> Users:
    return last_reported(examined.columns.get(node))


def _named_by_nodes(examined: Examined) -> Iterator[Match]:
    """Yield the shared LUNs that nodes have named mpatha or the like, which can be another LUN on the next node."""
    configured = {properties.get("alias") for properties in examined.configuration.wwids.values()}
    friendly = (wwid for wwid, name in examined.aliases().items() if FRIENDLY.fullmatch(name))
    # to save time, visit only the LUNs whose names differ between nodes, or are such a name on all of them
    for wwid, maps in by_lun(examined.disputed_maps(also=friendly)).items():
        if len(maps) == 1 and len(examined.nodes) > 1:
            continue  # no other node opens a boot LUN
        without_alias = (map_ for map_ in maps if map_.name not in configured)
        if named := [map_ for map_ in without_alias if FRIENDLY.fullmatch(map_.name or "")]:
            yield of_lun(wwid, named, _names(named))


@rule(
    "alias-conflict",
    "error",
    "Several LUNs have the same name. Programs that open a LUN by this name may write to the wrong one. "
    "This is an error if a guest or a storage uses the name, a warning if a guest may do so, and otherwise advice.",
    f"{_NAME_IT} Give each LUN its own name, and remove aliases from the local files of nodes.",
    title="{luns} {have} the name of another LUN on {nodes}",
    action="give each LUN its own alias",
    without_agent=_ALIASES,
    groups=(COMPARED,),
    error_if="data-at-risk",
)
def alias_conflict(examined: Examined) -> Iterator[Match]:
    for name, maps in _shared_names(examined):
        wwids = sorted({map_.wwid for map_ in maps})
        match = of_lun(wwids[0], maps, f"{shortened(name, 128)!r} is the name of {listed(wwids)}")
        if any(_is_opened_by_name(map_, examined) for map_ in maps):
            yield replace(match, seen=f"{match.seen}, and a guest or a storage uses it")
        elif nodes := [map_.node for map_ in maps if _may_be_opened_by_name(map_, examined)]:
            check = f"check in the configurations of the guests on {listed(nodes)} that no disk has this name"
            yield replace(match, severity="warning", seen=f"{match.seen}; {check}")
        elif not FRIENDLY.fullmatch(name):
            yield replace(match, severity="warning", is_advice=True)


def _shared_names(examined: Examined) -> Iterator[tuple[str, list[NodeMap]]]:
    """Yield each name that several LUNs have, with its maps."""
    owners: dict[str, list[NodeMap]] = {}
    nodes: dict[str, set[str]] = {}
    for map_ in examined.disputed_maps():
        nodes.setdefault(map_.wwid, set()).add(map_.node)
        if map_.name and map_.name != map_.wwid:
            owners.setdefault(map_.name, []).append(map_)
    for name, maps in owners.items():
        # only LUNs that have a node in common can be mixed up, which the boot LUNs of two nodes cannot
        if wwids := meeting({map_.wwid: nodes[map_.wwid] for map_ in maps}):
            yield name, [map_ for map_ in maps if map_.wwid in wwids]


@rule(
    "alias-differs",
    "warning",
    "Nodes have different names for the LUN. A reference by name works only on some nodes. "
    "This is only advice, unless a guest or a storage is known to use one of the names.",
    f"{_NAME_IT} To use no alias, remove it from the local files and the cluster configuration.",
    title="{luns} {have} different names on {nodes}",
    action="give the LUN one alias",
    delay=FOLLOW_SECONDS,
    groups=(COMPARED,),
    without_agent=_ALIASES,
)
def alias_differs(examined: Examined) -> Iterator[Match]:
    """Yield the LUNs whose names differ between nodes. It is only advice unless something opens one by its name."""
    shared = dict(_shared_names(examined))
    for wwid, maps in by_lun(map_ for map_ in examined.disputed_maps() if map_.name).items():
        names = {map_.name for map_ in maps if map_.name}
        if len(names) == 1:
            continue
        match = of_lun(wwid, maps, _names(maps) + _outside_nodes(examined, wwid, maps))
        aliases = names - {wwid}
        opened = {map_.name for map_ in maps if _is_opened_by_name(map_, examined)}
        # some nodes have one alias and the others the WWID, as during each rollout of a new alias
        is_first_alias = len(aliases) == 1
        has_other_rule = any(alias in shared or FRIENDLY.fullmatch(alias) for alias in aliases)
        if not is_first_alias and opened.difference(shared):  # `alias-conflict` has the names that LUNs share
            yield match
        elif not has_other_rule:
            yield replace(match, is_advice=True, severity="info" if is_first_alias and examined.is_audit else None)


def _outside_nodes(examined: Examined, wwid: str, maps: list[NodeMap]) -> str:
    """Return a clause about the nodes on which Proxmox VE does not apply the alias."""
    configured = examined.configuration
    if not (examined.proxmox_configures and wwid in configured.aliases):
        return ""
    left_out = [map_.node for map_ in maps if wwid not in on_node(configured, map_.node).wwids]
    if not left_out:
        return ""
    return (
        f"; the alias applies only on the LUN's `nodes`, so add {listed(left_out)} to them with"
        " `pathfleet config lun set`, or remove the LUN there with `pathfleet storage retire --node`"
    )


def _names(maps: list[NodeMap]) -> str:
    """Return each name of these maps with its nodes."""
    names: dict[str, list[str]] = {}
    for map_ in maps:
        names.setdefault(map_.name or "?", []).append(map_.node)
    return "; ".join(f"{shortened(name, 128)!r} on {listed(nodes)}" for name, nodes in sorted(names.items()))
