"""What is true in the lab: which paths carry I/O, and which hardware an admin takes out for a part of pathfleet."""

from __future__ import annotations

from collections import defaultdict
from types import SimpleNamespace

from pathfleet.lab.fabric.fabric import Access, Change
from pathfleet.lab.fabric.faults import relieve
from pathfleet.lab.host.connections import pair_of


def repair(san, fault, name, value=""):
    """End a fault, and do what hosts need to find their paths again."""
    relieve(san, fault, name, value)
    for node in san.nodes.values():  # the kernel never connects a controller that it gave up
        node.kernel.nvme.connect()
    if fault == "unmap":  # as on real hosts, a LUN that is presented again needs a scan
        for node in san.nodes.values():
            node.kernel._find_again(Change("back"))


def reports(node, lun=None):
    """Return whether a host can read and publish its maps, or this LUN. A namespace needs no multipathd."""
    is_native = lun and any(array.native for array in node.kernel.fabric.topology.arrays if array.name == lun.array)
    return node.powered and node.agent_runs and (node.daemon.works or bool(is_native))


def paths(san):
    """Return by host and LUN the paths that respond. A disk without a map has only the one that is mounted."""
    return {
        (name, live.lun): [
            path
            for path in (node.kernel.mounts if live.lun.mount else node.kernel.paths.values())
            if node.powered and path.lun is live and node.kernel.paths.get(path.name) is path
            if node.kernel.carries(path)
        ]
        + [SimpleNamespace(nexus=nexus, lun=live) for nexus in node.kernel.nvme.usable(live) if node.powered]
        for name, node in san.nodes.items()
        for live in san.fabric.luns.values()
        if name in live.lun.hosts
    }


def wiring(san):
    """Return by host and LUN the connections that were built for it, whether they work or not."""
    return {
        (name, live.lun): [nexus for nexus in san.fabric.nexuses[name] if live in san.fabric.luns_over(nexus)]
        for name in san.nodes
        for live in san.fabric.luns.values()
        if name in live.lun.hosts
    }


def weak(san):
    """Return each host and WWID with fewer paths than another host, with the parts that all these paths share."""
    wired = {cell: nexuses for cell, nexuses in wiring(san).items() if nexuses and not cell[1].mount}
    return {
        (host, lun.wwid): set.intersection(*({*each.parts} for each in nexuses)) - {host, lun.array}
        for (host, lun), nexuses in wired.items()
        if any(len(other) > len(nexuses) for (_, same), other in wired.items() if same is lun)
    }


def serving(san):
    """Return by host and LUN the connections over which I/O succeeds now."""
    return {
        cell: [path.nexus for path in found if san.fabric.access(path.nexus, path.lun) is not Access.STANDBY]
        for cell, found in paths(san).items()
    }


def connected(san):
    """Return the ids of the working connections that an agent sees."""
    return {
        connection_of(nexus)
        for name, node in san.nodes.items()
        for nexus in san.fabric.nexuses[name]
        if node.powered and node.agent_runs and san.fabric.reachable(nexus)
        if nexus.transport != "sas" or _shows_in_paths(node, nexus)
    }


def _shows_in_paths(node, nexus):
    """SAS has no sessions, so only a working path shows that a cable works."""
    kernel = node.kernel
    watched = (path for path in kernel.paths.values() if not path.lun.lun.mount or path in kernel.mounts)
    return reports(node) and any(path.nexus is nexus and kernel.carries(path) for path in watched)


def connection_of(nexus):
    return f"connection:{nexus.host}/{'>'.join(pair_of(nexus))}"


def components(san, document, parts=None):
    """Return the lab's components for the id of each part: the whole box to which any of its ports belongs."""
    nexuses = [nexus for of_host in san.fabric.nexuses.values() for nexus in of_host]
    fabric_of = san.topology.fabric_of()
    found = defaultdict(set)

    def add(port, end):
        found[port.id].add(end.name)
        found[port.switch].add(end.switch)
        switches = {name for name, fabric in fabric_of.items() if fabric == fabric_of.get(end.switch)}
        found[port.fabric] |= switches or {end.name}

    for nexus in nexuses:
        near, far = pair_of(nexus)
        for port in document.host_ports:
            if (port.node, port.name) == (nexus.host, near):
                add(port, nexus.initiator)
                found[port.adapter].add(nexus.initiator.adapter or nexus.initiator.name)
        for port in document.array_ports:
            if far in (port.name, port.name.rpartition("@")[2]):
                add(port, nexus.target)
                found[port.controller].add(nexus.controller)
                found[port.array].add(nexus.array.name)
    return {part: names for part, names in found.items() if part in (parts or document.answers)}


def plain(connection):
    """Return the id of a connection without the IQN of its portal."""
    near, _, far = connection.partition(">")
    return f"{near}>{far.rpartition('@')[2]}"
