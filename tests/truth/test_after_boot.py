"""Before a reboot, `impact` names what will not return. After it, the host gets the blame if it did not try."""

import asyncio
import json

import pytest

from pathfleet.core.report.boot import BOOT_SECONDS
from pathfleet.lab.fabric.faults import inflict, relieve
from tests.truth.examined import in_demo

SAN = """
    name = "site"
    switches = [{name = "switch-a", fabric = "a"}, {name = "switch-b", fabric = "b"}]
    arrays = [
        {name = "array1", transport = "iscsi" SHAPE},
        {name = "flash", transport = "nvme-tcp", native = true, vendor = "Linux", product = "", ctrl-loss-tmo = 30},
    ]
    hosts = [{name = "pve", count = 2}]
    luns = [
        {name = "vm", count = 2, size = "9G", aliases = ["erp", "log"], array = "array1"},
        {name = "ns", size = "9G", array = "flash"},
    ]
"""
PORT = "array1-ct0-p0"
MANUAL = "manual", PORT, "pve2"


def on(shape=""):
    return in_demo("", SAN.replace("SHAPE", shape and f", {shape}"))


async def reboot(cluster, meanwhile=(), seconds=45):
    """Return the problems by id, and the kinds of the alerts, after a reboot of pve2."""
    inflict(cluster.san, "break", "pve2")
    await asyncio.sleep(5)
    if meanwhile:
        inflict(cluster.san, *meanwhile)
    relieve(cluster.san, "break", "pve2")
    return await problems(cluster, seconds)


async def problems(cluster, seconds=30):
    status, _, alerts = await cluster.after(seconds)
    return {each.id: each for each in status.problems}, alerts


async def planted(cluster, *faults):
    await cluster.after(15)
    for fault in faults:
        inflict(cluster.san, *fault)
    await cluster.command("doctor")
    await cluster.after(5)


@pytest.mark.parametrize(
    ("shape", "fault", "predicted", "title", "change"),
    [
        ("", MANUAL, "LUNs erp and log have 3 of 4 paths", "in to 10.100.0.1:3260 since", "-v automatic"),
        ("target-per-lun = true", MANUAL, "3 of 4 paths", "in to 10.100.0.1:3260 since", "-v automatic"),
        ("", ("manual", "array1", "pve2"), "have no path", "in to array", "-v automatic"),
        ("redirect = true", ("manual", "array1", "pve2"), "have no path", "in to array", "-v automatic"),
        ("", ("manual", "flash-ct0", "pve2"), "2 of 4 paths", ":4420 since", ">> /etc/nvme/discovery.conf"),
        ("", ("disabled", "pve2", "open-iscsi"), "have no path", "in to array", "enable open-iscsi"),
        ("", ("disabled", "pve2", "nvmf-autoconnect"), "has no path", "in to array", "enable nvmf-autoconnect"),
        ("", ("disabled", "pve2", "multipathd"), "have no map", "disks but no map", "enable multipathd"),
        ("", ("unlisted", "vm1", "pve2"), "LUN erp has no map", "disks but no map", "multipath -a 3"),
    ],
    ids=str,
)
def test_a_fault_of_the_host_is_predicted_and_then_its_only_problem(shape, fault, predicted, title, change):
    @on(shape)
    async def check(cluster):
        await planted(cluster, fault)
        asked = await cluster.command("impact", "pve2", "-o", "json")
        answer = json.loads(asked.out)
        (loss,) = answer["after-reboot"]
        assert (asked.code, answer["answer"], answer["after-reboot-unknown"]) == (2, "no", []), "a guest runs there"
        assert predicted in loss["text"]
        assert change in loss["remedy"]

        found, alerts = await reboot(cluster)
        (problem,) = found.values()
        assert title in problem.title
        assert change in problem.remedy
        assert "on the array" not in problem.remedy
        assert not problem.detail.startswith("Reason")
        assert (sorted(problem.luns), len(alerts)) == (loss["luns"], 1)
        doctor = json.loads((await cluster.command("doctor", "-o", "json")).out)
        assert [each["id"] for each in doctor["problems"] if not each["advice"]] == [problem.id]
        again = json.loads((await cluster.command("impact", "pve2", "-o", "json")).out)["after-reboot"]
        assert change in again[-1]["remedy"]
        assert (again[-1]["luns"], again[-1]["codes"]) == (loss["luns"], [problem.code])

        relieve(cluster.san, *fault)
        assert await problems(cluster, 45) == ({}, set())

    check()


@in_demo(
    "",
    """
    name = "site"
    switches = [{name = "switch-a", fabric = "a"}, {name = "switch-b", fabric = "b"}]
    arrays = [{name = "array1", transport = "iscsi"}, {name = "wired", transport = "fc"}]
    hosts = [{name = "pve", count = 2}]
    luns = [{name = "vm", count = 2, size = "9G", array = "array1"}, {name = "db", size = "9G", array = "wired"}]
    """,
)
async def test_a_boot_without_logins_and_without_multipathd_does_not_blame_the_array(cluster):
    """The disks without a map prove that the kernel has no maps, so the other LUNs are missing and not unknown."""
    faults = [("disabled", "pve2", unit) for unit in ("open-iscsi", "multipathd")]
    await planted(cluster, *faults)
    found, _ = await reboot(cluster)
    missing = found["luns-missing"]
    assert "has not logged in since its restart: open-iscsi.service is disabled" in missing.detail
    assert missing.action == "start multipathd, and log in"
    assert "`systemctl enable open-iscsi.service`" in missing.remedy
    assert "`systemctl enable --now multipathd`" in missing.remedy
    assert not any("array" in (each.remedy + each.action).replace("site.array1", "") for each in found.values())
    for fault in faults:
        relieve(cluster.san, *fault)
    assert await problems(cluster, 45) == ({}, set())


@on()
async def test_a_port_that_is_down_for_another_node_keeps_its_cause(cluster):
    await planted(cluster, MANUAL)
    found, _ = await reboot(cluster, ("break", PORT))
    assert {(each.code, each.nodes) for each in found.values()} == {
        ("part-down", ("pve1",)),
        ("not-logged-in", ("pve2",)),
    }
    assert any(each.startswith("array-port:") for each in found)


@on()
async def test_a_login_that_the_boot_tried_keeps_its_cause(cluster):
    await planted(cluster, MANUAL)
    found, _ = await reboot(cluster, ("break", "array1-ct1-p0"), BOOT_SECONDS + 15)
    assert {(each.code, each.nodes) for each in found.values()} == {
        ("part-down", ("pve1", "pve2")),
        ("not-logged-in", ("pve2",)),
    }
    assert found["login:pve2"].title == "pve2 has not logged in to 10.100.0.1:3260 since its restart"


@pytest.mark.long
@on()
async def test_a_controller_that_was_connected_since_the_boot_keeps_its_cause(cluster):
    await planted(cluster, ("manual", "flash-ct0", "pve2"))
    assert [*(await reboot(cluster))[0]] == ["login:pve2"]
    relieve(cluster.san, "logout", "flash-ct0")
    assert (await problems(cluster, 45))[0] == {}
    inflict(cluster.san, "break", "flash-ct0-p0")
    found, _ = await problems(cluster, 90)
    assert {each.code for each in found.values()} == {"part-down", "nvme-controller-gone"}
    assert all("/etc/nvme/discovery.conf" in each.remedy for each in found.values())


@on()
async def test_the_blame_outlasts_a_restart_of_the_agent_and_the_lasting_change(cluster):
    await planted(cluster, MANUAL)
    await reboot(cluster)
    startup = cluster.san.nodes["pve2"].startup
    startup.manual.clear()
    startup.changes += 1
    inflict(cluster.san, "agent", "pve2")
    await asyncio.sleep(5)
    relieve(cluster.san, "agent", "pve2")
    (problem,) = (await problems(cluster, 45))[0].values()
    assert problem.id == "login:pve2"
    assert "-p 10.100.0.1:3260 -I hba0 --login`" in problem.remedy
    assert "-o update" not in problem.remedy
    await cluster.command("doctor")
    assert "only a login shows whether they work" in (await cluster.command("impact", "pve2")).out


@on()
async def test_without_its_memory_a_node_says_nothing_new(cluster):
    await planted(cluster, MANUAL)
    inflict(cluster.san, "break", "pve2")
    await asyncio.sleep(5)
    (file,) = cluster.demo.settings_file("pve2").parent.glob("pve2/sessions.json")
    file.write_text("{")
    found, _ = await reboot(cluster)
    assert ([each.code for each in found.values()], file.read_text()) == (["part-down"], "{")


@on()
async def test_a_window_warns_before_the_reboot_and_names_the_login_after_it(cluster):
    await planted(cluster, MANUAL)
    assert "after a reboot, all paths return" in (await cluster.command("impact", "pve1")).out
    assert json.loads((await cluster.command("impact", "fabric:A", "-o", "json")).out)["after-reboot"] is None
    started = await cluster.command(
        "maintenance", "start", "pve2", "--for", "1h", "--reason", "kernel", "--force", "--yes"
    )
    assert started.code == 0
    assert "warning: after a reboot, LUNs erp and log have 3 of 4 paths. Reason: node.startup is manual" in started.err
    assert "after a reboot" not in started.out

    found, alerts = await reboot(cluster)
    assert (found["login:pve2"].severity, alerts) == ("info", set())
    assert "-v automatic" in found["login:pve2"].remedy
    ended = await cluster.command("maintenance", "end", "pve2", "--timeout", "1s")
    assert (ended.code, "because it has not logged in since its restart" in ended.out) == (2, True)


@on()
async def test_impact_names_mounts_and_what_is_not_known(cluster):
    await planted(cluster, ("fstab", "vm1", "pve2=local"), ("fstab", "vm2", "pve2=disk"))
    inflict(cluster.san, "agent", "pve1")
    await asyncio.sleep(200)
    answer = (await cluster.command("impact", "pve1", "pve2")).out
    assert "after a reboot of pve2, the boot ends in emergency mode, because it cannot mount /mnt/erp" in answer
    assert "after a reboot of pve2, /mnt/log may get another disk, or none" in answer
    assert "not known whether all paths of pve1 return after a reboot: no agent reports" in answer
    assert "all paths return" not in answer


@on()
async def test_a_path_that_is_down_does_not_count_as_returning(cluster):
    await planted(cluster, MANUAL, ("break", "array1-ct1-p0"))
    await cluster.after(30)
    for node in ("pve1", "pve2"):
        answer = (await cluster.command("impact", node)).out
        assert f"of {node} return after a reboot: LUNs erp and log have a path that is down now" in answer
        assert "after a reboot, all paths return" not in answer
    assert "LUNs erp and log have at most 3 of 4 paths" in answer


@pytest.mark.long_table
@pytest.mark.parametrize("transport", ["fc", "iscsi"])
def test_a_dead_port_stays_a_problem_while_the_map_is_missing(transport):
    site = SAN.replace('"iscsi" SHAPE', f'"{transport}"').replace("count = 2, size", "count = 1, size")

    @in_demo("", site.replace(', "log"]', "]"))
    async def check(cluster):
        cable = f"cable:{cluster.san.fabric.nexuses['pve2'][0].initiator.name}"
        await planted(cluster, ("unlisted", "vm1", "pve2"), ("break", cable))
        (port,) = (await problems(cluster, 90))[0]
        await cluster.command("maintenance", "start", "pve2", "--for", "1h", "--reason", "kernel", "--force", "--yes")
        found, _ = await reboot(cluster, seconds=BOOT_SECONDS + 15)
        assert found.keys() == {port, "luns-without-map", "maintenance:window-1"}
        assert found[port].severity == "warning"
        ended = (await cluster.command("maintenance", "end", "pve2", "--timeout", "1s")).out
        assert (ended.count("lacks the connection"), ended.count("because the map is missing")) == (2, 2)

        relieve(cluster.san, "break", cable)
        assert port not in (await problems(cluster, 45))[0]

    check()


@pytest.mark.parametrize("fault", [("disabled", "pve2", "multipathd"), ("unlisted", "vm1", "pve2")], ids=str)
def test_impact_names_a_mount_on_a_lun_without_its_map(fault):
    @on()
    async def check(cluster):
        await planted(cluster, fault, ("fstab", "vm1", "pve2=uuid"))
        found, _ = await reboot(cluster)
        assert "Start multipathd" in found["component-device-in-use"].remedy
        answer = (await cluster.command("impact", "pve2")).out
        assert "/mnt/erp" in answer.partition("after a reboot")[0]
        assert "nothing uses them" not in answer
        assert "cannot list all that uses erp" in answer

    check()


@on()
async def test_a_node_without_multipathd_is_not_called_silent(cluster):
    await planted(cluster, ("dead", "pve2"))
    await cluster.after(30)
    refused = await cluster.command("maintenance", "start", "pve2", "--for", "1h", "--reason", "kernel", "--no-guests")
    assert "multipathd does not run on pve2, so guests may run there" in refused.out + refused.err
