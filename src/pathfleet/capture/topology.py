"""Read the output of `multipath -ll`, which has one form since release 0.4.9 (libmultipath/print.c).

The last group of a map and the last path of a group begin with a backtick. That shows where a text is cut off.
"""

from __future__ import annotations

import re
from sys import intern
from typing import Final

from msgspec import Struct

from pathfleet.capture.model import MAPS_LIMIT, OBJECTS_LIMIT, Output, paths
from pathfleet.core.paths.maps import Map, Path, PathGroup

_LINE_LIMIT: Final = 1024
_UNITS: Final = "KMGTP"
_SIZE: Final = re.compile(r"([0-9]{1,4}(?:\.[0-9])?)([KMGTP])")
_HEAD: Final = re.compile(
    r"(?:(?:create|reload|rename|reject|resize|switchpg)?: )?(?P<name>.+?)(?: \((?P<wwid>[^()]+)\))?"
    r" (?:(?P<dm>dm-[0-9]+|undef)|\[nvme\]:(?P<native>nvme\w+)) (?P<vendor>[^,]*),(?P<product>.*)"
)
_PROPERTIES: Final = re.compile(r"size=(\S+) features='([^']*)' hwhandler='([^']*)' wp=(rw|ro|undef)")
_GROUP: Final = re.compile(r"([|`']?)-\+- policy='([^']*)' prio=(-?[0-9]{1,10}|n/a|undef) status=\S+")
_PATH: Final = re.compile(
    r"(?:\| ?(?=[|`'])|\| )?([|`']?)- ([0-9#:-]+) (\S+) [0-9#]+:[0-9#]+ (active|failed|undef|n/a) ((?:i/o )?\S+)"
    r" (running|offline|unknown|live|new|resetting|(?:re)?connecting|deleting(?: \(no IO\))?|dead|n/a)"
)
_MESSAGE: Final = re.compile(
    r"(?:\w{3} [0-9]+ [0-9:]{8}|[0-9]+\.[0-9]+) \||(?:sd[a-z]+|nvme\w+): |/etc/multipath\S* line |\[sudo\]|ok$"
    r"|=====|uuid hcil |(?:\w\S* )?[0-9#:]{7,} \S+ [0-9]+:[0-9]+ -?[0-9]+ "  # the list of paths of `-v3`
)
_FRAGMENT: Final = re.compile(r"size=|policy=|hwhandler=|status=| dm-[0-9]|- [0-9#]+:|^\W*(\.\.\.|…)\W*$")


class Topology(Struct):
    """The complete maps of a text, and the first `trouble` with it. `native` ones are NVMe namespaces.

    `sizes` and `settings` are by WWID, and the SCSI `addresses` by path device.
    """

    maps: list[Map] = []
    native: list[Map] = []
    sizes: dict[str, str] = {}
    settings: dict[str, dict[str, str]] = {}
    addresses: dict[str, str] = {}
    trouble: str | None = None


class _Block(Struct):
    """The lines of one map. `line` is the last one. `is_open`: its last path announces another."""

    head: re.Match[str]
    line: int
    properties: re.Match[str] | None = None
    groups: list[tuple[re.Match[str], list[Path]]] = []
    is_open: bool = False

    @property
    def is_whole(self) -> bool:
        if self.properties is None or self.is_open or (self.groups and self.groups[-1][0][1] == "|"):
            return False
        # the vendor is that of a path
        return bool(self.groups and self.groups[-1][1]) or not self.head["vendor"].strip("# ")

    def takes(self, line: str, addresses: dict[str, str]) -> bool:
        if self.properties is None:
            self.properties = _PROPERTIES.fullmatch(line)
            return self.properties is not None
        if self.groups and (self.is_open or not self.groups[-1][1]) and (path := _PATH.fullmatch(line)):
            branch, address, device, in_kernel, checked, state = map(intern, path.groups())
            self.groups[-1][1].append(Path(device, in_kernel, state, checked))
            self.is_open = branch == "|"
            if "#" not in address and not device.startswith(("nvme", "-")):
                addresses[device] = address
            return True
        if (
            not self.is_open
            and (not self.groups or self.groups[-1][0][1] == "|")
            and (group := _GROUP.fullmatch(line))
        ):
            self.groups.append((group, []))
            return True
        return False


def parse(output: Output) -> Topology:
    """Return the maps of a text. Messages of multipath, and words before the first map, are skipped."""
    found, block, skipped, objects = Topology(), None, None, 0
    for number, raw in output.lines():
        line = " ".join(raw[:_LINE_LIMIT].split())
        if block and block.takes(line, found.addresses):
            block.line = number
        elif _MESSAGE.match(line):
            continue
        elif "," in line and (head := _HEAD.fullmatch(line)):
            _finish(block, found, output)
            block = _Block(head, number)
        else:
            complaint = output.at(number, f"{line[:80]!r} is cut off, out of place, or not from `multipath -ll`")
            skipped = skipped or complaint
            if block or _FRAGMENT.search(line):
                found.trouble = found.trouble or complaint
        objects += 1
        if objects > OBJECTS_LIMIT or len(found.sizes) >= MAPS_LIMIT:
            limits = f"more than {MAPS_LIMIT} maps or {OBJECTS_LIMIT} lines, which are the limits"
            return Topology(trouble=output.at(number, limits))
    _finish(block, found, output)
    if block is None:
        return Topology(trouble=skipped)
    return Topology(trouble=why) if (why := _without_states(found.maps)) else found


def _finish(block: _Block | None, found: Topology, output: Output) -> None:
    if block is None:
        return
    head = block.head
    wwid = intern(head["wwid"] or head["name"])
    if not (block.properties and block.is_whole) or wwid in found.sizes:
        why = "is listed twice; save each output in a file of its own" if wwid in found.sizes else "is cut off"
        found.trouble = found.trouble or output.at(block.line, f"the map {head['name'][:80]!r} {why}")
        return
    found.sizes[wwid], features, handler, access = map(intern, block.properties.groups())
    groups = tuple(
        PathGroup(int(group[3]) if group[3].isdigit() else -1, intern(group[0].rpartition("=")[2]), tuple(members))
        for group, members in block.groups
    )
    (found.native if head["native"] else found.maps).append(
        Map(
            intern(head["name"]),
            wwid,
            head["native"] or head["dm"],
            features=features,
            vend=intern(head["vendor"].strip()),
            prod=intern(head["product"].strip()),
            path_groups=groups,
            write_prot=access,
        )
    )
    if groups:
        found.settings[wwid] = {"hwhandler": handler, "policy": block.groups[0][0][2]}


def _without_states(maps: list[Map]) -> str | None:
    running = [path for path in paths(*maps) if path.dev_st == "running"]
    if {path.chk_st for path in running} == {"undef"}:
        return "the paths have no checker states, as in the output of `multipath -l`; use `multipath -ll`"
    if any(map_.sysfs == "undef" for map_ in maps) or {path.dm_st for path in running} == {"undef"}:
        return "the text shows maps before the kernel has them; use `multipath -ll`"
    return None


def rounded(size: int) -> str:
    """Return bytes as multipath prints them."""
    number, unit = float(size // 1024), 0
    while number >= 1024 and unit < len(_UNITS) - 1:
        number, unit = number / 1024, unit + 1
    return f"{number:.{int(number < 10)}f}{_UNITS[unit]}"


def about(size: str) -> int | None:
    """Return the bytes of a `rounded` size."""
    found = _SIZE.fullmatch(size)
    return min(int(float(found[1]) * 1024 ** (_UNITS.index(found[2]) + 1)), 2**63 - 1) if found else None
