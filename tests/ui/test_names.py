"""The review of a change lists the maps that it renames and their users."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from playwright.async_api import Page, expect

from pathfleet.cluster.config import config_files
from pathfleet.cluster.store.tokens import Role
from pathfleet.core.config import configuration, renames
from pathfleet.executor.config.follow import Follower
from pathfleet.lab.storage.executor import counter
from tests.api.site import Site, site
from tests.executor.apply_bench import FRAGILE, Host, lab, wwid
from tests.fakes import Memory, MemoryStore
from tests.ui.pages import accessible, picture, signed_in


@pytest.fixture
async def host(tmp_path: Path) -> AsyncIterator[Host]:
    text = FRAGILE.replace("no_path_retry = 6", 'user_friendly_names = "yes"')
    async with (
        lab(tmp_path, text) as (found, _),
        counter(found.node, found.state, tmp_path / "sys").open(tmp_path / "executor"),
    ):
        yield found


@pytest.fixture
async def here(host: Host, tmp_path: Path) -> AsyncIterator[Site]:
    """A node whose map has another name than the configuration."""
    memory = Memory()
    async with MemoryStore("pve1", memory) as store:
        text = configuration.add_wwid("", wwid(host, "vm1"), {"alias": "db"})
        await config_files.write(store, await config_files.plan(store, lambda _: text))
    await Follower(MemoryStore("pve1", memory), host.applier).once()
    async with site(name="pve1", memory=memory, executor=tmp_path / "executor") as served:
        yield served


async def test_rename_dialog_lists_users_of_the_map(here: Site, host: Host, page: Page) -> None:
    lun = wwid(host, "vm1")
    await signed_in(page, here, f"#/configuration/luns/{lun}", token=here.tokens[Role.ADMIN])
    await expect(page.get_by_text("The map has another name on pve1.")).to_be_visible()
    await page.get_by_role("button", name="Rename map").click()
    await expect(page.get_by_text("pve1: map mpatha gets the name db; in use by: process fio on dm-0")).to_be_visible()
    await accessible(page)
    await picture(page, "configuration-rename")
    await page.get_by_role("button", name="Rename and roll out").click()
    await expect(page.get_by_role("dialog")).to_have_count(0)
    file = await here.store.read(renames.FILE)
    assert renames.decode(file.content if file else None) == {"pve1": {lun: ("mpatha", "db")}}
