"""What an agent of the lab publishes during faults, and copies of that for many nodes."""

from __future__ import annotations

import re
import tempfile
import time
from collections.abc import Sequence
from pathlib import Path

import msgspec
from msgspec import Struct

from pathfleet.core.report import fabric, node, report, users
from pathfleet.core.wire import wire
from pathfleet.lab.fabric import faults, san_file
from tests.store.etcd_peers import port_of, topology
from tests.truth import timelapse
from tests.truth.stepped import stepped

Values = dict[str, bytes]

_GUESTS = 10
_TIME = re.compile(rb'(?<="time":)[0-9]+')


class Recording(Struct, frozen=True):
    """The values of one host by the name of its state. The last ones are from `time`."""

    states: dict[str, Values]
    host: str
    ports: tuple[str, ...]
    wwids: tuple[str, ...]
    time: int

    def values(self, state: str, number: int, now: int, *, has_boot_lun: bool = False) -> Values:
        """Return the values of a node with its own ports and guests, written at `now`."""
        values = _replaced(self.states[state], self.host, name_of(number))
        if has_boot_lun:
            values = _with_renamed_lun(values, self.wwids[-1], f"{self.wwids[-1][:-4]}{number:04}")
        for place, port in enumerate(self.ports):
            values = _replaced(values, port, port_of(name_of(number), place))
        values = {key: _TIME.sub(b"%d" % now, value) for key, value in values.items()}
        return values | {users.KEY: users.encode(self._guests(number), node.decode(values[node.KEY]).start)}

    def _guests(self, number: int) -> list[users.User]:
        guests = []
        for place in range(number * _GUESTS, (number + 1) * _GUESTS):
            lun = self.wwids[place % (len(self.wwids) - 1)]
            guests.append(users.User(users.GUEST, f"VM {100 + place} (guest{place})", frozenset([lun])))
        return guests


def name_of(number: int) -> str:
    return f"node{number:04}"


def record(luns: int, part: str, *, flaps: int = 0) -> Recording:
    """Return a host that is `healthy` after these flaps of a part, then loses a `path`, and then the `part`."""
    with tempfile.TemporaryDirectory(prefix="pathfleet-bench-") as directory:
        return timelapse.run(_recorded(Path(directory), luns, part, flaps))


async def _recorded(directory: Path, luns: int, part: str, flaps: int) -> Recording:
    async with stepped(san_file.load(topology(1, luns)), directory) as cluster:
        san = cluster.san
        (host,) = san.fabric.topology.hosts
        part = part.replace("HOST", host.name)
        path = f"{host.name}:{min(san.node(host.name).kernel.paths)}"

        async def published(seconds: int, *, examines: bool = False) -> Values:
            await cluster.after(seconds, examines=examines)
            return dict(cluster.store.memory.values[host.name])

        await published(1)
        for change in (faults.inflict, faults.relieve) * flaps:
            change(san, "break", part)
            await published(60)
        states = {"healthy": await published(35, examines=True)}
        faults.inflict(san, "offline", path)
        states["path"] = await published(25)
        faults.relieve(san, "offline", path)
        await published(25)
        faults.inflict(san, "break", part)
        states["part"] = await published(25)
        wwids = sorted(lun.wwid for lun in san.fabric.topology.luns)
        return Recording(states, host.name, tuple(port.address for port in host.ports), tuple(wwids), int(time.time()))


def with_outages(recording: Recording, flapped: Recording, states: Sequence[str]) -> Recording:
    """Return these states with the outages of a host with fewer LUNs, whose flaps are faster to simulate."""
    joined = {}
    for state in states:
        history = fabric.decode(flapped.states[state][fabric.KEY])
        content = msgspec.json.decode(recording.states[state][fabric.KEY])
        content |= {"outages": history.outages, "watched": history.watched}
        del content["time"]
        joined[state] = recording.states[state] | {fabric.KEY: wire.stamp(content, flapped.time)}
    return Recording(joined, recording.host, recording.ports, recording.wwids, flapped.time)


def _replaced(values: Values, old: str, new: str) -> Values:
    return {key: value.replace(old.encode(), new.encode()) for key, value in values.items()}


def _with_renamed_lun(values: Values, old: str, new: str) -> Values:
    renamed = _replaced(values, old, new)
    for key in values.keys() & {report.KEY, report.EXPECTED_KEY}:
        before = report.decode(values, key)
        maps = {wwid.replace(old, new): map_ for wwid, map_ in before.maps.items()}
        for chunk, content in report.contents(maps, key=key, limit=wire.VALUE_LIMIT).items():
            renamed[chunk] = wire.stamp(content, before.time)
        renamed = _replaced(renamed, report.fingerprint(before.maps), report.fingerprint(maps))
        renamed = _replaced(renamed, fabric.digest(sorted(before.maps)), fabric.digest(sorted(maps)))
    return renamed
