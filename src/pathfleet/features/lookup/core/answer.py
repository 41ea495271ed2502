"""The answers of a lookup, as the API returns them."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from msgspec import Struct

from pathfleet.core.fabric.answers.components import PartState
from pathfleet.core.matrix.matrix import State
from pathfleet.core.view.luns.answer import StorageHealth
from pathfleet.features.history.core.incidents.document import Incident

#: The kind of a match that has no LUNs, because only its name suggests a volume.
UNKNOWN_VOLUME: Final = "unknown-volume"


class NodeDevice(Struct, frozen=True, rename="kebab"):
    """A device of one node, with the WWIDs of its LUNs.

    `kind`: `path`, `map`, `namespace`, `volume`, `connection`, `port` at a PCI address, or `disk` for one outside of
    its map. `name`: that of the kernel.
    `alias`: its SCSI address, `VG/LV` or its name in /dev/mapper. `removed-seconds`: how long ago it went.
    """

    kind: str
    name: str
    luns: tuple[str, ...] = ()
    initiator: str = ""
    target: str = ""
    alias: str = ""
    is_down: bool = False
    removed_seconds: int | None = None


class MatchLun(Struct, frozen=True, rename="kebab"):
    """A LUN with its state, stalls and recent I/O errors on the node of the match, or else in the cluster."""

    wwid: str
    label: str
    state: State
    stalled: bool = False
    io_errors: bool = False
    size_zero: bool = False


class MatchUser(Struct, frozen=True):
    """A guest, mount, ZFS pool or service on the LUNs of a match."""

    kind: str
    name: str
    node: str


class MatchPort(Struct, frozen=True, rename="kebab"):
    """A port that a match uses. `role` is `HBA port`, `NIC` or `target port`. `address` is a WWPN or an IP address.

    `short-id`: a name such as `pve1/host1`, which commands accept for the id. A reboot can change it.
    """

    id: str
    role: str
    label: str
    address: str
    state: PartState
    state_text: str
    short_id: str | None = None


class InventoryLun(Struct, frozen=True):
    """A LUN of an array. `size` is in bytes. `numbers`: its LUN number, or several if nodes differ.

    `volumes`: the volumes, partitions and pools that a node has active. `users` can be a `stopped-guest` or a `disk`.
    """

    wwid: str
    label: str
    state: State
    size: int | None
    numbers: tuple[int, ...]
    storages: tuple[str, ...]
    volumes: tuple[str, ...]
    users: tuple[MatchUser, ...]


class Inventory(Struct, frozen=True, rename="kebab"):
    """All LUNs of an array. `models`: their vendors and products. The nodes in `volumes-unknown` may have more."""

    models: tuple[str, ...]
    luns: tuple[InventoryLun, ...]
    volumes_unknown: tuple[str, ...]


class NameMatch(Struct, frozen=True, rename="kebab"):
    """An object with the name.

    `kind`: `lun`, `guest`, `node`, `component`, `problem`, `nic` in a bond, `unknown-volume`, `storage`, or that of a
    user or device. `name` finds it again, and is the id of a component. `problems`: the titles of those on its LUNs or
    nodes. `notes`: what is unknown or left out. Only an array has an `inventory`.
    """

    kind: str
    name: str
    title: str
    node: str | None = None
    luns: tuple[MatchLun, ...] = ()
    more_luns: int = 0
    users: tuple[MatchUser, ...] = ()
    more_users: int = 0
    ports: tuple[MatchPort, ...] = ()
    problems: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()
    removed: bool = False
    inventory: Inventory | None = None


class LoggedAt(Struct, frozen=True):
    """When a line of a log was written, in epoch seconds, and on which node if that is known."""

    time: int
    node: str | None


class NameMatches(Struct, frozen=True, rename="kebab"):
    """Up to 16 matches, and whether there are `more`.

    `asked`: the nodes that were queried for devices. Those that are `silent` or `unasked` may have further matches.
    `storage`: the storage with this name.

    `incidents`: those of an id, the last one of a component, or those at the time when a line was `logged`. Matches
    always have the present state. `history-trouble`: why incidents may be missing.
    """

    matches: tuple[NameMatch, ...] = ()
    more: bool = False
    asked: tuple[str, ...] = ()
    silent: Mapping[str, str] = {}
    unasked: tuple[str, ...] = ()
    storage: StorageHealth | None = None
    logged: LoggedAt | None = None
    incidents: tuple[Incident, ...] = ()
    history_trouble: str | None = None

    @property
    def only_lun(self) -> str | None:
        """The WWID, if the name stands for something on exactly one LUN."""
        wwids = {lun.wwid for match in self.matches if match.kind not in ("node", "component") for lun in match.luns}
        return wwids.pop() if len(wwids) == 1 else None
