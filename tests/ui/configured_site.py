"""A cluster with a configuration, and the steps that change it."""

from __future__ import annotations

from collections.abc import AsyncIterator
from dataclasses import replace

import pytest
from playwright.async_api import Page, expect

from pathfleet.cluster.config import config_files
from pathfleet.cluster.store.tokens import Role
from pathfleet.core.config import configuration
from pathfleet.core.config.node_setup import Effective
from pathfleet.core.facts.node_facts import Disk
from pathfleet.store import File
from tests.api.site import Site, site
from tests.ui import scene
from tests.ui.pages import signed_in

ALLOWED = range(8)

CFG = "defaults: defaults\n\tno-path-retry 12\n\tpolling-interval 5\n\n" + "".join(
    f"wwid: {scene.wwid(place)}\n\talias {scene.NAMES[place]}\n\n" for place in ALLOWED
)

OVERRIDES = "overrides {\n\tfast_io_fail_tmo 5\n}\n"

APPLIED = configuration.combined_digest(CFG.encode(), OVERRIDES.encode())

EFFECTIVE = Effective(
    "defaults {\n\tno_path_retry 24\n\tpolling_interval 5\n\tuser_friendly_names no\n\tfind_multipaths strict\n}\n"
    "overrides {\n}\n",
    "0.9.4",
)

NEW = "3600a098038314c6c6e3f4b6f4c6c5aff"

BOOT = "3600508b1001c5a0000000000000000aa"

DISKS = (
    Disk("sdy", NEW, size=2 << 40, vendor="NETAPP", product="LUN C-Mode"),
    Disk("sdz", NEW, size=2 << 40, vendor="NETAPP", product="LUN C-Mode"),
    Disk("sda", BOOT, size=240 << 30, vendor="HP", product="LOGICAL <b>", partitions=("sda1",), mounts=("/boot",)),
)

REFUSAL = "multipathd refused line 12 of zz-pathfleet-20-overrides.conf: invalid keyword, and <b>so on</b>"


@pytest.fixture
async def here() -> AsyncIterator[Site]:
    """A cluster with a configuration: two nodes applied it, one failed, and one is offline."""
    speeches = {
        name: replace(speech, digest="f00dfeedbeef" if name == "pve3" else APPLIED, error=None)
        for name, speech in scene.troubled().items()
    }
    speeches["pve3"] = replace(speeches["pve3"], error=REFUSAL)
    memory = await scene.cluster(speeches)
    memory.files[configuration.FILE] = File(CFG.encode(), "c1")
    memory.files[configuration.OVERRIDES_FILE] = File(OVERRIDES.encode(), "o1")
    async with site(name="pve1", memory=memory, found=scene.found(), in_force=EFFECTIVE, disks=DISKS) as served:
        yield served


async def as_admin(page: Page, here: Site, part: str) -> None:
    await signed_in(page, here, f"#/configuration/{part}", token=here.tokens[Role.ADMIN])


async def change_defaults(here: Site, **values: str) -> None:
    """Change the defaults in the store."""
    names = {name.replace("_", "-"): value for name, value in values.items()}
    await config_files.write(
        here.store, await config_files.plan(here.store, lambda text: configuration.set_defaults(text, names, ()))
    )


async def stored(here: Site) -> configuration.Configuration:
    return (await config_files.read(here.store)).configuration


async def save(page: Page, verb: str = "Save and roll out") -> None:
    await page.get_by_role("button", name=verb).click()
    await expect(page.get_by_role("dialog")).to_have_count(0)
