"""Put NVMe controllers and paths into a tree, from `nvme list-subsys` and from `multipath -ll`."""

from __future__ import annotations

import re
from collections.abc import Collection, Sequence
from itertools import zip_longest
from typing import Final

import msgspec
from msgspec import Struct, field
from msgspec.structs import replace

from pathfleet.core.maps import nvme
from pathfleet.core.maps.maps import Map, PathGroup
from pathfleet.errors import CannotTell
from pathfleet.features.audit.bundle.model import OBJECTS_LIMIT, Capture, Doubt, Output, paths
from pathfleet.features.audit.outputs.wrapped_search import PAGER, Pasted, omission, run, unwrapped, word
from pathfleet.features.audit.sysfs.tree import Tree

#: The list names no namespaces, so a subsystem stands for them. Its WWID is this and its NQN.
WHOLE: Final = "nvme.subsystem:"
#: The start of a subsystem in the text of `nvme list-subsys`.
START: Final = re.compile(
    rf"{word('nvme-subsys')}\n*+(?P<number>{run('0-9', 8)})\s*+[-\u2013\u2014]\s*+{word('NQN')}\s*+=\s*+"
)
_TRANSPORT: Final = word("tcp", "rdma", "fc", "pcie", "loop", "apple-nvme")
#: A pattern for the start of a controller.
CONTROLLER: Final = rf"{word('nvme')}\n*+(?P<controller>{run('0-9', 8)})\s++(?P<transport>{_TRANSPORT})(?!\S)"
_PART: Final = re.compile(f"{START.pattern}|{CONTROLLER}")
_STATES: Final = re.compile(
    r"(?P<address>(?:[^+|\n]|\n++(?![.\u2026]{2}|\u2026)){0,600}?)(?<![\s,])"
    rf"[\s,]++(?P<state>{word('reconnecting', *nvme.CONTROLLER_STATES)})"
    rf"(?:\s++(?P<ana>{word(*nvme.SERVING, *nvme.REFUSING)}))?(?:(?![\w-])|\Z)"
)
_FIELDS: Final = word("hostnqn=", "iopolicy=", "type=", "model=", "serial=", "firmware=")
#: An NQN may go on in the next line, unless that has a prompt or a sentence. That of a local disk can have spaces.
_NQN: Final = re.compile(
    rf"(?>(?!{_FIELDS})[^\s\\+|`]){{0,256}}+"
    rf"(?>\n++(?![A-Z][a-z]++\s[a-z])(?>(?!{_FIELDS})[\w.:-]){{1,256}}+(?![#$@])){{0,256}}+"
)
_HOST: Final = re.compile(rf"{word('hostnqn=')}({_NQN.pattern})")
_IS_DISCOVERY: Final = re.compile(rf"{word('type=discovery')}")
_PIECE: Final = re.compile(
    r"traddr=|trsvcid=|NQN=|\+- ?n|^\+-?$|^nvme-subsys[0-9]*+ ?-? ?\w{0,3}$|\b(?:live|connecting) [\w-]*optimized",
    re.MULTILINE,
)
#: No part is longer without its notes.
_PART_LIMIT: Final = 1024


class Doubted(CannotTell):
    """Some subsystems of a list are unknown, or may be missing. The others are read."""

    def __init__(self, doubts: Sequence[Doubt]) -> None:
        super().__init__(doubts[0].why)
        self.doubts = tuple(doubts)


class _Path(Struct, rename="pascal"):
    name: str
    transport: str
    address: str
    state: str
    ana: str = field(default="", name="ANAState")


class _Subsystem(Struct, rename="pascal"):
    name: str = ""
    nqn: str = field(default="", name="NQN")
    paths: list[_Path] = []
    type: str = ""


class _Host(Struct, rename="pascal"):
    subsystems: list[_Subsystem]
    nqn: str = field(default="", name="HostNQN")


class _Listed(Struct):
    """A subsystem with the NQN of its host. `where` is the start of a complaint about it."""

    of: _Subsystem
    host: str
    where: str
    doubt: str | None = None

    @property
    def is_storage(self) -> bool:
        """Whether it can have LUNs of a SAN. Arrays give their discovery subsystems names of their own."""
        is_discovery = self.of.type in ("discovery", "referral") or self.of.nqn.endswith((":discovery", ".discovery"))
        others = (each.transport == "pcie" or _is_discovery_port(each) for each in self.of.paths)
        return not is_discovery and not (self.of.paths and all(others))

    @property
    def is_local(self) -> bool:
        return any(controller.transport == "pcie" for controller in self.of.paths)


def _is_discovery_port(path: _Path) -> bool:
    """Return whether a controller is at the port for discovery. Only one with a namespace has an ANA state."""
    return path.transport == "tcp" and not path.ana and "trsvcid=8009" in re.split("[ ,]", path.address)


def add_list(output: Output, tree: Tree, mapped: Collection[str]) -> None:
    """Add the output of `nvme list-subsys`. `mapped` has the path devices of maps. Raises CannotTell or Doubted."""
    subsystems, doubts = _parse(output)
    under_maps = {device.rpartition("n")[0] for device in mapped if device.startswith("nvme")}
    states = dict[str, str]()
    # for one device, some releases of nvme-cli list the other subsystems without their controllers
    is_complete = sum(bool(listed.of.paths) for listed in subsystems) > 1
    for listed in subsystems:
        may_be_cut = listed.doubt or listed is subsystems[-1]
        if is_complete and not listed.of.paths and not may_be_cut:
            if listed.is_storage:
                tree.lost.append(listed.of.nqn)
            continue
        has_paths = any(_has_namespaces(path.name, under_maps, tree) for path in listed.of.paths)
        why = listed.doubt or _flaw(listed, states)
        if why and (listed.is_storage or listed.doubt):
            has_own_row = listed.is_storage and not has_paths
            doubts.append(Doubt(why, WHOLE + listed.of.nqn, native=True) if has_own_row else Doubt(why))
        elif listed.is_storage or listed.is_local:
            _add(listed, tree, has_paths=has_paths)
    if doubts:
        raise Doubted(doubts)


def _parse(output: Output) -> tuple[list[_Listed], list[Doubt]]:
    """Return the subsystems in text or JSON, and why further ones may be missing. Raises CannotTell."""
    text = output.text
    if text.count("\n") + text.count("{") + text.count("nvme") // 2 > OBJECTS_LIMIT:
        raise CannotTell(f"the list of NVMe subsystems has more than {OBJECTS_LIMIT} lines, which is the limit")
    if '"Subsystems"' in text or (text.lstrip().startswith(("{", "[")) and not START.search(text)):
        return _json(output), []
    return _text(Pasted(output))


def _flaw(listed: _Listed, states: dict[str, str]) -> str | None:
    """Return why a subsystem is unknown. `states` has those of the controllers before it."""
    controllers = listed.of.paths
    if not controllers:
        return f"{listed.where}the subsystem has lost all its controllers, or is cut off"
    if len({bool(each.ana) for each in controllers if each.state == nvme.LIVE}) > 1:
        return f"{listed.where}a live controller has no ANA state, although others have one"
    own = dict[str, _Path]()
    if any(
        states.setdefault(of.name, of.state) != of.state or own.setdefault(of.name, of) != of for of in controllers
    ):
        return f"{listed.where}a controller is listed twice, and differs"
    return None


def _add(listed: _Listed, tree: Tree, *, has_paths: bool) -> None:
    """Add the controllers of a subsystem, and one namespace that stands for it unless its own are known."""
    controllers = listed.of.paths
    # a disk has the number of its subsystem, or without the kernel's multipath that of its controller
    names = listed.of.name.replace("-subsys", ""), *(path.name for path in controllers)
    row = next(filter(None, map((tree.nvme_rows or {}).get, names)), "")
    model = nvme.CEPH if nvme.CEPH in row else ""
    for path in controllers:
        directory = f"class/nvme/{path.name}"
        tree.write(directory, state=path.state, transport=path.transport, address=path.address.replace(" ", ","))
        tree.write(directory, subsysnqn=listed.of.nqn, hostnqn=listed.host, model=model)
    if has_paths:
        return
    has_no_disk = tree.nvme_rows is not None and not row
    is_idle = all(path.state == nvme.LIVE and not path.ana for path in controllers)
    if listed.is_storage and has_no_disk and is_idle:
        tree.empty.add(listed.of.nqn)
    else:
        _add_stand_in(listed.of, names[0], tree, is_ceph=bool(model))


def _add_stand_in(subsystem: _Subsystem, disk: str, tree: Tree, *, is_ceph: bool) -> None:
    """Add the namespace number 0, with the ANA state of each controller."""
    is_served = any(path.ana in nvme.SERVING and path.state == nvme.LIVE for path in subsystem.paths)
    without_state = "" if any(path.ana for path in subsystem.paths[:64]) else nvme.NO_ANA
    for path in subsystem.paths:
        device = f"class/nvme/{path.name}/{disk}c{path.name[4:]}n0"
        before = tree.text(f"{device}/ana_state")
        if before in nvme.REFUSING:
            continue  # of the lists for several namespaces, the worst state counts
        if is_ceph and is_served and before == "optimized":
            continue  # each namespace of Ceph has its own gateway, so a further one that is served adds nothing
        tree.write(device, wwid=WHOLE + subsystem.nqn, ana_state=path.ana or before or without_state)


def with_lost(capture: Capture, tree: Tree) -> Capture:
    """Return a capture with a row for each subsystem that has lost all its controllers."""
    present = {namespace.subsystem.nqn for namespace in capture.namespaces}
    lost = (
        nvme.Namespace(WHOLE + nqn, WHOLE + nqn, path_groups=(PathGroup(),), subsystem=nvme.Subsystem(nqn, None, ()))
        for nqn in dict.fromkeys(tree.lost)
        if nqn not in present
    )
    return replace(capture, namespaces=(*capture.namespaces, *lost))


def lacks_ana(namespace: nvme.Namespace) -> bool:
    """Return whether the source does not tell the ANA states of a namespace or subsystem."""
    is_whole = namespace.uuid.startswith(WHOLE)
    return any(nvme.is_unknown(path) or (is_whole and path.chk_st == nvme.NO_ANA) for path in paths(namespace))


def _has_namespaces(controller: str, under_maps: Collection[str], tree: Tree) -> bool:
    """Return whether a map or another output already shows the namespaces of a controller."""
    if controller in under_maps:
        return True
    return any(re.fullmatch(r"nvme\w+n[1-9][0-9]*", name) for name in tree.names(f"class/nvme/{controller}") or ())


def _json(output: Output) -> list[_Listed]:
    """Return the subsystems of the JSON in a text. Lines before and after it are skipped."""
    start, end = re.search(r'(?:\[\s*+)?\{\s*+"', output.text), re.match(r"(?s:.*)[\]}]\s*+[\]}]", output.text)
    text = output.text[start.start() : end.end()] if start and end else output.text.strip()
    try:
        hosts = msgspec.json.decode(text if text[:1] == "[" else f"[{text}]", type=list[_Host])
    except (msgspec.DecodeError, RecursionError) as error:
        raise CannotTell(output.at(output.line, f"the JSON of `nvme list-subsys` is invalid: {error}")) from error
    if start and end and re.search(r'" ?:', output.text[: start.start()] + output.text[end.end() :]):
        raise CannotTell(output.at(output.line, "the JSON of `nvme list-subsys` is cut off"))
    found: list[_Listed] = []
    for host in hosts:
        for each in host.subsystems:
            if each.name or not found:
                found.append(_Listed(each, host.nqn, output.at(output.line, "")))
            else:  # nvme-cli 1 can put the paths into the next entry
                found[-1].of.paths += each.paths
    return found


def _text(pasted: Pasted) -> tuple[list[_Listed], list[Doubt]]:
    """Return the subsystems, and the first reason why further ones may be missing."""
    text, found, gap = pasted.text, list[_Listed](), None
    parts = [*_PART.finditer(text)]
    if why := _suspect(pasted, 0, parts[0].start() if parts else len(text), inside=False):
        gap = why
    for part, following in zip_longest(parts, parts[1:]):
        end = following.start() if following else len(text)
        own = text[part.end() : min(end, part.end() + _PART_LIMIT)]
        if part["number"]:
            found.append(_subsystem(part, own, pasted.at(part.start(), "")))
            rest = part.end()
        elif not found:
            gap = gap or pasted.at(part.start(), "the first line of a subsystem is missing")
            continue
        elif states := _STATES.match(own):
            found[-1].of.paths.append(_controller(part, states))
            rest = part.end() + states.end()
        else:
            found[-1].of.paths.append(_Path("", unwrapped(part["transport"]), "", ""))
            why = pasted.at(part.start(), "the controller has no state: the line is cut off or damaged")
            found[-1].doubt, rest = found[-1].doubt or why, end
        is_inside = bool(following and following["controller"])
        why = _suspect(pasted, rest, end, inside=is_inside)
        is_last_controller = part["controller"] and not following
        if is_last_controller and not why and (_is_begun(text[rest:]) or PAGER.search(text, rest)):
            why = pasted.at(len(text), "the text is cut off")
        found[-1].doubt = found[-1].doubt or why
    return found, [Doubt(gap)] if gap else []


def _subsystem(part: re.Match[str], text: str, where: str) -> _Listed:
    nqn, host = _NQN.match(text), _HOST.search(text)
    kind = "discovery" if _IS_DISCOVERY.search(text) else ""
    named = _Subsystem(f"nvme-subsys{unwrapped(part['number'])}", unwrapped(nqn[0] if nqn else ""), type=kind)
    return _Listed(named, unwrapped(host[1]) if host else "", where)


def _controller(part: re.Match[str], states: re.Match[str]) -> _Path:
    keys = r"(?<!host_)(?=traddr=)|(?=trsvcid=|host_traddr=|host_iface=|src_addr=)"
    address = ",".join(filter(None, re.split(keys, re.sub(r"[\s,]", "", states["address"]))))
    state = re.sub(
        r"^re(?=conn)|(?<=deleting).+", lambda found: " (no IO)" * (found[0] != "re"), unwrapped(states["state"])
    )
    name = f"nvme{unwrapped(part['controller'])}"
    return _Path(name, unwrapped(part["transport"]), address, state, unwrapped(states["ana"] or ""))


def _suspect(pasted: Pasted, start: int, end: int, *, inside: bool) -> str | None:
    """Return why the text between two parts may hide a controller or a state."""
    text = pasted.text[start:end]
    if end < len(pasted.text):
        text = text[:-16] + re.sub(r"[\\\s]*+[+|`]?\n*+[-\u2013\u2014]?\s*+\Z", "", text[-16:])
    if not text.strip():
        return None
    if (place := omission(text, inside=inside)) is not None:
        return pasted.at(start + place, "lines are left out")
    # a word after the state may be a new or damaged ANA state
    if found := _PIECE.search(text) or _PIECE.search(unwrapped(text)) or re.match(r" [a-z-]++$", text, re.MULTILINE):
        return pasted.at(start + max(found.end() - 1, 0), "a line is cut off, damaged or out of place")
    return None


def _is_begun(text: str) -> bool:
    """Return whether the text after the last controller is the start of its ANA state, or of another line."""
    start = "".join(text.split())
    return bool(start) and any(each.startswith(start) for each in ("nvme-subsys", *nvme.SERVING, *nvme.REFUSING))


def with_disks(capture: Capture) -> Capture:
    """Return a capture whose namespaces have the name of their disk, which that of each path contains."""
    namespaces = []
    for namespace in capture.namespaces:
        names = (re.sub(r"c[0-9]+", "", path.dev) for path in paths(namespace))
        namespaces.append(replace(namespace, sysfs=namespace.sysfs or next(names, "")))
    return replace(capture, namespaces=tuple(namespaces))


def add_namespace(namespace: Map, sectors: str, tree: Tree) -> None:
    """Add a namespace that multipath shows as a foreign map."""
    read_only = "1" if namespace.write_prot == "ro" else "0"
    tree.write(f"block/{namespace.sysfs}", wwid=namespace.uuid, size=sectors, ro=read_only)
    subsystem, _, number = namespace.sysfs.rpartition("n")
    for place, path in enumerate(paths(namespace)):
        name = path.dev.partition("c")[2].partition("n")[0]
        controller = f"class/nvme/nvme{name}"
        # before release 0.9.1, multipath prints the path names of the first namespace for all
        device = f"{subsystem}c{name if name.isdecimal() else place}n{number}"
        # old kernels number the controllers within each subsystem
        if tree.text(f"{controller}/state") not in (None, path.dev_st) or tree.names(f"{controller}/{device}"):
            controller, device = f"{controller}.{namespace.sysfs}.{place}", f"{subsystem}c{1000 + place}n{number}"
        tree.write(controller, state=path.dev_st, model=namespace.prod.partition(",")[0])
        tree.write(f"{controller}/{device}", ana_state=nvme.NO_ANA if path.chk_st == "n/a" else path.chk_st)
