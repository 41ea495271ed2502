"""Agents find by themselves what no failed path shows, and all outputs have it."""

import json

import pytest

from pathfleet.agent.doctor.examination import PERIOD_SECONDS
from pathfleet.agent.doctor.identities import TURN_SECONDS
from pathfleet.cluster.alerts.conditions import Conditions
from pathfleet.cluster.view import live
from pathfleet.core.report import examination
from pathfleet.core.report.boot import BOOT_SECONDS
from pathfleet.lab.fabric.faults import inflict, relieve
from tests.truth.captured import audit_of
from tests.truth.examined import LUNS, SAN, in_demo

#: An examination begins at the agent's next step of 2 s, and confirms a new problem at the step after it.
SECOND_LOOK_SECONDS = 5
ZONES = """zones = [
    {name = "good", members = ["pve1", "pve2", "array1"]},
    {name = "one-controller", members = ["pve3", "array1-ct0"]},
    {name = "one-fabric", members = ["pve4-hba0", "array1"]},
]"""
BOOT = """
    defaults = {user_friendly_names = "yes"}
    luns = [
        {name = "boot1", size = "9G", hosts = ["pve1"]},
        {name = "boot2", size = "9G", hosts = ["pve2"]},
        {name = "db", size = "9G", alias = "db"},
    ]
"""


def codes(problems):
    return {each.code: each for each in problems}


@pytest.mark.long
@in_demo(LUNS + ZONES)
async def test_a_node_that_depends_on_one_controller_or_port_is_a_problem(cluster):
    status, word, alerts = await cluster.after()
    single = {each.subject: each.title for each in status.problems if each.code == "single-point-of-failure"}
    assert single.keys() == {"pve3", "pve4"}
    assert "2 LUNs only through controller 1" in single["pve3"]
    assert "2 LUNs only through host1 (fabric A)" in single["pve4"]
    assert (word, "single-point-of-failure" in alerts) == ("WARNING", True)
    assert "single-domain" not in codes(status.problems)
    doctor = json.loads((await cluster.command("doctor", "-o", "json")).out)
    assert {"single-point-of-failure", "single-domain"} <= {each["code"] for each in doctor["findings"]}
    assert [each["short-id"] for each in doctor["problems"] if not each["advice"]] == [
        each.short_id for each in status.problems
    ]

    for host in ("pve1", "pve2"):  # the problem does not end because the better nodes fall silent
        inflict(cluster.san, "agent", host)
    status, _, _ = await cluster.after(200)
    assert {"pve3", "pve4"} <= {each.subject for each in status.problems if each.code == "single-point-of-failure"}


@in_demo(BOOT)
async def test_a_sound_cluster_that_boots_from_san_stays_quiet(cluster):
    status, word, alerts = await cluster.after()
    assert [lun.alias for lun in status.luns].count("mpatha") == 2
    assert (word, alerts, status.problems, status.unexamined) == ("OK", set(), (), ())
    assert not any(lun.warnings for lun in status.luns)
    assert (await cluster.command("doctor")).code == 0


@pytest.mark.long
@in_demo(LUNS)
async def test_a_lun_without_an_optimized_path_is_a_problem_until_it_has_one(cluster):
    inflict(cluster.san, "alua", "vm1", "array1=non-optimized")
    status, word, alerts = await cluster.after(60)
    assert [each.title for each in status.problems] == ["LUN db has no optimized path on pve1, pve2, pve3, pve4"]
    assert (word, alerts) == ("WARNING", {"no-optimized-path"})
    relieve(cluster.san, "alua", "vm1")
    assert (await cluster.after(60))[1:] == ("OK", set())


@pytest.mark.long
@in_demo(LUNS)
async def test_a_path_that_returns_with_another_lun_is_an_error(cluster):
    await cluster.after()
    inflict(cluster.san, "break", "array1")
    await cluster.after(25)
    inflict(cluster.san, "reuse", "vm1")
    relieve(cluster.san, "break", "array1")
    status, word, alerts = await cluster.after()
    both = {"path-of-another-lun", "io-failed"}  # the maps did not queue during the outage
    assert (word, alerts, {*codes(status.problems)}) == ("CRITICAL", both, both)
    cells = {lun.alias: lun.nodes["pve2"] for lun in status.luns}
    assert (cells["db"].state, cells["db"].flags, cells["log"].state) == ("degraded", ("other-lun",), "optimal")


@pytest.mark.long
@in_demo(LUNS)
async def test_a_change_without_any_sign_is_found_within_a_minute_and_the_value_stays_at_rest(cluster):
    await cluster.after()
    before = (await cluster.store.values("pve1"))[examination.KEY]
    assert b'"time"' not in before
    await cluster.after(PERIOD_SECONDS)
    assert (await cluster.store.values("pve1"))[examination.KEY] == before
    inflict(cluster.san, "reuse", "vm1")
    assert (await cluster.after(TURN_SECONDS + SECOND_LOOK_SECONDS))[1:] == ("CRITICAL", {"path-of-another-lun"})
    conditions = Conditions(await live.look(cluster.store)).current()
    (other,) = {lun.successor for lun in cluster.san.fabric.luns.values() if lun.successor}
    assert [condition.other_lun for condition in conditions] == [other]


@in_demo('luns = [{name = "db", size = "9G"}, {name = "data", size = "9G", mount = "/data"}]')
async def test_a_mount_on_one_path_alerts_and_names_the_disk(cluster):
    status, word, alerts = await cluster.after()
    (problem,) = status.problems
    assert (problem.code, word, alerts) == ("component-device-in-use", "WARNING", {"component-device-in-use"})
    assert "mounted at /data; the LUN has 4 disks and no map" in problem.cells[0].reason


@in_demo(LUNS, SAN.replace("count = 4}", 'count = 3}, {name = "old", version = "0.9.4"}'))
async def test_advice_is_listed_apart_and_counts_only_in_the_doctor(cluster):
    status, word, alerts = await cluster.after()
    assert codes(status.advice)["version-spread"].advice
    assert (word, alerts, status.problems) == ("OK", set(), ())
    assert (await cluster.command("doctor")).code == 1


@pytest.mark.long
@in_demo(LUNS)
async def test_luns_are_missing_after_a_boot_without_multipathd(cluster):
    await cluster.after()
    inflict(cluster.san, "break", "pve2")
    await cluster.after()
    inflict(cluster.san, "agent", "pve2")
    node = cluster.san.nodes["pve2"]
    node.powered = True
    node.kernel.boot()
    assert not node.kernel.maps
    relieve(cluster.san, "agent", "pve2")
    status, word, _ = await cluster.after()
    problem = codes(status.problems)["luns-without-map"]
    assert (word, problem.title) == ("CRITICAL", "2 LUNs have disks but no map on pve2")
    assert "enable --now multipathd" in problem.remedy
    assert {(lun.nodes["pve2"].state, lun.nodes["pve2"].reason) for lun in status.luns} == {
        ("missing", "4 running disks, but no map, because multipathd does not run")
    }
    node.start_daemon()
    assert (await cluster.after())[1] == "OK"


@pytest.mark.long
@in_demo(LUNS)
async def test_a_lun_that_loses_only_its_map_at_a_boot_blames_no_part_of_the_san(cluster):
    await cluster.after()
    node, wwid = cluster.san.nodes["pve2"], cluster.san.topology.luns[0].wwid
    inflict(cluster.san, "break", "pve2")
    await cluster.after()
    (node.directory / "conf.d/hide.conf").write_text(f"blacklist {{\n wwid {wwid}\n}}\n")
    relieve(cluster.san, "break", "pve2")
    status, word, _ = await cluster.after(BOOT_SECONDS + 15)
    assert (word, status.causes) == ("CRITICAL", ())
    (problem,) = status.problems
    assert problem.title == "LUN db has disks but no map on pve2"
    assert problem.detail.endswith("(/etc/multipath/conf.d/hide.conf, line 2) hides the LUN")
    assert "`multipathd reconfigure`" in problem.remedy


@pytest.mark.long
@in_demo(LUNS)
async def test_status_has_within_seconds_what_the_doctor_of_one_node_found(cluster):
    await cluster.after(120)
    inflict(cluster.san, "reuse", "vm1")
    assert (await cluster.command("doctor", "--node")).code == 2
    assert (await cluster.after(3))[1] == "CRITICAL"
    (problem,) = (await cluster.after(10))[0].problems
    assert problem.nodes == ("pve1", "pve2", "pve3", "pve4")
    assert problem.remedy.startswith("On each of these nodes, stop")

    accepted = await cluster.command("accept", problem.short_id, "--days", "1", "--yes")
    status, word, _ = await cluster.after(3)
    assert (accepted.code, word, status.problems[0].short_id) == (0, "OK", problem.short_id)


@pytest.mark.long
@in_demo(LUNS)
async def test_an_accepted_fault_in_a_file_does_not_hide_another_one(cluster):
    file = cluster.san.nodes["pve2"].directory / "conf.d/own.conf"
    file.write_text("defaults {\n no_path_retry often\n}\n")
    status, word, _ = await cluster.after()
    assert (word, "config-lint" in codes(status.advice)) == ("OK", True)
    assert (await cluster.command("accept", "config-lint:pve2", "--days", "1", "--yes")).code == 0
    assert (await cluster.after(70))[1] == "OK"
    file.write_text("defaults {\n no_path_retry often\n polling_interval 0\n}\n")
    assert (await cluster.after())[1] == "WARNING"


@in_demo(LUNS + ZONES)
async def test_an_audit_of_all_nodes_names_the_controller_too(cluster):
    await cluster.after()
    found = codes(audit_of(cluster.san).problems)
    assert "pve3 reaches 2 LUNs only through controller 1" in found["single-point-of-failure"].title
    assert (found["no-optimized-path"].nodes, found["single-domain"].nodes) == (("pve3",), ("pve4",))


@pytest.mark.long
@in_demo(LUNS)
async def test_settings_that_differ_name_the_keyword_and_the_silent_node(cluster):
    await cluster.after()
    inflict(cluster.san, "agent", "pve3")
    await cluster.after()
    assert (await cluster.command("config", "set", "no-path-retry=30", "--yes")).code == 0
    await cluster.after(300)
    doctor = (await cluster.command("doctor")).out
    assert "no_path_retry is '30' on pve1, pve2, pve4" in doctor
    assert "no current report of pve3" in doctor
