from __future__ import annotations

import asyncio
import re
from dataclasses import replace

import pytest
from playwright.async_api import Page, Route, expect

from pathfleet.cluster.config import config_files
from pathfleet.cluster.store.tokens import Role
from pathfleet.core.config import configuration
from pathfleet.core.report.detail import MapDetail
from pathfleet.store import File
from tests.api.site import Site, site
from tests.ui import scene
from tests.ui.configured_site import (
    APPLIED,
    NEW,
    REFUSAL,
    as_admin,
    change_defaults,
    here,
    save,
    stored,
)
from tests.ui.pages import accessible, picture, plan, signed_in

__all__ = ["here"]


async def test_the_rollout_shows_its_progress_and_the_whole_error(here: Site, page: Page) -> None:
    await signed_in(page, here, "#/start", token=here.tokens[Role.ADMIN])
    step = page.get_by_role("region", name="Import the configuration")
    await expect(step.get_by_role("status")).to_have_text("failed")
    await expect(step).to_contain_text(f"The rollout failed on pve3: {REFUSAL}")
    await page.goto(f"{here.url}/#/configuration/defaults")
    roll = page.get_by_role("region", name="Rollout")
    await expect(roll.get_by_role("status")).to_have_text("applied on 2 of 4 nodes")
    await expect(roll.get_by_role("listitem").filter(has_text="pve3")).to_contain_text(f"failed f00dfee {REFUSAL}")
    await expect(roll.get_by_role("listitem").filter(has_text="pve4")).to_contain_text("unknown")
    await picture(page, "configuration-defaults")
    await accessible(page)


async def test_nodes_that_leave_out_the_same_settings_share_a_line(here: Site, page: Page) -> None:
    reports = {name: replace(scene.Speech(), digest=APPLIED, left_out=("max_retries",)) for name in ("pve1", "pve2")}
    for name, report in reports.items():
        await scene.say(here.memory, name, report)
    await as_admin(page, here, "defaults")
    rollout = page.get_by_role("region", name="Rollout")
    await expect(rollout.get_by_text("Left out on pve1, pve2: max_retries")).to_be_visible()
    await expect(rollout.get_by_text("max_retries")).to_have_count(1)


async def test_drift_is_shown_by_node_and_keyword_with_errors_of_other_nodes(here: Site, page: Page) -> None:
    await as_admin(page, here, "drift")
    rows = page.get_by_role("region", name="Drift by node and keyword").get_by_role("row")
    drifted = rows.filter(has=page.get_by_role("rowheader", name="pve1")).first
    await expect(drifted).to_contain_text("drifted")
    await expect(drifted.get_by_role("cell").filter(has_text="no_path_retry")).to_be_visible()
    await expect(drifted).to_contain_text("24")
    await expect(rows.filter(has_text="fast_io_fail_tmo")).to_contain_text("not shown by multipathd")
    await expect(rows.filter(has_text="pve2")).to_contain_text("has published no API address")
    await expect(rows.filter(has_text="pve3")).to_contain_text(REFUSAL)
    await expect(rows.filter(has_text="`")).to_have_count(0)
    await picture(page, "configuration-drift")
    await accessible(page)


async def test_a_property_has_its_value_unit_default_and_range(here: Site, page: Page) -> None:
    await as_admin(page, here, "defaults")
    field = page.get_by_label("polling_interval", exact=True)
    await expect(field).to_have_value("5")
    await expect(field).to_have_accessible_description(
        "The shortest time between two checks of a path. Allowed: a number from 1 to 60 seconds. Default: 5."
    )
    await expect(page.get_by_label("verbosity", exact=True)).to_have_count(0)
    await field.fill("90")
    await expect(field).to_have_accessible_description("Invalid. Allowed: a number from 1 to 60 seconds")


async def test_a_change_is_reviewed_before_it_is_saved_and_rolled_out(here: Site, page: Page) -> None:
    await as_admin(page, here, "defaults")
    await page.get_by_role("searchbox", name="Property").fill("no_path_retry")
    await page.get_by_label("no_path_retry", exact=True).fill("24")
    await page.get_by_role("searchbox", name="Property").fill("verbosity")
    await page.get_by_role("button", name="Set verbosity").click()
    await expect(page.get_by_label("verbosity", exact=True)).to_be_focused()
    await page.get_by_role("button", name="Review").click()
    difference = page.get_by_role("region", name="Changes of the nodes' files")
    await expect(difference).to_contain_text('+\tno_path_retry "24"')
    await expect(difference).to_contain_text('-\tno_path_retry "12"')
    assert (await stored(here)).defaults["no-path-retry"] == "12"
    await picture(page, "configuration-review")
    await accessible(page)
    await save(page)
    assert (await stored(here)).defaults["no-path-retry"] == "24"
    assert (await stored(here)).defaults["verbosity"] == "2"
    progress = page.get_by_role("region", name="Rollout").get_by_role("status")
    await expect(progress).to_have_text("applied on 0 of 4 nodes")
    digest = (await config_files.read(here.store)).combined_digest
    await scene.say(here.memory, "pve2", replace(scene.troubled()["pve2"], digest=digest))
    await expect(progress).to_have_text("applied on 1 of 4 nodes")


async def test_an_unset_property_can_be_restored(here: Site, page: Page) -> None:
    await as_admin(page, here, "defaults")
    await page.get_by_role("button", name="Unset no_path_retry").click()
    await expect(page.get_by_text("Changed; it was 12.")).to_be_visible()
    await page.get_by_role("button", name="Undo the change of no_path_retry").click()
    await expect(page.get_by_label("no_path_retry", exact=True)).to_have_value("12")
    await page.get_by_role("button", name="Unset no_path_retry").click()
    await page.get_by_role("button", name="Review").click()
    await save(page)
    assert "no-path-retry" not in (await stored(here)).defaults


async def test_a_rejected_value_is_marked_at_its_property(here: Site, page: Page) -> None:
    await as_admin(page, here, f"luns/{scene.wwid(0)}")
    await page.get_by_label("alias", exact=True).fill("db-logs")
    await page.get_by_role("button", name="Review").click()
    await expect(page.get_by_role("dialog").get_by_role("alert")).to_contain_text("db-logs")
    await page.get_by_role("button", name="Cancel").click()
    await expect(page.get_by_label("alias", exact=True)).to_have_value("db-logs")
    await expect(page.get_by_label("alias", exact=True)).to_have_attribute("aria-invalid", "true")


async def test_a_conflict_offers_both_values_and_keeps_the_typed_ones(here: Site, page: Page) -> None:
    await as_admin(page, here, "defaults")
    await page.get_by_label("no_path_retry", exact=True).fill("24")
    await page.get_by_label("polling_interval", exact=True).fill("7")
    await change_defaults(here, no_path_retry="36", polling_interval="9", verbosity="3")
    await page.get_by_role("button", name="Review").click()
    await expect(page.get_by_text("The configuration has changed")).to_be_visible()
    await expect(page.get_by_label("no_path_retry", exact=True)).to_have_value("24")
    await picture(page, "configuration-conflict")
    await accessible(page)
    await page.get_by_role("radio", name="Yours for no_path_retry: 24").check()
    await page.get_by_role("radio", name="Theirs for polling_interval: 9").check()
    await page.get_by_role("button", name="Use these values").click()
    await page.get_by_role("button", name="Review").click()
    await save(page)
    assert (await stored(here)).defaults == {"no-path-retry": "24", "polling-interval": "9", "verbosity": "3"}


async def test_another_change_is_merged_and_shown_before_saving(here: Site, page: Page) -> None:
    await as_admin(page, here, "defaults")
    await page.get_by_label("no_path_retry", exact=True).fill("24")
    await change_defaults(here, verbosity="3")
    await page.get_by_role("button", name="Review").click()
    await expect(page.get_by_text("The configuration has changed since you opened it.")).to_be_visible()
    await save(page)
    assert (await stored(here)).defaults["no-path-retry"] == "24"
    assert (await stored(here)).defaults["verbosity"] == "3"


async def test_typed_values_survive_a_change_of_the_page(here: Site, page: Page) -> None:
    await as_admin(page, here, "defaults")
    await page.get_by_label("no_path_retry", exact=True).fill("24")
    parts = page.get_by_role("navigation", name="Parts of the configuration")
    await parts.get_by_role("link", name="History").click()
    await parts.get_by_role("link", name="Defaults").click()
    await expect(page.get_by_label("no_path_retry", exact=True)).to_have_value("24")


async def test_forms_save_on_a_later_visit(here: Site, page: Page) -> None:
    await signed_in(page, here, token=here.tokens[Role.ADMIN])
    pages = page.get_by_role("navigation", name="Pages")
    for name in ("Configuration", "Cluster", "Configuration"):
        await pages.get_by_role("link", name=name).click()
        await expect(page.get_by_label("no_path_retry", exact=True)).to_have_count(int(name == "Configuration"))
    await page.get_by_label("no_path_retry", exact=True).fill("24")
    await page.get_by_role("button", name="Review").click()
    await save(page)
    assert (await stored(here)).defaults["no-path-retry"] == "24"

    await page.get_by_role("link", name="Custom configuration").click()
    text = "overrides {\n\tfast_io_fail_tmo 10\n}\n"
    await page.get_by_role("textbox", name="Custom configuration").fill(text)
    await page.get_by_role("button", name="Review").click()
    await save(page)
    assert (await config_files.read(here.store)).overrides == text


async def test_a_refused_revert_names_a_change_of_the_list(here: Site, page: Page) -> None:
    for value in ("24", "36"):
        await change_defaults(here, no_path_retry=value)
    await as_admin(page, here, "defaults")
    await page.get_by_role("navigation", name="Parts of the configuration").get_by_role("link", name="History").click()
    changes = page.get_by_role("list", name="Changes of the configuration").get_by_role("listitem")
    await changes.filter(has_text="12 -> 24").get_by_role("button", name="Revert…").click()
    refusal = await page.get_by_role("dialog").get_by_role("alert").inner_text()
    (number,) = re.findall(r"revert change (\d+) first", refusal)
    await expect(changes.filter(has_text="24 -> 36")).to_contain_text(f"Change {number} ")


async def test_luns_with_a_map_can_be_added_to_the_allowlist(here: Site, page: Page) -> None:
    await signed_in(page, here, "#/luns/add", token=here.tokens[Role.ADMIN])
    seen = page.get_by_role("row").filter(has_text="vm-prod-03")
    await expect(seen).to_contain_text("on all nodes")
    await picture(page, "configuration-luns")
    await accessible(page)
    await page.get_by_role("button", name="Add vm-prod-03").click()
    await expect(page.get_by_label("WWID", exact=True)).to_have_value(scene.wwid(8))
    await page.get_by_label("Alias", exact=True).fill("db-data")
    await page.get_by_role("button", name="Review").click()
    await expect(page.get_by_label("Alias", exact=True)).to_have_attribute("aria-invalid", "true")
    await page.get_by_label("Alias", exact=True).fill("vm-prod-03")
    await page.get_by_role("button", name="Review").click()
    await expect(page.get_by_role("region", name="Changes of the nodes' files")).to_contain_text(f"+/{scene.wwid(8)}/")
    await save(page)
    assert (await stored(here)).wwids[scene.wwid(8)] == {"alias": "vm-prod-03"}
    await expect(page.get_by_role("heading", name="vm-prod-03 is on the allowlist")).to_be_visible()


async def test_unused_luns_without_a_map_are_listed_first(here: Site, page: Page) -> None:
    await signed_in(page, here, "#/luns/add", token=here.tokens[Role.ADMIN])
    new = page.get_by_role("table", name="Not in the configuration").get_by_role("row").filter(has_text=NEW)
    for text in ("no map", "2 TiB", "NETAPP LUN C-Mode", "on pve1"):
        await expect(new).to_contain_text(text)
    rows = page.get_by_role("table", name="Not in the configuration").locator("tbody tr")
    await expect(rows.first).to_contain_text(NEW)
    await expect(rows.nth(1)).to_contain_text("HP LOGICAL <b>")
    await expect(rows.nth(1)).to_contain_text("holds sda1, /boot on pve1")
    await expect(rows.last).not_to_contain_text("no map")
    await expect(page.get_by_role("status").filter(has_text="Cannot read the disks of pve2")).to_be_visible()
    await new.get_by_role("button", name=f"Add {NEW}").click()
    await expect(page.get_by_label("WWID", exact=True)).to_have_value(NEW)
    await page.get_by_role("button", name="Review").click()
    await save(page)
    assert NEW in (await stored(here)).wwids
    await expect(new).to_have_count(0)


async def test_no_row_can_be_allowed_until_the_list_has_its_order(here: Site, page: Page) -> None:
    held = asyncio.Queue[Route]()
    await page.route("**/cluster/multipath/luns", lambda route: held.put_nowait(route))  # noqa: PLW0108 - one argument
    await signed_in(page, here, "#/luns/add", token=here.tokens[Role.ADMIN])
    request, allow = await held.get(), page.get_by_role("button", name="Add vm-prod-03")
    await expect(allow).to_have_count(0)
    await request.continue_()
    await expect(allow).to_be_enabled()


async def test_a_lun_that_no_node_sees_needs_a_confirmation(here: Site, page: Page) -> None:
    await signed_in(page, here, "#/luns/add", token=here.tokens[Role.ADMIN])
    await page.get_by_role("button", name="Enter WWID").click()
    await page.get_by_label("WWID", exact=True).fill("1234")
    await page.get_by_role("button", name="Review").click()
    await expect(page.get_by_role("dialog").get_by_role("alert").first).to_contain_text("no node sees")
    await expect(page.get_by_role("button", name="Save and roll out")).to_be_disabled()
    await page.get_by_label(re.compile("I accept these dangers|Go ahead without these checks")).check()
    await save(page)
    assert "1234" in (await stored(here)).wwids


async def test_a_property_of_a_newer_release_is_named(here: Site, page: Page) -> None:
    here.memory.files[configuration.FILE] = File(b"defaults: defaults\n\tof-a-newer-release 1\n\n", "c2")
    await as_admin(page, here, "luns")
    message = "line 2: this release has no property `of-a-newer-release` for the defaults; nodes apply the rest"
    await expect(page.get_by_text(message)).to_be_visible()


async def set_luns(page: Page, **answer: object) -> None:
    """Replace the API's answer about the LUNs of all nodes."""
    data = {"nodes": [*scene.NODES], "luns": [], "silent": {}, "unreported": []} | answer
    await page.route("**/cluster/multipath/luns", lambda route: route.fulfill(json={"data": data}))


def seen_lun(wwid: str, **there: object) -> dict[str, object]:
    """Return a LUN with a disk on pve1."""
    of = dict.fromkeys(("alias", "size", "vendor", "product"))
    node = {"map": False, "disks": ["sda"], "holds": []} | there
    return {"wwid": wwid, "allowed": False, "storages": [], "nodes": {"pve1": node}} | of


def allow_all(here: Site) -> None:
    text = "".join(f"wwid: {scene.wwid(place)}\n\n" for place in range(len(scene.NAMES)))
    here.memory.files[configuration.FILE] = File(text.encode(), "c2")


async def test_a_scan_shows_new_luns(here: Site, page: Page) -> None:
    await set_luns(page)
    scanned = {"data": {"steps": [], "result": {"luns": [], "nodes": ["pve1"], "offline": []}}}
    await page.route("**/cluster/multipath/rescan", lambda route: route.fulfill(json=scanned))
    await signed_in(page, here, "#/luns/add", token=here.tokens[Role.ADMIN])
    scan = page.get_by_role("button", name="Find new LUNs")
    await expect(scan).to_be_enabled()
    await page.unroute("**/cluster/multipath/luns")
    await set_luns(page, luns=[seen_lun("3600new")])
    await scan.click()
    await expect(page.get_by_text("3600new")).to_be_visible()


EVERY = "All LUNs that nodes see are allowed."


async def test_all_luns_count_as_allowed_only_if_every_node_responds(here: Site, page: Page) -> None:
    allow_all(here)
    await set_luns(page)
    await signed_in(page, here, "#/luns/add", token=here.tokens[Role.ADMIN])
    await expect(page.get_by_text(EVERY)).to_be_visible()
    await page.unroute("**/cluster/multipath/luns")
    unread = re.compile("Cannot read the disks of pve2|Not all maps of pve2 are known")
    for unknown in ({"silent": {"pve2": "it hangs"}}, {"unreported": ["pve2"]}):
        await set_luns(page, **unknown)
        await page.get_by_role("button", name="Refresh list").click()
        await expect(page.get_by_role("status").filter(has_text=unread)).to_be_visible()
        await expect(page.get_by_text(EVERY)).to_have_count(0)


async def test_a_search_without_a_result_shows_a_message_and_keeps_the_counts(here: Site, page: Page) -> None:
    await as_admin(page, here, "luns")
    await page.get_by_role("searchbox", name="Name or WWID").fill("nowhere")
    await expect(page.get_by_text("No LUN matches the search.")).to_have_count(1)
    await expect(page.get_by_role("region", name="All LUNs")).to_contain_text("All LUNs 12")
    for wrong in (EVERY, "No node reports a LUN."):
        await expect(page.get_by_text(wrong)).to_have_count(0)


async def test_a_failed_first_read_shows_only_its_error(here: Site, page: Page) -> None:
    allow_all(here)
    await page.route(
        "**/cluster/multipath/luns", lambda route: route.fulfill(status=503, body='{"message": "no quorum"}')
    )
    await signed_in(page, here, "#/luns/add", token=here.tokens[Role.ADMIN])
    await expect(page.get_by_role("alert").filter(has_text="Cannot read the LUNs")).to_contain_text("no quorum")
    for wrong in (EVERY, "Reading all nodes…"):
        await expect(page.get_by_text(wrong)).to_have_count(0)


async def test_a_lun_with_an_unknown_map_is_not_shown_as_unmapped(here: Site, page: Page) -> None:
    await set_luns(page, luns=[seen_lun(NEW, map=None)])
    await signed_in(page, here, "#/luns/add", token=here.tokens[Role.ADMIN])
    row = page.get_by_role("row").filter(has_text=NEW)
    await expect(row).to_contain_text("map unknown")
    await expect(row).not_to_contain_text("no map")


async def test_a_long_list_is_shortened_and_searchable(here: Site, page: Page) -> None:
    wwids = [f"3600a0980383{place:021d}" for place in range(1000)]
    await set_luns(page, luns=[seen_lun(wwid) for wwid in wwids])
    await signed_in(page, here, "#/luns/add", token=here.tokens[Role.ADMIN])
    # four have a map
    await expect(page.get_by_text("20 of 1004 rows")).to_be_visible()
    await expect(page.get_by_role("table", name="Not in the configuration").locator("tbody tr")).to_have_count(20)
    await page.get_by_role("searchbox", name="Name or WWID").fill(f" /dev/disk/by-id/wwn-0x{wwids[-1][1:].upper()}")
    await expect(page.get_by_role("button", name=f"Add {wwids[-1]}")).to_be_visible()


@pytest.mark.long
async def test_a_lun_of_a_storage_needs_a_confirmation_to_leave_the_allowlist(here: Site, page: Page) -> None:
    await as_admin(page, here, f"luns/{scene.wwid(0)}")
    await page.get_by_role("button", name="Remove from allowlist").click()
    await expect(plan(page, "Dangers")).to_contain_text("storage vg-db uses LUN")
    await expect(page.get_by_role("button", name="Save and roll out")).to_be_disabled()
    await picture(page, "configuration-danger")
    await accessible(page)
    await page.get_by_label("I accept these dangers").check()
    await save(page)
    assert scene.wwid(0) not in (await stored(here)).wwids


@pytest.mark.long
async def test_the_linter_marks_lines_while_typing(here: Site, page: Page) -> None:
    await as_admin(page, here, "overrides")
    editor = page.get_by_role("textbox", name="Custom configuration")
    await editor.fill("overrides {\n\tfast_io_fail_tmo 5\n\tno_path_retry sometimes\n}\n")
    finding = page.get_by_role("list", name="Errors and warnings in the text").get_by_role("button")
    await expect(finding).to_contain_text("line 3:")
    await expect(finding).to_contain_text("Error")
    await finding.click()
    await expect(editor).to_be_focused()
    await picture(page, "configuration-overrides")
    await accessible(page)
    await page.get_by_role("button", name="Review").click()
    await expect(page.get_by_role("dialog").get_by_role("alert")).to_contain_text("line 3")
    await page.get_by_role("button", name="Cancel").click()
    await editor.fill("overrides {\n\tfast_io_fail_tmo 10\n}\n")
    await expect(page.get_by_text("The text has no errors.")).to_be_visible()
    await page.get_by_role("button", name="Review").click()
    await save(page)
    assert (await config_files.read(here.store)).overrides == "overrides {\n\tfast_io_fail_tmo 10\n}\n"
    await expect(page.get_by_text("Saved", exact=True)).to_be_visible()


async def test_the_editor_works_with_the_keyboard_and_the_policy(page: Page, here: Site) -> None:
    await as_admin(page, here, "overrides")
    editor = page.get_by_role("textbox", name="Custom configuration")
    await editor.click()
    await editor.press("Control+Home")
    await page.keyboard.type("# mine")
    await page.keyboard.press("Enter")
    await page.keyboard.press("Control+End")
    await page.keyboard.press("ArrowUp")
    await page.keyboard.press("ArrowUp")
    for key in ("End", "Shift+ArrowLeft"):
        await page.keyboard.press(key)
    await page.keyboard.type("15")
    await page.keyboard.press("Backspace")
    await page.get_by_role("button", name="Review").click()
    await save(page)
    assert (await config_files.read(here.store)).overrides == "# mine\noverrides {\n\tfast_io_fail_tmo 1\n}\n"


async def test_a_conflict_of_overrides_shows_both_texts(here: Site, page: Page) -> None:
    await as_admin(page, here, "overrides")
    editor = page.get_by_role("textbox", name="Custom configuration")
    mine = "overrides {\n\tfast_io_fail_tmo 10\n}\n"
    theirs = "overrides {\n\tfast_io_fail_tmo 5\n\tdev_loss_tmo 600\n}\n"
    await editor.fill(mine)
    await config_files.write(here.store, await config_files.plan_overrides(here.store, theirs))
    await page.get_by_role("button", name="Review").click()
    await expect(page.get_by_role("region", name="Their changes")).to_contain_text("+\tdev_loss_tmo 600")
    await expect(page.get_by_role("region", name="From their text to yours")).to_contain_text("+\tfast_io_fail_tmo 10")
    await expect(editor).to_contain_text("fast_io_fail_tmo 10")
    await picture(page, "configuration-overrides-conflict")
    await accessible(page)
    await page.get_by_role("button", name="Use theirs").click()
    await expect(editor).to_contain_text("dev_loss_tmo 600")
    await editor.press("Control+z")
    await expect(editor).to_contain_text("fast_io_fail_tmo 10")
    await page.get_by_role("button", name="Review").click()
    await save(page)
    assert (await config_files.read(here.store)).overrides == mine


async def test_an_auditor_can_only_read_and_sees_the_reason(here: Site, page: Page) -> None:
    await signed_in(page, here, "#/configuration/defaults")
    await expect(page.get_by_label("no_path_retry", exact=True)).to_be_disabled()
    await expect(page.get_by_text("Only administrators can change this.")).to_be_visible()
    parts = page.get_by_role("navigation", name="Parts of the configuration")
    await parts.get_by_role("link", name="Custom configuration").click()
    editor = page.get_by_role("textbox", name="Custom configuration")
    await expect(editor).to_have_attribute("aria-readonly", "true")
    await expect(page.get_by_role("button", name="Review")).to_be_disabled()


async def test_text_from_nodes_and_administrators_is_escaped(page: Page, here: Site) -> None:
    evil = '<img src=x onerror="document.title=1">'
    details = {scene.wwid(8): MapDetail((), evil)}
    await scene.say(here.memory, "pve1", scene.Speech(details=details, digest=evil, error=evil))
    await config_files.write(here.store, await config_files.plan_overrides(here.store, f"# {evil}\n"))
    await as_admin(page, here, "luns")
    await expect(page.get_by_role("listitem").filter(has_text="pve1").filter(has_text="failed")).to_contain_text(evil)
    await page.goto(f"{here.url}/#/configuration/overrides")
    await expect(page.get_by_role("textbox", name="Custom configuration")).to_contain_text(evil)
    assert await page.locator("img").count() == 0
    assert "Configuration" in await page.title()


async def test_it_works_on_a_phone_with_the_dark_theme(here: Site, page: Page) -> None:
    await page.emulate_media(color_scheme="dark")
    await page.set_viewport_size({"width": 390, "height": 800})
    await as_admin(page, here, "luns")
    for part in ("luns", "defaults", "overrides", f"luns/{scene.wwid(0)}"):
        await page.goto(f"{here.url}/#/configuration/{part}")
        title = {"luns": "Storage", f"luns/{scene.wwid(0)}": "db-data"}.get(part, "Configuration")
        await expect(page.get_by_role("heading", level=1)).to_have_text(title)
        if part == "overrides":
            await page.get_by_role("textbox", name="Custom configuration").wait_for()
        wide = await page.evaluate(
            "document.querySelector('main').scrollWidth - document.querySelector('main').clientWidth"
        )
        assert wide <= 0, part
        await picture(page, f"phone-configuration-{'lun' if scene.wwid(0) in part else part}-dark")
        await accessible(page)


async def test_a_cluster_without_luns_offers_the_first_one_and_explains_a_failed_import(page: Page) -> None:
    async with site(name="pve1") as fresh:
        await signed_in(page, fresh, "#/luns/add", token=fresh.tokens[Role.ADMIN])
        await expect(page.get_by_label("Not managed yet")).to_contain_text("No LUN is reported yet")
        await expect(page.get_by_role("button", name="Enter WWID")).to_be_enabled()
        await page.get_by_role("button", name="Import…").click()
        await expect(page.get_by_role("dialog").get_by_role("alert")).to_contain_text("executor")
        await expect(page.get_by_role("button", name="Save and roll out")).to_be_disabled()
