"""Forms word the server's errors and plans for their reader."""

from __future__ import annotations

import re
import time

from playwright.async_api import Page, Route, expect

from pathfleet.cluster.store.tokens import Role
from pathfleet.core.config import configuration
from pathfleet.core.config.rollout import applied
from pathfleet.core.wire import wire
from pathfleet.store import File
from tests.api.site import site
from tests.fakes import MemoryStore
from tests.ui import scene
from tests.ui.pages import signed_in

#: Sentences of the server, and what a form shows instead.
SENTENCES = {
    "see `pathfleet status` for the repair": "see the page Problems for the repair",
    "Run `pathfleet config set prio=alua`": "Use the defaults on the page Configuration to set prio=alua",
    "run `pathfleet accept maintenance-outage:window-1 --decommission`": "use “Confirm that the cause is gone”",
    "use `--no-canary`": "use “No canary node”",
    "it is OK in `status --one-line`": "it is OK in monitoring checks",
    "run `pathfleet maintenance end 1` as root": "run pathfleet maintenance end 1 as root",
    "run `pathfleet store check`": "run pathfleet store check",
}


async def test_a_form_shows_no_parameter_and_no_command_that_a_page_replaces(page: Page) -> None:
    async def planned(route: Route) -> None:
        await route.fulfill(
            json={
                "data": None,
                "plan": {
                    "changes": ["mute until 2030-01-15 12:00 UTC"],
                    "warnings": list(SENTENCES),
                    **{name: [] for name in ("affected", "dangers", "unchecked")},
                },
            }
        )

    async with site() as here:
        await signed_in(page, here, "#/settings", token=here.tokens[Role.ADMIN])
        await page.get_by_role("button", name="Add target…").click()
        form = page.get_by_role("dialog")
        await form.get_by_label("Name").fill("a b")
        await form.get_by_label("Webhook").check()
        await form.get_by_label("URL", exact=True).fill("http://localhost/")
        await page.keyboard.press("Enter")
        await expect(form.get_by_text("letters, digits").filter(visible=True)).to_have_count(1)
        await expect(form.get_by_label("Name")).to_have_accessible_description(re.compile("letters, digits"))
        await expect(form).not_to_contain_text("name:")

        await page.route("**/alerts/routes", planned)
        await form.get_by_label("Name").fill("ops")
        await page.keyboard.press("Enter")
        await expect(form.get_by_label("Warnings").get_by_role("listitem")).to_have_text(list(SENTENCES.values()))
        await expect(form.get_by_label("Effects")).to_contain_text("Jan 2030")


async def test_a_reason_follows_its_title_and_shows_its_command(page: Page) -> None:
    failure = {"message": "a file is lost; run `pathfleet store repair`", "code": "lost-file"}
    await page.route("**/cluster/multipath", lambda route: route.fulfill(status=409, json=failure))
    async with site() as here:
        await signed_in(page, here, "#/configuration")
        await expect(page.get_by_role("alert")).to_have_text(
            "Cannot read the configuration: a file is lost; run pathfleet store repair"
        )


async def test_a_node_that_waits_for_a_path_is_pending_and_names_its_lun(page: Page) -> None:
    memory = await scene.cluster()
    memory.files[configuration.FILE] = File(b"defaults: defaults\n\tno-path-retry fail\n\n", "c1")
    async with site(name="pve1", memory=memory) as here:
        wwid, name = next((wwid, name) for wwid, name in here.live.labels.items() if name != wwid)
        async with MemoryStore("pve2", memory) as store:
            content = applied.content(None, f"I/O is queued for {wwid}, so it waits", waits=True)
            await store.put(applied.KEY, wire.stamp(content, int(time.time())))
        await signed_in(page, here, "#/configuration")
        row = page.get_by_role("region", name="Rollout").get_by_role("listitem").filter(has_text="pve2")
        await expect(row).to_contain_text(f"I/O is queued for {name}, so it waits")
        await expect(row).to_contain_text("pending")
