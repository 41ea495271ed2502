"""Rules about which LUNs the allowlist and multipathd know."""

from __future__ import annotations

from collections.abc import Iterator

from pathfleet.core.config.proxmox import is_strict
from pathfleet.core.doctor.findings import Examined, Match, per_lun, rule
from pathfleet.core.doctor.problems.outputs import listed
from pathfleet.core.doctor.rules import files
from pathfleet.core.doctor.rules.disks import if_retiring
from pathfleet.core.fabric.state.boot_forecast import Maps
from pathfleet.core.maps.health import Flag
from pathfleet.core.text.words import shortened

_ADD_WWID = "To keep the map, run `multipath -a WWID` on NODE."


@rule(
    "map-not-allowed",
    "warning",
    "The LUN is neither on the allowlist nor in /etc/multipath/wwids. After the next restart, its map is gone.",
    "To keep the map, run `pathfleet config lun add WWID`. Otherwise stop its guests and mounts, and run "
    "`multipath -f MAP` there.",
    title="{luns} on {nodes} will have no map after a restart",
    action="add it to the allowlist, or to `wwids`",
    is_advice=True,
    is_local=True,
    needs=("wwids",),
    without_agent=_ADD_WWID,
    without_allowlist=_ADD_WWID,
    adjust=if_retiring,
)
def map_not_allowed(examined: Examined) -> Iterator[Match]:
    for node, facts in examined.facts.items():
        # `Maps` predicts which maps multipathd creates at the next boot
        maps = Maps(facts, examined.configuration.wwids)
        if examined.configuration.wwids:  # the node is about to have the cluster's policy
            maps.policy = "strict" if is_strict(examined.configuration, examined.overrides) else None
        for map_ in facts.maps or ():
            is_gone_after_restart = maps.is_unlisted(map_.wwid) and maps.allowed(map_.wwid).returns is False
            if not is_gone_after_restart or examined.is_on_demand(node, map_.wwid):
                continue
            seen = f"map {shortened(map_.name)!r} on {shortened(node, 100)}"
            for mount in facts.boot.mounts if facts.boot else ():
                if map_.wwid in mount.luns:
                    effect = "not mounted" if mount.needs_map else "mounted from one path"
                    seen += f"; {shortened(mount.place)} is then {effect}"
            yield Match("lun", map_.wwid, seen, (node,))


@rule(
    "lun-not-configured",
    "info",
    "Nodes have maps of a LUN that is not on the allowlist. It may be the boot disk of a node, or a new disk "
    "of a storage plug-in. Neither needs an entry.",
    "If the cluster shares the LUN, run `pathfleet config lun add WWID`, or `pathfleet config import` for all LUNs "
    "of a node. If it was retired without these nodes, run `pathfleet storage retire WWID` again.",
    title="{luns} {are} not on the allowlist",
    action="add to the allowlist, or retire",
    is_advice=True,
)
def lun_not_configured(examined: Examined) -> Iterator[Match]:
    allowlist = examined.configuration.wwids
    if not allowlist or not is_strict(examined.configuration, examined.overrides):
        return
    with_own_problem = (match.subject for match in files.storage_lun_not_configured.find(examined))
    # `provided`: NVMe namespaces and the LUNs of Proxmox VE's own storages need no entry
    maps = examined.maps(set(examined.luns).difference(allowlist, examined.provided, with_own_problem))
    yield from per_lun((map_ for map_ in maps if not examined.is_on_demand(map_.node, map_.wwid)), "has a map")


@rule(
    "plugin-lun-configured",
    "warning",
    "The LUN is a disk of a storage plug-in, but has an entry. After its guest moves, the former node can report it "
    "as missing.",
    "Run `pathfleet config lun remove WWID`. If that is refused because the map is in use, repeat it while the guest "
    "is stopped.",
    title="{luns} of a storage plug-in {are} on the allowlist",
    action="run `pathfleet config lun remove WWID`",
    is_advice=True,
)
def plugin_lun_configured(examined: Examined) -> Iterator[Match]:
    for wwid in filter(examined.demand.is_of_plugin, examined.configuration.wwids):
        yield Match("lun", wwid, "has an entry in multipath.cfg")


@rule(
    "lun-names-unknown-node",
    "warning",
    "The node list of a LUN has an unknown name. The node was removed, or the name is misspelled. "
    "This is only advice.",
    "Correct the list with `pathfleet config lun set WWID nodes=NAMES`.",
    title="{luns} {are} expected on an unknown node",
    action="correct the node list",
    needs=("cluster",),
)
def lun_names_unknown_node(examined: Examined) -> Iterator[Match]:
    if not examined.knows_all_nodes:
        return
    for wwid, expected in examined.expectations.items():
        if unknown := sorted(expected.named.difference(examined.columns)):
            yield Match("lun", wwid, f"unknown nodes: {listed(unknown)}", is_advice=True)


@rule(
    "unmanaged-map",
    "warning",
    "The kernel uses a map that multipathd does not manage. Its paths are not checked, and failed paths stay failed.",
    "If a blacklist on NODE hides the LUN, remove that line; `multipathd show blacklist` lists them. Check that "
    "/etc/multipath/wwids has the LUN. Then run `multipathd reconfigure` and `multipathd add map WWID`.",
    title="{luns} {are} not managed by multipathd on {nodes}",
    action="add the map to multipathd",
)
def unmanaged_map(examined: Examined) -> Iterator[Match]:
    return per_lun(examined.flagged(Flag.UNMANAGED), "only the kernel has the map")
