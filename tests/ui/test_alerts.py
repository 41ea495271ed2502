"""The alerts of problems, and their routes."""

from __future__ import annotations

import asyncio
from functools import partial

import pytest
from playwright.async_api import Page, expect

from pathfleet.cluster.store.tokens import Role
from pathfleet.core.alerts import routes
from pathfleet.core.alerts.routes import Route
from pathfleet.store import change_file
from pathfleet.system.alerts.deliver import deliver_with
from tests.api.site import Site, Speech, site
from tests.system.proxmox_node import Node
from tests.ui.pages import accessible, cancel_dialog, is_change, picture, signed_in


async def test_an_auditor_sees_that_no_alerts_are_sent(page: Page, here: Site) -> None:
    await signed_in(page, here, "#/problems")
    await expect(page.get_by_text("No alerts are sent.")).to_be_visible()
    await page.get_by_role("link", name="Alert settings").click()
    await expect(page.get_by_text("An administrator can add a notification target.")).to_be_visible()
    await expect(page.get_by_role("button", name="Add target…")).to_have_count(0)
    await accessible(page)


async def test_a_problem_shows_the_state_of_its_alert_and_the_routes_that_take_it(page: Page, here: Site) -> None:
    chosen = {"ops": Route("json://ops.example.com"), "pager": Route("json://pager.example.com", only_errors=True)}
    await here.store.swap(routes.FILE, routes.encode(chosen), None)
    await here.service.alerts.step()
    await signed_in(page, here, "#/problems")
    error, warning = (page.get_by_role("listitem").filter(has_text=each) for each in ("no working", "lost paths"))
    for problem in (error, warning):
        await problem.get_by_role("button").click()
        await expect(problem).to_contain_text("Not sent yet, because the problem may end soon.")
        await expect(problem).to_contain_text("Notification target ops: no alert sent yet")
    await expect(error).to_contain_text("Notification target pager")
    await expect(warning).not_to_contain_text("Notification target pager")
    here.memory.lost = True
    here.memory.stir()
    await page.get_by_role("link", name="Alert settings").click()
    await expect(page.get_by_text("Only outages are sent now:")).to_be_visible()


@pytest.mark.long
async def test_an_admin_adds_tests_and_removes_a_route(page: Page, here: Site) -> None:
    await signed_in(page, here, "#/problems/alerts", token=here.tokens[Role.ADMIN])
    await page.get_by_role("button", name="Add target…").click()
    await page.get_by_label("Name").fill("ops")
    await page.get_by_label("Other").check()
    await page.get_by_label("URL").fill("refuse://s3cret")
    await page.get_by_role("button", name="Add", exact=True).click()
    await expect(page.get_by_role("dialog").get_by_role("alert")).to_contain_text("URL")
    await picture(page, "alerts-add")
    await accessible(page)
    await page.get_by_label("URL").fill("json://hooks.example.com/s3cret")
    await page.get_by_role("button", name="Add", exact=True).click()
    await expect(page.get_by_role("dialog")).to_have_count(0)
    await here.service.alerts.step()
    await expect(page.get_by_role("row").filter(has_text="json://hooks.example.com…")).to_contain_text(
        "no alert sent yet"
    )
    assert "s3cret" not in await page.content()
    await page.get_by_role("button", name="Test ops").click()
    await expect(page.get_by_text("ops accepted the test message.")).to_be_visible()
    await picture(page, "alerts")
    await accessible(page)
    await page.get_by_role("button", name="Remove… ops").click()
    await expect(page.get_by_role("dialog")).to_contain_text("pathfleet then sends no alert, even for an outage")
    await page.get_by_role("button", name="Remove", exact=True).click()
    await expect(page.get_by_role("dialog")).to_have_count(0)
    file = await here.store.read(routes.FILE)
    assert routes.decode(file.content if file else None) == {}


async def test_consent_answers_no_question_that_comes_after_the_preview(page: Page, here: Site) -> None:
    last = {"ops": Route("json://ops.example.com")}
    await here.store.swap(routes.FILE, routes.encode({**last, "pager": Route("json://pager.example.com")}), None)
    await here.service.alerts.step()
    await signed_in(page, here, "#/settings", token=here.tokens[Role.ADMIN])
    await page.get_by_role("button", name="Remove… ops").click()
    dialog = page.get_by_role("dialog")
    await expect(dialog).to_contain_text("Remove notification target ops?")
    await change_file(here.store, routes.FILE, lambda _: routes.encode(last))
    await dialog.get_by_role("button", name="Remove").click()
    await expect(dialog).to_contain_text("pathfleet then sends no alert")
    assert routes.decode((await here.store.read(routes.FILE)).content) == last
    await dialog.get_by_role("button", name="Remove").click()
    await expect(page.get_by_text("No alerts are sent.").first).to_be_visible()


async def test_the_server_refuses_a_plan_that_is_outdated_when_the_request_arrives(page: Page, here: Site) -> None:
    successor = {"ops": Route("json://pager.example.com")}

    async def replace_first(intercepted) -> None:
        if is_change(intercepted.request):
            await change_file(here.store, routes.FILE, lambda _: routes.encode(successor))
        await intercepted.continue_()

    await here.store.swap(routes.FILE, routes.encode({"ops": Route("json://ops.example.com")}), None)
    await here.service.alerts.step()
    await signed_in(page, here, "#/settings", token=here.tokens[Role.ADMIN])
    await page.route("**/alerts/routes/ops*", replace_first)
    await page.get_by_role("button", name="Remove… ops").click()
    dialog = page.get_by_role("dialog")
    await dialog.get_by_role("button", name="Remove").click()
    await expect(dialog).to_contain_text("Nothing was changed, because the plan is different now")
    await expect(dialog).to_contain_text("pager.example.com")
    assert routes.decode((await here.store.read(routes.FILE)).content) == successor
    await dialog.get_by_role("button", name="Remove").click()
    await expect(page.get_by_text("No alerts are sent.").first).to_be_visible()


async def test_cancel_stops_a_change_that_waits_for_its_plan(page: Page, here: Site) -> None:
    held = asyncio.Queue()
    await signed_in(page, here, "#/settings", token=here.tokens[Role.ADMIN])

    async def hold_first_plan(route):
        sent = route.request.post_data_json or {}
        await (held.put(route) if sent.get("dry-run") and sent["name"] == "canceled" else route.continue_())

    await page.route("**/alerts/routes", hold_first_plan)
    for name in ("canceled", "wanted"):
        await page.get_by_role("button", name="Add target…").click()
        await page.get_by_label("Name").fill(name)
        await page.get_by_label("Other").check()
        await page.get_by_label("URL").fill(f"json://{name}.example.com")
        await page.get_by_role("button", name="Add", exact=True).click()
        if name == "canceled":
            plan = await held.get()
            await cancel_dialog(page)
            async with page.expect_response(plan.request.url):
                await plan.continue_()
    await expect(page.get_by_role("dialog")).to_have_count(0)
    assert [*routes.decode((await here.store.read(routes.FILE)).content)] == ["wanted"]


async def test_a_route_that_fails_is_shown_with_the_reason(page: Page, here: Site) -> None:
    await here.store.swap(routes.FILE, routes.encode({"ops": Route("refuse://x")}), None)
    await signed_in(page, here, "#/problems/alerts", token=here.tokens[Role.ADMIN])
    await here.service.alerts.step()
    await page.get_by_role("button", name="Test ops").click()
    await expect(page.get_by_role("alert")).to_contain_text("the service refused it")
    await page.set_viewport_size({"width": 390, "height": 800})
    assert await page.evaluate("(each => each.scrollWidth - each.clientWidth)(document.querySelector('main'))") <= 0
    await accessible(page)


async def test_on_proxmox_ve_a_route_needs_only_a_name(page: Page, monkeypatch: pytest.MonkeyPatch) -> None:
    async with site({"a": Speech()}) as here:
        monkeypatch.setattr(here.store, "is_proxmox", True)
        here.service.alerts.deliver = partial(deliver_with, Node().do)
        await here.store.swap(routes.FILE, routes.encode({"root": Route(routes.LOCAL_ROOT)}), None)
        await signed_in(page, here, "#/problems/alerts", token=here.tokens[Role.ADMIN])
        await expect(page.get_by_role("button", name="Test root")).to_be_visible()
        await page.get_by_role("button", name="Add target…").click()
        await page.get_by_label("Name").fill("pve")
        await page.get_by_role("button", name="Add", exact=True).click()
        await page.get_by_role("button", name="Test pve").click()
        await expect(page.get_by_text("Handed over to Proxmox VE, which notified mail.")).to_be_visible()
        await expect(page.get_by_text("gets each alert twice")).to_be_visible()
        await picture(page, "alerts-proxmox")
        await accessible(page)
        await page.goto("about:blank")
