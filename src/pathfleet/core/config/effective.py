"""The settings in a multipath.conf text as flat keys, so that files and effective values compare."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from functools import lru_cache

from pathfleet.core.config import reading
from pathfleet.core.config.keywords import ALIASES, IDENTITY, REPEATABLE, Place, canonical
from pathfleet.core.config.syntax import Section, Tree

#: The value of an entry in a list, such as the blacklist.
LISTED = "listed"

#: Settings as `settings` returns them.
Settings = Mapping[tuple[str, ...], str]


def settings(tree: Tree) -> dict[tuple[str, ...], str]:
    """Return all settings as multipathd merges them: the last value wins.

    ("defaults", "polling_interval") -> "5"; ("devices", VENDOR, PRODUCT, REVISION, "prio") -> "alua";
    ("multipaths", WWID, "alias") -> …; ("overrides", "protocol", TYPE, "dev_loss_tmo") -> …;
    ("blacklist", "wwid", PATTERN) -> LISTED; ("blacklist", "device", VENDOR, PRODUCT) -> LISTED.
    A missing identity is "". Like multipathd, it ignores sections without any identity. Values have the spelling that
    multipathd prints.
    """
    return {key: value for section in tree.sections for key, value in _settings(section, (), ())}


def merged(texts: Iterable[str | None]) -> dict[tuple[str, ...], str]:
    """Return the settings of several files in the order in which multipathd reads them."""
    return {key: value for text in texts if text for key, value in of_file(text).items()}


@lru_cache(maxsize=8)
def of_text(text: str) -> Settings:
    """Return the settings in the output of `show config`."""
    return settings(reading.of_output(text))


@lru_cache(maxsize=8)
def of_file(text: str) -> Settings:
    """Return the settings of one file. Many nodes have the same files, so each is parsed once."""
    return settings(reading.of_file(text))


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
