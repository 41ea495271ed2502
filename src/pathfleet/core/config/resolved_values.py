"""Compare the values that multipathd chooses for each map before and after a change."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.config.language.effective import Choice, Resolver, Settings
from pathfleet.core.config.language.keywords import DEFAULTS, KEYWORDS, WITHOUT_EFFECT
from pathfleet.core.maps.maps import Model

#: Every release has these, so even a line of a local file that multipathd has not read yet is sure to count.
_ALWAYS_COMPARED: Final = (
    "no_path_retry",
    "path_grouping_policy",
    "path_selector",
    "failback",
    "prio",
    "path_checker",
)
#: The keywords that decide which paths carry I/O, when a path fails, and when I/O fails.
STEERING_IO: Final = frozenset(
    (
        *_ALWAYS_COMPARED,
        *("prio_args", "detect_prio", "detect_checker", "detect_pgpolicy", "detect_pgpolicy_use_tpg"),
        *("checker_timeout", "features", "hardware_handler", "flush_on_last_del", "queue_without_daemon"),
        *("uid_attribute", "uid_attrs", "skip_kpartx"),
    )
)
#: Names and reservation keys have their own rules.
_NOT_COMPARED: Final = ("alias", "alias_prefix", "user_friendly_names", "reservation_key", *WITHOUT_EFFECT)


class NewValue(Struct, frozen=True):
    """A keyword whose value changes for the maps of `wwids`. None is unset. `section` gives the value `after`.

    `doubt` says why the maps can get another value. Only then can `before` and `after` be equal.
    """

    keyword: str
    before: str | None
    after: str | None
    section: str = "defaults"
    doubt: str | None = None
    wwids: tuple[str, ...] = ()

    def text(self, maps: str, meaning: str = "") -> str:
        """Return the change for these maps as a sentence."""
        sentence = f"{self.keyword} {self.after or 'unset'} instead of {self.before or 'unset'} for {maps}"
        if self.before == self.after:
            sentence = f"{self.keyword} can change for {maps}"
        elif meaning:
            sentence += f": {meaning}"
        return f"{sentence}; {self.doubt}" if self.doubt else sentence


def edited_keywords(old: Settings, new: Settings) -> set[str]:
    """Return the keywords whose settings differ in any section that has values."""
    keys = {key for key, _ in old.items() ^ new.items()}
    return {key[-1] for key in keys if not key[0].startswith("blacklist")}


def compare(now: Settings, then: Settings, models: Mapping[str, Model], edited: Collection[str]) -> list[NewValue]:
    """Return each new value once, with all maps that get it. `models` has the maps by WWID.

    `edited` are the keywords that the change touches. multipathd does not print all others as files spell them.
    """
    keywords = [*_ALWAYS_COMPARED, *sorted({*edited} - {*_ALWAYS_COMPARED, *_NOT_COMPARED})]
    old, new = Resolver(now), Resolver(then)
    wwids_by_value: dict[NewValue, list[str]] = {}
    for wwids in alike(models, now, then):
        wwid = wwids[0]
        for keyword in keywords:
            was = old.choose(wwid, models[wwid], keyword)
            will = new.choose(wwid, models[wwid], keyword)
            if value := _new_value(keyword, was, will, now, then):
                wwids_by_value.setdefault(value, []).extend(wwids)
    return [replace(value, wwids=tuple(wwids)) for value, wwids in wwids_by_value.items()]


def _new_value(keyword: str, was: Choice, will: Choice, now: Settings, then: Settings) -> NewValue | None:
    row = KEYWORDS[DEFAULTS].get(keyword)
    default = row.default if row else None
    value = NewValue(keyword, was.value or default, will.value or default, _section(will.key))
    if _may_uncover_built_in(was, will, then):
        return replace(value, doubt="a built-in device entry may give them another value")
    has_same_rival = now.get(was.rival or ()) == then.get(will.rival or ())
    if value.before == value.after and has_same_rival:
        return None
    rival = will.rival or (was.rival if value.before == value.after else None)
    if rival is None:
        return value
    if rival[0] == "devices":
        return replace(value, doubt="a device entry may apply to them, because their model or revision is unknown")
    return replace(value, doubt="that depends on the protocol of their paths")


def _may_uncover_built_in(was: Choice, will: Choice, then: Settings) -> bool:
    """Return whether a value leaves a device entry. multipathd prints that merged with a built-in one of its name."""
    is_removed = was.key is not None and was.key[0] == "devices" and was.key not in then
    return is_removed and (will.key is None or will.key[0] == "defaults")


def _section(key: tuple[str, ...] | None) -> str:
    if key is None:
        return "defaults"
    if key[0] == "devices":
        return " ".join(("device", *filter(None, key[1:-1])))
    return key[0]


def alike(models: Mapping[str, Model], now: Settings, then: Settings) -> Iterable[list[str]]:
    """Group the WWIDs whose maps get the same values. Resolving each map would take most of a preview's time."""
    own_now, own_then = _own_settings(now), _own_settings(then)
    groups: dict[object, list[str]] = {}
    for wwid, model in models.items():
        groups.setdefault((model, own_now.get(wwid), own_then.get(wwid)), []).append(wwid)
    return groups.values()


def _own_settings(settings: Settings) -> dict[str, frozenset[tuple[str, str]]]:
    """Return by WWID the keywords and values of its `multipath` entry, except for its name."""
    entries: dict[str, set[tuple[str, str]]] = {}
    for key, value in settings.items():
        if key[0] == "multipaths" and key[-1] != "alias":
            entries.setdefault(key[1], set()).add((key[-1], value))
    return {wwid: frozenset(entry) for wwid, entry in entries.items()}
