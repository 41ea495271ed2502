"""No page shows a LUN as healthy only because its paths work, or cuts what names a fault."""

import time

from msgspec.structs import replace
from playwright.async_api import expect

from pathfleet.core.report import failed_io
from pathfleet.core.report.log_events import Event
from pathfleet.core.report.users import GUEST, User
from pathfleet.core.wire import wire
from tests.api.site import site
from tests.core.fabric.san import stored
from tests.ui import scene
from tests.ui.pages import picture, signed_in

_IS_WHOLE = "text => text.scrollWidth <= text.clientWidth"


async def test_another_size_marks_the_lun_and_a_silent_node_may_have_guests(page):
    await page.set_viewport_size({"width": 1366, "height": 768})
    smaller = {scene.wwid(place): replace(scene.optimal(place), size=scene.GIB) for place in (2, 6)}
    speeches = dict.fromkeys(scene.NODES, scene.Speech())
    speeches |= {"pve3": scene.Speech(scene.HEALTHY | smaller), "pve4": scene.Speech(ago=3600)}
    async with site(name="pve1", memory=await scene.cluster(speeches)) as here:
        await signed_in(page, here)
        rows = page.get_by_role("row").filter(has=page.get_by_role("gridcell", name="optimal 4/4, size differs"))
        await expect(rows).to_contain_text(["vm-prod-01", "mail"])  # the one with a storage is first
        await expect(rows.first.locator(".meta").last).to_have_text("?")
        await picture(page, "size-differs")
        await page.get_by_role("navigation", name="Pages").get_by_role("link", name="Storage").click()
        for name, row in (("LUNs", "mail"), ("Storages", "vg-prod")):
            await page.get_by_role("navigation").get_by_role("link", name=name).click()
            await expect(page.get_by_role("main").locator("[aria-current=page]")).to_have_text(name)
            await expect(page.get_by_role("row", name=row)).to_contain_text("size differs")


async def test_the_fabric_shows_errors_on_sound_paths_and_their_end_is_no_repair(page):
    await page.set_viewport_size({"width": 1366, "height": 768})
    async with site(name="pve1", memory=await stored()) as here:
        await signed_in(page, here, "#/fabric")
        now, lun = int(time.time()), here.live.document().luns[0].wwid
        event = Event("pool-full", "sdb", first=now - 60, last=now, luns=(lun,))
        guest = User(GUEST, "VM 102 (mail)", frozenset([lun]))
        failure = failed_io.FailedIo(now - 60, now, 1, (guest,), now + 600, events=(event,), lost_paths=False)
        await here.store.put(failed_io.KEY, wire.stamp(failed_io.content(failure), now))
        await expect(page.get_by_label("What is broken")).to_contain_text(" is full: I/O failed on LUN ")
        await expect(page.get_by_role("button", name="rejects I/O")).to_have_count(1)
        await expect(page.get_by_role("button", name="pve1, ")).to_contain_text("I/O errors")
        await expect(page.get_by_text("Controller 1", exact=True).first).to_have_css("white-space", "normal")
        await picture(page, "fabric-io-errors")
        await page.get_by_role("search").get_by_role("textbox").fill(lun)
        await page.keyboard.press("Enter")
        await expect(page.get_by_role("definition").first).to_contain_text("I/O errors")
        await page.get_by_role("navigation").get_by_role("link", name="History").click()
        await expect(page.get_by_role("main")).to_contain_text("1 ongoing")

        await here.store.put(failed_io.KEY, wire.stamp(failed_io.content(replace(failure, until=now - 1)), now))
        await expect(page.get_by_role("banner")).not_to_contain_text("1 problem")
        await page.get_by_role("navigation").get_by_role("link", name="Cluster").click()
        title = page.get_by_role("link", name="No new errors: I/O")
        assert await title.evaluate(_IS_WHOLE)
        await picture(page, "quiet-errors")

        await page.goto(f"{here.url}/#/guests/mail")
        await expect(page.get_by_text("No known guest is called mail now")).to_be_visible()
        await expect(page.get_by_role("region", name="Incidents in 7 days")).to_contain_text("No new errors: I/O")
