"""Rules that compare a node with its peers: its paths, settings, name, link speeds and routes."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator
from typing import NamedTuple

from msgspec.structs import replace

from pathfleet.core.doctor.findings import (
    ITEMS,
    REDUNDANCY,
    RESCAN,
    USERS,
    Examined,
    Match,
    MatchEvidence,
    Wording,
    on_node,
    rule,
)
from pathfleet.core.doctor.problems.outputs import listed
from pathfleet.core.doctor.rules.logins import if_login_refused, if_not_logged_in
from pathfleet.core.fabric.model.graph import Weakness
from pathfleet.core.facts.failover import Links
from pathfleet.core.maps.health import Flag
from pathfleet.core.matrix.causes import OF_UNKNOWN
from pathfleet.core.matrix.column import Column
from pathfleet.core.report import examination
from pathfleet.core.report.fabric import Initiator, portal_of
from pathfleet.core.report.users import GUEST
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.text.words import count, shortened
from pathfleet.core.use.reports import last_reported

#: Admins add paths to one node after the other.
_SET_UP_SECONDS = 600
#: Neighboring generations of hardware, such as 10 and 25 Gb/s, differ by less.
_SLOWER_TIMES = 4
#: The kinds of causes that keep no new LUN from its paths.
_NO_PARTS = (*OF_UNKNOWN, "lun", "path", "scattered")


@rule(
    "single-point-of-failure",
    "warning",
    "All paths of the node to the LUN share one component, unlike those of other nodes. If this component fails, "
    "the LUN fails.",
    "Compare the cables, zones and portals of NODE with those of the other nodes, and add the missing paths. Then run "
    "`pathfleet storage rescan`.",
    action="compare its cables and zones",
    delay=_SET_UP_SECONDS // 2,
    muted_with=("single-path", "single-domain"),
    needs=("cluster",),
    without_agent="Compare the cables, zones and portals of NODE with those of the other nodes.",
    groups=(REDUNDANCY, USERS, RESCAN),
    harm="one-part",
    accepted="follows",
    adjust=if_login_refused,
)
def single_point_of_failure(examined: Examined) -> Iterator[Match]:
    for node, luns, found in _by_node((each for each in examined.weaknesses if each.part), examined):
        first, others = found[0].own_part or found[0].part, {each.part for each in found} - {found[0].part}
        way = "one path" if all(each.paths == 1 for each in found) else "one component each" if others else first
        title = f"{node} reaches {count(len(luns), 'LUN')} only through {way}"
        match = Match("node", node, _evidence(found, luns, examined), (node,), luns=luns, wording=Wording(title=title))
        yield _after_causes(match, examined)


@rule(
    "luns-below-peers",
    "warning",
    "The node has fewer paths to the LUN than other nodes. This is only advice if most nodes have as few.",
    "Compare the cables, zones and portals of NODE with those of the other nodes, and add the missing paths. Then run "
    "`pathfleet storage rescan`.",
    action="compare its cables and zones",
    delay=_SET_UP_SECONDS,
    needs=("cluster",),
    without_agent="Compare the cables, zones and portals of NODE with those of the other nodes.",
    groups=(REDUNDANCY, USERS, RESCAN),
    accepted="follows",
    adjust=if_login_refused,
)
def luns_below_peers(examined: Examined) -> Iterator[Match]:
    fewer = (each for each in examined.weaknesses if not each.part)
    declared = {wwid for wwid, expected in examined.expectations.items() if expected.paths}
    for node, luns, found in _by_node(fewer, examined, but=declared):
        title = f"{node} has fewer paths to {count(len(luns), 'LUN')} than other nodes"
        seen, is_usual = _evidence(found, luns, examined), all(each.is_usual for each in found)
        yield _after_causes(
            Match("node", node, seen, (node,), luns=luns, is_advice=is_usual, wording=Wording(title=title)), examined
        )


def _after_causes(match: Match, examined: Examined) -> Match:
    """Name a broken part that took the paths of other LUNs. A LUN that came later never had these paths."""
    node = match.subject
    for cause in examined.causes:
        if cause.state == "down" and cause.kind not in _NO_PARTS:
            hit = {wwid for each in cause.cells if node in each.nodes for wwid in each.luns}
            if hit and hit.isdisjoint(match.luns):
                seen = f"{match.seen}. Likely reason: {cause.title}"
                return replace(match, seen=seen).with_wording(action="first repair the component that is down")
    if faults := examined.last_faults.get(node):
        seen = f"{match.seen}. Likely reason, last reported as down: {listed(faults)}"
        return replace(match, seen=seen).with_wording(action="first repair the component that was down")
    return match


def _by_node(
    weaknesses: Iterable[Weakness], examined: Examined, but: Collection[str] = ()
) -> Iterator[tuple[str, tuple[str, ...], list[Weakness]]]:
    """Yield each node with its weak LUNs. Those that have lost paths are left to the rules about that."""
    luns, found = defaultdict[str, set[str]](set), defaultdict[str, list[Weakness]](list)
    for each in weaknesses:
        column = examined.columns.get(each.node)
        maps, details = (column.maps, column.details) if column else ({}, {})
        # the connections of failed or removed paths can be unknown
        lacking = {w for w in each.luns & maps.keys() if maps[w].paths_active < maps[w].paths_total > each.paths}
        short = (wwid for wwid in each.luns & details.keys() if details[wwid].expected > each.paths)
        # an audit expects the paths of the peers, which does not name the part
        is_named = examined.captures is None or not each.part
        lacking |= {wwid for wwid in short if is_named or Flag.SINGLE_DOMAIN in details[wwid].flags}
        if whole := each.luns.difference(but, lacking):
            luns[each.node] |= whole
            found[each.node].append(each)
    return ((node, tuple(sorted(luns[node])), found[node]) for node in in_order(luns))


def _evidence(weaknesses: Collection[Weakness], luns: Iterable[str], examined: Examined) -> str:
    sentences = [listed(dict.fromkeys(map(_counts, weaknesses)))]
    if routes := dict.fromkeys(route for weakness in weaknesses for route in weakness.missing):
        sentences.append(f"No path {listed(routes)}")
    sentences.append(f"LUNs: {listed(map(examined.label, luns))}")
    return ". ".join(sentences)


def _counts(found: Weakness) -> str:
    through = f" through {found.part}" if found.part else ""
    return (
        count(found.paths, "path") + through + (f" where a peer has {found.best}" if found.best > found.paths else "")
    )


@rule(
    "luns-only-on-peers",
    "info",
    "Most nodes have the LUN, but this one never had it. Guests that need the LUN cannot move here.",
    "Map the LUN to NODE on the array, and run `pathfleet storage rescan`. If the node does not need it, acknowledge "
    "this, so that `pathfleet ready` does not wait for it.",
    action="check the mapping on the array",
    is_advice=True,
    needs=("cluster",),
)
def luns_only_on_peers(examined: Examined) -> Iterator[Match]:
    if examined.is_audit:  # `luns-on-some-nodes` covers captures
        return
    common = _luns_of_most_nodes(examined)
    for node, column in examined.columns.items() if common else ():
        if column.doubt or column.gap:
            continue
        if luns := tuple(sorted(common.difference(column.maps, column.had))):
            title = f"{node} lacks {count(len(luns), 'LUN')} that other nodes have"
            yield Match(
                "node",
                node,
                f"LUNs: {listed(map(examined.label, luns))}",
                (node,),
                luns=luns,
                wording=Wording(title=title),
            )


def _luns_of_most_nodes(examined: Examined) -> set[str]:
    """Return the shared LUNs that some nodes lack, unless a file or a plug-in decides where they belong."""
    columns = examined.columns.values()
    luns = _shared_but_not_by_all(columns)
    luns -= {wwid for wwid, expected in examined.expectations.items() if expected.anywhere}
    # a LUN has the same array on all its nodes, so one of them is enough
    first_holders = {wwid: next(column.node for column in columns if wwid in column.maps) for wwid in luns}
    return {wwid for wwid, node in first_holders.items() if not examined.is_on_demand(node, wwid)}


def _shared_but_not_by_all(columns: Collection[Column]) -> set[str]:
    """Return the LUNs that more than half of the nodes have, but not all."""
    holders = Counter(wwid for column in columns for wwid in column.maps)
    uneven = {wwid for wwid, nodes in holders.items() if nodes < len(columns)}
    if len(columns) == 2:  # no majority tells a shared LUN from the boot disk of the other node, but a guest does
        users = (user for column in columns for user in last_reported(column).users)
        return uneven & {wwid for user in users if user.kind == GUEST for wwid in user.luns}
    return {wwid for wwid in uneven if holders[wwid] > len(columns) / 2}


@rule(
    "no-optimized-path",
    "warning",
    "The node does not reach the controller that owns the LUN. The kernel may have removed those paths.",
    "Check the controllers of the array, and the zones or connections to them.",
    title="{luns} {have} no optimized path on {nodes}",
    action="check the array's controllers",
    delay=_SET_UP_SECONDS,
    needs=("maps",),
    groups=(REDUNDANCY,),
    accepted="follows",
    adjust=if_not_logged_in,
)
def no_optimized_path(examined: Examined) -> Iterator[Match]:
    by_peers = "luns-below-expected" if examined.captures is not None else None  # no path has failed then
    troubled = {(each.node, each.wwid) for each in examined.broken if each.code != by_peers}
    for wwid, values in examined.answers(examination.NON_OPTIMIZED).items():
        nodes = (node for of in values.values() for node in of if wwid not in examined.explained.get(node, ()))
        if whole := tuple(in_order(node for node in nodes if (node, wwid) not in troubled)):
            detail = "all paths are non-optimized"
            yield Match("lun", wwid, f"{detail} on {listed(whole)}", whole, evidence=MatchEvidence(detail=detail))


@rule(
    "iscsi-initiator-name-shared",
    "warning",
    "Several nodes have the same iSCSI initiator name. An array takes them for one host, and their logins can end "
    "each other's sessions.",
    "On all but one of the nodes, write the output of `iscsi-iname` after `InitiatorName=` in "
    "/etc/iscsi/initiatorname.iscsi. Allow the new name on the array, then restart the node.",
    title="{nodes} have the same iSCSI initiator name",
    action="give each node its own name",
    needs=("cluster",),
)
def iscsi_initiator_name_shared(examined: Examined) -> Iterator[Match]:
    nodes = defaultdict[str, set[str]](set)
    for node, result in examined.results.items():
        for name in result.initiators:
            nodes[name.lower()].add(node)  # RFC 3722
    if shared := {name: in_order(of) for name, of in sorted(nodes.items()) if len(of) > 1}:
        seen = "; ".join(f"{shortened(name)} on {listed(of)}" for name, of in shared.items())
        yield Match("cluster", "cluster", seen, tuple(in_order({node for of in shared.values() for node in of})))


@rule(
    "settings-differ",
    "warning",
    "The nodes react differently when a path fails.",
    "Compare `multipathd show config` on these nodes.",
    action="compare `multipathd show config`",
    is_advice=True,
    needs=("effective", "cluster"),
)
def settings_differ(examined: Examined) -> Iterator[Match]:
    if examined.is_rolling:
        return
    alike = defaultdict[tuple[tuple[str, tuple[str, ...]], ...], list[str]](list)
    for wwid, values in sorted(examined.answers(examination.SETTINGS, differing=True).items()):
        alike[tuple(values.items())].append(wwid)
    for answers, luns in alike.items():
        told = defaultdict[str, dict[str, list[str]]](dict)
        for settings, nodes in answers:
            for key, _, value in (each.partition("=") for each in settings.split(";")):
                told[key].setdefault(value, []).extend(nodes)
        for key, of in ((shortened(key, 40), of) for key, of in told.items() if len(of) > 1):
            seen = "; ".join(f"{value[:60]!r} on {listed(in_order(nodes))}" for value, nodes in of.items())
            seen = f"{key} is {seen}. LUNs: {listed(map(examined.label, luns))}"
            concerned = tuple(in_order(node for each in of.values() for node in each))
            if silent := [node for node in concerned if (column := examined.columns.get(node)) and column.doubt]:
                seen += f". There is no current report of {listed(silent)}, so that value can be out of date"
            title = f"Nodes differ in {key}"
            yield Match(
                "cluster",
                "cluster",
                seen,
                concerned,
                luns=tuple(luns),
                key=f"{key}:{luns[0]}",
                wording=Wording(title=title),
            )


class _Port(NamedTuple):
    """A NIC or an HBA port that carries storage traffic."""

    node: str
    name: str
    speed_mbit: int


@rule(
    "link-slow",
    "warning",
    "A port has at most a quarter of the speed that is usual among the ports that reach its array. I/O over its "
    "paths is slow under load.",
    "On NODE, check the cable, the SFP and the speed setting of the port and of its switch port. A damaged cable can "
    "make a link negotiate a lower speed.",
    title="A storage port of {nodes} is slower than its peers",
    action="check the cable and the speed setting",
    groups=(ITEMS,),
    is_advice=True,
)
def link_slow(examined: Examined) -> Iterator[Match]:
    speeds = {mbit for result in examined.results.values() for mbit in result.links.speeds_mbit.values()}
    if not speeds or min(speeds) * _SLOWER_TIMES > max(speeds):
        return
    evidence = defaultdict[str, dict[str, str]](dict)
    for ports in _ports_by_array(examined):
        usual_mbit = sorted(port.speed_mbit for port in ports)[len(ports) // 2]
        for port in ports:
            if port.speed_mbit * _SLOWER_TIMES <= usual_mbit:
                comparison = f"{_speed(port.speed_mbit)} where its peers have {_speed(usual_mbit)}"
                evidence[port.node][port.name] = f"{port.name} runs at {comparison}"
    for node in in_order(evidence):
        yield on_node(node, listed(sorted(evidence[node].values())))


def _ports_by_array(examined: Examined) -> list[set[_Port]]:
    """Return the ports of all nodes that reach each array. Targets with one name or one address are one array."""
    from pathfleet.core.fabric.model.grouping import DisjointSets  # noqa: PLC0415 - `status` rarely needs it

    arrays = DisjointSets()
    ports_by_portal = defaultdict[str, set[_Port]](set)
    for node, result in examined.results.items():
        report = examined.columns[node].published.fabric if node in examined.columns else None
        if report is None:
            continue
        for initiator_place, target_place, _ in report.nexuses:
            target = report.targets[target_place]
            portal = portal_of(target.name)
            arrays.join([portal, target.node or portal])
            ports_by_portal[portal].update(_ports(node, report.initiators[initiator_place], result.links))
    ports_by_array = defaultdict[str, set[_Port]](set)
    for portal, ports in ports_by_portal.items():
        ports_by_array[arrays.root(portal)] |= ports
    return [ports for ports in ports_by_array.values() if ports]


def _ports(node: str, initiator: Initiator, links: Links) -> Iterator[_Port]:
    """Yield the HBA port, or the NICs below an address, if their speed is known."""
    if speed_mbit := links.speeds_mbit.get(initiator.name):
        yield _Port(node, initiator.host or initiator.name, speed_mbit)
    for nic in initiator.physical or ():
        if speed_mbit := links.speeds_mbit.get(nic.name):
            yield _Port(node, nic.name, speed_mbit)


def _speed(mbit: int) -> str:
    return f"{mbit} Mb/s" if mbit < 1000 else f"{mbit / 1000:g} Gb/s"


@rule(
    "portal-routed",
    "warning",
    "The node reaches a portal through a gateway, while other nodes reach it directly. These paths are often slow, "
    "and fail with the gateway or the management network.",
    "Compare `ip address` on NODE with the other nodes, and give its storage interface an address in the network of "
    "the portal. A connection keeps its former address until its next login.",
    title="Storage traffic of {nodes} passes through a gateway, unlike that of its peers",
    action="check the address of its storage interface",
    groups=(ITEMS,),
    is_advice=True,
    needs=("cluster",),
)
def portal_routed(examined: Examined) -> Iterator[Match]:
    links_by_node = {node: result.links for node, result in examined.results.items()}
    if not any(links.routed for links in links_by_node.values()):
        return
    peers_by_portal = defaultdict[str, list[str]](list)
    for node in in_order(links_by_node):
        for portal in links_by_node[node].direct:
            peers_by_portal[portal].append(node)
    for node in in_order(links_by_node):
        own = links_by_node[node]
        evidence = []
        for portal, interface in sorted(own.routed.items()):
            # in a cluster at two sites, each site has the portals of the other one behind a gateway
            peers = [
                peer for peer in peers_by_portal[portal] if links_by_node[peer].routed.keys().isdisjoint(own.direct)
            ]
            if peers:
                evidence.append(f"{portal} is behind a gateway at {interface} and direct for {peers[0]}")
        if evidence:
            yield on_node(node, listed(evidence))
