"""After the repair, ids, links and lines of the log lead to their incident, and a night has one row for each."""

import asyncio
import shlex
import time

import pytest

from pathfleet import member
from pathfleet.cli.terminal import render
from tests.api.site import delivered
from tests.truth.admin import rehearse, site
from tests.truth.receivers import accept_any_url

pytestmark = pytest.mark.system


@pytest.fixture(autouse=True)
def _accepting_routes(monkeypatch):
    monkeypatch.setattr(member, "deliver_with", lambda _, *arguments, **_options: delivered(*arguments))
    accept_any_url(monkeypatch)


@pytest.mark.long
def test_each_name_of_a_double_fault_leads_to_its_incident(monkeypatch):
    async def work(admin):
        async def output(line, **options):
            return (await admin.types(line, **options)).out

        def line_of(seconds, form):
            return shlex.quote(f"{time.strftime(form, time.localtime(seconds))} pve2 kernel: sd 2:0:1:0: I/O error")

        await admin.types("alerts routes add pager json://127.0.0.1:1")
        await asyncio.sleep(120)
        calm = time.time() - 40
        await admin.breaks("switch-a", wait=20)
        await admin.breaks("pve2-hba1", wait=30)
        logged, problems = time.time(), await admin.problems()
        await asyncio.sleep(30)
        await admin.repairs("pve2-hba1", wait=5)
        await admin.repairs("switch-a", wait=300)
        await admin.breaks("array1-ct0", wait=90)

        names = [problem[field] for problem in problems if problem["cause"] for field in ("id", "short-id")]
        assert len(names) == 4
        for name in (*names, "own-paths:pve2"):
            for command in ("status", "doctor explain", "history --cause"):
                text = await output(f"{command} {name}")
                assert "no path" in text, (command, name)
                assert "VM 102 (mail)" in text
                assert "Controller" not in text or (command, name.count(":")) == ("status", 1)
        (incident,) = (await admin.reads(f"status {names[1]}"))["incidents"]
        (harm,) = incident["harm"]
        assert (harm["kind"], harm["guests"], incident["other-guests"]) == ("no-path", ["VM 102 (mail)"], 2)
        assert 55 <= harm["seconds"] <= 70
        assert incident["id"].startswith("host-port:pve2/")
        assert "no path for" in await output("status pve2/host2")
        await admin.types("status z9z", code=69)

        monkeypatch.setenv("TZ", "EST5")
        time.tzset()
        for form in ("%b %e %T", "%FT%T%z", "%FT%T.123456-05:00", "%a %F %T EST"):
            text = await output(f"status {line_of(logged, form)}")
            assert "no path for" in text, form
            assert "Controller" not in text
        assert "has no incident" in await output(f"status {line_of(calm, '%b %e %T')}")
        assert "was not recorded" in await output(f"status {line_of(calm - 86400, '%b %e %T')}")

    try:
        rehearse('defaults = { no_path_retry = "queue" }\n' + site(), work)
    finally:
        monkeypatch.undo()
        time.tzset()


@pytest.mark.long
def test_a_night_has_one_row_for_each_incident(monkeypatch):
    async def work(admin):
        await admin.types("alerts routes add pager json://127.0.0.1:1")
        await asyncio.sleep(30)
        since = f"--since @{int(time.time())}"
        await admin.breaks("switch-a", wait=150)
        await admin.breaks("pve2-hba1", wait=100)
        await admin.repairs("pve2-hba1", wait=0)
        await admin.repairs("switch-a", wait=200)
        await admin.breaks("store", "store", wait=20)
        await admin.breaks("pve3-hba0", wait=0)
        await admin.breaks("pve3-hba1", wait=50)
        await admin.repairs("pve3-hba0", wait=0)
        await admin.repairs("pve3-hba1", wait=20)
        await admin.repairs("store", "store", wait=200)
        for _ in range(3):
            await admin.flaps("pve1-hba0")
        await asyncio.sleep(60)

        with monkeypatch.context() as patch:
            patch.setattr(render, "terminal_width", lambda **_: 80)
            assert len((await admin.types(f"history --outages {since}")).out.splitlines()) <= 21
        double_fault, without_store, flapping = (await admin.types(f"history --outages {since}")).out.splitlines()
        for text in ("link is down", "also: Switch", "failed I/O", "no path for 10", "pve2: VM 102 (mail)", "pager"):
            assert text in double_fault
        assert "pve3: VM 103 (wiki)" in without_store
        assert "flapping" in flapping
        assert "single drops" in (await admin.types(f"history -v {since}")).out

    rehearse(site(), work)
