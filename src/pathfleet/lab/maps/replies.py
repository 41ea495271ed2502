"""The reply to `show maps json`, byte for byte as real daemons print it (recordings in tests/data/vm).

Three blanks indent each level, and strings are never escaped.
"""

from __future__ import annotations

import json
from collections.abc import Iterator

from pathfleet.lab.host.connections import initiator_name
from pathfleet.lab.host.devices import Map, Path, group_priority
from pathfleet.lab.maps.daemon import Daemon

_PROGRESS_LENGTH = 10
_HEAD = b'{\n   "major_version": 0,\n   "minor_version": 1,\n   '


class Replies:
    """The maps of one daemon as text. A map is rendered again only after it changed."""

    def __init__(self, daemon: Daemon) -> None:
        self._daemon = daemon
        self._connected: list[bool] = []

    def maps_json(self) -> list[bytes]:
        """Return the reply to `show maps json` in pieces, which saves a copy of all maps."""
        self._follow_connections()
        maps = self._daemon.maps
        if not maps:
            return [_HEAD, b'"maps": []\n}\n']
        pieces = [_HEAD, b'"maps": [{\n']
        for map_ in maps:
            pieces += (self._json(map_), b"\n   },{\n")
        pieces[-1] = b"\n   }]\n}\n"
        return pieces

    def map_json(self, map_: Map) -> list[bytes]:
        """Return the reply to `show map X json`."""
        self._follow_connections()
        return [_HEAD, b'"map": {\n', self._json(map_), b"\n   }\n}\n"]

    def topology(self) -> Iterator[str]:
        """Yield the lines of the reply to `show topology`. Its columns are not aligned."""
        for map_ in self._daemon.maps:
            fields = json.loads(f"{{{self._map_text(map_)}}}", strict=False)
            name = map_.name if map_.name == map_.wwid else f"{map_.name} ({map_.wwid})"
            yield f"{name} dm-{map_.minor} {fields['vend']},{fields['prod']}\n"
            size = f"{map_.size / 2**30:.1f}G"
            yield f"size={size} features='{fields['features']}' hwhandler='{fields['hwhandler']}' wp=rw\n"
            for paths, group in zip(map_.groups, fields["path_groups"], strict=False):
                branch, stem = ("`", " ") if paths is map_.groups[-1] else ("|", "|")
                yield f"{branch}-+- policy='{group['selector']}' prio={group['pri']} status={group['dm_st']}\n"
                for path, row in zip(paths, group["paths"], strict=True):
                    states = f"{row['dm_st']} {row['chk_st']} {row['dev_st']}"
                    twig = "`" if path is paths[-1] else "|"
                    yield f"{stem} {twig}- {path.hctl} {path.name} {path.dev_t} {states}\n"

    def _follow_connections(self) -> None:
        """Discard the texts of maps with failed paths, whose device states change with their connections."""
        kernel = self._daemon.kernel
        connected = [nexus.connected for nexus in kernel.fabric.nexuses[kernel.host]]
        if connected == self._connected:
            return
        self._connected = connected
        for map_ in self._daemon.maps:
            if not all(path.usable for path in map_.paths):
                map_.rendered = None

    def _device_state(self, path: Path) -> str:
        is_lost = path.check == "faulty" and not path.nexus.connected
        return "offline" if path.offline or (is_lost and self._daemon.dialect.shows_lost_as_offline) else "running"

    def _json(self, map_: Map) -> bytes:
        if map_.rendered is not None:
            return map_.rendered
        text = self._map_text(map_).encode(errors="surrogateescape")
        if map_.retry_since is None:  # a running countdown changes the text
            map_.rendered = text
        return text

    def _map_text(self, map_: Map) -> str:
        groups = map_.groups if map_.watched else []
        vendor, product, revision = _inquiry(groups[0][0]) if groups else ("##", "##", "##")
        nexus = map_.groups[0][0].nexus if map_.groups else None
        handler = "1 alua" if nexus and nexus.array.alua and nexus.transport != "nvme-tcp" else "0"
        # a suspended map loses its queueing until it is resumed
        features = "1 queue_if_no_path" if map_.queue and not map_.suspended else "0"
        return (
            f'      "name" : "{map_.name}",\n      "uuid" : "{map_.wwid}",\n      "sysfs" : "dm-{map_.minor}",\n'
            f'      "failback" : "{self._failback(map_)}",\n      "queueing" : "{self._daemon.queueing.word(map_)}",\n'
            f'      "paths" : {map_.usable if map_.watched else 0},\n      "write_prot" : "rw",\n'
            f'      "dm_st" : "{"suspend" if map_.suspended else "active"}",\n      "features" : "{features}",\n'
            f'      "hwhandler" : "{handler}",\n      "action" : "",\n'
            f'      "path_faults" : {map_.path_faults},\n'
            f'      "vend" : "{vendor}",\n      "prod" : "{product}",\n      "rev" : "{revision}",\n'
            f'      "switch_grp" : {map_.switches},\n      "map_loads" : {map_.loads},\n'
            f'      "total_q_time" : {self._daemon.queueing.waited_seconds(map_)},\n'
            f'      "q_timeouts" : {map_.q_timeouts},\n      "path_groups": '
            + ("[{\n" + "\n      },{\n".join(self._group_texts(map_, groups)) + "\n      }]" if groups else "[]")
        )

    def _group_texts(self, map_: Map, groups: list[list[Path]]) -> Iterator[str]:
        selector = self._daemon.configuration.of(map_.wwid, "path_selector") or "service-time 0"
        for number, group in enumerate(groups):
            paths = "\n         },{\n".join([self._path_text(path) for path in group])
            yield (
                f'         "selector" : "{selector}",\n         "pri" : {group_priority(group)},\n'
                f'         "dm_st" : "{"active" if number == map_.current else "enabled"}",\n'
                f'         "marginal_st" : "{_marginal(all(path.marginal for path in group))}",\n'
                f'         "group" : {number + 1},\n         "paths": [{{\n{paths}\n         }}]'
            )

    def _path_text(self, path: Path) -> str:
        host_wwnn, target_wwnn, host_wwpn, target_wwpn, adapter = _addresses(path)
        number = f'            "lun_hex" : "{_lun_address(path)}",\n' if self._daemon.dialect.has_lun_hex else ""
        return (
            f'            "dev" : "{path.name}",\n            "dev_t" : "{path.dev_t}",\n'
            f'            "dm_st" : "{"active" if path.active else "failed"}",\n'
            f'            "dev_st" : "{self._device_state(path)}",\n'
            f'            "chk_st" : "{path.check}",\n            "checker" : "{self._daemon.checker.name(path)}",\n'
            f'            "pri" : {path.pri},\n            "host_wwnn" : "{host_wwnn}",\n'
            f'            "target_wwnn" : "{target_wwnn}",\n            "host_wwpn" : "{host_wwpn}",\n'
            f'            "target_wwpn" : "{target_wwpn}",\n            "host_adapter" : "{adapter}",\n'
            f'{number}            "marginal_st" : "{_marginal(path.marginal)}"'
        )

    def _failback(self, map_: Map) -> str:
        names = self._daemon.dialect.names_manual_failback
        setting = self._daemon.configuration.of(map_.wwid, "failback") or "manual"
        if not map_.watched:
            return "undef" if names else "-"
        if setting == "manual":
            return "manual" if names else "-"
        if setting.isdigit():
            return f"deferred:{setting}" if names else f"{'.' * _PROGRESS_LENGTH} 0/{setting}"
        return setting


def _inquiry(path: Path) -> tuple[str, str, str]:
    """Return the vendor, product and revision that multipathd reads; an NVMe model number keeps its padding."""
    array = path.nexus.array
    if array.transport == "nvme-tcp":
        return "NVME", f"{array.product:<40}", array.revision
    return array.vendor, array.product, array.revision


def _addresses(path: Path) -> tuple[str, str, str, str, str]:
    """Return a path's host and target WWNN, host and target WWPN, and host adapter."""
    nexus = path.nexus
    if nexus.transport == "fc":
        adapter = f"0000:{0x3B + nexus.instance:02x}:00.0"
        return nexus.initiator.node, nexus.array.node, nexus.initiator.address, nexus.target.address, adapter
    if nexus.transport == "iscsi":
        adapter = initiator_name(nexus) if nexus.connected and nexus.initiator.iscsi == "tcp" else "[undef]"
        return "[undef]", nexus.node, "[undef]", "[undef]", adapter
    return "[undef]", "[undef]", "[undef]", "[undef]", "[undef]"


def _lun_address(path: Path) -> str:
    """Return the LUN's 8-byte address: peripheral addressing below 256, flat above (SAM-5)."""
    number = path.lun.lun.number
    return f"0x{number if number < 256 else 0x4000 | number:04x}000000000000"


def _marginal(marginal: bool) -> str:
    return "marginal" if marginal else "normal"
