"""On a terminal, `status` mentions an outage that is over."""

import asyncio

import pytest

from tests.truth.admin import rehearse, site

pytestmark = pytest.mark.system


@pytest.mark.long
def test_status_mentions_an_outage_whose_io_was_only_queued():
    async def work(admin):
        async def page(guest=""):
            return (await admin.types(f"status {guest}")).out

        await admin.breaks("pve2-hba0")
        await admin.repairs("pve2-hba0")
        assert "Last outage" not in await page()

        await admin.breaks("pve1-hba0", wait=0)  # a second fault, which lasts
        await admin.breaks("pve2-hba0", wait=0)
        await admin.breaks("pve2-hba1", wait=30)
        assert "Last outage" not in await page()

        await admin.repairs("pve2-hba1", wait=0)
        await asyncio.sleep(90)
        assert "Last outage: no path on pve2. It began" in await page()
        of_guest = await page("102")
        assert "Last outage: no path on pve2. It began" in of_guest
        assert "no path" in (await admin.types(of_guest.split("See `")[1].split("`")[0])).out
        assert "Last outage" not in await page("101")

    rehearse('defaults = { no_path_retry = "queue" }\n' + site(hosts=2), work)
