"""Rules that compare a node with its peers: its paths, settings, name, link speeds and routes."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from itertools import chain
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
    on_cluster,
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
    with_part = (weakness for weakness in examined.weaknesses if weakness.part)
    for node, luns, weaknesses in _by_node(with_part, examined):
        title = f"{node} reaches {count(len(luns), 'LUN')} only through {_shared_part(weaknesses)}"
        yield _weakness_match(node, luns, weaknesses, examined).with_wording(title=title)


def _shared_part(weaknesses: Sequence[Weakness]) -> str | None:
    """Return the words for the component that all paths of a node pass."""
    if all(weakness.paths == 1 for weakness in weaknesses):
        return "one path"
    if len({weakness.part for weakness in weaknesses}) > 1:
        return "one component each"
    return weaknesses[0].own_part or weaknesses[0].part  # the sentence has the node, which `own_part` leaves out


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
    fewer = (weakness for weakness in examined.weaknesses if not weakness.part)
    # if multipath.cfg sets the number of paths, that counts instead of the peers
    with_declared_paths = {wwid for wwid, expected in examined.expectations.items() if expected.paths}
    for node, luns, weaknesses in _by_node(fewer, examined, except_luns=with_declared_paths):
        title = f"{node} has fewer paths to {count(len(luns), 'LUN')} than other nodes"
        match = _weakness_match(node, luns, weaknesses, examined).with_wording(title=title)
        yield replace(match, is_advice=all(weakness.is_usual for weakness in weaknesses))


def _weakness_match(node: str, luns: tuple[str, ...], weaknesses: Collection[Weakness], examined: Examined) -> Match:
    """Return the match of a node with its numbers of paths, the routes that it lacks, and a likely reason."""
    sentences = [listed(dict.fromkeys(map(_path_count, weaknesses)))]
    if routes := dict.fromkeys(route for weakness in weaknesses for route in weakness.missing):
        sentences.append(f"No path {listed(routes)}")
    sentences.append(f"LUNs: {listed(map(examined.label, luns))}")
    return _with_likely_reason(Match("node", node, ". ".join(sentences), (node,), luns=luns), examined)


def _with_likely_reason(match: Match, examined: Examined) -> Match:
    """Add to a node's weakness a broken component that took paths of its other LUNs, as the likely reason.

    A LUN that the node got after the break never had paths through that component, so it only looks weak.
    """
    node = match.subject
    for cause in examined.causes:
        if cause.state == "down" and cause.kind not in _NO_PARTS:
            other_luns = {wwid for cells in cause.cells if node in cells.nodes for wwid in cells.luns}
            if other_luns and other_luns.isdisjoint(match.luns):
                seen = f"{match.seen}. Likely reason: {cause.title}"
                return replace(match, seen=seen).with_wording(action="first repair the component that is down")
    if faults := examined.last_faults.get(node):
        seen = f"{match.seen}. Likely reason, last reported as down: {listed(faults)}"
        return replace(match, seen=seen).with_wording(action="first repair the component that was down")
    return match


def _by_node(
    weaknesses: Iterable[Weakness], examined: Examined, except_luns: Collection[str] = ()
) -> Iterator[tuple[str, tuple[str, ...], list[Weakness]]]:
    """Yield each node with its weak LUNs and their weaknesses. LUNs that have lost paths have other rules."""
    luns = defaultdict[str, set[str]](set)
    by_node = defaultdict[str, list[Weakness]](list)
    for weakness in weaknesses:
        if intact := weakness.luns.difference(except_luns, _with_lost_paths(weakness, examined)):
            luns[weakness.node] |= intact
            by_node[weakness.node].append(weakness)
    return ((node, tuple(sorted(luns[node])), by_node[node]) for node in in_order(luns))


def _with_lost_paths(weakness: Weakness, examined: Examined) -> Iterator[str]:
    """Yield the LUNs of a weakness that have failed or removed paths, so that the caller leaves them out.

    The connections of such paths are unknown, so these LUNs may only look weak.
    """
    column = examined.columns.get(weakness.node)
    if column is None:
        return
    maps = column.maps
    for wwid in weakness.luns & maps.keys():
        if maps[wwid].paths_total > max(maps[wwid].paths_active, weakness.paths):
            yield wwid
    # an audit expects as many paths as the peers have, so each weak LUN seems to have removed paths. Its problem
    # `luns-below-expected` does not name the shared component, so keep the LUN unless `single-domain` has it.
    would_hide_part = examined.is_audit and weakness.part
    details = column.details
    for wwid in weakness.luns & details.keys():
        # `expected` is the number of paths that the LUN should have on this node
        has_removed_paths = details[wwid].expected > weakness.paths
        if has_removed_paths and (not would_hide_part or Flag.SINGLE_DOMAIN in details[wwid].flags):
            yield wwid


def _path_count(weakness: Weakness) -> str:
    """Return a phrase such as `2 paths through host3 where a peer has 4`."""
    text = count(weakness.paths, "path")
    if weakness.part:
        text += f" through {weakness.part}"
    return f"{text} where a peer has {weakness.best}" if weakness.best > weakness.paths else text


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
            continue  # its list of LUNs is unknown or incomplete, so it may have them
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
    """Return the LUNs that most nodes have but some lack, so that these probably need them too."""
    columns = examined.columns.values()
    luns = _shared_but_not_by_all(columns)
    # a file decides where an expected LUN belongs, and a plug-in attaches one on demand only where it is needed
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
    """Yield the LUNs whose paths on a node are all non-optimized, unless another problem reports lost paths there."""
    # in an audit, `luns-below-expected` only means that peers have more paths, so it must not hide this problem
    ignored_code = "luns-below-expected" if examined.is_audit else None
    with_other_problem = {(cell.node, cell.wwid) for cell in examined.broken if cell.code != ignored_code}
    evidence = MatchEvidence(detail="all paths are non-optimized")
    for wwid, nodes_by_value in examined.answers(examination.NON_OPTIMIZED).items():
        # this trait only lists LUNs and has an empty value, so just its nodes matter
        reporting = in_order(chain.from_iterable(nodes_by_value.values()))
        without_cause = (node for node in reporting if wwid not in examined.explained.get(node, ()))
        if nodes := tuple(node for node in without_cause if (node, wwid) not in with_other_problem):
            yield Match("lun", wwid, f"{evidence.detail} on {listed(nodes)}", nodes, evidence=evidence)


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
    nodes_by_name = defaultdict[str, set[str]](set)
    for node, result in examined.results.items():
        for name in result.initiators:
            nodes_by_name[name.lower()].add(node)  # RFC 3722
    return shared_names(dict(sorted(nodes_by_name.items())))


def shared_names(nodes_by_name: Mapping[str, Collection[str]]) -> Iterator[Match]:
    """Yield one match for all names that several nodes have."""
    if shared := {name: nodes for name, nodes in nodes_by_name.items() if len(nodes) > 1}:
        seen = "; ".join(f"{shortened(name)} on {listed(in_order(nodes))}" for name, nodes in shared.items())
        yield on_cluster(seen, set().union(*shared.values()))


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
    """Yield a match for each keyword that differs. LUNs with the same settings on the same nodes share it."""
    if examined.is_rolling:
        return  # nodes apply a new configuration one after the other
    luns_by_settings = defaultdict[tuple[tuple[str, tuple[str, ...]], ...], list[str]](list)
    for wwid, nodes_by_settings in sorted(examined.answers(examination.SETTINGS, differing=True).items()):
        luns_by_settings[tuple(nodes_by_settings.items())].append(wwid)
    for all_settings, luns in luns_by_settings.items():
        by_keyword = defaultdict[str, dict[str, list[str]]](dict)
        for settings, nodes in all_settings:
            for setting in settings.split(";"):
                keyword, _, value = setting.partition("=")
                by_keyword[keyword].setdefault(value, []).extend(nodes)
        for keyword, nodes_by_value in by_keyword.items():
            if len(nodes_by_value) > 1:
                yield _keyword_match(shortened(keyword, 40), nodes_by_value, luns, examined)


def _keyword_match(keyword: str, values: Mapping[str, list[str]], luns: list[str], examined: Examined) -> Match:
    """Return the match of a keyword whose `values` differ. Each value has its nodes."""
    places = "; ".join(f"{value[:60]!r} on {listed(in_order(nodes))}" for value, nodes in values.items())
    seen = f"{keyword} is {places}. LUNs: {listed(map(examined.label, luns))}"
    nodes = in_order(chain.from_iterable(values.values()))
    if silent := [node for node in nodes if node in examined.columns and examined.columns[node].doubt]:
        seen += f". There is no current report of {listed(silent)}, so that value can be out of date"
    match = replace(on_cluster(seen, nodes), key=f"{keyword}:{luns[0]}", luns=tuple(luns))
    return match.with_wording(title=f"Nodes differ in {keyword}")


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
        return  # no port of the cluster is slow enough, so there is no need to group them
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
    """Return for each array the ports of all nodes that reach it, which are the peers whose speeds are compared."""
    from pathfleet.core.fabric.model.grouping import DisjointSets  # noqa: PLC0415 - `status` rarely needs it

    arrays = DisjointSets()
    ports_by_portal = defaultdict[str, set[_Port]](set)
    for node, result in examined.results.items():
        report = examined.fabric_report(node)
        if report is None:
            continue
        for initiator_place, target_place, _ in report.nexuses:
            target = report.targets[target_place]
            portal = portal_of(target.name)
            # targets with one address, or with one node name, belong to one array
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
