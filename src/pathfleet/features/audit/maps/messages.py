"""The messages of `multipath` and LVM that name a fault. A capture keeps them in words of its own."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from typing import Final

from pathfleet.core.maps.maps import Map
from pathfleet.core.text.words import listed
from pathfleet.features.audit.bundle.model import Output

_LIMIT: Final = 20
_LINE_LIMIT: Final = 400
_NOT_RUNNING: Final = "'multipathd' service is not running"
#: A patch of Red Hat to libmultipath/config.c
UNCONFIGURED: Final = "/etc/multipath.conf does not exist, blacklisting all devices"
#: libmultipath/structs_vec.c and multipathd/main.c
_OTHER_LUN: Final = re.compile(
    r"path ([0-9]+:[0-9]+) WWID \S+ doesn't match|\b(sd[a-z]+): path wwid (?:changed|appears)"
)
#: libmpathutil/parser.c and libmultipath/dict.c
_FAULT: Final = re.compile(
    r"invalid (?:keyword|value)|missing (?:value|closing quotes|'\{')|parsing (?:failed|error)|can't parse \w+"
    r"|unmatched '\}'|expecting '\{'"
)
#: LVM's lib/metadata/metadata.c
_TOO_SMALL: Final = re.compile(
    r"Device /dev/mapper/(\S+) has size of [0-9]+ sectors which is smaller than corresponding"
)
_FILE: Final = re.compile(r"/etc/multipath(?:\.conf|/conf\.d/[\w.+-]+\.conf)")


def daemon_is_down(outputs: Iterable[Output]) -> bool:
    """Return whether multipath found maps without their daemon."""
    return any(_NOT_RUNNING in output.text for output in outputs)


def is_fault(text: str) -> bool:
    """Return whether a text is no more than the words of multipath for a fault in a file."""
    return bool(_FAULT.fullmatch(text)) and not text.startswith("can't parse")


def faults(outputs: Iterable[Output]) -> tuple[tuple[str, str], ...]:
    """Return each other fault with its kind: `wwid` or `file`."""
    likely = (output for output in outputs if "line " in output.text or ": path " in output.text)
    return tuple(dict.fromkeys(fault for output in likely for fault in _faults(output)))[:_LIMIT]


def small_maps(outputs: Iterable[Output], maps: Iterable[Map]) -> tuple[tuple[str, str], ...]:
    """Return the fault of the kind `size` if LVM warns of any of these maps."""
    warned = {name for output in outputs for name in _TOO_SMALL.findall(output.text)}
    names = [map_.name for map_ in maps if map_.name in warned]
    return (("size", f"smaller than its physical volume: {listed(names)}"),) if names else ()


def _faults(output: Output) -> Iterator[tuple[str, str]]:
    for line in (line[:_LINE_LIMIT] for _, line in output.lines() if "line " in line or ": path " in line):
        if other := _OTHER_LUN.search(line):
            yield "wwid", f"the path {other[1] or other[2]} has another WWID than its map"
        fault, file, number = _FAULT.search(line), _FILE.search(line), re.search(r"\bline ([0-9]+)", line)
        if fault and file and number:
            yield "file", f"{file[0]}, line {number[1]}: {fault[0]}"
