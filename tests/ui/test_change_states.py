"""What a form does when an answer is lost or late, another admin is faster, or the session ends."""

from __future__ import annotations

import asyncio

import pytest
from playwright.async_api import Locator, Page, Route, expect

from pathfleet.cluster.store.tokens import Role
from tests.api.site import Site
from tests.ui.configured_site import as_admin, change_defaults, here, save, stored
from tests.ui.pages import accessible, is_change, picture, signed_in

__all__ = ["here"]
DEFAULTS = "**/multipath/defaults*"


def button(within: Page | Locator, name: str) -> Locator:
    return within.get_by_role("button", name=name, exact=True)


async def reviewed(page: Page, here: Site) -> Locator:
    """Review a change of the defaults with a comment, and return the dialog."""
    await as_admin(page, here, "defaults")
    await page.get_by_label("no_path_retry", exact=True).fill("24")
    await page.get_by_role("button", name="Review").click()
    await page.get_by_role("dialog").get_by_label("Comment").fill("ticket 7")
    return page.get_by_role("dialog")


async def held(page: Page) -> asyncio.Event:
    """Hold back the change of the defaults until the returned event is set."""
    go = asyncio.Event()

    async def hold(route: Route) -> None:
        if is_change(route.request):
            await go.wait()
        await route.continue_()

    await page.route(DEFAULTS, hold)
    return go


@pytest.mark.parametrize("proxy_status", [None, 504])
async def test_a_saved_change_whose_answer_is_lost_reads_saved(
    here: Site, page: Page, proxy_status: int | None
) -> None:
    async def lose(route: Route) -> None:
        if not is_change(route.request):
            return await route.continue_()
        await route.fetch()
        return await (route.fulfill(status=proxy_status) if proxy_status else route.abort())

    dialog = await reviewed(page, here)
    await page.route(DEFAULTS, lose)
    await button(dialog, "Save and roll out").click()
    await expect(dialog).to_contain_text("Saved. The answer was lost")
    await button(dialog, "Close").click()
    await expect(page.get_by_text("No changes.")).to_be_visible()
    assert (await stored(here)).defaults["no-path-retry"] == "24"


async def test_a_change_that_never_arrived_can_be_sent_again(here: Site, page: Page) -> None:
    dialog = await reviewed(page, here)
    await page.route(DEFAULTS, lambda route: route.abort() if is_change(route.request) else route.continue_())
    await button(dialog, "Save and roll out").click()
    await expect(dialog.get_by_role("alert")).to_contain_text("The result is unknown")
    await expect(dialog.get_by_role("alert")).to_contain_text("does not show the change as done")
    await picture(page, "change-unknown")
    await accessible(page)
    await page.unroute_all()
    await save(page)
    assert (await stored(here)).defaults["no-path-retry"] == "24"


async def test_the_result_comes_after_close_and_on_another_page(here: Site, page: Page) -> None:
    dialog, go = await reviewed(page, here), await held(page)
    await button(dialog, "Save and roll out").click()
    await expect(button(dialog, "Cancel")).to_have_count(0)
    await button(dialog, "Close").click()
    pages = page.get_by_role("navigation", name="Pages")
    await pages.get_by_role("link", name="Nodes").click()
    results = page.get_by_role("region", name="Results of changes")
    await expect(results).to_contain_text("Working…")
    go.set()
    await expect(results).to_contain_text("Saved.")
    await picture(page, "change-result")
    await accessible(page)
    await button(results, "Dismiss").click()
    await pages.get_by_role("link", name="Configuration").click()
    await expect(page.get_by_text("No changes.")).to_be_visible()


async def test_a_conflict_after_close_is_shown_and_keeps_the_comment(here: Site, page: Page) -> None:
    dialog, go = await reviewed(page, here), await held(page)
    async with page.expect_request(is_change):
        await button(dialog, "Save and roll out").click()
    await button(dialog, "Close").click()
    await change_defaults(here, no_path_retry="36")
    go.set()
    await expect(page.get_by_role("region", name="Results of changes")).to_contain_text("Conflict:")
    await page.get_by_role("radio", name="Yours for no_path_retry: 24").check()
    await button(page, "Use these values").click()
    await page.get_by_role("button", name="Review").click()
    await expect(dialog.get_by_label("Comment")).to_have_value("ticket 7")


async def test_the_error_of_a_change_stays_when_the_configuration_moves(here: Site, page: Page) -> None:
    """On Proxmox VE, a change is written before it is watched, and then undone if maps get worse."""
    why = "cannot undo the change"

    async def stop(route: Route) -> None:
        if not is_change(route.request):
            return await route.continue_()
        await route.fetch()
        return await route.fulfill(status=409, json={"code": "stopped", "message": why})

    dialog = await reviewed(page, here)
    await page.route(DEFAULTS, stop)
    await button(dialog, "Save and roll out").click()
    await expect(page.get_by_text("No changes.")).to_be_attached()
    await expect(dialog.get_by_role("alert")).to_contain_text(why)
    await button(dialog, "Check again").click()
    await expect(dialog).to_contain_text("No change:")
    await expect(dialog.get_by_role("alert")).to_have_count(0)


async def test_a_correction_removes_the_error_of_its_field(here: Site, page: Page) -> None:
    await as_admin(page, here, "luns/" + next(iter((await stored(here)).wwids)))
    alias = page.get_by_label("alias", exact=True)
    await alias.fill("db-logs")
    await page.get_by_role("button", name="Review").click()
    await expect(page.get_by_role("dialog").get_by_role("alert")).to_be_visible()
    await button(page, "Cancel").click()
    await expect(alias).to_have_attribute("aria-invalid", "true")
    await alias.fill("ledger")
    await expect(alias).to_have_attribute("aria-invalid", "false")


async def test_a_refused_revert_leads_to_its_obstacle(here: Site, page: Page) -> None:
    for value in ("24", "36"):
        await change_defaults(here, no_path_retry=value)
    await as_admin(page, here, "history")
    await page.get_by_role("listitem").filter(has_text="12 -> 24").get_by_role("button", name="Revert…").click()
    await page.get_by_role("dialog").get_by_role("button", name="Revert change").click()
    await save(page, "Revert and roll out")
    assert (await stored(here)).defaults["no-path-retry"] == "24"


async def test_an_ended_session_says_so_and_keeps_the_draft_of_a_dialog(here: Site, page: Page) -> None:
    await signed_in(page, here, "#/settings", token=here.tokens[Role.ADMIN])
    await page.get_by_role("button", name="Add target").click()
    await page.get_by_label("Name", exact=True).fill("on-call")
    await page.context.clear_cookies()
    await page.evaluate("new BroadcastChannel('pathfleet-session').postMessage(null)")
    await expect(page.get_by_text("Your session has ended.")).to_be_visible()
    await page.get_by_label("Token").fill(here.tokens[Role.ADMIN])
    await button(page, "Sign in").click()
    for kept in ("on-call", ""):
        await page.get_by_role("button", name="Add target").click()
        await expect(page.get_by_label("Name", exact=True)).to_have_value(kept)
        await button(page, "Cancel").click()


async def test_sign_out_without_a_connection_does_not_pretend(here: Site, page: Page) -> None:
    await signed_in(page, here)
    await page.route("**/access/session", lambda route: route.abort())
    await button(page, "Sign out").click()
    await expect(page.get_by_text("You may still be signed in")).to_be_visible()
    await page.unroute_all()
    await expect(page.get_by_text("You are still signed in")).to_be_visible()
    await button(page, "Sign out").click()
    await expect(page.get_by_label("Token")).to_be_visible()
    await expect(page.get_by_text("Your session has ended.")).to_have_count(0)


async def test_a_second_tab_follows_the_session(here: Site, page: Page) -> None:
    await as_admin(page, here, "defaults")
    await page.get_by_label("no_path_retry", exact=True).fill("24")
    other = await page.context.new_page()
    await other.goto(here.url)
    await button(other, "Sign out").click()
    await expect(page.get_by_label("Token")).to_be_visible()
    await other.get_by_label("Token").fill(here.tokens[Role.AUDITOR])
    await button(other, "Sign in").click()
    await expect(page.get_by_text("auditor-pve1, auditor")).to_be_visible()
    await expect(page.get_by_label("no_path_retry", exact=True)).to_have_value("12")


async def test_a_used_link_says_so(here: Site, page: Page) -> None:
    await page.goto(f"{here.url}/#/?once=used")
    await expect(page.get_by_text("This link works only once.")).to_be_visible()


async def test_a_step_quotes_what_the_user_has_typed(here: Site, page: Page) -> None:
    step = "reason: see `status`"
    plan = {"changes": [step], **{name: [] for name in ("affected", "warnings", "dangers", "unchecked")}}
    await as_admin(page, here, "defaults")
    await page.get_by_label("no_path_retry", exact=True).fill("24")
    await page.route(DEFAULTS, lambda route: route.fulfill(json={"data": None, "plan": plan}))
    await page.get_by_role("button", name="Review").click()
    await expect(page.get_by_role("dialog").get_by_label("Effects")).to_have_text(step)
