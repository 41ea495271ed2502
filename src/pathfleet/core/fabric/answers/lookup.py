"""Find the part or the LUN that an admin means."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Final

from pathfleet.core.fabric.answers.components import known_as
from pathfleet.core.fabric.model.graph import Graph, Part, controller_id
from pathfleet.core.fabric.model.ids import PartId, node_id, without_kind
from pathfleet.core.fabric.model.naming import (
    PORTS_OF_NODE,
    Names,
    id_with_array_name,
    part_name,
    port_label,
    port_with_address,
)
from pathfleet.core.report.fabric import portal_of
from pathfleet.core.report.notes import LUN, Notes, labeled, port_name
from pathfleet.core.text import typed_names
from pathfleet.core.text.words import listed
from pathfleet.errors import BadRequest, NotFound

#: The kinds of parts that an admin can also give by their bare name.
FOUND_BY_NAME: Final = ("host-port", "array-port", "node", "array")
#: The words for the kinds of parts that are also shown without their node, fabric or array.
_KIND_WORDS: Final = {"switch": "switch", "controller": "controller", "host-port": "port", "array-port": "port"}
#: The small words and ellipses in which outputs differ when they show the same part.
_FILLERS: Final = re.compile(
    r"\b(?:the|of|on|in|target|array)[: ]|\b(?:host|hba|initiator) (?=port )|\barray\Z|…|~|\.{3}"
)
#: A shortened WWPN keeps its last three bytes.
_SHORT_WWPN_LENGTH: Final = len("aa:bb:cc")
#: A piece of a WWID needs this number of characters.
_SHORTEST_PIECE: Final = 6
_CANDIDATES_LISTED: Final = 8


class SeveralParts(NotFound):
    """A name fits all of these `parts`."""

    def __init__(self, message: str, parts: Sequence[Part] = ()) -> None:
        super().__init__(message)
        self.parts = parts


def find(graph: Graph, name: str, nodes: Collection[str] = (), listing: str = "pathfleet impact") -> list[Part]:
    """Return the part with an id, a former id or a name, or all array ports at an IP address. Raises NotFound.

    `nodes`: all nodes, because those without connections are not in the graph. `listing`: the command that shows all.
    """
    parts = _parts_with_all_nodes(graph, nodes)
    bare_names = {part.id: part.name if part.kind in FOUND_BY_NAME else None for part in parts.values()}
    for spelling in _spellings(name, graph, nodes):
        matches = typed_names.parts(spelling, bare_names)
        if len(matches) > 1:
            why = f"{name!r} names {len(matches)} components: use one of {', '.join(matches)}"
            raise SeveralParts(why, [parts[part_id] for part_id in matches])
        if matches:
            return [parts[matches[0]]]
    at_address = _find_by_address(name.strip(), graph)
    if at_address:
        return at_address
    node, _, device = name.strip().replace(" ", "/").partition("/")
    node = typed_names.node(node, {*nodes, *(owner for owner, _ in graph.initiators)})
    on_node = [part for part in find_by_device(graph, device) if part.node == node]
    if on_node:
        return on_node
    known_spellings = (*parts, *bare_names.values(), *graph.notes.names.values())
    hint = typed_names.part_hint(name, known_spellings)
    raise NotFound(f"the SAN has no component {name!r}{hint}: `{listing}` lists all components")


def find_by_device(graph: Graph, device: str) -> list[Part]:
    """Return the HBA ports or NICs of all nodes that the kernel calls so, such as `host2` or `ens1`."""
    if not device:
        return []
    interfaces = [part for part in graph.parts.values() if part.kind == "interface" and part.name == device]
    covered = {part.node for part in interfaces}
    ports = []
    for (node, name), port in graph.initiators.items():
        is_only_nic = [interface.name for interface in port.physical or ()] == [device]
        if port.host == device or (is_only_nic and node not in covered):
            ports.append(graph.parts.get(f"host-port:{node}/{name}"))
    return [*interfaces, *filter(None, ports)]


def _parts_with_all_nodes(graph: Graph, nodes: Collection[str]) -> dict[str, Part]:
    """Return the parts of the graph by id, and a part without connections for each node that it lacks."""
    unconnected = {node_id(node): Part(node_id(node), "node", node, of=None, through=0, first=0) for node in nodes}
    return {**unconnected, **graph.parts}


def _spellings(name: str, graph: Graph, nodes: Collection[str]) -> Iterator[str]:
    """Yield a typed name, and then the ids that it can stand for, in the order in which they count."""
    text = name.strip()
    node = typed_names.node(without_kind(text, "node"), nodes)
    ids_with_given_name = graph.notes.owners(text)
    yield name
    for part_id in (text, node_id(node), f"array:{text}", *ids_with_given_name):
        yield _current_id(graph, part_id)
    yield from _port_with_label(text, graph)
    for part in graph.parts.values():
        if part.kind == "controller" and id_with_array_name(part, graph.notes.names).casefold() == text.casefold():
            yield part.id


def _port_with_label(text: str, graph: Graph) -> list[str]:
    """Return the id of the only port that outputs show as this text, such as `pve3 host2 (fabric B)`."""
    words = text.casefold().split()
    if len(words) < 2:
        return []
    namings = Names(name_of=str, arrays={}, own=graph.notes.names), Names(name_of=str, arrays={})
    matches = []
    for part in graph.parts.values():
        is_on_named_node = part.kind in PORTS_OF_NODE and (part.of or "").casefold() == words[0]
        if not is_on_named_node and part.kind != "array-port":
            continue
        labels = (form(part, graph, names) for form in (port_label, part_name, port_with_address) for names in namings)
        if any(label.casefold().split() == words for label in labels):
            matches.append(part.id)
    return matches if len(matches) == 1 else []


def _current_id(graph: Graph, former: str) -> str:
    """Return an id with the names that its array or array port has now."""
    part = PartId.parse(former)
    match part.kind:
        case "array":
            return f"array:{graph.aliases.get(part.name, part.name)}"
        case "access":  # NODE/ARRAY
            node, slash, array = part.name.partition("/")
            return f"access:{node}{slash}{graph.aliases.get(array, array)}"
        case "controller":
            return controller_id(former, graph.aliases)
        case "array-port" | "connection":  # TARGET or NODE/INITIATOR>TARGET
            initiator, arrow, target = part.name.rpartition(">")
            current_target = graph.notes.ports.get(portal_of(target), target)
            return f"{part.kind}:{initiator}{arrow}{current_target}"
    return former


def _find_by_address(text: str, graph: Graph) -> list[Part]:
    """Return the fabrics with this WWN or IP network, or else the array ports at this IP address."""
    address = typed_names.part_key(text)
    fabrics = [part for part in graph.parts.values() if part.kind == "fabric" and address in known_as(part, graph)]
    if fabrics:
        return fabrics
    if " to " in text:  # a connection is shown as "INITIATOR to PORTAL", and must not be taken for that portal
        return []
    ports = {part.id: part.name for part in graph.parts.values() if part.kind == "array-port"}
    return [graph.parts[port_id] for port_id in typed_names.behind_portal(portal_of(text), ports)]


def find_shown(graph: Graph, text: str, names: Names) -> Part | None:
    """Return the part that texts or the web UI show under this title, else None. Raises NotFound for several."""
    wanted = _without_fillers(text)
    matches = [part for part in graph.parts.values() if wanted in map(_without_fillers, _titles(part, graph, names))]
    if len(matches) > 1:
        ids = listed((part.id for part in matches), _CANDIDATES_LISTED)
        raise SeveralParts(f"{text!r} names {len(matches)} components: use one of {ids}", matches)
    return matches[0] if matches else None


def _titles(part: Part, graph: Graph, names: Names) -> set[str]:
    """Return each title that an admin could copy from an output to name a part.

    For example, an array port that an admin has named `left` is `port left`, `port WWPN`, `left (WWPN)` or `WWPN`.
    """
    given_name = names.own.get(part.id)
    without_given_names = Names(name_of=str, arrays=names.arrays)
    titles = {part_name(part, graph, names), part_name(part, graph, without_given_names)}
    kind_word = _KIND_WORDS.get(part.kind)
    if kind_word:
        titles.add(f"{kind_word} {port_name(part.name)}")
        titles.add(f"{kind_word} {port_name(part.name, given_name)}")
    titles |= _former_titles(part, names) | _former_titles(part, without_given_names)
    if part.kind == "array":
        titles.add(names.arrays.get(part.name, part.name))
    if part.kind in ("host-port", "array-port"):
        titles.add(port_with_address(part, graph, names))
        titles.add(port_name(part.name))
        titles.add(labeled(port_name(part.name), given_name))
        titles |= _shortened_titles(titles, part.name)
    return titles


def _former_titles(part: Part, names: Names) -> set[str]:
    """Return the former title of a part if it differs, because the history can still show it."""
    match part.kind:
        case "host-port":
            return {f"port {names.host_port(part.of or '', part.name)} on {part.of}"}
        case "interface":
            return {f"interface {part.name} on {part.of}"}
        case "connection":
            return {f"the connection of {part.of} from {' to '.join(names.ends(part))}"}
    return set()


def _shortened_titles(titles: Collection[str], port: str) -> set[str]:
    """Return the titles of a port with its address shortened: to the end of its WWPN, or to its iSCSI portal."""
    address = port_name(port)
    is_wwpn = address != port  # `port_name` rewrites only WWPNs
    short_address = address[-_SHORT_WWPN_LENGTH:] if is_wwpn else portal_of(address)
    return {title.replace(address, short_address) for title in titles}


def _without_fillers(title: str) -> str:
    """Return a title in lower case, without the words and spaces in which outputs differ."""
    words = _FILLERS.sub(" ", typed_names.part_key(title)).split()
    return " ".join(words)


def by_label(text: str, labels: Mapping[str, str]) -> str | None:
    """Return the WWID of the only LUN that outputs show under this label, else None. `labels` is by WWID.

    A label can pass to another LUN, so no command that changes something may use it.
    """
    wanted = text.strip().casefold().removeprefix(LUN).removeprefix("lun ")
    matches = [wwid for wwid, label in labels.items() if label.casefold() == wanted]
    return matches[0] if len(matches) == 1 else None


def label_hint(text: str, labels: Mapping[str, str]) -> str:
    """Return the WWID as a hint if a command that changes something was given a label, else nothing."""
    wwid = by_label(text, labels)
    if not wwid or wwid == text:
        return ""
    return f" (that name does not work for changes; did you mean {wwid}?)"


def refuse_label(text: str, labels: Mapping[str, str]) -> None:
    """After a failed lookup, raise NotFound with the WWID to use if the admin typed the label of a LUN."""
    hint = label_hint(text, labels)
    if hint:
        raise NotFound(f"cannot use {text!r}{hint}") from None


def find_lun(
    text: str, known: typed_names.LunNames, notes: Notes, *, by_piece: bool = False, labels: Mapping[str, str] = {}
) -> str | None:
    """Return the WWID of the LUN with this WWID, alias or given name, else None. Raises BadRequest for several.

    `known` has pairs of WWID and alias. If no name fits, the `labels` that outputs show are tried, and then, with
    `by_piece`, pieces of WWIDs.
    """
    luns = list(known)
    wwids = {wwid for wwid, _ in luns}
    luns += [(wwid, given_name) for wwid, given_name in notes.lun_names.items() if wwid in wwids]
    for spelling in _lun_spellings(text, notes):
        wwid = typed_names.lun(spelling, luns, parameter="LUN")
        if wwid in wwids:
            return wwid
    wwid_with_label = by_label(text, labels)
    if wwid_with_label:
        return wwid_with_label
    return _find_lun_by_piece(text.strip(), luns) if by_piece else None


def _lun_spellings(text: str, notes: Notes) -> list[str]:
    """Return what to look up, in order: the text, the text without `lun:`, and the WWIDs that admins named so."""
    name = text.strip()
    ids_with_given_name = notes.owners(name)
    return [text, name.removeprefix(LUN), *(lun_id.removeprefix(LUN) for lun_id in ids_with_given_name)]


def _find_lun_by_piece(text: str, luns: Sequence[tuple[str, str | None]]) -> str | None:
    """Return the WWID that contains this text, else None. Raises BadRequest for several.

    Tables shorten a WWID with `…` or `~`. The text after this mark must be the end of the WWID.
    """
    piece, *after_mark = re.split("…|~", text.removeprefix(LUN).lower(), maxsplit=1)
    end = after_mark[0] if after_mark else ""
    if len(piece) + len(end) < _SHORTEST_PIECE:
        return None
    matches = sorted({wwid for wwid, _ in luns if piece in wwid.lower() and wwid.lower().endswith(end)})
    if len(matches) > 1:
        names = {wwid: name for wwid, name in luns if name}
        candidates = listed((labeled(wwid, names.get(wwid)) for wwid in matches), _CANDIDATES_LISTED)
        raise BadRequest({"LUN": f"{text[:127]!r} is in the WWIDs of {len(matches)} LUNs: {candidates}"})
    return matches[0] if matches else None
