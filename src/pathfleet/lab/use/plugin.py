"""The steps of a storage plug-in, in the order of PureStoragePlugin.pm in kolesa-team/pve-purestorage-plugin."""

from __future__ import annotations

from typing import Final

from pathfleet.lab.fabric.fabric import LiveLun
from pathfleet.lab.host.node import Node
from pathfleet.lab.maps.commands import Commands

#: The plug-in waits for udev before it looks for the map.
_UDEV_SECONDS: Final = 1.0


def attach(node: Node, lun: LiveLun) -> None:
    """Bring a LUN to a host, and add its map unless multipathd does that."""
    node.kernel.clock.catch_up()
    present(node, lun)
    node.kernel.clock.after(_UDEV_SECONDS, lambda: _tell_multipathd(node, f"add map {lun.wwid}"))


def present(node: Node, lun: LiveLun) -> None:
    """Present a LUN to a host, and scan for its disks."""
    kernel = node.kernel
    kernel.fabric.set_hidden(lun.lun.name, node.name, hidden=False)
    for adapter in {f"host{nexus.instance}" for nexus in kernel.listed() if not nexus.array.native}:
        kernel.scan(adapter)


def detach(node: Node, lun: LiveLun) -> None:
    """Remove a LUN from a host."""
    node.kernel.clock.catch_up()
    remove_map(node, lun)
    delete_disks(node, lun)
    unmap(node, lun)


def remove_map(node: Node, lun: LiveLun) -> None:
    """Close and remove the map of a LUN, while its paths still work."""
    if map_ := node.kernel.maps.get(lun.wwid):
        map_.open = False
        _tell_multipathd(node, f"remove map {lun.wwid}")


def delete_disks(node: Node, lun: LiveLun) -> None:
    """Delete the path devices of a LUN."""
    node.kernel.delete([*node.kernel.by_wwid.get(lun.wwid, ())])


def unmap(node: Node, lun: LiveLun) -> None:
    """Stop presenting a LUN to a host."""
    node.kernel.fabric.set_hidden(lun.lun.name, node.name, hidden=True)


def _tell_multipathd(node: Node, command: str) -> None:
    if node.daemon.works:
        Commands(node.daemon).answer(command, uid=0)
