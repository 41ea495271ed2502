"""A topology of the real SAN that this node sees, for a rehearsal in the lab.

The ports come from this node's own paths. Other nodes become hosts with as many ports, which see the LUNs that they
reported. The rest is derived. Ports that share a path are in one fabric, LUNs that share target ports are on one
array, and target ports that are optimized for the same LUNs are on one controller.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Hashable, Iterable, Mapping, Sequence
from typing import get_args

import msgspec
from msgspec import Struct

from pathfleet.core.maps.health import Verdict
from pathfleet.core.maps.nvme import Namespace
from pathfleet.core.matrix.column import Column
from pathfleet.core.report.node_reading import NodeReading
from pathfleet.errors import SettingsError
from pathfleet.lab.fabric import san_file
from pathfleet.lab.fabric.san_file import ArrayEntry, ControllerEntry, HostEntry, LunEntry, PortEntry
from pathfleet.lab.fabric.topology import SanTransport, Switch, Topology, Version
from pathfleet.lab.host.devices import letters
from pathfleet.lab.maps.dialect import numbers


class _Seen(Struct, frozen=True):
    """A path of a LUN between two known ports. `best`: it is in the path group with the highest priority."""

    wwid: str
    transport: SanTransport
    initiator: str
    target: str
    best: bool


def survey(node: str, snapshot: NodeReading, others: Sequence[Column]) -> Topology:
    """Return the topology. Raises SettingsError if no path has two known ports."""
    seen = [path for verdict in snapshot.luns.verdicts for path in _paths(verdict, snapshot)]
    if not seen:
        raise SettingsError(
            "cannot make a topology: sysfs shows both ports of no path; only Fibre Channel, iSCSI and NVMe/TCP work"
        )
    fabrics = _joined((path.initiator, path.target) for path in seen)
    switches = {port: f"switch-{letters(fabric)}" for port, fabric in fabrics.items()}
    arrays, owners = _arrays(seen, snapshot, switches)
    reported = {other.node: set(other.maps) for other in others if other.maps}
    reported[node] = {path.wwid for path in seen}
    versions = {other.node: other.published.info.versions.multipath_tools for other in others if other.published.info}
    ports = _ports(node, seen, switches)
    hosts = [HostEntry(node, version=_nearest(snapshot.version), ports=ports)]
    hosts += [
        HostEntry(other, version=_nearest(versions.get(other)), ports=_like(ports, other))
        for other in reported
        if other != node
    ]
    return san_file.expand(
        san_file.TopologyFile(
            name=node,
            switches=tuple(Switch(name, name.removeprefix("switch-")) for name in sorted(set(switches.values()))),
            arrays=tuple(arrays),
            hosts=tuple(hosts),
            luns=tuple(_luns(snapshot, owners, [host.name for host in hosts], reported)),
        )
    )


def _paths(verdict: Verdict, snapshot: NodeReading) -> Iterable[_Seen]:
    best = max((group.pri for group in verdict.map.path_groups), default=0)
    has_optimized = any(path.chk_st == "optimized" for group in verdict.map.path_groups for path in group.paths)
    for group in verdict.map.path_groups:
        for path in group.paths:
            port = snapshot.luns.facts.ports.get(path.dev)
            if port and port.initiator and port.target and port.transport in ("fc", "iscsi", "nvme-tcp"):
                transport = msgspec.convert(port.transport, SanTransport)
                is_best = group.pri == best and (path.chk_st == "optimized" or not has_optimized)
                yield _Seen(verdict.map.uuid, transport, port.initiator, port.target, is_best)


def _joined(pairs: Iterable[tuple[str, str]]) -> dict[str, int]:
    """Return the number of each name's connected part, in the order of appearance."""
    part: dict[str, int] = {}
    for one, other in pairs:
        here, there = part.get(one), part.get(other)
        new = here if here is not None else there if there is not None else len(set(part.values()))
        if here is not None and there is not None and here != there:
            part = {name: here if number == there else number for name, number in part.items()}
        part[one] = part[other] = new
    order = {number: place for place, number in enumerate(dict.fromkeys(part.values()))}
    return {name: order[number] for name, number in part.items()}


def _arrays(
    seen: Sequence[_Seen], snapshot: NodeReading, switches: Mapping[str, str]
) -> tuple[list[ArrayEntry], dict[str, tuple[str, str]]]:
    """Return the arrays, and the array and controller of each WWID."""
    parts = _joined((path.wwid, path.target) for path in seen)
    maps = {verdict.map.uuid: verdict.map for verdict in snapshot.luns.verdicts}
    arrays: list[ArrayEntry] = []
    owners: dict[str, tuple[str, str]] = {}
    for number in sorted(set(parts.values())):
        paths = [path for path in seen if parts[path.wwid] == number]
        name = f"array{number + 1}"
        controller_of: dict[str, str] = {}
        controllers = []
        for place, targets in enumerate(_by_controller(paths)):
            controller = f"{name}-ct{place}"
            controller_of |= dict.fromkeys(targets, controller)
            ports = [
                PortEntry(f"{controller}-p{port}", switches[target], target.rpartition("@")[2])
                for port, target in enumerate(targets)
            ]
            controllers.append(ControllerEntry(controller, tuple(ports)))
        owners |= {path.wwid: (name, controller_of[path.target]) for path in paths if path.best}
        first = maps[paths[0].wwid]
        arrays.append(
            ArrayEntry(
                name,
                paths[0].transport,
                node=paths[0].target.rpartition("@")[0],  # only iSCSI has a name here
                controllers=tuple(controllers),
                vendor=first.vend.strip() or "EXAMPLE",
                product=first.prod.strip() or "ARRAY",
                alua=len(controllers) > 1,
                native=isinstance(first, Namespace),
            )
        )
    return arrays, owners


def _by_controller(paths: Iterable[_Seen]) -> list[list[str]]:
    """Return the target ports, grouped by the LUNs for which they are optimized."""
    luns: dict[str, set[str]] = {}
    for path in paths:
        luns.setdefault(path.target, set()).update({path.wwid} if path.best else set())
    together: dict[Hashable, list[str]] = {}
    for target in sorted(luns):
        together.setdefault(frozenset(luns[target]), []).append(target)
    return list(together.values())


def _ports(node: str, seen: Iterable[_Seen], switches: Mapping[str, str]) -> tuple[PortEntry, ...]:
    # a network card can carry both iSCSI and NVMe/TCP
    ends = sorted({(path.initiator, path.transport) for path in seen})
    return tuple(
        PortEntry(f"{node}-hba{number}", switches[initiator], initiator, transport)
        for number, (initiator, transport) in enumerate(ends)
    )


def _like(ports: Iterable[PortEntry], node: str) -> tuple[PortEntry, ...]:
    return tuple(
        PortEntry(f"{node}-hba{number}", port.switch, transport=port.transport) for number, port in enumerate(ports)
    )


def _nearest(version: str | None) -> Version:
    """Return the newest version of the lab that is not newer than the real one."""
    if version is None:
        return san_file.NEWEST
    known: tuple[Version, ...] = get_args(Version)
    return max((each for each in known if numbers(each) <= numbers(version)), key=numbers, default=known[0])


def _luns(
    snapshot: NodeReading,
    owners: Mapping[str, tuple[str, str]],
    hosts: Sequence[str],
    reported: Mapping[str, set[str]],
) -> Iterable[LunEntry]:
    counts: Counter[str] = Counter()
    for verdict in sorted(snapshot.luns.verdicts, key=lambda each: each.map.uuid):
        wwid = verdict.map.uuid
        if wwid not in owners:
            continue
        array, controller = owners[wwid]
        users = tuple(host for host in hosts if wwid in reported[host])
        yield LunEntry(
            name=f"{array}-lun{counts[array]}",
            size=verdict.size or 1 << 30,
            array=array,
            controller=controller,
            wwid=wwid,
            hosts=() if len(users) == len(hosts) else users,
            alias=verdict.map.name if verdict.map.name != wwid else None,
        )
        counts[array] += 1
