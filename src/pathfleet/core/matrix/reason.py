"""The reason for the state of a cell.

A reason contains no changing numbers, because each change is an event. Texts of other nodes are shortened.
"""

from __future__ import annotations

from pathfleet.core.maps.glossary import FLAGS, HEALTH, OF_NAMESPACES
from pathfleet.core.maps.health import Flag, Health
from pathfleet.core.maps.maps import Daemon
from pathfleet.core.matrix.expectation import Expected
from pathfleet.core.report.detail import MapDetail
from pathfleet.core.report.report import MapReport
from pathfleet.core.text.words import plural, shortened

_MEANINGS = {flag.value: meaning.says for flag, meaning in FLAGS.items()}
_SAYS_UNKNOWN = HEALTH[Health.UNKNOWN].says


def of_report(map_: MapReport, detail: MapDetail) -> str:
    """Return the reason for a reported map: its usable paths and the meaning of its flags."""
    flags = [_MEANINGS.get(flag, flag) for flag in known_flags(detail)]
    return "; ".join([of_paths(map_.paths_active, map_.paths_total), *flags])


def of_paths(active: int, total: int) -> str:
    """Return the text about the usable paths of a map."""
    return f"{active} of {total} paths usable" if total else "no paths"


def known_flags(detail: MapDetail) -> tuple[str, ...]:
    """Return the reported flags, limited in number and length."""
    return tuple(shortened(flag, 40) for flag in detail.flags[: 2 * len(Flag)])


def of_word(state: str, *, native: bool = False) -> str:
    """Return why a reported map is unknown. `native`: it is an NVMe namespace."""
    if native and state == Health.UNKNOWN:
        return OF_NAMESPACES[Health.UNKNOWN].says
    return _SAYS_UNKNOWN if state == Health.UNKNOWN else f"unknown state {shortened(state, 40)!r} of another release"


def of_doubt(doubt: str, map_: MapReport) -> str:
    """Return why a map is unknown, with its last reported state."""
    return f"{doubt}; {last_reported(map_)}"


def last_reported(map_: MapReport) -> str:
    """Return the last reported state of a map that is unknown now."""
    return f"last reported: {shortened(map_.state, 40)} {map_.paths_active}/{map_.paths_total}"


def of_absence(daemon: str, expecting: str, *, lost: bool, reported: bool, native: bool = False) -> str:
    """Return why a LUN is missing. `native`: it is an NVMe namespace."""
    if lost:
        return "; ".join(
            filter(None, (f"the node lost all paths and the {'namespace' if native else 'map'}", expecting))
        )
    if native:
        return f"{expecting}, but the node does not have the namespace"
    if daemon == Daemon.NOT_INSTALLED:
        return f"{expecting}, but multipathd is not installed on this node"
    return f"{expecting}, but the node has no {'map of it' if reported else 'maps'}"


def of_disks(disks: int, daemon: str) -> str:
    """Return why a LUN is missing although the node has its disks."""
    why = ", because multipathd does not run" if daemon == Daemon.NOT_RUNNING else ""
    return f"{disks} running {plural(disks, 'disk')}, but no map{why}"


def expecting(node: str, expected: Expected) -> str:
    """Return which files of the cluster expect a LUN on a node, or an empty text."""
    by_storages = expected.storages and (expected.nodes is None or node in expected.nodes)
    names = [f"storage {', '.join(expected.storages)}"] if by_storages else []
    names += ["`nodes` in multipath.cfg"] if node in expected.named else []
    names += ["its entry in multipath.cfg"] if expected.everywhere else []
    return f"expected by {' and '.join(names)}" if names else ""
