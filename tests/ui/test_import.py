"""The import of a node's files, on a real demo."""

from pathlib import Path

import pytest
from playwright.async_api import Page, expect

from tests.ui.pages import go
from tests.ui.running_demo import SOON_MS, Running

BOOT, LOCAL, SHARED = (f"3600a098038314c6c6e3f4b6f4c6c5a3{number}" for number in range(3))
SAN = f"""
name = "two"
switches = [{{ name = "switch-a", fabric = "a" }}, {{ name = "switch-b", fabric = "b" }}]
hosts = [{{ name = "pve", count = 2 }}]
arrays = [{{ name = "array1" }}]
luns = [
    {{ name = "boot", size = "1G", wwid = "{BOOT}", hosts = ["pve1"] }},
    {{ name = "local", size = "1G", wwid = "{LOCAL}", hosts = ["pve1"] }},
    {{ name = "vm", size = "1G", wwid = "{SHARED}" }},
]
"""


@pytest.fixture
def san_file(tmp_path: Path) -> str:
    (tmp_path / "san.toml").write_text(SAN)
    return str(tmp_path / "san.toml")


@pytest.mark.usefixtures("san_file")
async def test_luns_of_one_node_are_left_out_by_their_checkboxes(page: Page, demo: Running) -> None:
    await page.goto(demo.link)
    await expect(page.get_by_role("grid").get_by_role("rowheader")).to_have_count(3, timeout=SOON_MS)
    await go(page, "Configuration")
    await page.get_by_role("button", name="Import…").click()
    dialog = page.get_by_role("dialog")
    boot, local = (dialog.locator(f"input[value='{wwid}']") for wwid in (BOOT, LOCAL))
    added = dialog.get_by_text("cluster: added LUN")
    await boot.check()
    await local.check()
    await expect(added).to_have_text(f"cluster: added LUN {SHARED}")
    await local.uncheck()
    await expect(added).to_contain_text(LOCAL)
    await expect(added).not_to_contain_text(BOOT)
    await expect(boot).to_be_checked()
    async with page.expect_response(lambda response: "previewed" in (response.request.post_data or "")) as saved:
        await dialog.get_by_role("button", name="Save and roll out").click()
    response = await saved.value
    assert (response.ok, response.request.post_data_json["without"]) == (True, [BOOT])

    await expect(dialog).to_have_count(0)
    await page.get_by_role("link", name="Import", exact=True).click()
    await page.get_by_role("button", name="Import…").click()
    await expect(added).to_have_text(f"cluster: added LUN {BOOT}")
