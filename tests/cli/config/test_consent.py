"""A change of the configuration is refused for real harm, and for nothing else."""

import asyncio

import pytest

from tests.truth.admin import rehearse, site

pytestmark = pytest.mark.system


def test_a_silent_node_prevents_only_a_change_that_can_hide_its_maps():
    async def work(admin):
        lun = admin.wwid("spare")
        await admin.types("config import --yes --no-canary")
        await asyncio.sleep(60)
        await admin.breaks("pve2", "agent", wait=60)
        assert "the effects on pve2 are unknown" in (await admin.types("config set verbosity=3")).err
        await admin.types("config set --overrides no-path-retry=30 --yes")
        for option in ("--yes", "--dry-run"):
            refused = await admin.types(f"config lun remove {lun} {option}", code=69)
            assert "on pve2 while in use; repair its agent" in refused.err
        file = admin.directory / "custom.conf"
        for entry, is_refused in (('devnode "^zd"', False), ('devnode "^sd[b-d]$"', True), ("property ID_X", True)):
            file.write_text(f"blacklist {{\n{entry}\n}}\n")
            ran = await admin.types(f"config overrides set {file} --dry-run", code=None)
            assert ("on pve2 while in use" in ran.err) is is_refused, entry
        await admin.types(f"config lun remove {lun} --yes --force")

    rehearse(site(hosts=2), work)


def test_a_node_that_has_shut_down_prevents_nothing():
    async def work(admin):
        await admin.types("config import --yes --no-canary")
        await asyncio.sleep(60)
        admin.demo.san.nodes["pve2"].shut_down()
        await asyncio.sleep(60)
        assert "the effects on pve2 are unknown" in (await admin.types("config set verbosity=3")).err
        await admin.types(f"config lun remove {admin.wwid('spare')} --yes")

    # with a running guest, a shutdown is not clean
    rehearse(site(hosts=2).replace('name = "vm"', 'name = "vm"\nin-use = false'), work)


def test_more_idle_luns_than_nodes_are_queried_about_can_leave_together():
    async def work(admin):
        wwids = [lun.wwid for lun in admin.demo.san.fabric.topology.luns if lun.name.startswith("idle")]
        await admin.types(f"config lun add {' '.join(wwids)} --yes --no-canary")
        await asyncio.sleep(90)
        plan = (await admin.reads("config clear --dry-run"))["plan"]
        assert any("the allowlist loses" in warning for warning in plan["warnings"])
        assert (plan["dangers"], plan["unchecked"]) == ([], [])

    rehearse(site(hosts=2) + '[[luns]]\nname = "idle"\nsize = "1G"\ncount = 20\nin-use = false\nlisted = false', work)


def test_a_change_whose_rollout_fails_on_the_terminal_is_not_done(monkeypatch):
    async def work(admin):
        await admin.types("config import --yes --no-canary")
        await asyncio.sleep(60)
        await admin.breaks("pve2", "dead", wait=1)
        monkeypatch.setattr("pathfleet.cli.terminal.render.terminal_width", lambda **_: 200)
        with admin.hurrying():
            ran = await admin.types("config set verbosity=3 --yes --force --no-canary", code=None)
        assert "applied on 1 of 2 nodes" in ran.out
        assert (ran.code, "the change is written" in ran.err) == (69, True)

    rehearse(site(hosts=2), work)
