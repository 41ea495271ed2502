"""The parts of multipath's choice that release 0.4 had in `core.config.blacklist`."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator

from pathfleet.core._config import path_choice
from pathfleet.core._config.blacklist import hidden
from pathfleet.core._config.language import reading
from pathfleet.core._config.language.syntax import Tree, parse


def hidden_by_files(
    files: Iterable[tuple[str, str]], overrides: str, wwids: Collection[str]
) -> Iterator[tuple[str, tuple[str, ...]]]:
    """Yield each `wwid` line of these local files (name and text) that is sure to hide LUNs, with these LUNs."""
    trees = [(name, reading.of_file(text)) for name, text in files if wwids and "blacklist" in text]
    everywhere = (*(tree for _, tree in trees), parse(overrides if trees else ""))
    exceptions = [each for tree in everywhere for each in tree.sections if each.name == "blacklist_exceptions"]
    for name, tree in trees:
        lists = [each for each in tree.sections if each.name == "blacklist"]
        for found in hidden(Tree((*lists, *exceptions)), wwids) if lists else ():
            if found.sure:
                yield f"blacklist wwid {found.line.value[:100]!r} ({name[:100]}, line {found.line.line})", found.wwids


def has_new_rules(texts: Iterable[str], effective: str) -> bool:
    """Return whether files blacklist by something other than the WWID, with a value that multipathd has not read."""
    entries = (entry for text in texts for entry in path_choice.of_file(text) if not entry.is_exception)
    return any(pattern not in effective for entry in entries if entry.keyword != "wwid" for pattern in entry.patterns)
