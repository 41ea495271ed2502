"""A local file that does harm at the next reconfigure is named before a change, and blamed after it."""

from __future__ import annotations

import asyncio

from tests.truth.admin import rehearse, site


def add_file(admin, host, text):
    directory = admin.directory / "etc" / host / "multipath" / "conf.d"
    directory.mkdir(exist_ok=True)
    (directory / "local.conf").write_text(text)


def test_a_terminal_asks_about_a_line_that_stops_multipathd():
    async def work(admin):
        add_file(admin, "pve2", "defaults {\n polling_interval 0\n}\n")
        ran = await admin.types("config set failback=immediate", answers="n", code=69)
        assert "warning: on pve2: " in ran.err
        assert "local.conf, line 2: polling_interval '0' stops multipathd" in " ".join(ran.err.split())

    rehearse(site(hosts=2).replace('name = "pve"', 'name = "pve"\nversions = ["0.11.1"]'), work)


def test_a_blacklisted_map_in_use_is_no_failure_of_the_san():
    async def work(admin):
        add_file(admin, "pve2", f"blacklist {{\n wwid {admin.wwid('vm1')}\n}}\n")
        ran = await admin.types("config set failback=immediate --dry-run")
        assert f"warning: on pve2: blacklist wwid '{admin.wwid('vm1')}'" in ran.err
        await admin.multipathd("pve2").reconfigure()
        await admin.problem("unmanaged-map")
        await asyncio.sleep(90)
        found = await admin.reads("status")
        assert {each["code"] for each in found["problems"]} == {"lun-blacklisted", "unmanaged-map"}
        assert found["causes"] == []
        assert "0/4" not in (await admin.types("maps", on="pve2")).out

    rehearse(site(hosts=2), work)
