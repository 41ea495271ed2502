from __future__ import annotations

from pathlib import Path

from playwright.async_api import Page, Route, expect

from pathfleet.cluster.store.tokens import Role
from tests.api.beside_proxmox import beside
from tests.api.site import Site
from tests.proxmox.pveproxy import Proxy
from tests.ui import scene
from tests.ui.pages import accessible, picture, signed_in


async def test_a_wrong_token_is_rejected_with_a_reason(here: Site, page: Page) -> None:
    await page.goto(here.url)
    await page.get_by_label("Token").fill("wrong")
    await page.get_by_role("button", name="Sign in").click()
    await expect(page.get_by_text("The token is invalid or has expired.", exact=True)).to_be_visible()
    await page.get_by_label("Token").fill("two words")
    await page.get_by_role("button", name="Sign in").click()
    await expect(page.get_by_text("Invalid token")).to_be_visible()
    await accessible(page)
    await picture(page, "sign-in")


async def test_a_session_survives_a_reload_and_is_hidden_from_scripts(here: Site, page: Page) -> None:
    await signed_in(page, here)
    await page.reload()
    await expect(page.get_by_text("Live", exact=True)).to_be_visible()
    kept = await page.evaluate("[localStorage.length, sessionStorage.length, document.cookie]")
    assert kept == [0, 0, ""]


async def test_sign_out_ends_the_session(here: Site, page: Page) -> None:
    await signed_in(page, here)
    await page.get_by_role("button", name="Sign out").click()
    await expect(page.get_by_label("Token")).to_be_visible()
    await page.reload()
    await expect(page.get_by_label("Token")).to_be_visible()


async def test_a_removed_token_ends_the_session(here: Site, page: Page) -> None:
    await signed_in(page, here)
    await here.service.access.remove("auditor-pve1")
    await expect(page.get_by_label("Token")).to_be_visible(timeout=15_000)


async def test_the_header_shows_the_user(here: Site, page: Page) -> None:
    await signed_in(page, here, token=here.tokens[Role.ADMIN])
    await expect(page.get_by_text("admin-pve1, admin")).to_be_visible()


async def test_the_page_works_below_any_path(here: Site, page: Page) -> None:
    async def without_prefix(route: Route) -> None:
        await route.continue_(url=route.request.url.replace("/below/here/", "/"))

    await page.route("**/below/here/**", without_prefix)
    await page.goto(f"{here.url}/below/here/#/nodes")
    await page.get_by_label("Token").fill(here.tokens[Role.AUDITOR])
    await page.get_by_role("button", name="Sign in").click()
    await expect(page.get_by_text("Live", exact=True)).to_be_visible()
    await expect(page.get_by_role("heading", name="Maps of pve1")).to_be_visible()
    assert page.url == f"{here.url}/below/here/#/nodes"


#: Counts the listeners of abort signals in `window.listeners`.
COUNTED = """
window.listeners = 0;
for (const [name, more] of [["addEventListener", 1], ["removeEventListener", -1]]) {
  const original = AbortSignal.prototype[name];
  AbortSignal.prototype[name] = function (...given) {
    window.listeners += more;
    return original.apply(this, given);
  };
}
"""


async def test_an_open_page_does_not_collect_listeners(here: Site, page: Page) -> None:
    await page.add_init_script(COUNTED)
    await page.clock.install()
    await signed_in(page, here)
    before = await page.evaluate("listeners")
    for active in (1, 2):
        # an event, so that the stream counts as connected
        await scene.say(here.memory, "pve2", scene.Speech(maps=scene.lost(scene.HEALTHY, 2, active)))
        await expect(page.get_by_role("gridcell", name=f"degraded {active}/4", exact=True)).to_be_visible()
        async with page.expect_response("**/api2/json/nodes"):
            await page.clock.fast_forward(10_000)
    assert await page.evaluate("listeners") <= before


async def test_a_browser_follows_its_login_at_proxmox(page: Page, tmp_path: Path) -> None:
    async def log_in(user: str) -> None:
        await page.context.add_cookies([{"name": "PVEAuthCookie", "value": proxy.cookie(user), "url": here.url}])

    again = page.get_by_role("button", name="Continue with Proxmox VE")
    async with Proxy().running(tmp_path) as proxy, beside(proxy) as here:
        await log_in("admin@pve")
        await page.goto(here.url)
        await expect(page.get_by_text("admin@pve, admin")).to_be_visible()
        await page.get_by_role("button", name="Sign out").click()
        await page.reload()
        await expect(page.get_by_text("until you also log out of Proxmox VE")).to_be_visible()
        await accessible(page)
        await log_in("none@pve")
        await again.click()
        await expect(page.get_by_text("none@pve lacks Sys.Audit")).to_be_visible()
        await log_in("auditor@pve")
        await again.click()
        await expect(page.get_by_text("auditor@pve, auditor")).to_be_visible()
        await page.context.clear_cookies()
        await expect(page.get_by_text("not signed in to Proxmox VE")).to_be_visible()
        await signed_in(page, here, "#/nodes")
        await expect(page.get_by_text("auditor-a, auditor")).to_be_visible()
