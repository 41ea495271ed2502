"""Convert the multipath files of a node into a cluster configuration.

Defaults and multipaths become properties, bindings become aliases, and the rest becomes the overrides. Everything that
cannot be imported is reported with its place and the reason. The result outranks the files, which stay on the node.
So of several values for one setting, it has the last one or none.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Mapping

from msgspec import Struct

from pathfleet.core.config import properties, reservations
from pathfleet.core.config.language import reading, syntax
from pathfleet.core.config.language.keywords import (
    ALIASES,
    DEFAULTS,
    DEVICE,
    IDENTITY,
    KEYWORDS,
    LUN,
    PROGRAMS,
    REPEATABLE,
    Place,
    places_of,
)
from pathfleet.core.config.language.lint import FINDINGS_LIMIT
from pathfleet.core.config.language.syntax import Assignment, Section, Tree
from pathfleet.core.config.language.values import NO_PATH_RETRY
from pathfleet.core.config.node_setup import NodeFiles, Source
from pathfleet.core.config.releases import Release, release
from pathfleet.core.config.wwids import entries
from pathfleet.errors import BadValue

#: Sections that become overrides, in the order of multipath.conf(5).
_KEPT = ("blacklist", "blacklist_exceptions", "devices", "overrides")
_LISTED = re.compile(r"/([^/]+)/")
_FRIENDLY = "user_friendly_names"
#: The drop-in sets these in any case. They cannot stay local, so their last valid value counts.
_ALWAYS_SET = (_FRIENDLY, "find_multipaths")
STAYS = "it stays effective in the local file of this node"
#: Arguments of `prio weightedpath` that select paths by SCSI address, disk name or host adapter.
_OWN_PATHS = ("hbtl ", "devname ", "wwn ")


class Left(Struct, frozen=True, rename="kebab"):
    """Something that cannot be imported, with its place and the reason."""

    file: str
    line: int | None
    what: str
    why: str


class Proposal(Struct, frozen=True):
    """A configuration for the cluster. `left` has everything that cannot be imported."""

    defaults: dict[str, str]
    wwids: dict[str, dict[str, str]]
    overrides: str
    left: tuple[Left, ...] = ()
    warnings: tuple[str, ...] = ()


def propose(files: NodeFiles, *, without: Collection[str] = (), oldest: Release | None = None) -> Proposal:
    """Return the configuration from the files of a node, without some LUNs, for multipath-tools since `oldest`."""
    return _Reading(files, frozenset(without), oldest).proposal()


class _Merged(Struct):
    """All sections with one place and identity: where the last one starts, and the last line of each keyword.

    A line of a blacklist counts as a section of its own.
    """

    place: Place
    source: Source
    line: int
    lines: dict[str, tuple[Source, Assignment]]

    @property
    def values(self) -> dict[str, str]:
        return {keyword: entry.value for keyword, (_, entry) in self.lines.items()}


class _Reading:
    def __init__(self, files: NodeFiles, without: frozenset[str], oldest: Release | None) -> None:
        self._oldest = oldest
        self._files = files
        self._without = without
        self._merged: dict[tuple[str | None, ...], _Merged] = {}
        self._wwids: dict[str, dict[str, str]] = {}
        self._left: list[Left] = []
        self._warnings = list(files.warnings)

    def proposal(self) -> Proposal:
        for source in self._files.sources:
            tree = reading.of_file(source.text)
            for problem in tree.problems[:FINDINGS_LIMIT]:
                self._leave(source, problem.line, "text in this line", problem.message)
            if more := tree.problems[FINDINGS_LIMIT:]:
                self._leave(source, more[0].line, "further lines", f"multipathd misreads {len(more)} more")
            for section in tree.sections:
                self._merge(source, section, (section.name,))
        defaults = self._properties(self._merged[DEFAULTS], None) if DEFAULTS in self._merged else {}
        for lun in self._within("multipaths"):
            self._take_lun(lun)
        overrides = self._overrides()
        order = {source.name: at for at, source in enumerate(self._files.sources)}
        self._left.sort(key=lambda each: (order[each.file], each.line or 0))
        if self._files.wwids:
            self._take_wwids(self._files.wwids)
        if self._files.bindings:
            self._take_bindings(self._files.bindings)
        self._drop_double_aliases()
        return Proposal(defaults, self._wwids, overrides, tuple(self._left), tuple(dict.fromkeys(self._warnings)))

    def _merge(self, source: Source, section: Section, place: Place) -> None:
        lines = self._last_lines(source, section, place)
        missing = [key for key in IDENTITY.get(place, ()) if key != "revision" and key not in lines]
        if place[:-1] in REPEATABLE and len(missing) == 1:
            lines[missing[0]] = source, Assignment(missing[0], ".*", section.line, quoted=True)
        elif missing:
            self._leave(source, section.line, f"a section `{section.name}`", f"it has no {' and no '.join(missing)}")
            return
        if place in REPEATABLE:
            for each in section.assignments:
                single = _Merged(place, source, each.line, {each.keyword: (source, each)})
                self._merged.setdefault((*place, each.keyword, each.value), single)
        else:
            key = (*place, *(lines[name][1].value if name in lines else None for name in IDENTITY.get(place, ())))
            # a repeated device moves to the end, where it outranks others that match the same array
            earlier = self._merged.pop(key).lines if key in self._merged else {}
            if place in (DEVICE, LUN):  # multipathd drops empty values when it merges these
                earlier = {keyword: line for keyword, line in earlier.items() if line[1].value}
            self._merged[key] = _Merged(place, source, section.line, earlier | lines)
            self._warn_of_queueing(self._merged[key])
        for inner in section.sections:
            self._merge(source, inner, (*place, inner.name))

    def _last_lines(self, source: Source, section: Section, place: Place) -> dict[str, tuple[Source, Assignment]]:
        lines = {}
        for entry in section.assignments:
            keyword = ALIASES.get(entry.keyword, entry.keyword)
            if place == DEFAULTS and keyword in _ALWAYS_SET and KEYWORDS[place][keyword].kind.why_not(entry.value):
                self._leave_assignment(source, entry, "multipathd ignores this value")
            else:
                lines[keyword] = source, entry
        return lines

    def _warn_of_queueing(self, section: _Merged) -> None:
        """Name what multipathd does when it merges a local device with its copy (merge_hwe, libmultipath/config.c)."""
        values = section.values
        if (
            section.place == DEVICE
            and "queue_if_no_path" in values.get("features", "")
            and NO_PATH_RETRY.why_not(values.get("no_path_retry", ""))
        ):
            source, entry = section.lines["features"]
            self._warnings.append(
                f"{source.name}, line {entry.line}: with this device in two files, multipathd turns queue_if_no_path"
                " into `no_path_retry queue`, which outranks the defaults; set no_path_retry in the device first"
            )

    def _within(self, name: str) -> list[_Merged]:
        return [each for each in self._merged.values() if each.place[0] == name]

    def _shared(self, section: _Merged) -> Iterator[tuple[str, Source, Assignment]]:
        """Yield the lines that all nodes can get, with their keywords, and report the others."""
        values = section.values
        for keyword, (source, entry) in section.lines.items():
            if why := _why_not_for_all(section.place, entry, values, self._oldest):
                self._leave_assignment(source, entry, why)
            else:
                yield keyword, source, entry

    def _overrides(self) -> str:
        entries: dict[str, list[Assignment | Section]] = {name: [] for name in _KEPT}
        lost_exceptions = set()
        for name in reversed(_KEPT):  # exceptions before the blacklist
            for section in self._within(name):
                kind = section.place[1:] or tuple(section.lines)
                found = self._entries(section)
                if name == "blacklist_exceptions" and not found:
                    lost_exceptions.add(kind)
                elif name == "blacklist" and found and kind in lost_exceptions:
                    why = f"an exception to it cannot be imported; {STAYS}"
                    self._leave(section.source, section.line, f"a `{kind[0]}` of the blacklist", why)
                else:
                    entries[name] += found
        return syntax.render(Tree(tuple(Section(name, tuple(found)) for name, found in entries.items() if found)))

    def _entries(self, section: _Merged) -> tuple[Assignment | Section, ...]:
        kept = {keyword: entry for keyword, _, entry in self._shared(section)}
        if section.place not in IDENTITY:
            return tuple(kept.values())
        if lost := [key for key in IDENTITY[section.place] if key in section.lines and key not in kept]:
            why = f"its {lost[0]} cannot be imported, so it stays local, and imported sections outrank it"
            self._leave(section.source, section.line, f"section {section.place[-1]!r}", why)
            return ()
        return (Section(section.place[-1], tuple(kept.values())),)

    def _take_lun(self, section: _Merged) -> None:
        if section.place != LUN:
            self._entries(section)  # reports the lines between the sections
        elif self._is_taken(section.source, section.line, wwid := section.values["wwid"]):
            self._wwids[wwid] = self._properties(section, wwid)

    def _is_taken(self, source: Source, line: int, wwid: str) -> bool:
        """Add a LUN to the proposal and return True, or report why that is impossible."""
        if wwid in self._without:
            self._leave(source, line, f"LUN {wwid}", "you left it out")
            return False
        try:
            self._wwids.setdefault(properties.check_wwid(wwid), {})
        except BadValue as error:
            why = (
                f"a WWID on the allowlist has {error.allowed}; the LUN keeps its map on each node that lists it in"
                " /etc/multipath/wwids, and `multipath -a DEVICE` adds it there"
            )
            self._leave(source, line, f"LUN {wwid!r}", why)
            return False
        return True

    def _properties(self, section: _Merged, wwid: str | None) -> dict[str, str]:
        found = {}
        for keyword, source, entry in self._shared(section):
            name, row = keyword.replace("_", "-"), KEYWORDS[section.place][keyword]
            if keyword == "wwid" or (row.fixed and wwid is None):
                continue
            try:
                found[name] = properties.check(name, entry.value, wwid=wwid)
            except BadValue as error:
                is_known = row.help and not row.fixed
                why = f"allowed: {error.allowed}" if is_known else "the cluster configuration has no such property"
                outcome = STAYS if entry.value or wwid is None else "it ends once the LUN has any property"
                self._leave_assignment(source, entry, f"{why}; {outcome}")
                continue
            older = row.instead.get(found[name], found[name])
            if entry.value in row.newer and older != entry.value:
                self._warnings.append(
                    f"{source.name}, line {entry.line}: multipath-tools before {row.newer[entry.value]} do not know"
                    f" `{keyword} {entry.value}`, and get `{older}` now"
                )
        return found

    def _take_wwids(self, source: Source) -> None:
        effective = entries(source.text.encode(errors="surrogateescape"))
        for number, line in _lines(source.text):
            if found := _LISTED.match(line):
                if self._is_taken(source, number, found[1]) and found[1] not in effective:
                    self._warnings.append(
                        f"{source.name}, line {number}: multipathd skips an entry that is indented or follows an"
                        f" empty line; LUN {found[1]} is allowed through the import"
                    )
            else:
                self._leave(source, number, repr(line[:200]), "lines of this file have the form /WWID/")

    def _take_bindings(self, source: Source) -> None:
        for number, line in _lines(source.text):
            alias, *rest = line.split()
            wwid = rest[0] if rest else ""
            if wwid in self._wwids and self._is_friendly(wwid) and "alias" not in self._wwids[wwid]:
                try:
                    self._wwids[wwid]["alias"] = properties.check("alias", alias, wwid=wwid)
                except BadValue as error:
                    self._leave(source, number, f"the name {alias!r} of {wwid}", str(error))
            elif self._is_friendly(wwid) and wwid not in self._wwids and wwid not in self._without:
                self._leave(source, number, f"the name {alias!r}", f"no other file has LUN {wwid!r}")

    def _is_friendly(self, wwid: str) -> bool:
        for key in ((*LUN, wwid), ("overrides",), DEFAULTS):
            if key in self._merged and (line := self._merged[key].lines.get(_FRIENDLY)):
                return line[1].value in ("yes", "1")
        return False

    def _drop_double_aliases(self) -> None:
        owners = {wwid: wwid for wwid in self._wwids}
        for wwid, values in self._wwids.items():
            alias = values.get("alias")
            if alias is not None and owners.setdefault(alias, wwid) != wwid:
                del values["alias"]
                why = f"LUN {owners[alias]} has this name"
                self._left.append(Left("all files", None, f"the alias {alias!r} of {wwid}", why))

    def _leave(self, source: Source, line: int | None, what: str, why: str) -> None:
        self._left.append(Left(source.name, line, what, why))

    def _leave_assignment(self, source: Source, entry: Assignment, why: str) -> None:
        self._leave(source, entry.line, f"{entry.keyword} {entry.value!r}", why)


def _lines(text: str) -> Iterator[tuple[int, str]]:
    """Yield the lines with content, with their numbers."""
    for number, line in enumerate(text.splitlines(), start=1):
        if (stripped := line.strip()) and not stripped.startswith("#"):
            yield number, stripped


def _why_not_for_all(place: Place, entry: Assignment, beside: Mapping[str, str], oldest: Release | None) -> str | None:
    """Return why a line is not imported and what becomes of it. `beside` has all values of its section.

    `oldest` is the oldest multipath-tools of the cluster, if known.
    """
    if (entry.keyword, entry.value) != (reservations.KEYWORD, reservations.HIDDEN) and (
        why := _why_invalid(place, entry)
    ):
        return why
    if reservations.is_key(entry.keyword, entry.value):
        return f"fence_mpath needs a different key on each node; {STAYS}"
    if entry.keyword in ("prio", "prio_args") and beside.get("prio_args", "").startswith(_OWN_PATHS):
        return f"prio_args names paths of this node; {STAYS}"
    if (entry.keyword, entry.value) == ("marginal_pathgroups", "fpin"):
        return "some builds lack it, such as that of Debian 12; try `pathfleet config set marginal-pathgroups=fpin`"
    keyword = KEYWORDS[place][entry.keyword]
    # each node renders properties for its own release, but all get the same overrides
    if place not in (DEFAULTS, LUN) and oldest and oldest < release(since := keyword.newer.get(entry.value, "0")):
        return f"some nodes have multipath-tools before {since}, which ignore this value; the setting stays local"
    if keyword.fixed not in (None, keyword.kind.canonical(entry.value)) and place != DEVICE:
        outcome = "the drop-in sets that, and maps keep their names" if place == DEFAULTS else STAYS
        return f"a cluster works with only `{keyword.fixed}`; {outcome}"
    return None


def _why_invalid(place: Place, entry: Assignment) -> str | None:
    if entry.keyword in PROGRAMS:
        return f"multipathd ignores it since 0.9.0, and ran a program as root before; {PROGRAMS[entry.keyword]}"
    keyword = KEYWORDS[place].get(entry.keyword)
    if keyword is None:
        where = f" in `{' '.join(place)}`" if places_of(entry.keyword) else ""
        return f"multipathd ignores it, because there is no such keyword{where}"
    if keyword.ignored and not keyword.help:
        return f"multipathd ignores it since {keyword.ignored}"
    if why := keyword.kind.why_not(entry.value):
        return f"the value is invalid ({why}), so the setting stays local; allowed: {keyword.kind.allowed}"
    written = syntax.render(Tree((Section(place[0], (Section(place[-1], (entry,)),)),)))
    if syntax.parse(written).problems:
        return f"the value is too long, or has characters that are not text; {STAYS}"
    return None
