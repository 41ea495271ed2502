"""What a view is told about the store that has its values."""

from __future__ import annotations

from collections.abc import Mapping

from msgspec import Struct


class Source(Struct, frozen=True):
    """The state of the store that has the values. `troubles`: why they may be out of date.

    `unaccepted`: a node whose values it is known to reject. `is_complete`: everything has been read once, so what
    changes from now on has a start time. `proxmox_configures`: Proxmox VE configures multipath, whatever nodes report.
    `damaged`: its files that cannot be decoded. `failing_routes`: those that alerts do not reach, with the reason.
    `own_values`: the current values of the view's own node, which count instead of the stored ones.
    """

    troubles: tuple[str, ...] = ()
    quorate: bool = True
    unaccepted: str | None = None
    is_complete: bool = True
    on_proxmox: bool = False
    proxmox_configures: bool = False
    damaged: tuple[str, ...] = ()
    failing_routes: tuple[tuple[str, str], ...] = ()
    own_values: Mapping[str, bytes] | None = None
    #: The platform has the configurations of guests.
    has_guests: bool = False
    #: It is known to have no notification target.
    lacks_routes: bool = False
    #: It is not read at all, so the view has only `own_values` and the last known files.
    is_unread: bool = False
    #: The nodes in the maintenance mode of Proxmox VE's HA manager.
    in_ha_maintenance: frozenset[str] = frozenset()
