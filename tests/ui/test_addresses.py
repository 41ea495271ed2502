"""The tabs, and the addresses of earlier releases, which bookmarks and sent alerts have."""

from __future__ import annotations

from playwright.async_api import Page, expect

from tests.api.site import Site
from tests.ui import scene
from tests.ui.pages import signed_in

LUN = scene.wwid(0)
#: A released address, the address that it becomes, its tab, and a heading of its content.
RELEASED = (
    (f"cluster?text=db&lun={LUN}&node=pve2", f"luns/{LUN}?node=pve2", "Storage", "Devices on pve2"),
    ("problems?severity=error", None, "Cluster", "Problems"),
    (f"cluster?lun={LUN}", f"luns/{LUN}", "Storage", "Paths"),
    ("alerts", "problems", "Cluster", "Problems"),
    (f"?lun={LUN}", f"luns/{LUN}", "Storage", "db-data"),
    ("doctor?node=pve3", "problems?node=pve3", "Cluster", "Problems"),
    ("problems/alerts", "settings", "Settings", "Silenced problems"),
    ("maintenance", "fabric", "Fabric", "Plan maintenance"),
    ("guests?text=web", None, "Storage", "Matching guests"),
    ("maintenance?part=node:pve1&view=table", "fabric?part=node:pve1&view=table", "Fabric", "pve1"),
    ("guests/101?node=pve1", None, "Storage", "101"),
    ("storage/vg-db?node=pve1", None, "Storage", "vg-db"),
    ("configuration/luns", "luns", "Storage", "All LUNs"),
    (f"configuration/luns/{LUN}", f"luns/{LUN}", "Storage", "Effective settings"),
    ("luns/add", None, "Storage", "Add LUN"),
    (f"luns/{LUN}/performance?node=pve2", f"luns/{LUN}?node=pve2", "Storage", "I/O performance"),
    ("history?id=switch%3AA%2F1&at=60", None, "History", "History"),
    (f"luns/{LUN}", None, "Storage", "Effective settings"),
    (f"nodes/pve1?map={LUN}", None, "Nodes", "Maps of pve1"),
)


async def test_each_released_address_leads_to_its_content(here: Site, page: Page) -> None:
    await signed_in(page, here, f"#/{RELEASED[0][0]}")
    tabs = page.get_by_role("navigation", name="Pages")
    for place, (old, new, tab, heading) in enumerate(RELEASED):
        if place:
            await page.evaluate("address => { location.hash = address }", f"#/{old}")
        await expect(page).to_have_url(f"{here.url}/#/{new or old}")
        await expect(tabs.locator("[aria-current]")).to_have_text(tab)
        await expect(page.get_by_role("heading", name=heading, exact=True).first).to_be_visible()


async def test_the_tabs_lead_to_all_lists(cluster_page: Page) -> None:
    tabs = cluster_page.get_by_role("navigation", name="Pages").get_by_role("link")
    await expect(tabs).to_have_text(
        ["Cluster", "History", "Report", "Fabric", "Nodes", "Storage", "Configuration", "Settings"]
    )
    await cluster_page.get_by_role("link", name="All problems").click()
    await expect(cluster_page.get_by_role("button", name="Examine now")).to_be_visible()
    await tabs.get_by_text("Storage").click()
    for name, heading in (("Guests", "All guests"), ("Storages", "Storages"), ("LUNs", "All LUNs")):
        await cluster_page.get_by_role("navigation", name="Lists").get_by_role("link", name=name).click()
        await expect(cluster_page.get_by_role("heading", name=heading)).to_be_visible()
