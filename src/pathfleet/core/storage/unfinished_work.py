"""Work of several steps that has begun and is not finished. The store has it in `pathfleet-work.json`.

The record of changes cannot hold it, because a backup would bring it back.
The file has only names. The commands are built here, so that a writer of the store cannot insert one.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Collection, Mapping
from contextlib import suppress
from typing import Final

import msgspec
from msgspec import Struct

from pathfleet.core.wire.wire import STALE, Time
from pathfleet.errors import Malformed
from pathfleet.stored import Form

FILE: Final = "pathfleet-work.json"
#: The number of kept runs.
_RUNS: Final = 200
#: A name, or several with commas, that is safe to paste into a root shell.
_PLAIN: Final = re.compile(r"[A-Za-z0-9_][A-Za-z0-9._:+,-]{0,1023}")
#: Only the admin chooses a FILE.
_PLACEHOLDER: Final = re.compile(r"\b(?!(?:LUN|FILE)\b)[A-Z]{2,}\b")


class _Kind(Struct, frozen=True):
    """The texts of a kind of work, with placeholders. `options` are part of the `command` if the work has that name.

    Runs that agree in the names of the `title` do the same work.
    """

    title: str
    command: str = ""
    options: Mapping[str, str] = {}


#: No command has --yes, --force or --without, so each one checks and asks again.
_KINDS: Final = {
    "retire": _Kind("retiring LUN WWID", "pathfleet storage retire WWID", {"ONLY": "--node ONLY"}),
    "grow": _Kind("growing LUN WWID", "pathfleet storage grow WWID"),
    # a new volume can have the former name
    "free": _Kind("freeing volume STORAGE:NAME", "pathfleet storage free STORAGE:del-NAME"),
    "allocate": _Kind("allocating volume STORAGE:NAME", "pathfleet storage allocate STORAGE SIZE --name NAME"),
    "resize": _Kind("resizing volume VOLUME", "pathfleet storage resize VOLUME SIZE"),
    "add": _Kind(
        "adding a storage for group GROUP",
        "pathfleet storage add lvm ID --base BASE --vgname GROUP",
        {"NODES": "--nodes NODES", "CONTENT": "--content CONTENT", "SAFEREMOVE": "--saferemove"},
    ),
    "restore": _Kind("restoring the backup of TIME", "pathfleet store restore FILE"),
    "migrate": _Kind("migrating the configuration", "pathfleet config migrate"),
    "configure": _Kind("changing the configuration to digest DIGEST"),
}
_OF_LATER_RELEASE: Final = _Kind("a command of a later release")


class Work(Struct, frozen=True):
    """A kind of work, and the values of its placeholders. An empty value is none."""

    kind: str
    names: Mapping[str, str] = {}

    @property
    def key(self) -> str:
        """A plain name that all runs of this work share."""
        same = msgspec.json.encode((self.kind, self._subject, sorted(self._only)))
        return f"{self.kind if self.kind in _KINDS else 'other'}-{hashlib.sha256(same).hexdigest()[:8]}"

    @property
    def title(self) -> str:
        """What it does, such as `growing LUN 3600`."""
        return self._filled(self._texts.title + " on ONLY" * bool(self._only))

    @property
    def command(self) -> str:
        """The command that continues it, "" if that is unknown. A name that is not plain stays a placeholder."""
        options = (text for name, text in self._texts.options.items() if self.names.get(name))
        return self._filled(" ".join((self._texts.command, *options)))

    def includes(self, other: Work) -> bool:
        """Return whether nothing is left of the other work after this one."""
        is_alike = self.kind == other.kind or (self.kind, other.kind) == ("retire", "grow")
        is_as_wide = not self._only or (bool(other._only) and other._only <= self._only)
        return is_alike and is_as_wide and self._subject == other._subject

    def retires(self, node: str, wwid: str) -> bool:
        """Return whether it removes this LUN from this node."""
        return self.kind == "retire" and self.names.get("WWID") == wwid and (not self._only or node in self._only)

    @property
    def _texts(self) -> _Kind:
        return _KINDS.get(self.kind, _OF_LATER_RELEASE)

    @property
    def _subject(self) -> list[str | None]:
        return [self.names.get(name) for name in _PLACEHOLDER.findall(self._texts.title)]

    @property
    def _only(self) -> set[str]:
        return {*self.names.get("ONLY", "").split(",")} - {""}

    def _filled(self, text: str) -> str:
        plain = {name: value for name, value in self.names.items() if _PLAIN.fullmatch(value)}
        return _PLACEHOLDER.sub(lambda name: plain.get(name[0], name[0]), text)


class Run(Struct, frozen=True):
    """One attempt at a work. Its process renews `time` (epoch seconds) until it has `stopped` or is killed."""

    id: str
    work: Work
    time: Time
    author: str | None = None
    node: str | None = None
    stopped: bool = False


class _File(Struct, frozen=True):
    runs: tuple[Run, ...]
    version: int = 1


FORM: Final = Form(FILE, msgspec.json.Decoder(_File).decode, "unfinished work is unknown", "runs")


def salvage(content: bytes | None) -> tuple[Run, ...]:
    """Return the runs, the oldest first. A file that cannot be read has none; another rule reports it."""
    with suppress(Malformed):
        found = FORM.read(content)
        return found.runs[-_RUNS:] if found else ()
    return ()


def encode(runs: Collection[Run]) -> bytes | None:
    """Return the file, None without runs."""
    return msgspec.json.encode(_File(tuple(runs)[-_RUNS:])) if runs else None


def is_running(run: Run, now: int) -> bool:
    """Return whether the process of a run has renewed it lately."""
    return not run.stopped and abs(now - run.time) <= STALE


def abandoned(runs: Collection[Run], now: int, *, can_renew: bool = True) -> list[Run]:
    """Return the last run of each work that no process continues. `can_renew`: the store accepts writes."""
    may_be_alive = () if can_renew else [run for run in runs if not run.stopped]  # their age proves nothing
    running = [run for run in runs if is_running(run, now) or run in may_be_alive]
    left = (run for run in runs if not any(other.work.includes(run.work) for other in running))
    return [*{run.work.key: run for run in left}.values()]
