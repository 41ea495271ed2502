"""A cluster with storages, and the rows that show them."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

from playwright.async_api import Locator, Page

from pathfleet.executor.server.service import TaskSocket
from pathfleet.store import File
from pathfleet.system.services import executor as client
from tests.api.executors import Node
from tests.api.site import Site, site
from tests.cluster.hosts import WWID, San, goes_down
from tests.ui import scene

STORAGES = (
    "multipath: san\n\tcontent none\n\n"
    f"lvm: vms\n\tvgname vms\n\tbase san:{WWID}\n\tshared 1\n\tcontent images\n\n"
    f"lvm: safe\n\tvgname vms\n\tbase san:{WWID}\n\tshared 1\n\tcontent images\n\tsaferemove 1\n\n"
    "multipath: elsewhere\n\tnodes pve9\n\n"
    "dir: local\n\tpath /var/lib/vz\n\n"
)

ALLOWED = "".join(f"wwid: {each}\n\n" for each in (WWID, scene.wwid(2), scene.wwid(0)))


@asynccontextmanager
async def served(
    directory: Path, san: San, *nodes: str, down: tuple[str, ...] = (), text: str = STORAGES
) -> AsyncIterator[Site]:
    """Serve a cluster with these nodes. pve1 has an executor, and those in `down` are offline."""
    memory = await scene.cluster({name: scene.Speech() for name in nodes}, text)
    for name in down:
        goes_down(memory, name)
    memory.files["multipath.cfg"] = File(ALLOWED.encode(), "m1")
    async with (
        TaskSocket(Node(san, "pve1"), ()).open(directory / "x.sock"),
        site(name="pve1", memory=memory, found=scene.found()) as here,
    ):
        object.__setattr__(here.service, "executor", client.Executor(directory / "x.sock"))
        yield here


def row(page: Page, name: str) -> Locator:
    """Return the row of a storage or a volume."""
    return page.get_by_role("row").filter(has=page.get_by_role("rowheader", name=name, exact=True))
