"""What the software that manages the cluster adds to pathfleet, or takes over from it.

`Platform` is plain Linux. Whether Proxmox VE also configures multipath differs by node and by time, so that is data
in the reports. `config_files.read` asks `cluster.platform.proxmox` once, and returns the files in that form.
"""

from __future__ import annotations

import os
import re
from collections.abc import Mapping
from typing import TYPE_CHECKING

from pathfleet.core.storage import storagecfg
from pathfleet.store import Store
from pathfleet.store.common.guest_files import GuestStore

if TYPE_CHECKING:
    from pathfleet.core.storage.storagecfg import Storage
    from pathfleet.core.use.guests.configs import Guests


class Platform:
    """A cluster in which only pathfleet uses the store. Methods raise StoreError."""

    #: A forgotten node stays a member of the cluster.
    keeps_members = False
    #: The platform reads and writes storage.cfg too, and knows no `multipath` storage.
    owns_storages = False
    #: Some of its releases configure multipath, and then expect each LUN on all nodes that its entry names.
    may_configure_multipath = False
    #: The store notices when an agent stops.
    has_heartbeats = True
    #: It has an HA manager, notifications and accounts that pathfleet can use.
    has_ha = has_notifications = has_accounts = False

    def __init__(self, guests: GuestStore | None = None, store: Store | None = None) -> None:
        self._guests = guests
        self._store = store

    async def storages(self) -> Mapping[str, Storage]:
        """Return all storages by name, including disabled ones."""
        file = await self._store.read(storagecfg.FILE) if self._store else None
        return storagecfg.parse(file.content.decode(errors="replace") if file else "").storages

    @property
    def has_guests(self) -> bool:
        """Whether the store has the configurations of guests."""
        return self._guests is not None

    async def guests(self) -> Guests | None:
        """Return all guests, running or not, None without their configurations."""
        from pathfleet.core.use.guests import configs  # noqa: PLC0415 - not needed while all LUNs work

        return configs.parse(await self._guests.guest_files()) if self._guests else None

    async def guests_revision(self) -> str | None:
        """Return a word that changes with any of the `guests`, None if there is none."""
        return await self._guests.guests_revision() if self._guests else None

    def can_read(self, _file: str) -> bool:
        """Return whether this process may read a file of the store."""
        return True

    def lun_lock(self, _wwid: str) -> str | None:
        """Return the name of the lock under which the platform initializes a LUN."""
        return None


class _Proxmox(Platform):
    keeps_members = owns_storages = has_ha = has_notifications = has_accounts = True
    may_configure_multipath = True
    has_heartbeats = False

    def can_read(self, file: str) -> bool:
        if not file.startswith("priv/"):
            return True
        return os.geteuid() == 0 or getattr(self._store, "reads_through_executor", False)

    def lun_lock(self, wwid: str) -> str:
        # as `with_lun_lock` in PVE::Storage::SAN
        key = re.sub(rb"[^A-Za-z0-9_.:-]", lambda found: b"=%02x" % found[0][0], wwid.encode()).decode()
        return f"domain-san-{key}"[:250]


def platform_of(store: Store) -> Platform:
    """Return the platform of the cluster that has this store."""
    guests = store if isinstance(store, GuestStore) else None
    return _Proxmox(guests, store) if store.is_proxmox else Platform(guests, store)
