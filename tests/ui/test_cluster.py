from __future__ import annotations

import re
import time
from dataclasses import replace

import msgspec
import pytest
from playwright.async_api import Locator, Page, Route, expect

from pathfleet.cluster.store.tokens import Role
from pathfleet.core.report import report
from pathfleet.core.report.detail import MapDetail
from pathfleet.core.report.node_luns import ExpectedLun
from pathfleet.core.wire import wire
from pathfleet.store import VALUE_LIMIT
from tests.api.site import Had, Site, site
from tests.fakes import MemoryStore
from tests.ui import scene
from tests.ui.pages import accessible, accessible_in_both_themes, picture, signed_in


def cell(page: Page, lun: str, node: str) -> Locator:
    """Return the cell of a LUN on a node."""
    row = page.get_by_role("row").filter(has=page.get_by_role("rowheader", name=lun))
    return row.get_by_role("gridcell").and_(page.locator(f'[data-column="{scene.NODES.index(node)}"]'))


async def names(page: Page) -> list[str]:
    """Return the names of the LUNs from top to bottom."""
    return await page.locator("tbody .name").all_inner_texts()


async def test_the_worst_lun_is_first(cluster_page: Page) -> None:
    await expect(cluster_page.locator("tbody .name").first).to_have_text("backup-01")
    assert (await names(cluster_page))[:3] == ["backup-01", "vm-prod-01", "db-data"]
    await picture(cluster_page, "cluster")


async def test_a_cell_has_a_number_a_symbol_and_a_state_word(cluster_page: Page) -> None:
    for lun, node, told, sign in (
        ("db-logs", "pve1", "optimal 4/4", "✓"),
        ("db-data", "pve1", "degraded 2/4, marginal", "▲"),
        ("backup-01", "pve1", "failed 0/4", "✕"),
        ("vm-prod-01", "pve2", "missing", "⊘"),
        ("db-logs", "pve4", "unknown", "?"),
    ):
        found = cell(cluster_page, lun, node)
        await expect(found).to_have_accessible_name(told)
        await expect(found).to_contain_text(sign)


async def test_a_flag_of_an_optimal_lun_is_shown_and_explained(page: Page) -> None:
    suspended = scene.Speech(details={scene.wwid(2): MapDetail(("suspended",), brief=True)})
    async with site(name="pve1", memory=await scene.cluster({"pve1": scene.Speech(), "pve2": suspended})) as here:
        await signed_in(page, here)
        flagged = cell(page, "mail", "pve2")
        await expect(flagged).to_have_text("✓\N{EN SPACE}4/4*")
        await expect(flagged).to_have_accessible_name("optimal 4/4, suspended")
        await expect(cell(page, "mail", "pve1")).to_have_text("✓\N{EN SPACE}4/4")
        await expect(page.get_by_role("rowheader", name="mail")).to_have_accessible_name(
            re.compile("suspended on 1 node")
        )
        await expect(page.get_by_text("* suspended")).to_be_visible()
        await flagged.hover()
        for told in ("suspended", "the kernel holds its I/O"):
            await expect(page.get_by_role("tooltip")).to_contain_text(told)
        await cell(page, "mail", "pve1").click()
        panel = page.get_by_role("region", name="Paths")
        await panel.get_by_role("button", name=re.compile("pve2.*suspended")).click()
        await expect(panel).to_contain_text("the kernel holds its I/O")
        await picture(page, "flagged")
        await accessible(page)


async def test_each_state_has_its_own_look(cluster_page: Page) -> None:
    places = [
        ("db-logs", "pve1"),
        ("db-data", "pve1"),
        ("backup-01", "pve1"),
        ("vm-prod-01", "pve2"),
        ("mail", "pve4"),
    ]
    await cell(cluster_page, *places[0]).wait_for()
    colours = [await cell(cluster_page, *place).evaluate("each => getComputedStyle(each).color") for place in places]
    assert len({*colours}) == len(places)


async def test_the_column_head_shows_the_state_of_the_node(cluster_page: Page) -> None:
    head = cluster_page.get_by_role("columnheader", name="pve3")
    await expect(head).to_contain_text("config")
    await head.hover()
    await expect(cluster_page.get_by_role("tooltip")).to_contain_text("multipathd refused line 12")
    await cluster_page.get_by_role("columnheader", name="pve1").hover()
    await expect(cluster_page.get_by_role("tooltip")).to_contain_text(scene.DIGEST)


async def test_the_tooltip_of_a_cell_has_the_reason(cluster_page: Page) -> None:
    await cell(cluster_page, "db-data", "pve1").hover()
    tip = cluster_page.get_by_role("tooltip")
    await expect(tip).to_contain_text("2 of 4 paths usable")
    await expect(tip).to_contain_text("marginal")
    await expect(tip).to_contain_text("ago")


async def test_arrow_keys_move_from_cell_to_cell_and_enter_opens(cluster_page: Page) -> None:
    await cell(cluster_page, "backup-01", "pve1").focus()
    for key in ("ArrowDown", "ArrowDown", "ArrowRight"):
        await cluster_page.keyboard.press(key)
    await expect(cell(cluster_page, "db-data", "pve2")).to_be_focused()
    await expect(cluster_page.get_by_role("tooltip")).to_contain_text("3 of 4 paths usable")
    await cluster_page.keyboard.press("Enter")
    await expect(cluster_page.get_by_role("heading", level=1)).to_have_text("db-data")
    assert cluster_page.url.endswith(f"#/luns/{scene.wwid(0)}?node=pve2")
    await cluster_page.go_back()
    await expect(cell(cluster_page, "db-data", "pve2")).to_be_visible()


async def test_the_tab_key_reaches_one_cell_only(cluster_page: Page) -> None:
    await cell(cluster_page, "db-data", "pve3").focus()
    assert await cluster_page.locator('td[tabindex="0"]').count() == 1
    await expect(cell(cluster_page, "db-data", "pve3")).to_have_attribute("tabindex", "0")


async def test_an_address_opens_a_cell_with_its_current_paths(here: Site, page: Page) -> None:
    await signed_in(page, here, f"#/cluster?lun={scene.wwid(0)}&node=pve1")
    panel = page.get_by_role("main")
    await expect(panel).to_contain_text(scene.wwid(0))
    await expect(panel.get_by_role("row", name=re.compile("^sdc"))).to_contain_text("down")
    await expect(panel).to_contain_text("check cable, switch port, target port and LUN mapping")
    await picture(page, "cell")
    await accessible(page)


async def test_filters_are_in_the_address_and_narrow_the_rows(cluster_page: Page) -> None:
    await cluster_page.get_by_role("searchbox").fill("vm-prod")
    await expect(cluster_page.locator("tbody .name")).to_have_count(3)
    assert "text=vm-prod" in cluster_page.url
    await cluster_page.get_by_role("searchbox").fill("")
    await cluster_page.get_by_role("group", name="LUNs by state").get_by_role("button", name="missing").click()
    await expect(cluster_page.locator("tbody .name")).to_have_text(["vm-prod-01"])
    await cluster_page.get_by_role("group", name="LUNs by state").get_by_role("button", name="missing").click()
    await cluster_page.get_by_role("combobox", name="Storage").select_option("vg-db")
    await expect(cluster_page.locator("tbody .name")).to_have_text(["db-data"])
    await cluster_page.reload()
    await expect(cluster_page.locator("tbody .name")).to_have_text(["db-data"])


async def test_the_search_finds_nodes_too(cluster_page: Page) -> None:
    heads = cluster_page.locator("thead .node > a")
    await cluster_page.get_by_role("searchbox").fill("pve2")
    await expect(heads).to_have_text(["pve2"])
    await expect(cluster_page.locator("tbody .name")).to_have_count(12)
    await cluster_page.get_by_role("searchbox").fill("pve2 vm-prod")
    await expect(cluster_page.locator("tbody .name")).to_have_count(3)
    await cluster_page.get_by_role("searchbox").fill("vm-prod")
    await expect(heads).to_have_count(4)


async def test_rows_can_be_grouped_by_storage(cluster_page: Page) -> None:
    await cluster_page.get_by_role("combobox", name="Order").select_option("storage")
    await expect(cluster_page.locator("tbody .title th")).to_have_text(["no storage10", "vg-prod1", "vg-db1"])


async def test_rows_can_be_filtered_and_grouped_by_array(cluster_page: Page) -> None:
    await cluster_page.get_by_role("combobox", name="Array").select_option("PURE FlashArray")
    await expect(cluster_page.locator("tbody .name")).to_have_text(["archive", "scratch"])
    await cluster_page.get_by_role("combobox", name="Array").select_option("Any array")
    await cluster_page.get_by_role("combobox", name="Order").select_option("array")
    await expect(cluster_page.locator("tbody .title th")).to_have_text(["NETAPP LUN C-Mode10", "PURE FlashArray2"])


async def test_problems_only_hides_healthy_luns_and_nodes(page: Page) -> None:
    speeches = {name: scene.Speech() for name in scene.NODES[:2]}
    speeches["pve2"] = replace(
        speeches["pve2"],
        maps=scene.lost(scene.HEALTHY, 2, 1),
        details={scene.wwid(1): MapDetail(("suspended",), brief=True), scene.wwid(4): MapDetail((), "another-name")},
    )
    async with site(name="pve1", memory=await scene.cluster(speeches)) as here:
        await signed_in(page, here, "#/cluster?problems=1")
        await expect(page.locator("tbody .name")).to_have_text(
            ["mail", re.compile("another-name|backup-02"), "db-logs"]
        )
        await expect(page.get_by_text("3 of 12 LUNs, 1 of 2 nodes")).to_be_visible()
        await scene.say(
            here.memory, "pve2", scene.Speech(details={scene.wwid(1): MapDetail(("suspended",), brief=True)})
        )
        await expect(page.locator("tbody .name")).to_have_text(["db-logs"])


async def test_filters_without_a_result_show_a_message(cluster_page: Page) -> None:
    await cluster_page.get_by_role("searchbox").fill("no such LUN")
    await expect(cluster_page.get_by_text("No LUN matches the filters.")).to_be_visible()
    await picture(cluster_page, "nothing-left")
    await accessible(cluster_page)
    await cluster_page.get_by_role("searchbox").fill("")
    await expect(cluster_page.get_by_text("No LUN matches the filters.")).to_have_count(0)


async def test_the_search_field_fits_its_text(cluster_page: Page) -> None:
    search = cluster_page.get_by_role("searchbox")
    await search.fill(await search.get_attribute("placeholder") or "")
    assert await search.evaluate("each => each.scrollWidth <= each.clientWidth")


async def test_every_column_has_a_heading(cluster_page: Page) -> None:
    for name in ("Size", "Transport", "Storage"):
        head = cluster_page.get_by_role("columnheader", name=name, exact=True)
        await expect(head).to_have_text(name, use_inner_text=True)
        assert await head.evaluate("each => !each.firstElementChild && each.scrollWidth <= each.clientWidth")


@pytest.mark.quick
async def test_an_event_changes_its_cell_in_place_and_moves_the_row_up(cluster_page: Page, here: Site) -> None:
    before = cell(cluster_page, "vm-test-01", "pve3")
    await expect(before).to_have_accessible_name("optimal 4/4")
    await before.evaluate("each => (each.kept = true)")
    speech = replace(scene.troubled()["pve3"], maps=scene.lost(scene.HEALTHY, 9, 0))
    await scene.say(here.memory, "pve3", speech)
    await expect(before).to_have_accessible_name("failed 0/4")
    assert await before.evaluate("each => each.kept"), "the cell is the same element as before"
    await expect(cluster_page.locator("tbody .name").nth(1)).to_have_text("vm-test-01")


async def test_rows_keep_their_order_while_the_pointer_is_over_the_table(cluster_page: Page, here: Site) -> None:
    await cell(cluster_page, "vm-test-01", "pve3").hover()
    speech = replace(scene.troubled()["pve3"], maps=scene.lost(scene.HEALTHY, 9, 0))
    await scene.say(here.memory, "pve3", speech)
    await expect(cell(cluster_page, "vm-test-01", "pve3")).to_have_accessible_name("failed 0/4")
    assert (await names(cluster_page))[-3:] == ["vm-test-01", "archive", "scratch"]
    await cluster_page.mouse.move(5, 5)
    await expect(cluster_page.locator("tbody .name").nth(1)).to_have_text("vm-test-01")


async def test_a_removed_lun_disappears_and_a_new_node_appears(cluster_page: Page, here: Site) -> None:
    await expect(cluster_page.get_by_role("rowheader", name="scratch")).to_be_visible()
    without = {key: map_ for key, map_ in scene.HEALTHY.items() if key != scene.wwid(11)}
    for name in scene.NODES:
        await scene.say(here.memory, name, scene.Speech(without))
    await expect(cluster_page.get_by_role("rowheader", name="scratch")).to_have_count(0)
    await scene.say(here.memory, "pve5", scene.Speech(without))
    await expect(cluster_page.get_by_role("columnheader", name="pve5")).to_be_visible()


async def test_a_reset_event_reads_the_whole_status_again(cluster_page: Page, here: Site) -> None:
    await expect(cell(cluster_page, "mail", "pve1")).to_be_visible()
    async with cluster_page.expect_response(re.compile("multipath/status$")):
        here.live.journal.forget()
    speech = replace(scene.troubled()["pve2"], maps=scene.lost(scene.HEALTHY, 2, 1))
    await scene.say(here.memory, "pve2", speech)
    await expect(cell(cluster_page, "mail", "pve2")).to_have_accessible_name("degraded 1/4")


async def test_a_new_warning_about_the_cluster_is_shown(cluster_page: Page, here: Site) -> None:
    await expect(cell(cluster_page, "mail", "pve1")).to_be_visible()
    written = await here.store.read("storage.cfg")
    assert written is not None
    await here.store.swap("storage.cfg", written.content + b"nonsense\n", written.revision)
    await expect(cluster_page.get_by_text(re.compile("storage.cfg, line"))).to_be_visible()


async def test_a_rejected_stream_is_requested_again(here: Site, page: Page) -> None:
    refusals = iter((503, 503))

    async def refuse(route: Route) -> None:
        status = next(refusals, None)
        await (route.fulfill(status=status, body="{}") if status else route.continue_())

    await page.route(re.compile("multipath/events"), refuse)
    await signed_in(page, here)
    await scene.say(here.memory, "pve2", replace(scene.troubled()["pve2"], maps=scene.lost(scene.HEALTHY, 2, 1)))
    await expect(cell(page, "mail", "pve2")).to_have_accessible_name("degraded 1/4", timeout=10_000)


async def test_a_lost_connection_is_shown_with_its_time(page: Page) -> None:
    async with site(name="pve1", memory=await scene.cluster(scene.troubled())) as here:
        await signed_in(page, here)
        await expect(cell(page, "mail", "pve1")).to_be_visible()
    await expect(page.get_by_text(re.compile("^Not connected since"))).to_be_visible()
    await expect(page.get_by_role("alert")).to_contain_text("The data is from")
    await expect(cell(page, "mail", "pve1")).to_be_visible()
    await picture(page, "lost")


async def test_a_silent_stream_is_shown_with_the_time_of_its_last_data(here: Site, page: Page) -> None:
    await page.clock.install(time="2026-01-01T12:00:00")
    await signed_in(page, here)
    await expect(cell(page, "mail", "pve1")).to_be_visible()
    unanswered: list[Route] = []

    async def hold(route: Route) -> None:
        unanswered.append(route)

    await page.route(re.compile("multipath/events"), hold)
    await page.clock.fast_forward("10:00")
    await page.clock.run_for(5000)
    alert = page.get_by_role("alert")
    await expect(alert).to_contain_text("The data is from 12:00:")
    await expect(alert).to_contain_text("no data from the agent for 20 s")
    await expect(page.get_by_text(re.compile("^Not connected since 12:00:"))).to_be_visible()
    assert unanswered
    await page.unroute_all(behavior="ignoreErrors")


async def test_without_any_data_no_time_is_shown(here: Site, page: Page) -> None:
    await page.route(re.compile("multipath/status"), lambda route: route.fulfill(status=503, body="{}"))
    await page.goto(here.url)
    await page.get_by_label("Token").fill(here.tokens[Role.AUDITOR])
    await page.get_by_role("button", name="Sign in").click()
    await expect(page.get_by_text("Not connected", exact=True)).to_be_visible()
    await expect(page.get_by_role("alert")).to_contain_text("No data yet")


async def test_text_from_vendors_and_nodes_is_escaped(page: Page) -> None:
    evil = '<img src=x onerror="document.title=1">'
    speech = scene.Speech(
        details={scene.wwid(0): MapDetail((evil,), evil)},
        daemon="running",
        reason=evil,
        error=evil,
        digest=evil[:40],
    )
    async with site(name="pve1", memory=await scene.cluster({"pve1": scene.Speech(), "pve2": speech})) as here:
        await signed_in(page, here, f"#/cluster?lun={scene.wwid(0)}&node=pve2")
        await expect(page.get_by_role("heading", name=evil, level=1)).to_be_visible()
        await expect(page.get_by_role("region", name="Paths")).to_contain_text(evil)
        assert await page.locator("img:not([role])").count() == 0
        await page.get_by_role("link", name="Cluster", exact=True).click()
        await page.get_by_role("columnheader", name="pve2").hover()
        await expect(page.get_by_role("tooltip")).to_contain_text(evil)
        assert await page.locator("img:not([role])").count() == 0
        assert "pathfleet" in await page.title()


async def test_it_is_accessible(cluster_page: Page) -> None:
    await cell(cluster_page, "db-data", "pve1").focus()
    await accessible_in_both_themes(cluster_page)
    await picture(cluster_page, "cluster-dark")


async def test_the_chosen_theme_survives_a_reload(cluster_page: Page) -> None:
    button = cluster_page.get_by_role("button", name="Colors")
    await button.click()
    await button.click()
    await expect(button).to_have_accessible_name("Colors: dark")
    await cluster_page.reload()
    await expect(cluster_page.get_by_role("button", name="Colors: dark")).to_be_visible()


async def test_it_fits_a_phone_without_sideways_scrolling(cluster_page: Page) -> None:
    await cluster_page.set_viewport_size({"width": 390, "height": 800})
    await cell(cluster_page, "db-data", "pve1").click()
    await expect(cluster_page.get_by_role("region", name="Paths")).to_be_visible()
    await picture(cluster_page, "phone")
    assert await cluster_page.evaluate("document.documentElement.scrollWidth") == 390
    await accessible(cluster_page)


async def test_the_document_has_only_the_visible_rows(page: Page) -> None:
    maps = {f"36{place:031x}": scene.optimal(place) for place in range(1000)}
    speeches = {f"node{number:02}": scene.Speech(maps, digest=None) for number in range(24)}
    async with site(name="node00", memory=await scene.cluster(speeches, "")) as here:
        await signed_in(page, here)
        await page.get_by_role("button", name="24 healthy").click()
        await page.get_by_role("rowheader", name="1,000 LUNs").click()
        await page.locator("tbody .name").nth(1).wait_for()
        assert await page.locator("td.cell").count() < 1200
        await expect(page.get_by_role("grid")).to_have_attribute("aria-rowcount", "1002")
        await page.locator("td.cell").first.focus()
        await page.keyboard.press("Control+End")
        last = page.locator('[data-line="1000"] > [data-column="23"]')
        await expect(last).to_be_focused()
        await expect(last).to_be_in_viewport()


async def test_nodes_without_luns_are_not_shown_as_healthy(page: Page) -> None:
    maps = {f"36{place:031x}": scene.optimal(place) for place in range(3)}
    speeches = {f"node{number:02}": scene.Speech(maps if number < 9 else {}, digest=None) for number in range(12)}
    async with site(name="node00", memory=await scene.cluster(speeches, "")) as here:
        await signed_in(page, here)
        heads = page.locator("thead th.node")
        await expect(heads).to_have_count(2)
        await expect(heads.first).to_contain_text("9 healthy")
        await expect(heads.last).to_contain_text("no LUNs")
        await expect(heads.last).to_contain_text("3 nodes")
        await expect(heads.last.locator("svg")).to_have_count(0)
        await accessible(page)


async def test_degraded_luns_count_until_their_problem_arrives(page: Page) -> None:
    async def without_problems(route: Route) -> None:
        answer = await (await route.fetch()).json()
        await route.fulfill(json={"data": answer["data"] | {"problems": []}})

    await page.route("**/multipath/status", without_problems)
    await page.route("**/multipath/events*", lambda _: None)
    speeches = dict.fromkeys(scene.NODES, scene.Speech(scene.lost(scene.HEALTHY, 0, 2)))
    async with site(name="pve1", memory=await scene.cluster(speeches)) as here:
        await signed_in(page, here)
        await expect(page.get_by_role("heading", name="1 LUN degraded")).to_be_visible()


async def test_the_keyboard_focus_survives_scrolling(page: Page) -> None:
    maps = {f"36{place:031x}": scene.optimal(place) for place in range(300)}
    async with site(
        name="a", memory=await scene.cluster({"a": scene.Speech(maps), "b": scene.Speech(maps)}, "")
    ) as here:
        await signed_in(page, here)
        await page.get_by_role("rowheader", name="300 LUNs").click()
        await page.locator('[data-line="2"] > [data-column="0"]').focus()
        await page.locator(".box").evaluate("box => box.scrollTo(0, 5000)")
        await expect(page.locator('[data-line="2"]')).to_have_count(0)
        await page.keyboard.press("ArrowDown")
        await expect(page.locator('[data-line="3"] > [data-column="0"]')).to_be_focused()


async def test_a_cluster_without_luns_shows_a_message(page: Page) -> None:
    async with site(name="pve1", memory=await scene.cluster({"pve1": scene.Speech({})}, "")) as here:
        await signed_in(page, here)
        await expect(page.get_by_text("No node reports a LUN")).to_be_visible()


async def test_a_missing_lun_can_be_accepted_as_removed(page: Page) -> None:
    last = scene.optimal(2)
    had = Had([ExpectedLun(scene.wwid(2), "mail", 1_751_546_766, last.paths_total, 0)])
    without = {key: map_ for key, map_ in scene.HEALTHY.items() if key != scene.wwid(2)}
    memory = await scene.cluster({"pve1": scene.Speech(maps=without), "pve2": scene.Speech()})
    lost = {scene.wwid(2): msgspec.structs.replace(last, since=1_751_546_766)}
    async with MemoryStore("pve1", memory) as store:
        for key, content in report.contents(lost, key=report.EXPECTED_KEY, limit=VALUE_LIMIT).items():
            await store.put(key, wire.stamp(content, int(time.time())))
    async with site(name="pve1", memory=memory, had=had) as here:
        await signed_in(page, here, token=here.tokens[Role.OPERATOR])
        await cell(page, "mail", "pve1").click()
        panel = page.get_by_role("main")
        await panel.get_by_role("button", name="Decommission LUN").click()
        question = page.get_by_role("dialog", name="Decommission LUN")
        await expect(question).to_contain_text("pve1: no longer expect LUN mail")
        await accessible(page)
        await picture(page, "accept")
        await question.get_by_role("button", name="Decommission LUN").click()
        await expect(question).to_have_count(0)
        assert had.luns == []
        await panel.get_by_role("button", name="pve2 optimal").click()
        await expect(panel.get_by_role("group", name="pve2")).to_be_visible()
        await expect(panel.get_by_role("button", name="Decommission LUN")).to_have_count(0)
