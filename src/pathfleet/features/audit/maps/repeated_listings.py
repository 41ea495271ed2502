"""Decide what counts if one host has several listings."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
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


def current(read: Sequence[tuple[Topology, Output]]) -> tuple[Topology, list[Output]]:
    """Return the maps of a host, and the outputs that count. Listings of single maps add up.

    A later listing replaces an earlier one. They must agree if they can be from one moment or from two hosts.
    """
    every = [
        _Listing(found, of if isinstance(of, Listed) else Listed(of.text, of.file, of.line)) for found, of in read
    ]
    useful = [place for place, each in enumerate(every) if each.is_useful]
    if not (useful and every[1:]):
        chosen = [each for each in every if each.output.scope != "filtered"] or every
        return chosen[-1].found if chosen else Topology(), [each.output for each in chosen]
    luns, counted, most = dict[str, _Lun](), list[_Listing](), dict[str, tuple[int, str]]()
    troubles, first, is_revised = list[str](), 0, False
    for place in useful:
        listing = every[place]
        new, output = listing.luns, listing.output
        if output.scope == "all" and all(each.output.scope == "changed" for each in counted):
            luns = {}
        old = luns if output.scope == "all" else {wwid: luns[wwid] for wwid in new if wwid in luns}
        if _is_same(old, new, listing, counted):
            new |= {wwid: each for wwid, each in old.items() if each.detail > new[wwid].detail}
        elif output.is_later:
            is_revised = True
        else:
            troubles.append(output.at(output.line, _DIFFER))
        if output.scope == "all":
            luns, counted, first = {}, [], place if output.is_later else first
        for wwid, lun in new.items() if output.scope != "changed" else ():
            working = sum(each.dm_st == "active" for each in paths(lun.map))
            most[wwid] = max(most.get(wwid, (0, "")), (working, lun.map.name))
        luns |= new
        counted.append(listing)
    differs = bool(troubles) or any(listing.found.differs for listing in counted)
    doubts = {each.wwid: each for each in _vanished(most, luns, counted[-1].output)}
    doubts |= {each.wwid: each for listing in counted for each in listing.found.doubts}
    if isinstance(read[0][1], Listed):
        troubles += _afterwards(luns, every[useful[-1] + 1 :])
    troubles += (each.found.trouble for each in counted if each.found.trouble and not each.found.doubts)
    found = _merged(luns, [*doubts.values()], next(iter(troubles), None))
    found.is_revised, found.differs = is_revised, differs
    return found, [each.output for each in every[first:]]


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
