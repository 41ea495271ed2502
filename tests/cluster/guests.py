"""A cluster whose store has guests of Proxmox VE."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

from pathfleet.store.common.guest_files import read_below
from tests.cluster.hosts import San, opened
from tests.fakes import MemoryStore

ISCSI = "iscsi: san\n\tportal 192.0.2.1\n\ttarget iqn.a\n\tcontent none\n\n"
LVM = "lvm: vms\n\tvgname vms\n\tshared 1\n\n"


class WithGuests(MemoryStore):
    is_proxmox = True
    mount = Path()

    async def guests_revision(self) -> str | None:
        return None

    async def guest_files(self) -> dict[str, bytes | None]:
        return read_below(self.mount)


@asynccontextmanager
async def cluster(
    san: San, mount: Path, text: str, storages: str = ISCSI, kind: str = "qemu-server"
) -> AsyncIterator[WithGuests]:
    file = mount / "nodes/b" / kind / "100.conf"
    file.parent.mkdir(parents=True)
    file.write_text(f"name: erp\n{text}\n")
    async with opened(san, storages=storages) as plain, WithGuests("a", plain.memory) as store:
        store.mount, store.is_proxmox = mount, True
        yield store
