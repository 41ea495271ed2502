"""Decide what counts if one host has several listings."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from email.utils import parsedate
from typing import Final, NamedTuple

from pathfleet.core.maps.maps import Map
from pathfleet.features.audit.bundle.model import Doubt, Output, paths
from pathfleet.features.audit.maps.topology import Topology
from pathfleet.features.audit.outputs.commands import Scope

_DIFFER: Final = "several replies that differ; save each in a file of its own"
_GONE: Final = "no map is listed any more: the maps are gone, or the text is cut off"
_FAILED_PATH: Final = re.compile(r" (\w++) ++[0-9]++:[0-9]++ ++(?:-?[0-9]++ ++)?(?:failed|\w++ ++faulty)")


class Listed(Output, frozen=True):
    """An output in a session. If it `is_later`, the text shows that it is from the same host as the earlier ones."""

    command: str = ""
    scope: Scope = "all"
    is_later: bool = False


class _Listing(NamedTuple):
    found: Topology
    output: Listed

    @property
    def luns(self) -> dict[str, _Lun]:
        """The maps and namespaces by WWID."""
        native = {each.uuid: _Lun(each, self.found, is_native=True) for each in self.found.native}
        return {each.uuid: _Lun(each, self.found, is_native=False) for each in self.found.maps} | native

    @property
    def is_useful(self) -> bool:
        """Whether it shows maps, or a part of one."""
        is_cut = self.found.trouble_kind == "cut" and (self.output.scope == "all" or "{" in self.output.text)
        has_luns = self.found.maps or self.found.native or self.found.doubts or is_cut
        return bool(has_luns) and self.output.scope != "filtered"


class _Lun(NamedTuple):
    map: Map
    source: Topology
    is_native: bool

    @property
    def detail(self) -> tuple[bool, bool]:
        """How much its listing tells. JSON, which has no sizes, tells most."""
        return not self.source.unchecked, self.map.uuid not in self.source.sizes

    def agrees(self, other: _Lun) -> bool:
        """Return whether both show the same states. `multipath -l` has none of the checker."""
        is_checked = self.detail[0] and other.detail[0]
        these, those = (
            {(each.dev, each.dm_st, is_checked and each.chk_st) for each in paths(lun.map)} for lun in (self, other)
        )
        return these == those


class _Series:
    """The listings of one host, taken in their order. `counted` has those since the last one of all maps."""

    def __init__(self) -> None:
        self.luns: dict[str, _Lun] = {}
        self.counted: list[_Listing] = []
        #: By WWID: the most working paths that a listing has shown, and the name of the map.
        self.most_working: dict[str, tuple[int, str]] = {}
        self.contradictions: list[str] = []
        self.is_revised = False

    def take(self, listing: _Listing) -> None:
        """Take the next listing. One of all maps replaces the earlier ones, and any other adds to them."""
        output = listing.output
        new = listing.luns
        old = self._covered(output, new)
        if _is_same(old, new, listing, self.counted):
            new |= {wwid: lun for wwid, lun in old.items() if lun.detail > new[wwid].detail}
        elif output.is_later:
            self.is_revised = True
        else:
            self.contradictions.append(output.at(output.line, _DIFFER))
        if output.scope == "all":
            self.luns = {}
            self.counted = []
        if output.scope != "changed":
            for wwid, lun in new.items():
                working = sum(path.dm_st == "active" for path in paths(lun.map))
                self.most_working[wwid] = max(self.most_working.get(wwid, (0, "")), (working, lun.map.name))
        self.luns |= new
        self.counted.append(listing)

    def _covered(self, output: Listed, new: Mapping[str, _Lun]) -> dict[str, _Lun]:
        """Return the earlier LUNs that a new listing is compared with."""
        if output.scope != "all":
            return {wwid: self.luns[wwid] for wwid in new if wwid in self.luns}
        if all(listing.output.scope == "changed" for listing in self.counted):
            return {}  # a command that changes maps prints them before the kernel has them
        return self.luns

    def merged(self, later_troubles: Iterable[str]) -> Topology:
        """Return the listings as one, without the LUNs that are in doubt."""
        doubts = {doubt.wwid: doubt for doubt in _vanished(self.most_working, self.luns, self.counted[-1].output)}
        troubles = [*self.contradictions, *later_troubles]
        for topology, _ in self.counted:
            doubts |= {doubt.wwid: doubt for doubt in topology.doubts}
            if topology.trouble and not topology.doubts:
                troubles.append(topology.trouble)
        merged = _merged(self.luns, [*doubts.values()], next(iter(troubles), None))
        merged.is_revised = self.is_revised
        merged.differs = bool(self.contradictions) or any(topology.differs for topology, _ in self.counted)
        return merged


def current(read: Sequence[tuple[Topology, Output]]) -> tuple[Topology, list[Output]]:
    """Return the maps of a host, and the outputs that count. Listings of single maps add up.

    A later listing replaces an earlier one. They must agree if they can be from one moment or from two hosts.
    """
    if not read:
        return Topology(), []
    listings = [_Listing(topology, _as_listed(output)) for topology, output in read]
    useful = [place for place, listing in enumerate(listings) if listing.is_useful]
    if len(listings) == 1 or not useful:
        unfiltered = [listing for listing in listings if listing.output.scope != "filtered"] or listings
        return unfiltered[-1].found, [listing.output for listing in unfiltered]
    series = _Series()
    first_current = 0
    for place in useful:
        series.take(listings[place])
        if listings[place].output.scope == "all" and listings[place].output.is_later:
            first_current = place
    is_session = isinstance(read[0][1], Listed)  # the outputs of a report have no order in time
    later_troubles = _afterwards(series.luns, listings[useful[-1] + 1 :]) if is_session else ()
    return series.merged(later_troubles), [listing.output for listing in listings[first_current:]]


def _as_listed(output: Output) -> Listed:
    return output if isinstance(output, Listed) else Listed(output.text, output.file, output.line)


def of_subsystems(old: Output, new: Listed) -> str | None:
    """Return why a list of NVMe subsystems cannot replace an earlier one of the same command."""
    if new.scope == "filtered" or old.text.split() in ([], new.text.split()):
        return None
    if not new.is_later:
        return new.at(new.line, _DIFFER)
    before, after = (len(re.findall(r"\blive\b", each.text)) for each in (old, new))
    has_lost = before > after == len(re.findall(r'\+- nvme|"State"', new.text))
    return new.at(new.line, "an earlier list has more NVMe controllers") if has_lost else None


def goes_back(old: Output, new: Output) -> bool:
    """Return whether the second output of `date` shows an earlier time than the first."""
    first, second = (parsedate(each.text.strip().partition("\n")[0][:80]) for each in (old, new))
    return bool(first and second and second < first)


def _is_same(old: Mapping[str, _Lun], new: Mapping[str, _Lun], listing: _Listing, earlier: Sequence[_Listing]) -> bool:
    if listing.output.scope == "all" and earlier and earlier[0].output.scope == "all":
        is_alike = len(old) == len(new) and bool(listing.found.trouble) == bool(earlier[0].found.trouble)
        if not is_alike:
            return False
    return all(wwid in new and each.agrees(new[wwid]) for wwid, each in old.items())


def _vanished(most: Mapping[str, tuple[int, str]], luns: Mapping[str, _Lun], last: Output) -> Iterator[Doubt]:
    """Yield the maps that had more working paths than are left, and that the last listing alone would not show."""
    for wwid, (working, name) in most.items():
        left = paths(luns[wwid].map) if wwid in luns else []
        if working > len(left) and all(each.dm_st != "failed" for each in left):
            yield Doubt(last.at(last.line, "an earlier listing has more paths to this LUN"), wwid, name)


def _afterwards(luns: Mapping[str, _Lun], later: Sequence[_Listing]) -> Iterator[str]:
    """Yield what speaks against these maps in later outputs, which have none or are filtered."""
    maps = [each.map for each in luns.values()]
    failed = {each.dev for each in paths(*maps) if each.dm_st == "failed" or each.chk_st == "faulty"}
    names = {name for each in maps for name in (each.name, each.uuid, each.sysfs)}
    for found, output in later:
        is_named = output.scope == "named" and not names.isdisjoint(re.split(r"[ /]", output.command))
        if output.scope in ("filtered", "some") and not failed.issuperset(_FAILED_PATH.findall(output.text)):
            yield output.at(output.line, "this output has failed paths that the listing lacks")
        elif (output.scope == "all" or is_named) and found.trouble_kind != "not-run":
            yield found.trouble or output.at(output.line, _GONE)


def _merged(luns: Mapping[str, _Lun], doubts: Sequence[Doubt], trouble: str | None) -> Topology:
    found = Topology(trouble=trouble or (doubts[0].why if doubts else None), doubts=tuple(doubts))
    doubted = {each.wwid for each in doubts}
    for wwid, (map_, source, is_native) in luns.items():
        if wwid in doubted:
            continue
        (found.native if is_native else found.maps).append(map_)
        found.unchecked |= source.unchecked
        found.sizes |= {wwid: source.sizes[wwid]} if wwid in source.sizes else {}
        found.settings |= {wwid: source.settings[wwid]} if wwid in source.settings else {}
        devices = (each.dev for each in paths(map_) if each.dev in source.addresses)
        found.addresses |= {device: source.addresses[device] for device in devices}
    return found
