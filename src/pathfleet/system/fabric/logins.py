"""Find the logins that give no path, in a live or captured sysfs."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping

from msgspec.structs import replace

from pathfleet.core.facts.boot.facts import ISCSI, BootFacts, Session
from pathfleet.core.facts.logins import pathless
from pathfleet.core.facts.node_facts import NodeFacts
from pathfleet.core.maps.nvme import LIVE
from pathfleet.system.fabric.ports import nvme_fields
from pathfleet.system.maps.sysfs import Sysfs
from pathfleet.system.process.addresses import Interface


def with_pathless(facts: NodeFacts, sysfs: Sysfs, interfaces: Mapping[str, Interface]) -> NodeFacts:
    """Return the facts with the logins that give no path. Only portals in the networks of `interfaces` count."""
    networks = {address: interface.network for address, interface in interfaces.items()}
    diskless = (*_sessions(sysfs), *_controllers(sysfs, facts))
    return replace(facts, pathless=pathless(facts.boot or BootFacts(), diskless, networks))


def _sessions(sysfs: Sysfs) -> Iterator[Session]:
    """Yield the iSCSI sessions without a disk, if the place of each disk is known."""
    disks = sysfs.names("block")
    if disks is None:
        return
    names = {*(sysfs.names("class/iscsi_session") or ())}
    for parent in (sysfs.parent_of(disk) for disk in disks if names and disk.startswith("sd")):
        if parent is None:
            return
        names.discard(parent[1])
    for name in (name for name in names if sysfs.attribute("iscsi_session", name, "state") == "LOGGED_IN"):
        connection = f"connection{name.removeprefix('session')}:0"
        yield Session(
            ISCSI,
            sysfs.attribute("iscsi_session", name, "targetname") or "",
            sysfs.attribute("iscsi_connection", connection, "persistent_address") or "",
            sysfs.attribute("iscsi_connection", connection, "persistent_port") or "",
        )


def _without_namespace(sysfs: Sysfs, facts: NodeFacts) -> set[str]:
    """Return the names of the NVMe controllers that have no namespace."""
    names = {*(sysfs.names("class/nvme") or ())}
    names -= {controller.name for subsystem in facts.subsystems for controller in subsystem.controllers}
    # without the kernel's multipath, a disk has the number of its controller
    names -= {disk.rpartition("n")[0] for map_ in facts.maps or () for disk in map_.slaves}
    for disk in sysfs.names("block") or ():
        if names and re.fullmatch(r"nvme\d+n\d+", disk):
            names.difference_update((sysfs.real_path(f"block/{disk}") or "").split("/"))
    return names


def _controllers(sysfs: Sysfs, facts: NodeFacts) -> Iterator[Session]:
    """Yield the live I/O controllers of fabrics without a namespace."""
    for name in _without_namespace(sysfs, facts):
        state, kind, transport, nqn, address = (
            sysfs.attribute("nvme", name, key) or ""
            for key in ("state", "cntrltype", "transport", "subsysnqn", "address")
        )
        far, port = (nvme_fields(address).get(key, "") for key in ("traddr", "trsvcid"))
        is_for_io = kind in ("io", "") and not nqn.endswith("discovery") and port != "8009"
        if state == LIVE and far and is_for_io:
            yield Session(transport, nqn, far, port)
