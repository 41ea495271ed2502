"""What the hosts of the demo's SAN publish during faults."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from pathfleet.core.matrix import column
from pathfleet.core.matrix.column import Column
from tests.core.fabric.san import Fault, San, topology

NOW = 1_751_546_766
SWITCH, PORT = Fault("break", "switch-a"), Fault("break", "pve1-hba0")
HOSTS = ("pve1", "pve2", "pve3", "pve4")


def values(faults: Iterable[Fault] = (), now: int = NOW) -> dict[str, dict[str, bytes]]:
    san = San(topology("demo"), faults)
    return {host: san.values(host, now) for host in HOSTS}


def columns(published: Mapping[str, Mapping[str, bytes]], *offline: str) -> dict[str, Column]:
    return {host: column.judge(host, host not in offline, column.read(each), NOW) for host, each in published.items()}
