"""Decide which disks become paths of maps, as multipath does: pathinfo, should_multipath and coalesce_paths.

The doctor, the preview of a change and the prediction of a boot differ only in the settings and disks that they pass.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from functools import lru_cache
from typing import Final, Literal

from msgspec import Struct

from pathfleet.core.config.blacklist import Patterns
from pathfleet.core.config.language import reading
from pathfleet.core.config.language.syntax import Tree
from pathfleet.core.config.node_setup import Candidate

#: The keywords of a blacklist, in the order of filter_path. An exception counts only for its own keyword.
_KEYWORDS: Final = ("property", "devnode", "device", "protocol", "wwid")
#: The products that arrays show in place of a LUN, or for their own management (libmultipath/hwtable.c).
PLACEHOLDERS: Final = ("LUNZ", "Universal Xport", "VTrak V-LUN", "Vess V-LUN", "cvfsctl")
#: How the built-in patterns for device names begin, in all releases.
_OWN_NAMES: Final = ("!^(sd[a-z]|dasd[a-z]", "^(ram|", "^(td|hd", "^hd[a-z]", "^dcssblk")
WWIDS: Final = "/etc/multipath/wwids"
BUILT_IN: Final = "built in"
#: With one of these words on the kernel's command line, multipathd.service does not start.
NOMPATH: Final = ("nompath", "multipath=off")


class Entry(Struct, frozen=True):
    """An entry of the blacklist or its exceptions. A `device` has two patterns, of which a missing one is empty."""

    keyword: str
    patterns: tuple[str, ...]
    is_exception: bool = False

    def __str__(self) -> str:
        if not self.patterns:
            return "the lack of a matching property in blacklist_exceptions"
        return " ".join(("blacklist", self.keyword, *(repr(pattern[:100] or ".*") for pattern in self.patterns)))

    @property
    def is_built_in(self) -> bool:
        """Whether multipath can have it without any file."""
        if self.is_exception or not self.patterns:
            return self == _USUAL_PROPERTIES
        if self.keyword == "device":
            return self.patterns[1] in (*PLACEHOLDERS, "S/390", "S/390 DASD ECKD", "S/390 DASD FBA")
        return self.keyword == "devnode" and self.patterns[0].startswith(_OWN_NAMES)


#: The only built-in exception. Red Hat's builds lack it.
_USUAL_PROPERTIES: Final = Entry("property", ("(SCSI_IDENT_|ID_WWN)",), is_exception=True)
#: It hides the disks that match no exception by property. It applies if there is such an exception.
NO_PROPERTY: Final = Entry("property", ())


class Obstacle(Struct, frozen=True):
    """What keeps a disk out of a map, or may do so. `entry` is that of the blacklist, and `devices` those in use."""

    kind: Literal["nompath", "blacklist", "usb", "offline", "no-wwid", "wwids", "size", "empty", "held"]
    is_sure: bool = True
    entry: Entry | None = None
    devices: tuple[str, ...] = ()


#: What the entries of a keyword match in a disk: one text, vendor and product, or all properties. None is unknown.
_Value = tuple[str | None, ...]


class Choice:
    """The settings by which multipath chooses disks. `policy` is `find_multipaths`, and None is unknown.

    `places` has where each entry is written. The paths of maps have `passed` some entries, which settles a doubt.
    """

    def __init__(
        self,
        places: Mapping[Entry, str],
        policy: str | None = "greedy",
        wwids: Collection[str] | None = None,
        *,
        passed: Collection[Entry] = (),
        allows_usb: bool = True,
        is_off: bool = False,
    ) -> None:
        self.policy, self.wwids = policy, wwids
        self._places, self._passed, self._allows_usb, self._is_off = places, passed, allows_usb, is_off
        self._lists: dict[tuple[str, bool], list[Entry]] = {}
        for entry in places:
            self._lists.setdefault((entry.keyword, entry.is_exception), []).append(entry)
        self._patterns = Patterns()
        self._hits: dict[tuple[str, _Value], tuple[Obstacle, ...]] = {}

    def obstacles(self, disks: Sequence[Candidate]) -> list[tuple[Obstacle, ...]]:
        """Return the obstacles of each disk of one LUN, the sure ones first. A disk without any becomes a path."""
        own = [tuple(self._of_disk(disk)) for disk in disks]
        taken = [disk for disk, found in zip(disks, own, strict=True) if not any(one.is_sure for one in found)]
        # a hidden LUN also gets the obstacles that it meets next
        shared = tuple(self._of_lun(taken or disks))
        return [
            tuple(sorted((*found, *shared, *_in_kernel(disk, taken)), key=lambda obstacle: not obstacle.is_sure))
            for disk, found in zip(disks, own, strict=True)
        ]

    def described(self, entry: Entry) -> str:
        """Return an entry with its file and line."""
        return f"{entry} ({self._places[entry]})" if self._places.get(entry) else str(entry)

    def _of_disk(self, disk: Candidate) -> Iterator[Obstacle]:
        if self._is_off:
            yield Obstacle("nompath")
        values = (
            disk.properties or (None,),
            (disk.device,),
            (disk.vendor, disk.product),
            (disk.protocol,),
            (disk.wwid,),
        )
        for key in zip(_KEYWORDS, values, strict=True):
            if (key[0], False) in self._lists:
                if key not in self._hits:
                    self._hits[key] = tuple(self._blacklisted(*key))
                passed = self._passed if disk.is_path else ()
                yield from (hit for hit in self._hits[key] if hit.is_sure or hit.entry not in passed)
        if disk.protocol == "scsi:usb" and not self._allows_usb:
            yield Obstacle("usb")
        if disk.is_offline:
            yield Obstacle("offline")
        if disk.wwid == "":  # after some tries, multipathd makes one up from sysfs or the serial number
            yield Obstacle("no-wwid", is_sure=False)

    def _of_lun(self, disks: Sequence[Candidate]) -> Iterator[Obstacle]:
        wwid = disks[0].wwid if disks else None
        if self.policy in ("off", "no", "greedy") or wwid in (self.wwids or ()):
            return
        if self.policy not in ("on", "yes", "smart") or not disks[1:]:
            yield Obstacle("wwids", is_sure=bool(wwid and self.policy and self.wwids is not None))

    def _blacklisted(self, keyword: str, value: _Value) -> Iterator[Obstacle]:
        entries, is_sure = self._lists[keyword, False], True
        # libudev sorts the properties, and the first one that either list matches decides
        for part in [(name,) for name in value] if keyword == "property" else [value]:
            for _, is_excepted in self._matching(self._lists.get((keyword, True), ()), part):
                if is_excepted:
                    return
                is_sure = False
            for entry, is_hit in self._matching((entry for entry in entries if entry.patterns), part):
                yield Obstacle("blacklist", is_hit and is_sure, entry)
                if is_hit:
                    return
        # multipath excuses a disk that lacks the property with its WWID
        if keyword == "property" and NO_PROPERTY in entries:
            yield Obstacle("blacklist", is_sure and "ID_SERIAL" in value, NO_PROPERTY)

    def _matching(self, entries: Iterable[Entry], value: _Value) -> Iterator[tuple[Entry, bool]]:
        """Yield the entries that may match, each with whether that is sure."""
        for entry in entries:
            verdicts = [*map(self._patterns.finds, entry.patterns, value)]
            if False not in verdicts:
                yield entry, all(verdicts)
                if self._patterns.exhausted:
                    return


def _in_kernel(disk: Candidate, taken: Sequence[Candidate]) -> Iterator[Obstacle]:
    """Yield why the map cannot be loaded with these disks. One bad disk also keeps the other new ones out."""
    if disk.is_path:
        return
    paths = [other for other in taken if other.is_path]
    sizes = {other.size for other in ((*paths, disk) if paths else taken)}
    if len(sizes - {0, None}) > 1:
        yield Obstacle("size")
    elif sizes == {0}:
        yield Obstacle("empty")
    if held := tuple(other.device or "" for other in taken if other.is_held):
        yield Obstacle("held", devices=held)


def places_in(files: Iterable[tuple[str, str]]) -> dict[Entry, str]:
    """Return the entries of files, given by name and text, each with its file and line."""
    return {entry: f"{name[:100]}, line {line}" for name, text in files for entry, line in of_file(text).items()}


@lru_cache(maxsize=16)
def of_file(text: str) -> Mapping[Entry, int]:
    """Return the entries of a file with their lines."""
    return dict(_entries(reading.of_file(text))) if "blacklist" in text else {}


@lru_cache(maxsize=8)
def of_output(text: str) -> Mapping[Entry, int]:
    """Return the entries in the reply to `show config`."""
    return dict(_entries(reading.of_output(text.partition("\nmultipaths {")[0])))


def _entries(tree: Tree) -> Iterator[tuple[Entry, int]]:
    """Yield the entries of both lists with their lines. `product_blacklist` adds one (setup_default_blist)."""
    for section in tree.sections:
        if section.name == "devices":
            for device in section.sections:
                vendor, hidden = device.value("vendor"), device.value("product_blacklist")
                if vendor and hidden and device.value("product"):
                    yield Entry("device", (vendor, hidden)), device.line
        elif section.name in ("blacklist", "blacklist_exceptions"):
            is_exception = section.name != "blacklist"
            for line in section.assignments:
                if line.keyword != "device":
                    yield _entry(line.keyword, (line.value,), is_exception=is_exception), line.line
            for device in section.sections:
                if any(patterns := (device.value("vendor") or "", device.value("product") or "")):
                    yield _entry("device", patterns, is_exception=is_exception), device.line


def _entry(keyword: str, patterns: Iterable[str], *, is_exception: bool) -> Entry:
    """Red Hat's builds read a lone `*` as `.*`. The others refuse the whole file."""
    return Entry(keyword, tuple(".*" if pattern == "*" else pattern for pattern in patterns), is_exception)
