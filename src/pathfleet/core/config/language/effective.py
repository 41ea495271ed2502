"""The settings in multipath.conf texts as flat keys, and the value that multipathd chooses from them for a LUN."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from functools import lru_cache
from typing import Final

from msgspec import Struct

from pathfleet.core.config.language import reading
from pathfleet.core.config.language.ere import why_refused
from pathfleet.core.config.language.keywords import (
    ALIASES,
    DEVICE,
    IDENTITY,
    LUN,
    REPEATABLE,
    Place,
    canonical,
    places_of,
)
from pathfleet.core.config.language.pattern_search import Searcher
from pathfleet.core.config.language.syntax import Section, Tree
from pathfleet.core.maps.health import usable
from pathfleet.core.maps.maps import Map, Model, model_of

#: The value of an entry in a list, such as the blacklist.
LISTED = "listed"

#: Settings as `settings` returns them.
Settings = Mapping[tuple[str, ...], str]

#: The settings of a map that decide about failover, for the comparison of nodes.
KEYWORDS: Final = (
    *("no_path_retry", "failback", "path_grouping_policy", "path_selector", "path_checker", "prio"),
    *("polling_interval", "fast_io_fail_tmo", "dev_loss_tmo"),
)


class Choice(Struct, frozen=True):
    """The value of a keyword for a LUN, and the key of the setting that gives it. Both are None if nothing sets it.

    `rival` is a setting with another value that may win. That depends on an unknown part of the model, or on the
    protocol of a path.
    """

    value: str | None = None
    key: tuple[str, ...] | None = None
    rival: tuple[str, ...] | None = None

    @property
    def is_sure(self) -> bool:
        """Whether the LUN certainly has the value."""
        return self.rival is None


def settings(tree: Tree) -> dict[tuple[str, ...], str]:
    """Return all settings as multipathd merges them: the last value wins.

    ("defaults", "polling_interval") -> "5"; ("devices", VENDOR, PRODUCT, REVISION, "prio") -> "alua";
    ("multipaths", WWID, "alias") -> …; ("overrides", "protocol", TYPE, "dev_loss_tmo") -> …;
    ("blacklist", "wwid", PATTERN) -> LISTED; ("blacklist", "device", VENDOR, PRODUCT) -> LISTED.
    A missing identity is "". Like multipathd, it ignores sections without any identity. Values have the spelling that
    multipathd prints.
    """
    return _in_order_of_reading(pair for section in tree.sections for pair in _settings(section, (), ()))


def merged(texts: Iterable[str | None]) -> dict[tuple[str, ...], str]:
    """Return the settings of several files in the order in which multipathd reads them."""
    return layered(*(of_file(text) for text in texts if text))


def accepted(texts: Iterable[str | None], running: Settings) -> Settings:
    """Return the settings of files without those that multipathd ignores, because their section lacks the keyword.

    What it shows in `running` counts anyway, since its release may be newer than our table.
    """
    return {key: value for key, value in merged(texts).items() if key in running or _is_in_place(key)}


def _is_in_place(key: tuple[str, ...]) -> bool:
    place = {"devices": DEVICE, "multipaths": LUN}.get(key[0], key[:1])
    return place in REPEATABLE or place in places_of(key[-1])


def layered(*layers: Settings) -> dict[tuple[str, ...], str]:
    """Return the settings that multipathd has after it has read each layer."""
    return _in_order_of_reading(pair for layer in layers for pair in layer.items())


def _in_order_of_reading(pairs: Iterable[tuple[tuple[str, ...], str]]) -> dict[tuple[str, ...], str]:
    """Merge a repeated `device` entry at its last position, as factorize_hwtable in libmultipath/config.c does."""
    found: dict[tuple[str, ...], str] = {}
    devices: dict[tuple[str, ...], dict[tuple[str, ...], str]] = {}
    for key, value in pairs:
        if key[0] == "devices":
            devices[key[:-1]] = devices.pop(key[:-1], {})
            devices[key[:-1]][key] = value
        else:
            found[key] = value
    return found | {key: value for entry in devices.values() for key, value in entry.items()}


def of_node(config: str, files: Iterable[str | None] = ()) -> Settings:
    """Return the settings in the reply to `show config local`, with the `device` entries of `files` in their order.

    The reply lists entries in the order of the disks that use them (get_used_hwes), which hides their precedence.
    """
    shown = of_text(config)
    return layered(shown, {key: shown[key] for key in merged(files) if key[0] == "devices" and key in shown})


@lru_cache(maxsize=8)
def of_text(text: str) -> Settings:
    """Return the settings in the output of `show config`."""
    return settings(reading.of_output(text))


@lru_cache(maxsize=8)
def of_file(text: str) -> Settings:
    """Return the settings of one file. Many nodes have the same files, so each is parsed once."""
    return settings(reading.of_file(text))


class Resolver:
    """Chooses values as libmultipath/propsel.c does: multipaths, overrides, devices from the last one, defaults.

    Every matching `device` entry counts, for the keywords that it has. The replies to `show config` include the
    built-in ones. multipathd can also detect `prio`, `path_checker` and `path_grouping_policy`; that is not here.
    """

    def __init__(self, found: Settings) -> None:
        self._found = found
        self._narrow = defaultdict[tuple[str, str], list[tuple[str, ...]]](list)
        for key in reversed([*found]):
            if key[0] == "devices" or key[:2] == ("overrides", "protocol"):
                self._narrow[key[0], key[-1]].append(key)
        self._shared: dict[tuple[Model, str], Choice] = {}

    def choose(self, wwid: str, model: Model, keyword: str) -> Choice:
        """Return the value of a keyword for a LUN. The feature `queue_if_no_path` counts as `no_path_retry queue`."""
        own = "multipaths", wwid, keyword
        if own in self._found:
            return Choice(self._found[own], own)
        if (model, keyword) not in self._shared:
            self._shared[model, keyword] = self._for_model(model, keyword)
        choice = self._shared[model, keyword]
        if choice.value is None and keyword == "no_path_retry":
            features = self.choose(wwid, model, "features")
            if "queue_if_no_path" in (features.value or "").split():
                return Choice("queue", features.key, choice.rival or features.rival)
        return choice

    def _for_model(self, model: Model, keyword: str) -> Choice:
        keys = *self._narrow["overrides", keyword], ("overrides", keyword), *self._narrow["devices", keyword]
        possible, chosen = [], None
        for key in (*keys, ("defaults", keyword)):
            if key in self._found and (is_for := applies(key, "", model)) is not False:
                if is_for:
                    chosen = key
                    break
                possible.append(key)
        value = self._found[chosen] if chosen else None
        return Choice(value, chosen, next((key for key in possible if self._found[key] != value), None))


def applies(key: tuple[str, ...], wwid: str, model: Model) -> bool | None:
    """Return whether the section of a setting is for a LUN, None if that is unknown."""
    match key:
        case ("devices", vendor, product, revision, _) if vendor and product:  # multipathd drops other entries
            found = (
                _matches(vendor, model.vendor),
                _matches(product, model.product),
                _matches(revision, model.revision),
            )
            return False if False in found else None if None in found else True
        case ("overrides", "protocol", _, _):
            return None
        case ("multipaths", own, _):
            return own == wwid
        case _:
            return len(key) == 2 and key[0] in ("defaults", "overrides")


@lru_cache(maxsize=4096)
def _matches(pattern: str, text: str | None) -> bool | None:
    if pattern in ("", ".*"):
        return True
    if why_refused(pattern) is not None:
        return False
    searcher = Searcher(pattern)
    return searcher.finds(text[:64]) if text is not None and searcher.sure else None


def of_maps(
    maps: Iterable[Map], config: str, shown: Mapping[str, Mapping[str, str]] = {}, files: Iterable[str] = ()
) -> tuple[tuple[dict[str, str], tuple[str, ...]], ...]:
    """Return settings with their WWIDs. `config` is the reply to `show config`, and `shown` has further ones by WWID.

    A map without a usable path has none, because multipathd changes them then. Values that are not sure are left out.
    `files` are as for `of_node`.
    """
    found = of_node(config, files)
    resolver, keywords = Resolver(found), KEYWORDS if any(key[-1] in KEYWORDS for key in found) else ()
    alike = defaultdict[tuple[tuple[str, str], ...], list[str]](list)
    for map_ in maps:
        if map_.dm_st == "suspend":  # the kernel turns queueing off meanwhile (dm-mpath.c, multipath_presuspend)
            continue
        if any(usable(path) for group in map_.path_groups for path in group.paths):
            own = {"queue_if_no_path": "on" if "queue_if_no_path" in map_.features else "off"}
            if keywords:
                model = model_of(map_)
                chosen = ((keyword, resolver.choose(map_.uuid, model, keyword)) for keyword in keywords)
                own |= {keyword: choice.value or "unset" for keyword, choice in chosen if choice.is_sure}
            alike[(*own.items(), *shown.get(map_.uuid, {}).items())].append(map_.uuid)
    return tuple((dict(values), tuple(wwids)) for values, wwids in alike.items())


def outranked(key: tuple[str, ...], wanted: Settings) -> tuple[str, str] | None:
    """Return section and value of the configured setting that a setting in another section outranks, None for none.

    The order of multipathd is multipaths, overrides, devices, defaults (multipath.conf(5)).
    """
    keyword = key[-1]
    in_overrides, in_defaults = wanted.get(("overrides", keyword)), wanted.get(("defaults", keyword))
    if key[0] == "multipaths" and in_overrides is not None:
        return "overrides", in_overrides
    if key[0] not in ("multipaths", "overrides", "devices") or in_overrides is not None or in_defaults is None:
        return None
    return "defaults", in_defaults


def _settings(section: Section, around: Place, key: tuple[str, ...]) -> Iterator[tuple[tuple[str, ...], str]]:
    place = (*around, section.name)
    identity = tuple(section.value(keyword) or "" for keyword in IDENTITY.get(place, ()))
    named = () if place in (("devices", "device"), ("multipaths", "multipath")) else (section.name,)
    key = (*key, *named, *identity)
    if identity and not any(identity):
        return
    if identity and place[:-1] in REPEATABLE:
        yield key, LISTED
        return
    for entry in section.entries:
        if isinstance(entry, Section):
            yield from _settings(entry, place, key)
        elif place in REPEATABLE:
            yield (*key, entry.keyword, entry.value), LISTED
        elif entry.keyword not in IDENTITY.get(place, ()):
            yield (*key, ALIASES.get(entry.keyword, entry.keyword)), canonical(place, entry.keyword, entry.value)


def polling_interval_in(text: str) -> int | None:
    """Return the `polling_interval` in the reply to `show config`."""
    value = of_text(text).get(("defaults", "polling_interval"), "")
    return int(value) if value.isdecimal() else None
