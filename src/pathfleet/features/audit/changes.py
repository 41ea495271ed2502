"""What changed between two sets of captures."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.maps.health import flags, target_of, usable
from pathfleet.core.maps.nvme import INACCESSIBLE
from pathfleet.core.text.typed_names import in_order
from pathfleet.features.audit.bundle.model import Capture, paths
from pathfleet.features.audit.replay import PeerFacts, comparable, snapshot

_NOT_OF_MAPS = frozenset(("time", "uses", "identity", "answers", "lvm", "files", "keys"))
#: What the name of a file says about its time. Hosts can be called `db-old` or `db-pre`.
_WHEN = re.compile(r"(?:^|[-_. ])(?:before|after)$|^(?:before|after)[-_. ]|^(?:old|new|now|pre|post|stdin)$")


class Difference(Struct, frozen=True):
    """One change of these LUNs on these nodes. Without `luns`, it is a change of the nodes."""

    what: str
    before: str
    after: str
    nodes: tuple[str, ...]
    luns: tuple[str, ...]


def paired(earlier: Sequence[Capture], captures: Sequence[Capture]) -> list[Capture]:
    """Return the earlier captures under today's names, where only a domain, the case, `before` or `after` differ."""
    alike = defaultdict[str, tuple[list[str], list[str]]](lambda: ([], []))
    for side, of in enumerate((earlier, captures)):
        for each in of:
            alike[_timeless(each.node).partition(".")[0]][side].append(each.node)
    names = {}
    for short, (old, new) in alike.items():
        if len(old) == len(new) == 1 and not short.isdigit() and len({*map(_timeless, old + new)} - {short}) < 2:
            names[old[0]] = new[0]
    return [replace(each, node=names.get(each.node, each.node)) for each in earlier]


def _timeless(name: str) -> str:
    return _WHEN.sub("", name.lower())


def differences(old: Mapping[str, Capture], new: Mapping[str, Capture], peers: PeerFacts) -> tuple[Difference, ...]:
    """Return the changes by node name. Only what both captures of a node have is compared."""
    nodes = defaultdict[tuple[str, str, str, str], list[str]](list)
    for node in in_order({*old, *new}):
        for change in _of_node(old.get(node), new.get(node), peers):
            if change[2] != change[3]:
                nodes[change].append(node)
    luns = defaultdict[tuple[str, str, str, tuple[str, ...]], list[str]](list)
    for (wwid, what, before, after), of in sorted(nodes.items()):
        luns[what, before, after, tuple(of)] += [wwid] if wwid else []
    return tuple(Difference(*key, tuple(wwids)) for key, wwids in luns.items())


def _of_node(old: Capture | None, new: Capture | None, peers: PeerFacts) -> Iterator[tuple[str, str, str, str]]:
    yield "", "capture", _state(old), _state(new)
    if not (old and new) or "unknown" in (_state(old), _state(new)):
        return
    if old.release and new.release:
        yield "", "multipath-tools", old.release, new.release
    is_alike = {*old.lacks} ^ {*new.lacks} <= _NOT_OF_MAPS
    before = _described(comparable(old, replace(new, trouble=None)), peers, is_alike)
    after = _described(comparable(new, replace(old, trouble=None)), peers, is_alike)
    absent = [{"usable paths": "unknown" if each.trouble else "no LUN"} for each in (old, new)]
    for wwid in {*before, *after}:
        first, second = before.get(wwid, absent[0]), after.get(wwid, absent[1])
        yield from ((wwid, what, first[what], second[what]) for what in first if what in second)


def _state(capture: Capture | None) -> str:
    if capture is None:
        return "none"
    return "unknown" if capture.unread or capture.unchecked_maps else "partly read" if capture.trouble else "read"


def _described(capture: Capture, peers: PeerFacts, in_detail: bool) -> dict[str, dict[str, str]]:
    luns, found = snapshot(capture, PeerFacts()).luns, dict[str, dict[str, str]]()
    settings = capture.settings_by_wwid
    for verdict in luns.verdicts:
        lun = verdict.map
        of = {"usable paths": f"{verdict.active}/{verdict.total}", "name": lun.name, **settings.get(lun.uuid, {})}
        if size := peers.size(capture, lun):
            of["size"] = f"{size} bytes"
        if in_detail:
            of["flags"] = ", ".join(flags(verdict, luns.facts)) or "none"
        if in_detail and "ports" not in capture.lacks:
            best = max(lun.path_groups, key=lambda group: group.pri).paths if paths(lun) else ()
            optimized = (path for path in best if usable(path) and path.chk_st not in ("non-optimized", INACCESSIBLE))
            ports = {target_of(path, capture.ports) for path in optimized}
            of["preferred ports"] = ", ".join(sorted(filter(None, ports))) or "none"
        found[lun.uuid] = of
    return found | {each.wwid: {"usable paths": "unknown"} for each in capture.doubts}
