"""The settings that a LUN runs with on a node, and the section and file that give each."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final, Literal

from msgspec import Struct

from pathfleet.core.config import proxmox
from pathfleet.core.config.language import effective
from pathfleet.core.config.language.effective import Resolver, Settings
from pathfleet.core.config.node_setup import MappedLun, Seen
from pathfleet.core.config.outranking import by_detection
from pathfleet.core.maps.timers import Stall
from pathfleet.core.text.typed_names import in_order

_Key = tuple[str, ...]
_Origin = Literal["cluster", "local", "built-in", "unknown"]
#: These decide whether a LUN gets a map, and its name.
_NOT_OF_IO: Final = frozenset(("alias", "alias_prefix", "user_friendly_names", "find_multipaths", "reservation_key"))


class LunSetting(Struct, frozen=True):
    """The value that multipathd chooses for a keyword, null if nothing sets it.

    `source` names the section and the file in words. `remarks` name other values that the LUN has or may have.
    """

    keyword: str
    value: str | None
    origin: _Origin
    source: str
    remarks: tuple[str, ...] = ()


class SettingsOnNodes(Struct, frozen=True):
    """The settings of a LUN on `nodes`, and its times of failover and queueing. An NVMe namespace has only those."""

    nodes: list[str]
    settings: tuple[LunSetting, ...]
    stall: Stall


class LunSettings(Struct, frozen=True):
    """A LUN with one group for all nodes that have the same settings, the largest first.

    `unknown` has by node why its settings are unknown. `unasked` counts the nodes that a large cluster leaves out.
    """

    wwid: str
    label: str
    groups: list[SettingsOnNodes]
    unknown: dict[str, str]
    unasked: int = 0


class _File(Struct, frozen=True):
    origin: _Origin
    name: str
    text: str = ""


_BUILT_IN: Final = _File("built-in", "built in")
_UNKNOWN: Final = _File("unknown", "file unknown")


def settings_of(lun: MappedLun, config: str, seen: Seen | None, timers: Mapping[str, str]) -> tuple[LunSetting, ...]:
    """Return the failover settings of a LUN, then the others that a file sets for it.

    `config` is the reply to `show config local`. `seen` is None if the files are unknown. `timers` are those that run.
    """
    files = _files(seen) if seen else []
    texts = [file.text for file in files]
    loaded = effective.of_node(config, texts)
    resolver = Resolver(loaded)
    written = {key[-1] for key in effective.merged(texts) if effective.applies(key, lun.wwid, lun.model) is not False}
    settings = []
    for keyword in (*effective.KEYWORDS, *sorted(written - {*effective.KEYWORDS} - _NOT_OF_IO)):
        choice = resolver.choose(lun.wwid, lun.model, keyword)
        remarks = []
        if timers.get(keyword) not in (None, choice.value):
            remarks.append(f"runs with {timers[keyword]}")
        if choice.rival:
            remarks.append(f"{loaded[choice.rival]} where {_section(choice.rival)} matches")
        if detected := by_detection(resolver, lun, keyword, choice.value or ""):
            remarks.append(f"{detected.effective} if multipathd detects ALUA")
        if choice.key is None:
            settings.append(LunSetting(keyword, None, "built-in", "not set", tuple(remarks)))
            continue
        file = _file_with(choice.key, loaded, files) if seen else _UNKNOWN
        source = f"{_section(choice.key)}, {file.name}"
        settings.append(LunSetting(keyword, choice.value, file.origin, source, tuple(remarks)))
    return tuple(settings)


def grouped(by_node: Mapping[str, SettingsOnNodes]) -> list[SettingsOnNodes]:
    """Return one group for all nodes with equal settings and times, the largest first."""
    groups: list[SettingsOnNodes] = []
    for node in in_order(by_node):
        own = by_node[node]
        for group in groups:
            if (group.settings, group.stall) == (own.settings, own.stall):
                group.nodes.append(node)
                break
        else:
            groups.append(SettingsOnNodes([node], own.settings, own.stall))
    return sorted(groups, key=lambda group: -len(group.nodes))


def _files(seen: Seen) -> list[_File]:
    """Return the files in the order in which multipathd reads them."""
    local = [_other_file(path, text) for path, text in seen.files]
    drop_ins = seen.ours.baseline, seen.ours.overrides
    ours = [_File("cluster", "cluster configuration", text) for text in drop_ins if text]
    return [*local[: len(seen.earlier)], *ours, *local[len(seen.earlier) :]]


def _other_file(path: str, text: str) -> _File:
    name = path.rpartition("/")[2]
    if name in proxmox.DROP_INS:
        return _File("cluster", "Proxmox VE", text)
    return _File("local", f"local {name}" if "/" in path else path, text)


def _file_with(key: _Key, loaded: Settings, files: list[_File]) -> _File:
    """Return the file that gives a setting. It is unknown if a file has changed since multipathd read it."""
    for file in reversed(files):
        value = effective.of_file(file.text).get(key)
        if value is not None:
            return file if value == loaded[key] else _UNKNOWN
    return _BUILT_IN if key[0] in ("defaults", "devices") else _UNKNOWN


def _section(key: _Key) -> str:
    if key[0] == "devices":
        return "device " + " ".join(f'"{pattern}"' for pattern in key[1:-1] if pattern)
    if key[:2] == ("overrides", "protocol"):
        return f"protocol {key[2]}"
    return key[0]
