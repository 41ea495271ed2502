"""Find the running maps that multipathd hides when it reads new files, as filter_path in libmultipath/blacklist.c.

It checks each path by property, devnode, device, protocol and wwid. An exception counts only for its own keyword.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from functools import lru_cache
from typing import Final

from msgspec import Struct

from pathfleet.core.config import blacklist, reading
from pathfleet.core.config.effective import Model
from pathfleet.core.config.syntax import Tree

_KEYWORDS: Final = ("property", "devnode", "device", "protocol", "wwid")


class Paths(Struct, frozen=True):
    """Path devices by WWID that have the same protocol and the same names of udev properties. None is unknown."""

    devices: dict[str, tuple[str, ...]]
    protocol: str | None = None
    properties: tuple[str, ...] | None = None


class Hiding(Struct, frozen=True, rename="kebab"):
    """Why maps are hidden.

    `keyword` is that of the blacklist, `find_multipaths` for LUNs that no list allows, or `allowlist` for LUNs that
    leave it. `entry` describes the entry of the blacklist, which `is-local` if a local file has it. `is-sure` is false
    if the facts do not decide it. `is-whole` is false if the maps keep some paths.
    """

    keyword: str
    entry: str = ""
    is_local: bool = False
    is_sure: bool = True
    is_whole: bool = True

    def text(self, maps: str) -> str:
        """Return the warning about these maps."""
        harm = "multipathd removes such a map, or stops managing it if it is in use"
        if self.keyword == "allowlist":
            return f"the allowlist loses {maps}: such a map stays while it is in use, but can stop queueing I/O"
        if self.keyword == "find_multipaths":
            return (
                f"find_multipaths strict hides {maps}, which neither the allowlist nor `wwids` has: multipathd removes"
                " such a map, and one in use can stop queueing I/O; first run `pathfleet config lun add WWID`"
            )
        if not self.is_sure:
            return f"cannot check whether {self.entry} hides {maps}; {harm}"
        if not self.is_whole:
            maps, harm = f"some paths of {maps}", "multipathd stops using them"
        remedy = "; remove the line, or if you want this, first run `multipathd reconfigure` there"
        if not self.is_local:
            remedy = "; if you want this, first run `multipath -f MAP` there" if self.is_whole else ""
        return f"{self.entry} hides {maps}: {harm}, and that can stop the rollout{remedy}"


class _Entry(Struct, frozen=True):
    """An entry of a list. A `device` has two patterns, of which a missing one is empty."""

    keyword: str
    patterns: tuple[str, ...]
    is_exception: bool = False

    def __str__(self) -> str:
        if not self.patterns:
            return "the lack of a matching property in blacklist_exceptions"
        return " ".join(("blacklist", self.keyword, *(repr(pattern[:100] or ".*") for pattern in self.patterns)))


#: The only built-in exception. Red Hat's builds lack it.
_BUILT_IN: Final = _Entry("property", ("(SCSI_IDENT_|ID_WWN)",), is_exception=True)
#: If there are exceptions by property, a path needs one of these properties.
_NO_PROPERTY: Final = _Entry("property", ())

#: What the entries of a keyword match in a path: one text, vendor and product, or all properties. None is unknown.
_Value = tuple[str | None, ...]
#: The entry that hides a path, and whether that is sure.
_Hit = tuple[_Entry, bool]


def by_blacklist(
    models: Mapping[str, Model],
    paths: Sequence[Paths],
    *,
    effective: str | None,
    local: Sequence[tuple[str, str]],
    before: Iterable[str | None],
    after: Iterable[str | None],
) -> dict[str, Hiding]:
    """Return by WWID the maps in `models` that a new entry or the loss of an exception hides.

    `effective` is the reply to `show config`, and `local` has name and text of the local files. `before` and `after`
    are the texts of the cluster.
    """
    old, new = ([entry for text in texts if text for entry in _of_file(text)] for texts in (before, after))
    own = {entry: f"{name[:100]}, line {line}" for name, text in local for entry, line in _of_file(text).items()}
    running = dict.fromkeys(old, 0) if effective is None else _of_output(effective)
    built_in = [
        entry
        for entry in running
        if entry == _BUILT_IN or (entry.keyword in ("devnode", "device") and not (entry.is_exception or entry in old))
    ]
    places = dict.fromkeys(built_in, "built in") | dict.fromkeys(new, "overrides") | own
    found: dict[str, Hiding] = {}
    for keyword in _KEYWORDS:
        exceptions = tuple(entry for entry in places if entry.keyword == keyword and entry.is_exception)
        had = {entry for entry in (*running, *old) if entry.keyword == keyword and entry.is_exception}
        loses_exception = not had.issubset(exceptions)
        listed = [entry for entry in places if entry.keyword == keyword and not entry.is_exception]
        entries = tuple(entry for entry in listed if loses_exception or entry not in running)
        if keyword == "property" and exceptions and effective is not None and (loses_exception or not had):
            entries += (_NO_PROPERTY,)
        for wwid, hits in _hits_by_map(entries, exceptions, models, paths):
            sure = [hit for hit in hits if hit and hit[1]]
            entry, is_sure = sure[0] if sure else next(filter(None, hits))
            if not (is_sure or loses_exception) and effective is None and entry in own:
                continue  # nothing suggests that the line is new
            what = f"{entry} ({places[entry]})" if entry in places else str(entry)
            if entry in running:
                what += ", which loses an exception,"
            is_local = entry in own and entry not in running
            hiding = Hiding(keyword, what, is_local, is_sure, len(sure) in (0, len(hits)))
            found[wwid] = max(found.get(wwid, hiding), hiding, key=lambda one: (one.is_sure, one.is_whole))
    return found


def _hits_by_map(
    entries: tuple[_Entry, ...], exceptions: tuple[_Entry, ...], models: Mapping[str, Model], paths: Sequence[Paths]
) -> Iterator[tuple[str, list[_Hit | None]]]:
    """Yield each map that entries of one keyword may hide, with the results for its paths."""
    if not entries:
        return
    values = {wwid: _values(entries[0].keyword, wwid, model, paths) for wwid, model in models.items()}
    hits = _hits(entries, exceptions, frozenset(value for of_map in values.values() for value in of_map))
    for wwid, of_map in values.items():
        if any(hits[value] for value in of_map):
            yield wwid, [hits[value] for value in of_map]


def _values(keyword: str, wwid: str, model: Model, paths: Sequence[Paths]) -> Sequence[_Value]:
    groups = [group for group in paths if wwid in group.devices]
    values: list[_Value]
    match keyword:
        case "wwid":
            values = [(wwid,)]
        case "device":
            values = [(model.vendor, model.product)]
        case "devnode":
            values = [(device,) for group in groups for device in group.devices[wwid]]
        case "protocol":
            values = [(group.protocol,) for group in groups]
        case _:
            values = [tuple(sorted(group.properties)) if group.properties else (None,) for group in groups]
    return values or [(None,)]


@lru_cache(maxsize=16)  # most nodes have the same LUNs
def _hits(
    entries: tuple[_Entry, ...], exceptions: tuple[_Entry, ...], values: frozenset[_Value]
) -> dict[_Value, _Hit | None]:
    texts = sorted({text for value in values for text in value if text is not None})
    matches = blacklist.matches((pattern for entry in (*exceptions, *entries) for pattern in entry.patterns), texts)

    def first(candidates: Collection[_Entry], value: _Value) -> _Hit | None:
        possible = None
        for entry in candidates:
            verdicts = [
                True if pattern in ("", ".*") else None if text is None else matches[pattern].get(text)
                for pattern, text in zip(entry.patterns, value, strict=True)
            ]
            if all(verdicts):
                return entry, True
            if False not in verdicts:
                possible = possible or (entry, False)
        return possible

    listed = [entry for entry in entries if entry != _NO_PROPERTY]

    def decided(value: _Value) -> _Hit | None:
        is_sure = True
        # libudev sorts the properties, and the first one that either list matches decides
        for part in [(name,) for name in value] if entries[0].keyword == "property" else [value]:
            if excepted := first(exceptions, part):
                if excepted[1]:
                    return None
                is_sure = False
            if hit := first(listed, part):
                return hit[0], hit[1] and is_sure
        # multipathd excuses a path that lacks its uid_attribute
        return (_NO_PROPERTY, is_sure and "ID_SERIAL" in value) if _NO_PROPERTY in entries else None

    return {value: decided(value) for value in values}


@lru_cache(maxsize=16)
def _of_file(text: str) -> Mapping[_Entry, int]:
    return dict(_entries(reading.of_file(text))) if "blacklist" in text else {}


@lru_cache(maxsize=8)
def _of_output(text: str) -> Mapping[_Entry, int]:
    return dict(_entries(reading.of_output(text.partition("\nmultipaths {")[0])))


def _entries(tree: Tree) -> Iterator[tuple[_Entry, int]]:
    """Yield the entries of both lists with their lines. `product_blacklist` adds one (setup_default_blist)."""
    for section in tree.sections:
        if section.name == "devices":
            for device in section.sections:
                vendor, hidden = device.value("vendor"), device.value("product_blacklist")
                if vendor and hidden and device.value("product"):
                    yield _Entry("device", (vendor, hidden)), device.line
        elif section.name in ("blacklist", "blacklist_exceptions"):
            is_exception = section.name != "blacklist"
            for line in section.assignments:
                if line.keyword != "device":
                    yield _Entry(line.keyword, (line.value,), is_exception), line.line
            for device in section.sections:
                if any(patterns := (device.value("vendor") or "", device.value("product") or "")):
                    yield _Entry("device", patterns, is_exception), device.line
