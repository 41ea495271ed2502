"""Find the running maps that multipathd hides when it reads new files."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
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
            maps, harm = f"some paths of {maps}", "multipathd stops using them"
        remedy = (
            "; remove the line, or if you want this, first run `multipathd reconfigure` there"
            " while all maps have a path"
        )
        if not self.is_local:
            remedy = "; if you want this, first run `multipath -f MAP` there" if self.is_whole else ""
        return f"{self.entry} hides {maps}: {harm}, and that can stop the rollout{remedy}"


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
    old, new = ([entry for text in texts if text for entry in path_choice.of_file(text)] for texts in (before, after))
    own = path_choice.places_in(local)
    running = dict.fromkeys(old, 0) if effective is None else path_choice.of_output(effective)
    places = {entry: BUILT_IN for entry in running if entry.is_built_in} | dict.fromkeys(new, "overrides") | own
    had = [entry for entry in (*running, *old) if entry.is_exception]
    lost = {entry.keyword for entry in had if entry not in places}
    entries = [entry for entry in places if entry.is_exception or entry.keyword in lost or entry not in running]
    needs_property = any(entry.keyword == "property" and entry.is_exception for entry in entries)
    needs_another = "property" in lost or all(entry.keyword != "property" for entry in had)
    if effective is not None and needs_property and needs_another:
        entries.append(NO_PROPERTY)
    keywords = {entry.keyword for entry in entries if not entry.is_exception}
    if not keywords:
        return {}
    # without multipathd, nothing suggests that a local line is new
    passed = frozenset(entry for entry in own if effective is None and entry.keyword not in lost)
    luns = tuple(_disks(wwid, model, paths, by_name="devnode" in keywords) for wwid, model in models.items())
    found: dict[str, Hiding] = {}
    for wwid, obstacles in zip(models, _obstacles(tuple(entries), passed, luns), strict=True):
        hits = [of_disk[0] for of_disk in obstacles if of_disk]
        sure = [hit for hit in hits if hit.is_sure]
        if hits and (entry := (sure or hits)[0].entry):
            what = f"{entry} ({places[entry]})" if entry in places else str(entry)
            if entry in running:
                what += ", which loses an exception,"
            is_local = entry in own and entry not in running
            found[wwid] = Hiding(entry.keyword, what, is_local, bool(sure), len(sure) in (0, len(obstacles)))
    return found


def by_new_wwids(values: Iterable[NewValue]) -> dict[str, Hiding]:
    """Return by WWID the maps whose paths get another one. multipathd fails such paths (update_pathvec_from_dm)."""
    found: dict[str, Hiding] = {}
    for value in values:
        attribute = value.after or _UID_ATTRIBUTE
        if value.keyword == "uid_attribute" and attribute != (value.before or _UID_ATTRIBUTE):
            entry = f"uid_attribute {attribute}, which gives paths another WWID,"
            found |= dict.fromkeys(value.wwids, Hiding(value.keyword, entry, is_sure=value.doubt is None))
    return found


def choice_after(effective: str | None, local: Sequence[tuple[str, str]], after: Iterable[str | None]) -> Choice:
    """Return the blacklist that a LUN meets when it joins the allowlist, which ends its retirement."""
    places = {entry: BUILT_IN for entry in path_choice.of_output(effective or "") if entry.is_built_in}
    places |= {entry: "overrides" for text in after if text for entry in path_choice.of_file(text)}
    return Choice(places | path_choice.places_in(file for file in local if not file[0].endswith(retired.FILE)))


def why_no_map(settings: Choice, disks: Sequence[Candidate]) -> str:
    """Return the lines and users that are sure to keep a LUN from getting a map, empty if there are none."""
    reasons = [
        [
            f"{settings.described(obstacle.entry)} hides it"
            if obstacle.entry
            else f"a mount or another device uses {listed(obstacle.devices)}"
            for obstacle in obstacles
            if obstacle.is_sure and (obstacle.entry or obstacle.devices)
        ]
        # without the blacklist, a user still keeps the map away
        for obstacles in (*settings.obstacles(disks), Choice({}).obstacles(disks)[0])
    ]
    return ", and ".join(dict.fromkeys(chain(*reasons))) if all(reasons[:-1]) else ""


def _disks(wwid: str, model: Model, paths: Sequence[Paths], *, by_name: bool) -> tuple[Candidate, ...]:
    """Return the paths of a map. Unless they are needed `by_name`, one stands for all that are alike."""
    unknown = Candidate(None, wwid, model.vendor, model.product, is_path=True)
    return tuple(
        replace(unknown, device=device, protocol=group.protocol, properties=tuple(sorted(group.properties or ())))
        for group in paths
        if wwid in group.devices
        for device in (group.devices[wwid] if by_name else [None])
    ) or (unknown,)


@lru_cache(maxsize=4)  # most nodes have the same LUNs
def _obstacles(
    entries: tuple[Entry, ...], passed: frozenset[Entry], luns: tuple[tuple[Candidate, ...], ...]
) -> list[list[tuple[Obstacle, ...]]]:
    return [*map(Choice(dict.fromkeys(entries, ""), passed=passed).obstacles, luns)]
