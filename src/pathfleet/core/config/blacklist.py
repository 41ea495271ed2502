"""Find the LUNs that a blacklist hides, in limited time for every pattern."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from string import ascii_lowercase
from typing import Literal

from msgspec import Struct

from pathfleet.core.config.language.ere import BadPatternError
from pathfleet.core.config.language.pattern_search import Searcher
from pathfleet.core.config.language.syntax import Assignment, Section, Tree

#: The limit for all searches of one call (`Searcher.work`), one or two seconds. Ordinary blacklists need much less.
WORK_LIMIT = 3_000_000
EVERYTHING = "all disks"
#: The longest WWID (WWID_SIZE in multipath-tools). All other searched texts are shorter.
_TEXT_LIMIT = 127
_SCSI = "all SCSI disks"
_NVME = "all NVMe disks"
_DASD = "all DASDs"
#: Samples by keyword: a pattern that matches all samples of a kind hides all of its disks.
_KINDS: Mapping[str, Mapping[str, Sequence[str]]] = {
    "wwid": {
        EVERYTHING: ("360000000000000000e00000000010001", "eui.0025385b71b00a01", "naa.5000c500a1b2c3d4", "1ATA_disk")
    },
    "devnode": {_SCSI: ("sda", "sdzz"), _NVME: ("nvme0n1", "nvme12n3"), _DASD: ("dasda", "dasdzz")},
    "protocol": {
        _SCSI: ("scsi:fcp", "scsi:iscsi", "scsi:sas", "scsi:srp", "scsi:unspec"),
        _NVME: ("nvme:fc", "nvme:tcp", "nvme:rdma", "nvme:pcie"),
        _DASD: ("ccw",),
    },
}
#: The udev properties of every disk that multipathd checks first. A pattern that matches one hides all disks.
_PROPERTIES = ("DEVNAME", "DEVPATH", "DEVTYPE", "ID_SERIAL")
#: Arrays with nothing in common: a pattern that matches all of them matches every array.
_ARRAYS = ("ACME Disk", "IBM 2145", "NETAPP LUN C-Mode", "3PARdata VV", "dell MD36xxf")
_DISKS = tuple(f"sd{first}{last}" for first in ("", "a", "b") for last in ascii_lowercase)

_Verdict = Literal["yes", "no", "unsure"]


class Broad(Struct, frozen=True):
    """A line that hides all disks or all of a kind. Only an exception with the keyword `exception` prevents that."""

    line: Assignment
    what: str
    exception: str


class Hidden(Struct, frozen=True):
    """LUNs that a line of the blacklist hides, or may hide if `sure` is false. A `device` has its first line here."""

    line: Assignment
    wwids: tuple[str, ...]
    sure: bool = True


def hidden(tree: Tree, wwids: Collection[str]) -> Iterator[Hidden]:
    """Yield each `wwid` line of the blacklist that hides some of these LUNs despite the exceptions.

    Ignores invalid patterns. At the work limit, the next line counts as unsure for all LUNs, and the search ends.
    """
    search = _Search()
    names = tuple(wwids)
    excepted: dict[str, _Verdict] = dict.fromkeys(names, "no")
    for line in _lines(tree, "blacklist_exceptions", "wwid"):
        if search.exhausted:
            excepted = {name: "yes" if verdict == "yes" else "unsure" for name, verdict in excepted.items()}
            break
        for name, verdict in zip(names, search.verdicts(line, names), strict=True):
            if verdict == "yes" or excepted[name] == "no":
                excepted[name] = verdict
    kept = tuple(name for name in names if excepted[name] != "yes")
    for line in _lines(tree, "blacklist", "wwid"):
        if search.exhausted and kept:
            yield Hidden(line, kept, sure=False)
            return
        found: dict[bool, list[str]] = {True: [], False: []}
        for name, verdict in zip(kept, search.verdicts(line, kept), strict=True):
            if verdict != "no":
                found[verdict == "yes" and excepted[name] == "no"].append(name)
        yield from (Hidden(line, tuple(luns), sure) for sure, luns in found.items() if luns)


class Patterns:
    """Searches for the patterns of one blacklist, with a common work limit."""

    def __init__(self) -> None:
        self._searchers: dict[str, Searcher | None] = {}
        self._work = 0

    @property
    def exhausted(self) -> bool:
        """Whether the work limit is reached."""
        return self._work > WORK_LIMIT

    def finds(self, pattern: str, text: str | None) -> bool | None:
        """Return whether a pattern matches a text. None is unknown. An invalid pattern matches nothing."""
        self._work += 1
        if pattern in ("", ".*"):
            return True
        if text is None or len(text) > _TEXT_LIMIT or self.exhausted:
            return None
        if pattern.removeprefix("^").removesuffix("$").isalnum():  # lists can have a line for each of 1,000 LUNs
            return pattern in f"^{text.replace('^', ' ').replace('$', ' ')}$"
        if pattern not in self._searchers:
            self._searchers[pattern] = None
            with suppress(BadPatternError):
                self._searchers[pattern] = compiled = Searcher(pattern.removeprefix("!"))
                self._work += compiled.work
        if (searcher := self._searchers[pattern]) is None:
            return False
        before, found = searcher.work, searcher.finds(text) != pattern.startswith("!")
        self._work += searcher.work - before
        return found if searcher.sure else None


def hidden_arrays(tree: Tree, arrays: Mapping[str, str]) -> Iterator[Hidden]:
    """Yield each `device` of the blacklist that hides some of these LUNs despite the exceptions.

    `arrays` has vendor and product, or only the vendor, by WWID (see `core.maps.arrays`).
    """
    search = _Search()
    names = tuple(dict.fromkeys(arrays.values()))
    exceptions = [search.of_arrays(device, names) for device in _devices(tree, "blacklist_exceptions")]
    excepted = [{verdicts[place] for verdicts in exceptions} for place in range(len(names))]
    for device in _devices(tree, "blacklist"):
        found: dict[bool, set[str]] = {True: set(), False: set()}
        for name, verdict, but in zip(names, search.of_arrays(device, names), excepted, strict=True):
            if verdict != "no" and "yes" not in but:
                found[verdict == "yes" and "unsure" not in but].add(name)
        for sure, hit in found.items():
            if luns := tuple(wwid for wwid, name in arrays.items() if name in hit):
                yield Hidden(device.assignments[0], luns, sure)


def too_broad(tree: Tree, wwids: Collection[str]) -> Iterator[Broad]:
    """Yield the lines that hide all disks, or all disks of a kind that these LUNs may have.

    An exception with the same keyword, or a `!` before a WWID or an array, means that the author intends this.
    """
    search = _Search()
    concerned = set(map(_kind, wwids)) or {_SCSI}  # native NVMe multipath needs no maps
    for keyword, kinds in _KINDS.items():
        for line in _unexcepted(tree, keyword):
            if keyword == "wwid" and line.value.startswith("!"):
                continue
            hit = [kind for kind, samples in kinds.items() if set(search.verdicts(line, samples)) == {"yes"}]
            whats = [EVERYTHING] if len(hit) == len(kinds) else [kind for kind in hit if kind in concerned]
            yield from (Broad(line, what, keyword) for what in whats)
    for line in _unexcepted(tree, "property"):
        if "yes" in search.verdicts(line, _PROPERTIES):
            yield Broad(line, EVERYTHING, "property")
    if not _devices(tree, "blacklist_exceptions"):
        for device in _devices(tree, "blacklist"):
            inverted = any(line.value.startswith("!") for line in device.assignments)
            if not inverted and set(search.of_arrays(device, _ARRAYS)) == {"yes"}:
                yield Broad(device.assignments[0], EVERYTHING, "device")


def by_name(tree: Tree) -> Iterator[tuple[Assignment, list[str]]]:
    """Yield each `devnode` of the blacklist that hides some SCSI disks but not all, with examples."""
    search = _Search()
    for line in _lines(tree, "blacklist", "devnode"):
        verdicts = search.verdicts(line, _DISKS)
        if {"yes", "no"} <= {*verdicts}:
            yield line, [disk for disk, verdict in zip(_DISKS, verdicts, strict=True) if verdict == "yes"]


def _kind(wwid: str) -> str:
    return _NVME if wwid.startswith(("eui.", "nvme.", "uuid.")) else _DASD if wwid.startswith("IBM.") else _SCSI


def _unexcepted(tree: Tree, keyword: str) -> list[Assignment]:
    return [] if _lines(tree, "blacklist_exceptions", keyword) else _lines(tree, "blacklist", keyword)


def _devices(tree: Tree, name: str) -> list[Section]:
    """Return the devices of a list that have a vendor or a product. multipathd ignores the others."""
    sections = [one for section in tree.sections if section.name == name for one in section.sections]
    return [one for one in sections if one.name == "device" and {"vendor", "product"} & _keywords(one)]


def _keywords(section: Section) -> set[str]:
    return {entry.keyword for entry in section.assignments}


def _lines(tree: Tree, name: str, keyword: str) -> list[Assignment]:
    sections = (section for section in tree.sections if section.name == name)
    return [entry for section in sections for entry in section.assignments if entry.keyword == keyword]


class _Search(Patterns):
    """Searches for whole lines."""

    def verdicts(self, line: Assignment, texts: Sequence[str]) -> list[_Verdict]:
        """Return for each text whether the line matches it."""
        found = (self.finds(line.value, text) for text in texts)
        return ["unsure" if does is None else "yes" if does else "no" for does in found]

    def of_arrays(self, device: Section, arrays: Sequence[str]) -> list[_Verdict]:
        """Return for each array whether a `device` matches it. An array is vendor and product, or only the vendor."""
        found: list[list[_Verdict]] = [["yes"] * len(arrays)]
        for line in device.assignments:
            if line.keyword == "vendor":
                found.append(self.verdicts(line, [array.partition(" ")[0] for array in arrays]))
            elif line.keyword == "product":
                found.append(self._of_products(line, [array.partition(" ")[2] for array in arrays]))
        return [_all_of(verdicts) for verdicts in zip(*found, strict=True)]

    def _of_products(self, line: Assignment, products: Sequence[str]) -> list[_Verdict]:
        """Return for each product whether the line matches it. An unknown one matches only if all samples do."""
        samples = [array.partition(" ")[2] for array in _ARRAYS]
        unknown = _all_of(self.verdicts(line, samples))
        judged = self.verdicts(line, products)
        return [
            verdict if product else ("yes" if unknown == "yes" else "unsure")
            for product, verdict in zip(products, judged, strict=True)
        ]


def _all_of(verdicts: Collection[_Verdict]) -> _Verdict:
    return "no" if "no" in verdicts else "unsure" if "unsure" in verdicts else "yes"
