"""Find the running maps that multipathd hides when it reads new files."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from functools import lru_cache
from itertools import chain
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.config import path_choice, retired
from pathfleet.core.config.node_setup import Candidate, Paths
from pathfleet.core.config.path_choice import BUILT_IN, NO_PROPERTY, Choice, Entry, Obstacle
from pathfleet.core.config.resolved_values import NewValue
from pathfleet.core.maps.maps import Model
from pathfleet.core.text.pasted_commands import argument
from pathfleet.core.text.words import listed

_Texts = Iterable[str | None]
#: The `uid_attribute` of multipathd if nothing sets it.
_UID_ATTRIBUTE: Final = "ID_SERIAL"


class Hiding(Struct, frozen=True, rename="kebab"):
    """Why maps are hidden.

    `keyword` is that of the blacklist, `find_multipaths` for LUNs that no list allows, `allowlist` for LUNs that leave
    it, or `uid_attribute` for paths that get another WWID. `entry` describes the line, which `is-local` if a local
    file has it. `is-sure` is false if the facts do not decide it. `is-whole` is false if the maps keep some paths.
    """

    keyword: str
    entry: str = ""
    is_local: bool = False
    is_sure: bool = True
    is_whole: bool = True

    def text(self, maps: str, unlisted: Iterable[str] = ()) -> str:
        """Return the warning about these maps. `unlisted` has the WWIDs of all that no list allows, on any node."""
        harm = "multipathd removes such a map, or stops managing it if it is in use"
        if self.keyword == "allowlist":
            return f"the allowlist loses {maps}: such a map stays while it is in use, but can stop queueing I/O"
        if self.keyword == "find_multipaths":
            # adding only some of them would hide the others
            wwids = " ".join(argument(wwid, "WWID") for wwid in unlisted) or "WWID"
            return (
                f"find_multipaths strict hides {maps}, which neither the allowlist nor `wwids` has: multipathd removes"
                f" such a map, and one in use can stop queueing I/O; first run `pathfleet config lun add {wwids}`"
            )
        if not self.is_sure:
            return f"cannot check whether {self.entry} hides {maps}; {harm}"
        if not self.is_whole:
            maps = f"some paths of {maps}"
            harm = "multipathd stops using them"
        fact = f"{self.entry} hides {maps}: {harm}, and that can stop the rollout"
        if self.is_local:
            reread = "`multipathd reconfigure` there while all maps have a path"
            return f"{fact}; remove the line, or if you want this, first run {reread}"
        return f"{fact}; if you want this, first run `multipath -f MAP` there" if self.is_whole else fact


class BlacklistChange:
    """The blacklist that multipathd has now, and the one that it gets when it reads all files again.

    `effective` is the reply to `show config`, and `local` has name and text of the local files. `before` and `after`
    are the texts of the cluster.
    """

    def __init__(
        self, effective: str | None, local: Sequence[tuple[str, str]], *, before: _Texts, after: _Texts
    ) -> None:
        old = _entries_in(before)
        self._has_daemon = effective is not None
        self._running = old if effective is None else path_choice.of_output(effective)
        self._local = path_choice.places_in(local)
        # all entries after the change, each with the place where it is written
        self._places = _places(self._running, after) | self._local
        self._old_exceptions = [entry for entry in (*self._running, *old) if entry.is_exception]
        #: The keywords that lose an exception. Their old entries can then hide a running map.
        self._exposed = {entry.keyword for entry in self._old_exceptions if entry not in self._places}

    def hidden_maps(self, models: Mapping[str, Model], paths: Sequence[Paths]) -> dict[str, Hiding]:
        """Return by WWID the maps in `models` that a new entry or the loss of an exception hides."""
        entries = self._entries_to_check()
        keywords = {entry.keyword for entry in entries if not entry.is_exception}
        if not keywords:
            return {}
        luns = tuple(_disks(wwid, model, paths, by_name="devnode" in keywords) for wwid, model in models.items())
        causes = map(self._cause, _obstacles(entries, self._passed_entries(), luns))
        return {wwid: cause for wwid, cause in zip(models, causes, strict=True) if cause}

    def _entries_to_check(self) -> tuple[Entry, ...]:
        """Return the blacklist entries that can newly hide a running map, and all exceptions.

        An entry that multipathd has already is harmless, because the maps exist despite it, unless it loses an
        exception.
        """
        harmless = {entry for entry in self._running if not entry.is_exception and entry.keyword not in self._exposed}
        entries = tuple(entry for entry in self._places if entry not in harmless)
        # an exception by property hides each disk that matches none, so the first or a lost one can hide more
        needs_property = any(entry.keyword == "property" and entry.is_exception for entry in entries)
        needed_property = any(entry.keyword == "property" for entry in self._old_exceptions)
        is_stricter = not needed_property or "property" in self._exposed
        return (*entries, NO_PROPERTY) if self._has_daemon and needs_property and is_stricter else entries

    def _passed_entries(self) -> frozenset[Entry]:
        """Return the local entries that the maps are assumed to have passed, if the facts do not decide a match.

        With multipathd, there are none, because it shows which entries are new.
        """
        if self._has_daemon:
            return frozenset()
        return frozenset(entry for entry in self._local if entry.keyword not in self._exposed)

    def _cause(self, obstacles_by_path: Sequence[Sequence[Obstacle]]) -> Hiding | None:
        """Return why a map whose paths meet these obstacles is hidden, None if no entry hits it."""
        hits = [obstacles[0] for obstacles in obstacles_by_path if obstacles]  # sure ones come first
        sure_hits = [hit for hit in hits if hit.is_sure]
        entry = (sure_hits or hits)[0].entry if hits else None
        if entry is None:
            return None
        text = f"{entry} ({self._places[entry]})" if entry in self._places else str(entry)
        if entry in self._running:
            text += ", which loses an exception,"
        is_local = entry in self._local and entry not in self._running
        keeps_paths = 0 < len(sure_hits) < len(obstacles_by_path)
        return Hiding(entry.keyword, text, is_local=is_local, is_sure=bool(sure_hits), is_whole=not keeps_paths)


def _entries_in(texts: _Texts) -> Collection[Entry]:
    return dict.fromkeys(entry for text in texts if text for entry in path_choice.of_file(text))


def _places(running: Iterable[Entry], cluster_texts: _Texts) -> dict[Entry, str]:
    """Return the built-in entries and those of the cluster, each with the place that a message names."""
    built_in = {entry: BUILT_IN for entry in running if entry.is_built_in}
    return built_in | dict.fromkeys(_entries_in(cluster_texts), "overrides")


def by_new_wwids(values: Iterable[NewValue]) -> dict[str, Hiding]:
    """Return the maps whose paths get another WWID by a new `uid_attribute`, and fail (update_pathvec_from_dm)."""
    hidden: dict[str, Hiding] = {}
    for value in values:
        attribute = value.after or _UID_ATTRIBUTE
        if value.keyword == "uid_attribute" and attribute != (value.before or _UID_ATTRIBUTE):
            entry = f"uid_attribute {attribute}, which gives paths another WWID,"
            hidden |= dict.fromkeys(value.wwids, Hiding(value.keyword, entry, is_sure=value.doubt is None))
    return hidden


def choice_after(effective: str | None, local: Sequence[tuple[str, str]], after: _Texts) -> Choice:
    """Return the blacklist that a new LUN of the allowlist must pass to get a map.

    The file of retired LUNs does not count, because joining the allowlist ends a retirement.
    """
    places = _places(path_choice.of_output(effective or ""), after)
    return Choice(places | path_choice.places_in(file for file in local if not file[0].endswith(retired.FILE)))


def why_no_map(settings: Choice, disks: Sequence[Candidate]) -> str:
    """Return the lines and users that are sure to keep a LUN from getting a map, empty if there are none."""

    def sure_reasons(obstacles: Iterable[Obstacle]) -> Iterator[str]:
        for obstacle in obstacles:
            if obstacle.is_sure and obstacle.entry:
                yield f"{settings.described(obstacle.entry)} hides it"
            elif obstacle.is_sure and obstacle.devices:
                yield f"a mount or another device uses {listed(obstacle.devices)}"

    reasons_by_disk = [[*sure_reasons(obstacles)] for obstacles in settings.obstacles(disks)]
    if not all(reasons_by_disk):
        return ""  # a disk without a sure obstacle may get a map
    users = sure_reasons(Choice({}).obstacles(disks)[0])  # without the blacklist, a user still keeps the map away
    return ", and ".join(dict.fromkeys(chain(*reasons_by_disk, users)))


def _disks(wwid: str, model: Model, paths: Sequence[Paths], *, by_name: bool) -> tuple[Candidate, ...]:
    """Return the paths of a map as candidates to match against a blacklist.

    Only with `by_name`, for a `devnode` entry, is each path listed. Otherwise one stands for all that are alike.
    """
    unknown = Candidate(None, wwid, model.vendor, model.product, is_path=True)
    disks: list[Candidate] = []
    for group in paths:
        if wwid in group.devices:
            alike = replace(unknown, protocol=group.protocol, properties=tuple(sorted(group.properties or ())))
            disks += [replace(alike, device=device) for device in group.devices[wwid]] if by_name else [alike]
    return tuple(disks) or (unknown,)


@lru_cache(maxsize=4)  # most nodes have the same LUNs
def _obstacles(
    entries: tuple[Entry, ...], passed: frozenset[Entry], luns: tuple[tuple[Candidate, ...], ...]
) -> list[list[tuple[Obstacle, ...]]]:
    """Return for each path of each LUN what keeps it out of its map."""
    return [*map(Choice(dict.fromkeys(entries, ""), passed=passed).obstacles, luns)]
