"""A retired LUN gets no map until it is allowed again, and a deleted one leaves no problem behind."""

import asyncio
import json
import re

import pytest

from pathfleet import settings
from pathfleet.cli.client.peers import ClusterNodes
from pathfleet.cluster.config import config_files
from pathfleet.core.config import blacklist, retired
from pathfleet.core.config.language.syntax import parse
from pathfleet.core.storage.tasks import Holders
from pathfleet.errors import Refused
from pathfleet.store import open_store
from pathfleet.system.facts.node_files import node_files
from tests.truth.admin import NVME, rehearse, site
from tests.truth.storages import SAN

pytestmark = pytest.mark.system


def mapped(admin):
    return [name for name, node in admin.demo.san.nodes.items() if admin.wwid("spare") in node.kernel.maps]


async def configures(admin, *lines):
    """Change the configuration, and wait until each node has verified it."""
    for line in lines:
        await admin.types(f"config {line} --no-canary --yes")
    async with open_store(f"sqlite://{admin.directory}/store/cluster.db") as store:
        wanted = (await config_files.read(store)).wanted_digest
        for _ in range(60):
            values = (await store.all_values()).values()
            if all(json.loads(each.get("multipath-apply", "{}")).get("digest") == wanted for each in values):
                return
            await asyncio.sleep(2)
    pytest.fail(f"not applied: {lines}")


async def is_ok(admin):
    for _ in range(20):
        if await admin.verdict() == "OK":
            return
        await asyncio.sleep(5)
    pytest.fail(str(await admin.problems()))


def test_the_drop_in_hides_exactly_its_luns():
    wwids = {"eui.01", r"a\x20(b)+[c]", "3600"}
    text = retired.text_of(wwids)
    assert retired.wwids_in(text) == wwids
    assert {
        wwid for each in blacklist.hidden(parse(text), [*wwids, "euix01", "36001"]) for wwid in each.wwids
    } == wwids
    assert retired.text_of(()) is None


@pytest.mark.parametrize("policy", [None, "greedy"])
def test_a_retired_lun_gets_no_map_until_it_is_allowed_again(policy):
    async def work(admin):
        lun, root = admin.wwid("spare"), admin.directory / "etc/pve1/multipath"
        if policy:
            await configures(admin, f"lun add {lun}", f"set find-multipaths={policy}")
        assert "remark" not in (await admin.types(f"storage retire {lun} --yes")).out
        assert "it was retired on pve1, pve2" in (await admin.types("storage rescan")).out
        await admin.breaks("pve2", wait=2)
        await admin.repairs("pve2", wait=10)
        await is_ok(admin)
        assert node_files(root).retired == {lun}
        await configures(admin, f"import --node-files {root}")
        await is_ok(admin)
        assert mapped(admin) == []
        await configures(admin, f"lun add {lun}")
        await admin.until(lambda _: mapped(admin) == ["pve1", "pve2"])
        await is_ok(admin)
        assert not (root / "conf.d" / retired.FILE).exists()

    rehearse(SAN, work)


def test_a_lun_leaves_one_node_and_returns():
    async def work(admin):
        lun = admin.wwid("spare")
        await configures(admin, f"lun add {lun}")
        await admin.breaks("spare", "unmap", "pve2")
        assert "unmap it" not in (await admin.types(f"storage retire {lun} --node pve2 --yes")).out
        await is_ok(admin)
        assert await admin.problems("lun-retired", of="doctor") == []  # it has no disks there
        await admin.repairs("spare", "unmap", "pve2", wait=1)
        await admin.types("storage rescan")
        await is_ok(admin)
        assert mapped(admin) == ["pve1"]
        assert "\n  no map on pve2, and none expected\n" in (await admin.types(f"status {lun}")).out
        (left,) = await admin.problems("lun-retired", of="doctor")
        assert (left["nodes"], left["advice"], left["severity"]) == (["pve2"], True, "info")
        await configures(admin, f"lun set {lun} nodes=pve1,pve2")
        await admin.until(lambda _: mapped(admin) == ["pve1", "pve2"])
        await is_ok(admin)

    rehearse(SAN, work)


def test_a_lun_on_demand_gets_a_map_again_after_its_leftover_was_removed():
    async def work(admin):
        await admin.types("fabric on-demand cluster")
        assert (await admin.problem("leftover-map"))["advice"]
        await configures(admin, f"lun add {admin.wwid('spare')}")
        assert await admin.problems("leftover-map", of="doctor") == []
        await admin.types(f"storage retire {admin.wwid('spare')} --node pve2 --yes")
        assert mapped(admin) == ["pve1"]
        await is_ok(admin)
        await admin.types("storage rescan")
        await admin.until(lambda _: mapped(admin) == ["pve1", "pve2"])

    rehearse(SAN, work)


def test_no_remedy_removes_a_lun_in_use_or_one_whose_array_is_down():
    async def work(admin):
        await admin.breaks("vm1", "unmap")
        assert "storage retire" not in json.dumps(await admin.until(bool))
        await admin.repairs("vm1", "unmap")
        await admin.breaks("switch-a", wait=0)
        await admin.breaks("switch-b", wait=25)
        assert "storage retire" not in json.dumps(await admin.until(bool))
        ran = await admin.types(f"storage retire {admin.wwid('spare')} --yes", code=69)
        assert "its array does not respond" in ran.err
        assert mapped(admin) == ["pve1", "pve2"]
        for node in admin.demo.san.nodes.values():  # as the error says for an array that is gone for good
            node.kernel.delete([*node.kernel.by_wwid[admin.wwid("spare")]])
        await admin.types(f"storage retire {admin.wwid('spare')} --yes")
        assert mapped(admin) == []

    rehearse(SAN, work)


def test_no_printed_step_takes_a_lun_from_a_node_that_keeps_it():
    async def work(admin):
        lun = admin.wwid("spare")
        again = f"storage retire {lun} --node pve2"
        assert "unmap it only from pve2, and keep it for pve1" in (await admin.types(f"{again} --yes")).out
        assert f"run `pathfleet {again}` to delete its disks" in (await admin.types("storage rescan")).out
        await admin.breaks("spare", "unmap", "pve2", wait=1)
        done = (await admin.types(f"{again} --yes")).out
        assert "deleted paths" in done
        assert "unmap it" not in done
        assert mapped(admin) == ["pve1"]

    rehearse(SAN, work)


def test_the_remedy_for_stale_disks_names_the_other_nodes():
    async def work(admin):
        await admin.types(f"storage retire {admin.wwid('spare')} --yes")
        await admin.types("storage rescan")
        await admin.breaks("spare", "unmap", wait=1)
        remedy = (await admin.problem("stale-disks"))["remedy"]
        assert remedy.endswith("Do the same for the other nodes.")
        await admin.repairs("spare", "unmap", wait=0)
        await admin.types("storage rescan")
        assert await admin.problems("stale-disks") == []

    rehearse(SAN, work)


def test_a_new_lun_from_its_first_scan_to_its_deletion():
    async def work(admin):
        lun, retire = admin.wwid("spare"), f"storage retire {admin.wwid('spare')} --yes"
        assert "no node reports a LUN" in (await admin.types(f"status {lun}", code=69)).err
        await admin.repairs("spare", "unmap", wait=0)
        assert "pve1, pve2: found LUN" in (await admin.types("storage rescan")).out
        await asyncio.sleep(3)
        told = (await admin.types(f"status {lun[-8:]}", code=69)).err
        assert "has disks on pve1 and pve2" in told
        assert f"`pathfleet storage add lun {lun}`" in told
        await configures(admin, f"lun add {lun}")
        for line in (
            f"add lvm new --base {lun} --vgname new --yes",
            "allocate new 4M --vmid 700",
            "activate new:vm-700-disk-0",
        ):
            await admin.types(f"storage {line}")
        await admin.types("storage remove new --yes --force")
        admin.demo.workload.open("postgres", "spare", "pve1")
        await asyncio.sleep(35)

        await admin.breaks("spare", "unmap", wait=0)  # multipathd has not noticed, so LVM would hang
        use = await ClusterNodes(settings.load(admin.demo.settings_file("pve2"))).do("pve2", Holders(lun))
        assert (use.usable, use.holders, len(use.stale)) == (0, (), 4)
        await admin.breaks("pve2", wait=1)
        await admin.repairs("pve2", wait=30)
        assert "node pve1: volume new/vm-700-disk-0" in (await admin.types(retire, code=69)).err
        problem = await admin.problem("lun-not-served")
        assert "on pve1 has no path: I/O fails or is queued." in problem["seen"]
        assert "on pve2 has no path and no map." in problem["seen"]
        assert (await admin.reads("status vm1"))["other-problems"]
        for each in await admin.problems():
            await admin.types(f"accept {each['short-id']} --days 1 --yes")
        assert "elsewhere" not in (await admin.types("status vm1")).out

    rehearse('faults = [{fault = "unmap", component = "spare"}]\n' + SAN + "listed = false", work)


def test_a_node_that_is_left_out_is_not_called_safe():
    async def work(admin):
        await admin.breaks("pve2", "agent", wait=45)
        retire = f"storage retire {admin.wwid('spare')} --without pve2"
        refused = await admin.types(f"{retire} --yes", code=69)
        assert "is in use on pve2, which may still run guests; repair its agent" in refused.err
        declined = await admin.types(f"{retire} --force", answers="n", code=69)
        assert "from pve1?" in " ".join(declined.err.split())
        done = await admin.types(f"{retire} --force --yes")
        assert "may still run guests" in done.err
        assert "from pve1; before you unmap it on the array, make sure that nothing on pve2 uses it" in done.out
        assert "all nodes" not in done.out
        for _ in range(2):
            scanned = (await admin.types("storage rescan")).out
            assert f"`pathfleet storage add lun {admin.wwid('spare')}`" in scanned
            assert "scan again when it is back" in scanned

        free = "storage free vm2:vm-102-disk-0 --without pve2"
        for line in (free, f"{free} --dry-run"):
            refused = await admin.types(line, code=69)
            assert re.search(
                r"last report of pve2, \d+ (s|min) ago, shows that VM 102 .* the node is off", refused.err
            )
        for line in ("storage grow vm2 --dry-run", "storage resize vm2:vm-102-disk-0 2G"):
            assert "may still run guests" in (await admin.types(f"{line} --without pve2", code=None)).err
        await admin.types("storage allocate vm2 4M --vmid 1020")
        for line in (f"{free} --dry-run", free):
            assert "shows that VM 102" in (await admin.types(f"{line} --force --yes")).err
        told = (await admin.types(f"{free.replace('102', '1020')} --force --yes")).err
        assert "may still run guests" in told
        assert "shows VM 102" in told
        assert "vm-102" not in (await admin.types("storage content vm2")).out

    rehearse(SAN, work)


def test_a_lun_that_left_the_allowlist_is_not_still_retired_on_a_silent_node():
    async def work(admin):
        lun = admin.wwid("spare")
        await configures(admin, f"lun add {lun}")
        await admin.types(f"storage retire {lun} --node pve2 --yes")
        await admin.types("storage rescan")
        await admin.problem("lun-retired")
        await admin.breaks("pve2", "agent", wait=45)
        await admin.types(f"storage retire {lun} --without pve2 --force --yes")
        assert await admin.problems("lun-retired") == []

    rehearse(SAN, work)


def test_a_lost_namespace_with_users_is_retired_only_by_force():
    async def work(admin):
        retire = f"storage retire {admin.wwid('vm3')} --node pve2 --yes"
        await asyncio.sleep(30)
        await admin.breaks("vm3", "unmap", "pve2")
        assert "node pve2: VM 102 (mail), volume group vm3" in (await admin.types(retire, code=69)).err
        assert "still in use" in (await admin.types(f"{retire} --dry-run", code=69)).err
        assert await admin.verdict() == "CRITICAL"
        problem = await admin.problem("lun-not-served")
        assert (
            "VM 102 (mail) on pve2"
            in (await admin.types(f"accept {problem['short-id']} --decommission --dry-run", code=None)).out
        )
        await admin.types(f"{retire} --force")
        await is_ok(admin)

    rehearse(site(NVME, hosts=2).replace("count = 2\n        size", "count = 3\n        size"), work)


def test_the_question_follows_the_checks_and_names_the_lun():
    async def work(admin):
        lun = admin.wwid("spare")
        await configures(admin, f"lun add {lun} --alias old")
        for line in ("storage retire {}", "storage add lvm new --vgname new --base {}"):
            assert "[y/N]" not in (await admin.types(line.format(admin.wwid("vm1")), answers="y", code=69)).err
            declined = await admin.types(line.format(lun), answers="n", code=69)
            assert "[y/N]" in declined.err
            assert f"({lun})" in declined.out + declined.err
        for answers in ("", "", "y"):  # a misspelled WWID leaves no work to continue
            assert "check the WWID" in (await admin.types(f"storage retire {lun}0", answers=answers, code=69)).err
        assert mapped(admin) == ["pve1", "pve2"]

    rehearse(SAN, work)


def test_a_name_of_a_lun_in_use_is_no_finished_retirement():
    async def work(admin):
        lun = admin.wwid("spare")
        admin.demo.workload.add_disk(200, "spare", "pve1")
        await asyncio.sleep(45)
        label = next(row["label"] for row in (await admin.reads("status"))["luns"] if row["wwid"] == lun)
        assert f"did you mean {lun}" in (await admin.types(f"storage retire '{label}' --yes", code=69)).err
        for name in ("vm1", "SSD-20270101", "sdc", "dm-2", "1:0:0:1", f"luns:{lun}", lun[:-1], lun[-12:]):
            await admin.types(f"storage retire {name} --yes", code=69)

    rehearse(SAN, work)


def test_the_refusal_of_a_namespace_leads_to_its_retirement():
    async def work(admin):
        retire = f"storage retire {admin.wwid('spare')} --yes"
        admin.demo.workload.add_disk(200, "spare", "pve1")
        await asyncio.sleep(45)
        assert "detach it on the array, then retire it" in (await admin.types(retire, code=69)).err
        admin.demo.workload.stop(200)
        await admin.breaks("spare", "unmap", wait=45)
        await admin.types(retire)
        await is_ok(admin)

    rehearse(site(NVME, hosts=2), work)


def test_a_node_that_missed_a_retirement_is_told_to_finish_it():
    async def work(admin):
        lun = admin.wwid("spare")
        await configures(admin, f"lun add {lun}")
        await admin.breaks("pve2", "agent", wait=45)
        await admin.types(f"storage retire {lun} --without pve2 --force --yes")
        await admin.repairs("pve2", "agent", wait=5)
        remedies = set()
        for _ in range(12):
            await asyncio.sleep(10)
            remedies |= {problem["remedy"] for problem in await admin.problems() if problem["subject"] == lun}
        assert remedies
        assert all(f"`pathfleet storage retire {lun} --node pve2`" in remedy for remedy in remedies), remedies

    rehearse(SAN + "listed = false", work)


def test_no_remedy_undoes_an_interrupted_retirement(monkeypatch):
    async def fail(*_):
        raise Refused("interrupted")

    async def work(admin):
        lun = admin.wwid("spare")
        await configures(admin, f"lun add {lun}")
        await admin.types(f"storage retire {lun} --yes", code=69)
        await asyncio.sleep(90)
        assert {problem["action"] for problem in await admin.problems() if problem["subject"] == lun} == {
            "finish retiring it"
        }

    monkeypatch.setattr("pathfleet.cluster.storage.retire._delete_paths", fail)
    rehearse(SAN, work)


def test_the_base_of_a_storage_is_refused_without_an_offer_of_force():
    async def work(admin):
        await admin.breaks("vm1", "unused")
        preview = (await admin.types(f"storage retire {admin.wwid('vm1')} --dry-run", code=69)).err
        assert "is the base of storage" in preview
        assert "--force" not in preview

    rehearse(SAN, work)


def test_a_volume_beyond_the_map_of_a_node_is_not_activated():
    async def work(admin):
        await admin.types("storage allocate vm1 4M --vmid 300")
        admin.demo.san.nodes["pve1"].kernel.maps[admin.wwid("vm1")].size //= 4
        refused = await admin.types("storage activate vm1:vm-300-disk-0", code=69)
        assert "reload ioctl" in refused.err

    rehearse(SAN, work)


def test_a_lun_in_fstab_is_retired_after_its_line_is_gone():
    async def work(admin):
        retire = f"storage retire {admin.wwid('spare')} --yes"
        await admin.breaks("spare", "fstab", "pve1=uuid", wait=45)
        for line in (retire, f"{retire} --dry-run"):
            assert "in /etc/fstab" in (await admin.types(line, code=69)).err
        assert mapped(admin) == ["pve1", "pve2"]
        await admin.repairs("spare", "fstab", wait=45)
        await admin.types(retire)
        await asyncio.sleep(45)
        assert "no change" in (await admin.types(retire)).err

    rehearse(SAN, work)


def test_a_storage_stays_on_the_node_of_a_running_guest():
    async def work(admin):
        for change in ("set vm2 nodes=pve1", "set vm2 disable=1", "remove vm2"):
            assert "node pve2: vm-102-disk-0 is active" in (await admin.types(f"storage {change} --yes", code=69)).err
        await admin.types("storage set vm2 nodes=pve1,pve2")

    rehearse(SAN, work)


def test_a_given_name_is_not_taken_for_a_lun_that_is_gone():
    async def work(admin):
        await admin.types(f"name set {admin.wwid('spare')} old --yes")
        assert "enter its WWID" in (await admin.types("storage retire old --yes", code=69)).err
        await admin.types(f"storage retire {admin.wwid('spare')} --yes")
        await asyncio.sleep(45)
        assert "did you mean" not in (await admin.types(f"storage retire {admin.wwid('spare')}")).err

    rehearse(SAN, work)


def test_the_mounts_and_errors_in_the_view_are_part_of_the_plan():
    async def work(admin):
        retire = f"storage retire {admin.wwid('spare')} --dry-run"
        await admin.breaks("spare", "mount", "pve1", wait=0)
        await admin.breaks("spare", "mount", "pve2", wait=0)
        await admin.until(lambda problems: any(problem["code"] == "two-writers" for problem in problems), seconds=90)
        assert "not in use" not in (await admin.types("status spare", code=None)).out
        assert "node pve2: mount /mnt/shared" in (await admin.types(f"{retire} --force", code=69)).err

        for node in admin.demo.san.nodes.values():  # the mounts stay in the reports
            node.kernel.lun_mounts.clear()
        assert "/mnt/shared on pve1 and pve2, which is an error" in (await admin.types(retire, code=69)).err
        await admin.repairs("spare", "mount", "pve2", wait=35)
        assert "/mnt/shared on pve1, but nothing has the LUN open now" in (await admin.types(retire)).err

    rehearse(site(hosts=2), work)
