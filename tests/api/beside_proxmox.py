"""An API that accepts the tickets of Proxmox VE."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

from pathfleet.api.server.operation import Call, operation
from pathfleet.cluster.config.author import author
from pathfleet.cluster.store.tokens import Role
from pathfleet.routes import OPERATIONS
from pathfleet.store.common.pveproxy import Pveproxy
from tests.api.site import Site, site
from tests.fakes import MemoryStore
from tests.patience import BUSY_SECONDS
from tests.proxmox.pveproxy import Proxy


@operation("POST", "/change", needs=Role.ADMIN, summary="s", tag="t")
async def change(call: Call) -> tuple[str | None, bool]:
    return author().name, call.principal.is_node or call.principal.is_local


@asynccontextmanager
async def beside(proxy: Proxy, **settings: Any) -> AsyncIterator[Site]:
    """Serve a node with this pveproxy, and with the sign-in turned on."""

    class Engine(MemoryStore):
        async def pveproxy(self) -> Pveproxy:
            return proxy.found

    async with site(engine=Engine, operations=(*OPERATIONS, change), **settings) as here:
        await here.service.access.admit_proxmox()
        del here.client.headers["authorization"]
        here.client.timeout = BUSY_SECONDS
        yield here
