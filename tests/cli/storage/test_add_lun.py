"""The guided addition of a LUN, and changes that follow their rollout."""

import asyncio
import json
import re

import pytest

from pathfleet.cli.config.rollout import has_ended
from pathfleet.cluster.config.drift import ClusterDrift, NodeDrift, Standing
from pathfleet.core.config.rollout.stages import Roll
from tests.manual.reader import skip_pauses
from tests.truth.admin import NVME, rehearse, site


@pytest.mark.parametrize(
    ("states", "roll", "idle_seconds", "is_over"),
    [
        ("applied applied", None, 0, True),
        ("applied unknown", None, 0, True),
        ("applied pending", None, 99, False),
        ("failed failed", Roll("new", failed={"a": "lost a path"}), 0, True),
        ("failed failed", Roll("old", failed={"a": "lost a path"}), 0, False),
        ("failed failed", Roll("new", first="a"), 99, False),
        ("applied failed", Roll("new", first="a"), 0, False),
        ("applied failed", Roll("new", first="a"), 99, True),
    ],
)
def test_an_earlier_error_does_not_end_the_wait(states, roll, idle_seconds, is_over):
    nodes = [NodeDrift(name, Standing(state)) for name, state in zip("ab", states.split(), strict=True)]
    assert has_ended(ClusterDrift("new", nodes), roll, idle_seconds) is is_over


def test_the_wait_ends_if_a_node_waits_for_a_path():
    nodes = [NodeDrift("a", Standing.APPLIED), NodeDrift("b", Standing.PENDING, error="I/O is queued")]
    assert has_ended(ClusterDrift("new", nodes), Roll("new", first="a"), 99)


@pytest.mark.system
def test_one_command_asks_for_the_lun_its_name_and_its_storage(monkeypatch):
    async def work(admin):
        skip_pauses(monkeypatch)
        first, second = admin.wwid("spare1"), admin.wwid("spare2")
        for wwid in (first, second):
            await admin.types(f"storage retire {wwid} --force --yes")
        for storage in reversed(json.loads((await admin.types("storage list -o json")).out)["storages"]):
            await admin.types(f"storage remove {storage['storage']} --force --yes")
        array = re.search('"(array:[^"]+)"', (await admin.types("impact -o json", code=None)).out)[1]
        await admin.types(f"name set {array} vault")
        assert "give the WWID" in (await admin.types("storage add lun", code=64)).err
        assert "scanning" not in (await admin.types(f"storage add lun {second} --storage 'a b'", code=64)).out
        await admin.types(f"storage add lun {second}", answers="db\nn", code=69)
        assert second not in (await admin.types("config show")).out

        answers = f"{second[-1]}\n{second[-6:]}\nnew db\ndb\ny\nnew dbs\ndbs\ny"
        ran = await admin.types("storage add lun", answers=answers)
        assert "does not identify" in ran.err
        assert re.search(r"number \d on array vault.*applied on 2 of 2 nodes.*created group dbs", ran.out, re.DOTALL)
        assert first not in (await admin.types("config show")).out
        assert "already on the allowlist" in (await admin.types("storage add lun db")).out

        monkeypatch.setattr("pathfleet.cli.terminal.render.terminal_width", lambda **_: 80)
        digest = re.search(r"multipath.cfg +(\w{8})\b", (await admin.types("config show")).out)[1]
        changed = await admin.types(f"config lun set db no_path_retry=30 --yes --digest {digest} --yes")
        assert changed.out.endswith("applied on 2 of 2 nodes\n")
        assert (await admin.types(f"config lun set db no_path_retry=9 --yes --digest {digest}", code=None)).code
        assert not re.search("[0-9a-f]{40}", changed.out + (await admin.types("config status --wait")).out)
        await asyncio.sleep(30)
        shown = (await admin.types("config show db")).out
        assert re.search("no_path_retry +30 +multipaths, cluster configuration", shown)
        assert "I/O fails after 156 s" in shown
        await admin.types("config show db --node pve9", code=69)

    rehearse(site(hosts=2).replace('"spare"', '"spare"\ncount = 2'), work)


@pytest.mark.system
def test_a_dry_run_changes_nothing_and_json_has_each_step(monkeypatch):
    async def work(admin):
        skip_pauses(monkeypatch)
        wwid = admin.wwid("spare")
        add = f"storage add lun {wwid} --alias db --storage dbs"
        await admin.types(f"storage retire {wwid} --force --yes")
        await admin.types("storage add lun --dry-run", answers="y", code=64)
        assert "if the scan finds it" in (await admin.types(f"{add} --dry-run", answers="y")).out
        await admin.types(f"config lun add {wwid} --dry-run", code=69)  # no scan has found it

        await admin.types("storage rescan")
        before = await admin.reads("config show"), await admin.reads("storage list")
        dry = await admin.reads(f"{add} --dry-run", code=0)
        assert (dry["change"]["written"], dry["planned"][-1]["what"]) == (False, "add storage dbs")
        assert (await admin.reads("config show"), await admin.reads("storage list")) == before

        assert "--yes" in (await admin.reads(add, answers="y", code=69))["error"]
        assert (await admin.reads("config show"), await admin.reads("storage list")) == before

        done = await admin.reads(f"{add} --yes", code=0)
        assert (done["wwid"], done["change"]["written"], done["error"]) == (wwid, True, None)
        assert [node["state"] for node in done["rollout"]["nodes"]] == ["applied"] * 2
        assert done["storage"]["group"]["name"] == "dbs"
        again = await admin.reads(add, code=0)
        assert (again["change"], again["storage"]["adopted"]) == (None, True)
        assert "to rename it" in (await admin.reads("storage add lun db --alias other", code=69))["error"]
        await admin.types("storage remove dbs --yes")
        for line in ("lvm other --base db --yes", "lvm other --base db --dry-run", "lun db --storage other --dry-run"):
            assert "belongs to group dbs" in (await admin.types(f"storage add {line}", code=69)).err
        checked = await admin.reads("storage add lvm dbs --base db --dry-run")
        assert (await admin.reads("storage add lun db --storage dbs --dry-run"))["planned"][2:] == checked

    rehearse(site(hosts=2), work)


@pytest.mark.system
def test_a_refused_storage_names_the_step_that_is_done_and_how_to_continue(monkeypatch):
    async def work(admin):
        skip_pauses(monkeypatch)
        wwid = admin.wwid("spare")
        add = f"storage add lun {wwid} --storage dbs"
        await admin.types(f"storage retire {wwid} --force --yes")
        await admin.breaks("pve3", "agent", wait=200)
        with admin.hurrying():
            first = await admin.types(f"{add} --yes", code=69)
        assert wwid in (await admin.types("config show")).out
        assert f"added LUN {wwid} to the allowlist, but not storage dbs" in first.err
        assert "nothing was changed" not in first.err
        assert f"run `pathfleet {add}`" in first.err
        assert "nothing was changed" in (await admin.types(f"{add} --yes", code=69)).err

        await admin.repairs("pve3", "agent")
        assert "created group dbs" in (await admin.types(f"{add} --yes")).out

    rehearse(site(), work)


@pytest.mark.system
def test_a_namespace_has_times_but_no_settings_and_needs_no_map():
    async def work(admin):
        await asyncio.sleep(15)
        shown = (await admin.types(f"config show {admin.wwid('spare')}")).out
        assert "ctrl_loss_tmo=" in shown
        assert "KEYWORD" not in shown
        assert "needs no map" in (await admin.types(f"storage add lun {admin.wwid('spare')}")).out

    rehearse(site(NVME, hosts=1), work)
