"""Compare the effective values of multipathd with the cluster configuration.

The effective values are the output of `show config local`: all defaults, the overrides, the sections of LUNs with a
map, and the devices that match a disk. Some releases do not print unset values. The local `overrides` and `multipaths`
of a node outrank the defaults of the cluster, even if multipathd has read all drop-ins.
"""

from __future__ import annotations

from collections.abc import Collection
from functools import lru_cache

from msgspec import Struct

from pathfleet.core.config import outranking
from pathfleet.core.config.language import reading
from pathfleet.core.config.language.effective import LISTED, Settings, merged, of_node, of_text, outranked
from pathfleet.core.config.node_setup import DropIns, Effective
from pathfleet.core.config.outranking import Layers, Outranked
from pathfleet.core.config.reservations import HIDDEN

#: Releases before 0.9.9 do not print the effective values of these.
_PRINTED_WRONG = frozenset(("force_sync", "retrigger_tries"))
#: A reconfigure can keep their old values (reconfigure_check in multipathd/main.c).
NEED_RESTART = ("marginal_pathgroups", "uid_attrs")


def needs_restart(keyword: str, running: str | None, wanted: str | None) -> bool:
    """Return whether multipathd takes a value only when it starts."""
    if keyword == "marginal_pathgroups":
        return (running == "fpin") != (wanted == "fpin")
    return keyword == "uid_attrs" and (running or "").split() != (wanted or "").split()


class Difference(Struct, frozen=True, rename="kebab"):
    """A keyword whose effective value differs from the configured one, `wanted`. Both have multipathd's spelling.

    `section` is `defaults`, `overrides`, `protocol TYPE`, `multipath WWID`, or a list such as `blacklist`. `effective`
    is None if multipathd prints no value.
    """

    section: str
    keyword: str
    wanted: str
    effective: str | None

    @property
    def listed(self) -> bool:
        """Whether it is an entry of a list. multipathd prints all entries."""
        return self.section.startswith("blacklist")

    @property
    def proven(self) -> bool:
        """Whether the effective value certainly differs. One that multipathd does not print may be right."""
        return self.effective is not None or self.listed

    @property
    def needs_restart(self) -> bool:
        """Whether a reconfigure cannot apply the value."""
        return needs_restart(self.keyword, self.effective, self.wanted)

    def __str__(self) -> str:
        return f"{self.section} {self.keyword} is {self.effective or 'absent'} instead of {self.wanted}"


def differences(drop_ins: DropIns, effective: str) -> list[Difference]:
    """Return the differences between the drop-ins and the effective values.

    Ignores LUNs without a map, and `devices`, for which there is `by_devices`.
    """
    wanted = _as_printed(_wanted(drop_ins), effective)
    there = of_text(effective)
    return _not_taken(wanted, there, _maps(effective)) + _outranking(wanted, there)


def by_devices(drop_ins: DropIns, effective: Effective) -> list[Outranked] | None:
    """Return the settings that a built-in or local `device` entry outranks, None if that is unknown."""
    layers = Layers(of_node(effective.text, (drop_ins.baseline, drop_ins.overrides)), _wanted(drop_ins))
    if effective.luns is not None:
        return [*outranking.of_node(layers, effective.luns)]
    entries = (key for key in layers.effective if key[0] == "devices" and key not in layers.cluster)
    rivals = ((layers.effective[key], outranked(key, layers.cluster)) for key in entries)
    return None if any(below and below[1] != value for value, below in rivals) else []


def not_taken(drop_ins: DropIns, effective: str) -> list[Difference]:
    """Return the settings that multipathd has not taken from the drop-ins: the same section has another value."""
    return _not_taken(_as_printed(_wanted(drop_ins), effective), of_text(effective), _maps(effective))


def _not_taken(wanted: Settings, there: Settings, maps: Collection[str]) -> list[Difference]:
    return [
        _difference(key, value, there.get(key))
        for key, value in wanted.items()
        if there.get(key) not in (value, HIDDEN) and _comparable(key, maps)
    ]


def _wanted(drop_ins: DropIns) -> Settings:
    return merged((drop_ins.without_default.baseline, drop_ins.overrides, drop_ins.names))


def _as_printed(wanted: Settings, effective: str) -> Settings:
    """Return the settings as this build prints them. One that lacks `never` prints `no`, which means the same."""
    key = "defaults", "flush_on_last_del"
    if wanted.get(key) == "never" and 'flush_on_last_del "no"' in effective.partition("}")[0]:
        return {**wanted, key: "unused"}
    return wanted


def _outranking(wanted: Settings, there: Settings) -> list[Difference]:
    """Return the local settings that outrank the cluster configuration, except for those in `devices`."""
    found = []
    for key, value in there.items():
        below = None if key in wanted or key[0] == "devices" or value == HIDDEN else outranked(key, wanted)
        if below is not None and below[1] != value:
            found.append(_difference(key, below[1], value))
    return found


def _comparable(key: tuple[str, ...], maps: Collection[str]) -> bool:
    if key[0] == "devices" or key[-1] in _PRINTED_WRONG:
        return False
    return key[0] != "multipaths" or key[1] in maps


@lru_cache(maxsize=8)
def _maps(effective: str) -> frozenset[str]:
    """Return the WWIDs of all maps: multipathd prints a section for each."""
    sections = (section for section in reading.of_output(effective).sections if section.name == "multipaths")
    return frozenset(multipath.value("wwid") or "" for section in sections for multipath in section.sections)


def _difference(key: tuple[str, ...], wanted: str, effective: str | None) -> Difference:
    match key:
        case (section, "device", vendor, product) if wanted == LISTED:
            return Difference(section, "device", f"vendor={vendor} product={product}", None)
        case (section, keyword, entry) if wanted == LISTED:
            return Difference(section, keyword, entry, None)
        case ("multipaths", wwid, keyword):
            return Difference(f"multipath {wwid}", keyword, wanted, effective)
        case (_, "protocol", kind, keyword):
            return Difference(f"protocol {kind}", keyword, wanted, effective)
        case _:
            return Difference(key[0], key[-1], wanted, effective)
