"""Find the lines of a node's files that stop or hang multipathd when it reads them again."""

from __future__ import annotations

import re
from collections.abc import Iterator
from functools import lru_cache

from pathfleet.core.config.language import ere, reading
from pathfleet.core.config.language.keywords import KEYWORDS
from pathfleet.core.config.language.syntax import Assignment, Section, Tree
from pathfleet.core.config.node_setup import DropIns, Seen
from pathfleet.core.config.releases import releases

#: Since this release, multipathd calculates with the polling interval when it loads its files (libmultipath/config.c).
_DIVIDES = (0, 10, 0)
_CRASHES_WITHOUT_WWID = (0, 8, 5)
_LISTS = ("blacklist", "blacklist_exceptions")
#: All nodes get the same two.
_drop_in = lru_cache(maxsize=2)(reading.of_file)


def lines(seen: Seen, ours: DropIns, version: str | None) -> list[str]:
    """Return a sentence for each such line of the local files, if multipathd reads them with these drop-ins."""
    release = releases([version or ""])[0]
    local = [(name, reading.of_file(text)) for name, text in seen.files]
    # multipathd survives an invalid pattern in a drop-in
    found = [f"{name}, {pattern}" for name, tree in local[:1] if _is_main(name) for pattern in _patterns(tree)]
    if release is not None and release <= _CRASHES_WITHOUT_WWID:
        for name, tree in local:
            luns = (lun for section in _sections(tree, "multipaths") for lun in section.sections)
            numbers = (lun.line for lun in luns if lun.value("wwid") is None)
            found += (f"{name}, line {line}: a multipath section without a wwid stops multipathd" for line in numbers)
    if release is None or release >= _DIVIDES:
        between = [("", _drop_in(text or "")) for text in (ours.baseline, ours.overrides)]
        found += _interval([*local[: len(seen.earlier)], *between, *local[len(seen.earlier) :]])
    return found


def _is_main(name: str) -> bool:
    return name.endswith("/multipath.conf") and not name.endswith("/conf.d/multipath.conf")


def _sections(tree: Tree, *names: str) -> Iterator[Section]:
    return (section for section in tree.sections if section.name in names)


def _patterns(tree: Tree) -> Iterator[str]:
    for section in _sections(tree, *_LISTS):
        inner = [((section.name, device.name), device) for device in section.sections]
        for place, each in (((section.name,), section), *inner):
            for entry in each.assignments:
                # RHEL reads a lone `*` as `.*`
                if (
                    entry.keyword in KEYWORDS[place]
                    and entry.value != "*"
                    and ere.is_invalid(entry.value.removeprefix("!"))
                ):
                    yield f"line {entry.line}: the invalid pattern {_shown(entry)} stops multipathd"


def _interval(files: list[tuple[str, Tree]]) -> Iterator[str]:
    """Yield the last polling interval if it is fatal and a local file has it. Drop-ins of pathfleet have no name."""
    given: list[tuple[str, Assignment]] = []
    for name, tree in files:
        for section in _sections(tree, "defaults"):
            given += ((name, entry) for entry in section.assignments if entry.keyword == "polling_interval")
    if given:
        name, entry = given[-1]
        number = re.fullmatch(r"\s*\+?([0-9]+)\s*", entry.value)
        if name and not (number and number[1].strip("0")):
            yield f"{name}, line {entry.line}: {_shown(entry)} {'stops' if number else 'hangs'} multipathd"


def _shown(entry: Assignment) -> str:
    return f"{entry.keyword} {entry.value[:80]!r}"
