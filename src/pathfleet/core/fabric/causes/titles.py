"""The title of a cause: what has failed, and how."""

from __future__ import annotations

from pathfleet.core.fabric.causes import signs
from pathfleet.core.fabric.causes.causes import Cause, shows_only_sessions
from pathfleet.core.fabric.model import path_states
from pathfleet.core.fabric.model.graph import Graph, Part, members, union
from pathfleet.core.fabric.model.ids import LOGIN, LUN_KINDS
from pathfleet.core.fabric.model.naming import PORTS_OF_NODE, Names, connection_ends, part_name
from pathfleet.core.fabric.model.parts import AT_ARRAY, ConnectionSet
from pathfleet.core.maps import nvme
from pathfleet.core.matrix.causes import CauseEntry
from pathfleet.core.report.cause_users import name_or_count
from pathfleet.core.report.fabric import DOWN, portal_of
from pathfleet.core.report.notes import port_name
from pathfleet.core.text.words import count, listed, plural


def title(cause: Cause, graph: Graph, names: Names, *, is_mapped: bool = False) -> str:
    """Return the title of a cause, such as `Switch 1 of fabric A is down`.

    `is_mapped`: its LUNs are known to fail for another reason than their mapping.
    """
    if cause.kind == LOGIN:
        return _login_title(cause, graph, names)
    text = _special_title(cause, graph, names, is_mapped=is_mapped)
    if text is None:
        subject = _subject(cause, graph, names)
        text = f"{subject}: link is down" if _has_no_link(cause, graph) else f"{subject} is down"
    if cause.access:
        text += f" ({_access_states(cause)})"
    return _capitalized(text, cause)


def failing_paths(labels: str, entry: CauseEntry) -> str:
    """Return the title for LUNs that fail for another reason than their mapping, from an entry alone."""
    return f"Paths of {plural(len(entry.luns), 'LUN')} {labels} fail on {name_or_count(entry.nodes)}"


def down_part(cause: Cause, graph: Graph, names: Names) -> str:
    """Return PART if the title is just `PART is down` or `PART: link is down`, else an empty text."""
    if cause.kind == LOGIN or cause.access or _special_title(cause, graph, names):
        return ""
    return _capitalized(_subject(cause, graph, names), cause)


def _subject(cause: Cause, graph: Graph, names: Names) -> str:
    """Return the name of the failed part, or the id of a cause without a part."""
    return part_name(cause.part, graph, names) if cause.part else cause.id


def _has_no_link(cause: Cause, graph: Graph) -> bool:
    """Return whether the node reports a lost link at the failed HBA port or NIC, and no fault of its adapter."""
    part = cause.part
    if part is None or part.kind not in PORTS_OF_NODE or signs.port_faults(cause, graph):
        return False
    if part.kind == "host-port":
        return graph.initiators[part.of or "", part.name].link == DOWN
    for number in members(graph.of_node(part.of or "")):
        connection = graph.connections[number]
        for interface in graph.initiators[connection.node, connection.initiator].physical or ():
            if interface.name == part.name:
                return interface.link == DOWN
    return False


def _capitalized(text: str, cause: Cause) -> str:
    """Return a title with a capital letter, unless that would change the name of a node."""
    first_word = text.partition(" ")[0]
    if cause.part and first_word == cause.part.node:
        return text
    return text[:1].upper() + text[1:]


def _login_title(cause: Cause, graph: Graph, names: Names) -> str:
    """Return the title for a node that lacks logins since its boot: all, those for some LUNs, or those to portals."""
    node = graph.first_of(cause.through).node
    passing_paths = union(path_states.passing(group) for group in graph.groups_near(cause.through))
    if not passing_paths:
        return f"{node} has not logged in since its restart"
    if passing_paths & cause.through:  # other targets at these portals work
        return f"{node} has not logged in for {_lun_names(cause, names)} since its restart"
    return f"{node} has not logged in to {_login_targets(node, cause.through, graph, names)} since its restart"


def _login_targets(node: str, connections: ConnectionSet, graph: Graph, names: Names) -> str:
    """Return the name of the array if these are all connections of the node to it, or else their portals."""
    first_target = graph.first_of(connections).target
    array = graph.parts[f"array:{graph.array_of[first_target]}"]
    if connections == array.through & graph.of_node(node):
        return f"array {names.array(array.name)}"
    return portal_names(connections, graph, names)


def portal_names(connections: ConnectionSet, graph: Graph, names: Names) -> str:
    """Return the portals of some connections, or the names that admins gave to them."""
    targets = dict.fromkeys(graph.connections[number].target for number in members(connections))
    return listed(port_name(portal_of(target), names.own.get(f"array-port:{target}")) for target in targets)


def _lun_names(cause: Cause, names: Names) -> str:
    """Return the LUNs of a cause, such as `LUN db` or `LUNs db and web`."""
    return f"{plural(len(cause.luns), 'LUN')} {names.luns(cause.luns)}"


def _special_title(cause: Cause, graph: Graph, names: Names, *, is_mapped: bool = False) -> str | None:
    """Return the title without its capital letter, or None if `PART is down` describes the cause."""
    if cause.kind in LUN_KINDS:
        return _lun_title(cause, graph, names, is_mapped=is_mapped)
    if cause.part is None:
        return cause.id
    name = part_name(cause.part, graph, names)
    if cause.kind == "scattered":
        return f"{count(cause.through.bit_count(), 'connection')} in {name} fail with nothing in common"
    if cause.hangs:
        return _hanging_title(cause, name, graph)
    if cause.state == "unsteady":
        return _unsteady_title(cause, name)
    if cause.state == "isolated":
        return _isolated_title(cause.part, name)
    return _unreachable_title(cause.part, graph, names) or _sessions_title(cause, name, graph)


def _sessions_title(cause: Cause, name: str, graph: Graph) -> str | None:
    """Return the title for a part that may work and only refuse logins, None if it is known to be down."""
    if cause.kind in AT_ARRAY and signs.lacks_only_nvme(cause, graph):
        return f"{name} is reachable, but has no NVMe connection"
    if not shows_only_sessions(cause, graph):
        return None
    return f"the sessions {'to' if cause.kind in AT_ARRAY else 'through'} {name} have failed"


def _lun_title(cause: Cause, graph: Graph, names: Names, *, is_mapped: bool) -> str:
    """Return the title for LUNs that fail over working connections."""
    luns = _lun_names(cause, names)
    verb = "is" if len(cause.luns) == 1 else "are"
    part = cause.part
    if cause.hangs:
        return f"I/O is stalled at {luns}"
    where = f" at {part_name(part, graph, names)}" if part else ""
    if signs.lacks_only_nvme(cause, graph):
        return f"the NVMe connections of {luns} have failed{where}"
    if signs.is_unanswered(cause, graph, names):
        return f"requests to {luns} get no answer{where}"
    if is_mapped and cause.kind != "path":
        is_of_nodes = part is None or part.kind == "node"
        return f"paths of {luns} fail" + (
            f" on {name_or_count(signs.nodes_of(cause, graph))}" if is_of_nodes else where
        )
    if part is None:
        nodes = "any reporting node" if _worked_on_silent_node(cause, graph) else "any node"
        return f"{luns} {verb} not presented to {names.only_node or nodes}"
    if cause.kind == "path":
        return f"one path of {luns} on {part.of} fails alone"
    if part.kind == "node":
        return f"{luns} {verb} not presented to {part.name}"
    return f"{luns} {verb} not presented at {part_name(part, graph, names)}"


def _worked_on_silent_node(cause: Cause, graph: Graph) -> bool:
    """Return whether the last report of a silent node has a usable path to a LUN of the cause."""
    wwids = set(cause.luns)
    return any(path_states.passing(group) and not wwids.isdisjoint(group.luns) for group in graph.last_luns)


def _hanging_title(cause: Cause, name: str, graph: Graph) -> str:
    """Return the title for a part whose connections are up, but do not answer or complete no I/O."""
    unanswered = cause.through & graph.silent
    if not unanswered:
        return f"I/O is stalled at {name}"
    verb = "does not answer" if cause.kind in AT_ARRAY else "gets no answer"
    if cause.through & graph.stalled:
        return f"{name} {verb}, and I/O is stalled"
    return f"{name} {verb}"


def _unsteady_title(cause: Cause, name: str) -> str:
    """Return the title for a part that is slow, damages frames or flaps."""
    if cause.slowness:
        return f"{name} damages frames" if cause.slowness.counters else f"{name} is slow"
    if cause.flapping and cause.flapping.is_occasional:
        return f"connections of {name} were lost {len(cause.flapping.losses)} times within a week"
    if cause.flapping and cause.flapping.blame.partly:
        return f"several connections of {name} are flapping together"
    keeps_link = cause.flapping is not None and cause.flapping.blame.isolated
    if cause.kind == "node" or keeps_link:
        return f"the storage connections of {name} are flapping"
    return f"{name} is flapping"


def _isolated_title(part: Part, name: str) -> str:
    """Return the title for a part that has link, but no working connection."""
    if part.kind == "fabric":
        return f"{name}: hosts have link but reach no target port"
    return f"{name} has link but reaches no array"


def _unreachable_title(part: Part, graph: Graph, names: Names) -> str | None:
    """Return the title for the kinds of parts for which `is down` would mislead, and None for the others."""
    match part.kind:
        case "node":
            return f"{part.name} has lost all its storage connections"
        case "switch-link":
            switches = " and ".join(names.ends(part))
            return f"nothing passes between switches {switches} of fabric {names.fabric(part.of)}"
        case "access":
            return f"{part.of} reaches no target port of array {names.array(part.name)}"
        case "connection":
            initiator, target = connection_ends(part, graph, names)
            return f"{part.of} does not reach {target} from {initiator}; both work otherwise"
    return None


def _access_states(cause: Cause) -> str:
    """Return the ALUA states of the failed paths, or their ANA states if all LUNs are NVMe namespaces."""
    if all(map(nvme.is_namespace, cause.luns)):
        ana_states = [ana for ana, alua in nvme.REFUSING.items() if alua in cause.access]
        return f"ANA state: {' or '.join(ana_states)}"
    return f"ALUA state: {listed(cause.access)}"
