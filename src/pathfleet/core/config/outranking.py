"""Find the LUNs on which a setting of the cluster has no effect, and the change that has one."""

from __future__ import annotations

import shlex
from collections.abc import Collection, Iterable, Iterator
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.config.language.effective import Resolver, Settings, applies
from pathfleet.core.config.language.keywords import DEFAULTS, places_of
from pathfleet.core.config.node_setup import MappedLun
from pathfleet.core.config.properties import BY_NAME
from pathfleet.core.config.rollout.map_changes import some

#: `names` and `reservations` compare these.
_ELSEWHERE: Final = ("alias", "alias_prefix", "user_friendly_names", "reservation_key")
#: The switch with which multipathd detects a value instead of reading it, and the value for ALUA (propsel.c).
_DETECTED: Final = {
    "prio": ("detect_prio", "alua"),
    "path_checker": ("detect_checker", "tur"),
    "path_grouping_policy": ("detect_pgpolicy", "group_by_prio"),
}


class Outranked(Struct, frozen=True, rename="kebab"):
    """A configured value, `wanted`, that the maps in `luns` do not use. They use `effective`, which comes from `by`.

    Without `is-sure`, that depends on something that pathfleet does not know. `is-total`: no map of the node uses the
    setting. `command` makes it effective, and is null if you must edit `by`.
    """

    keyword: str
    wanted: str
    effective: str
    by: str
    luns: tuple[str, ...] = ()
    command: str | None = None
    is_sure: bool = True
    is_total: bool = False

    def __str__(self) -> str:
        verb = "has" if self.is_sure else "may have"
        step = f"to apply it there, run `{self.command}`" if self.command else "remove the setting there to apply it"
        return f"{self.keyword} {self.wanted} {verb} no effect on {some(self.luns)}: {self.reason}; {step}"

    @property
    def reason(self) -> str:
        """The setting that wins, in words."""
        return f"{self.by} gives {self.effective}"


class Layers(Struct, frozen=True):
    """The settings of a node: all that multipathd has, those of the cluster, and those that it reads after these."""

    effective: Settings
    cluster: Settings
    later: Settings = {}


def of_change(layers: Layers, before: Settings, luns: Collection[MappedLun]) -> Iterator[Outranked]:
    """Yield what outranks the settings that the cluster did not have `before`."""
    changed = [key for key, value in layers.cluster.items() if before.get(key) != value]
    return _outranked(layers, changed, luns, is_change=True)


def of_node(layers: Layers, luns: Collection[MappedLun]) -> Iterator[Outranked]:
    """Yield the built-in and local `device` entries that outrank the cluster. `drift` compares all other sections."""
    return _outranked(layers, layers.cluster, luns, is_change=False)


def _outranked(
    layers: Layers, keys: Iterable[tuple[str, ...]], luns: Collection[MappedLun], *, is_change: bool
) -> Iterator[Outranked]:
    """Yield each cause that outranks one of these settings of the cluster, with the maps that it affects."""
    resolver = Resolver(layers.effective)
    by_wwid = {lun.wwid: lun for lun in luns}
    for key in keys:
        if key[-1] in _ELSEWHERE or places_of(key[-1]) == (DEFAULTS,):
            continue
        near = filter(None, [by_wwid.get(key[1])]) if key[0] == "multipaths" else luns
        meant = [lun for lun in near if applies(key, lun.wwid, lun.model)]
        names: dict[Outranked, list[str]] = {}
        for lun in meant:
            if cause := _cause(layers, resolver, key, lun, is_change=is_change):
                names.setdefault(cause, []).append(lun.name)
        is_total = sum(len(maps) for cause, maps in names.items() if cause.is_sure) == len(meant)
        yield from (replace(cause, luns=tuple(sorted(maps)), is_total=is_total) for cause, maps in names.items())


def _cause(
    layers: Layers, resolver: Resolver, key: tuple[str, ...], lun: MappedLun, *, is_change: bool
) -> Outranked | None:
    """Return what outranks a setting of the cluster on one LUN, None if nothing does."""
    keyword = key[-1]
    wanted = layers.cluster[key]
    choice = resolver.choose(lun.wwid, lun.model, keyword)
    if choice.key is None or choice.key[-1] != keyword:
        return None  # multipathd does not support it, or has not read it
    winner = choice.key if choice.value != wanted else choice.rival
    if winner is None:
        return by_detection(resolver, lun, keyword, wanted) if is_change else None
    if not is_change and (winner[0] != "devices" or winner in layers.cluster):
        return None  # only built-in and local device entries count, see `of_node`
    command = _command(key, winner, layers)
    return Outranked(keyword, wanted, layers.effective[winner], _source(winner, layers), (), command, choice.is_sure)


def by_detection(resolver: Resolver, lun: MappedLun, keyword: str, wanted: str) -> Outranked | None:
    """Return the detection that outranks every section if the array has ALUA."""
    switch, value = _DETECTED.get(keyword, ("", wanted))
    choice = resolver.choose(lun.wwid, lun.model, switch)
    if value == wanted or choice.value != "yes":
        return None
    command = set_command(switch, "no", in_overrides=choice.key != ("defaults", switch))
    return Outranked(keyword, wanted, value, f"with ALUA, {switch}", command=command, is_sure=False)


def _source(key: tuple[str, ...], layers: Layers) -> str:
    is_ours = key in layers.cluster and key not in layers.later
    if key[0] == "devices":
        entry = " ".join(f'"{part}"' for part in key[1:-1] if part)
        return (
            f"the device entry {entry} "
            f"({'in the custom configuration' if is_ours else 'built in, or in a local file'})"
        )
    return (
        f"the section `{key[1] if key[1] == 'protocol' else key[0]}` of {'the cluster' if is_ours else 'a local file'}"
    )


def _command(key: tuple[str, ...], winner: tuple[str, ...], layers: Layers) -> str | None:
    """Return the command that gives the value of a default to the LUNs of the setting that outranks it."""
    keyword, value = key[-1], layers.cluster[key]
    row = BY_NAME.get(keyword.replace("_", "-"))
    if row is None or key[0] != "defaults" or winner[:2] == ("overrides", "protocol"):
        return None
    if winner[0] == "multipaths":
        is_property = winner in layers.cluster and winner not in layers.later
        return (
            shlex.join(("pathfleet", "config", "lun", "set", winner[1], f"{row.name}={value}"))
            if is_property
            else None
        )
    return None if ("overrides", keyword) in layers.later else set_command(keyword, value, in_overrides=True)


def set_command(keyword: str, value: str, *, in_overrides: bool) -> str:
    """Return the command that sets a keyword for all LUNs."""
    words = "pathfleet", "config", "set", *(["--overrides"] if in_overrides else [])
    return shlex.join((*words, f"{keyword.replace('_', '-')}={value}"))
