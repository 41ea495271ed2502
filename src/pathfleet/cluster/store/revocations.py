"""Keep a restore from bringing back the tokens and notification targets that were removed."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import TypeVar

from pathfleet.cluster.store import tokens
from pathfleet.core.alerts import routes
from pathfleet.core.wire.removals import State

_Entry = TypeVar("_Entry")


def restorable(
    name: str, current: bytes | None, saved: bytes | None, marks: Mapping[str, State], *, with_tokens: bool
) -> tuple[bytes | None, list[str]]:
    """Return what a restore writes to a file, and a warning for what it skips. Both contents must be readable.

    `with_tokens`: also restore the tokens of which this store cannot tell whether they were removed.
    """
    if name == routes.FILE:
        targets, removed = _without_removed(routes.decode(current), routes.decode(saved), routes.mark, marks)
        warnings = [f"notification target {target} is not restored, because it was removed" for target in removed]
        if not removed:
            return saved, []
        return current if current and targets == routes.decode(current) else routes.encode(targets), warnings
    if name != tokens.FILE:
        return saved, []
    known = tokens.decode(current)
    wanted, removed = _without_removed(known, tokens.decode(saved), tokens.mark, marks)
    warnings = [f"{_title(token)} is not restored, because it was removed" for token in removed]
    foreign = [
        key for key, token in wanted.items() if token != known.get(key) and tokens.mark(key, token) not in marks
    ]
    if foreign and not with_tokens:
        # the tokens of this store stay, because nothing replaces them
        wanted = known | {key: token for key, token in wanted.items() if key not in foreign}
        warnings.append(
            f"not restored: {', '.join(map(_title, foreign))}. This store cannot tell whether they were removed;"
            " if all are still wanted, restore with --tokens"
        )
    if not warnings:
        return saved, []
    return current if current and wanted == known else tokens.encode(wanted), warnings


def _without_removed(
    current: Mapping[str, _Entry],
    saved: Mapping[str, _Entry],
    mark: Callable[[str, _Entry], str],
    marks: Mapping[str, State],
) -> tuple[dict[str, _Entry], list[str]]:
    """Return the entries to write, and the names of the removed ones. A successor with the same name stays."""
    entries = {}
    removed = []
    for name, entry in saved.items():
        if entry == current.get(name) or marks.get(mark(name, entry)) != "removed":
            entries[name] = entry
            continue
        removed.append(name)
        if name in current:
            entries[name] = current[name]
    return entries, removed


def _title(name: str) -> str:
    return "the sign-in with Proxmox VE" if name == tokens.PROXMOX else f"token {name}"
