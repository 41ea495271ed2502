"""The agent runs by its unit, without privileges, with a real multipathd, and publishes each fault."""

import json
import re
from collections.abc import Iterator

import pytest

from pathfleet.core.report import report
from pathfleet.core.report.report import MapReport
from tests.vm.installation import GUEST_HOME
from tests.vm.machine import Machine
from tests.vm.node.agent import NOTICE_SECONDS, Agent
from tests.vm.reading import configured, lun, overridden, paths

MIB = 1 << 20


HEALTHY = "len(maps) == 3 and all(m['state'] == 'optimal' and m['paths-total'] == 2 for m in maps.values())"


@pytest.fixture(scope="module")
def started(installed: Machine) -> Iterator[Machine]:
    """The guest with a running agent, which expects all paths."""
    installed.run("systemctl start pathfleet-agent")
    Agent(installed).until(HEALTHY)
    installed.run("pathfleet baseline accept --all --yes")
    yield installed
    installed.run("systemctl stop pathfleet-agent")


@pytest.fixture
def agent(started: Machine, machine: Machine) -> Agent:
    """The agent, which has published a healthy SAN."""
    assert started is machine
    agent = Agent(machine)
    agent.until(HEALTHY)
    return agent


def optimal(size_mib: int = 64) -> MapReport:
    return MapReport("optimal", 2, 2, size_mib * MIB, "iscsi")


def test_the_published_report_is_byte_for_byte_the_plain_form(agent: Agent) -> None:
    found = agent.until("len(maps) == 3")
    assert found.values["multipath"].encode() == report.plain({lun(n): optimal() for n in range(3)}, found.time)


def test_the_agent_runs_without_privileges_and_reports_its_status_to_systemd(machine: Machine, agent: Agent) -> None:
    agent.until("len(maps) == 3")
    shown = machine.run("systemctl show pathfleet-agent -p ActiveState,SubState,User,StatusText").stdout.decode()
    assert "ActiveState=active" in shown
    assert "User=pathfleet" in shown
    assert "StatusText=3 optimal" in shown
    pid = machine.run("systemctl show pathfleet-agent -p MainPID --value").stdout.decode().strip()
    status = machine.run(f"cat /proc/{pid}/status").stdout.decode()
    assert re.search(r"^CapEff:\t0{16}$", status, re.MULTILINE)


def test_an_offline_device_is_published_until_it_is_online_again(machine: Machine, agent: Agent) -> None:
    device = paths(machine, 0)[0]
    machine.run(f"san offline {device}")
    found = agent.until(f"maps['{lun(0)}']['state'] == 'degraded' and '{lun(0)}' in detail")
    expected = {lun(0): MapReport("degraded", 1, 2, 64 * MIB, "iscsi"), lun(1): optimal(), lun(2): optimal()}
    assert found.values["multipath"].encode() == report.plain(expected, found.time)
    detail = json.loads(found.values["multipath-detail"])["maps"][lun(0)]
    assert detail["flags"] == ["single-domain"]
    machine.run(f"san online {device}")
    agent.until(f"maps['{lun(0)}']['state'] == 'optimal' and '{lun(0)}' not in detail")


def test_a_session_cut_is_below_expected(machine: Machine, agent: Agent) -> None:
    machine.run("san logout 2")
    found = agent.until("all(m['paths-total'] == 1 for m in maps.values()) and len(detail) == 3")
    one = MapReport("optimal", 1, 1, 64 * MIB, "iscsi")
    assert found.values["multipath"].encode() == report.plain({lun(n): one for n in range(3)}, found.time)
    detail = json.loads(found.values["multipath-detail"])["maps"]
    assert {tuple(entry["flags"]) for entry in detail.values()} == {("below-expected", "single-domain")}


def test_maps_whose_sessions_end_are_missed_until_they_are_back_but_not_one_that_was_flushed_before(
    machine: Machine, agent: Agent
) -> None:
    deletes = "; ".join(f"echo 1 > /sys/block/{device}/device/delete" for device in paths(machine, 0))
    machine.run(f"multipath -f {lun(0)}; {deletes}")
    agent.until(f"'{lun(0)}' not in maps and len(maps) == 2")
    machine.run("san logout 1; san logout 2")
    found = agent.until("'multipath' not in values")
    missed = json.loads(found.values["pathfleet-expected"])["maps"]
    assert missed.keys() == {lun(1), lun(2)}
    assert all(found.at - NOTICE_SECONDS < each["since"] <= found.at for each in missed.values())
    machine.run("systemctl restart pathfleet-agent")
    agent.polls_again()
    agent.until(f"expected.keys() == {{'{lun(1)}', '{lun(2)}'}}")
    machine.run("san login")
    agent.until("len(maps) == 3 and not expected")


def test_the_connections_are_those_of_the_sessions(machine: Machine, agent: Agent) -> None:
    found = agent.until("[each[2] for each in fabric['nexuses']] == ['up', 'up'] and fabric['profiles'] == ['uu']")
    fabric = json.loads(found.values["pathfleet-fabric"])
    ports = [(port["name"], port["transport"], port["link"]) for port in fabric["initiators"]]
    assert ports == [("10.77.0.1", "iscsi", "up"), ("10.78.0.1", "iscsi", "up")]
    assert [target["name"].partition("@")[2] for target in fabric["targets"]] == ["10.77.0.1:3260", "10.78.0.1:3260"]
    assert all(isinstance(target["group"], int) and "@" not in target["node"] for target in fabric["targets"])
    machine.run("san logout 2")
    agent.until("[each[2] for each in fabric['nexuses']] == ['up', 'gone'] and fabric['profiles'] == ['ug']")
    assert "10.78.0.1" in machine.run("pathfleet causes", check=False).stdout.decode()


def test_a_stopped_portal_is_published_with_its_address(machine: Machine, agent: Agent) -> None:
    machine.run("san portal 2 down")
    agent.until("all(m['state'] == 'degraded' for m in maps.values()) and len(detail) == 3")
    agent.until(
        "{fabric['targets'][target]['name'].partition('@')[2]"
        " for place, (_, target, _) in enumerate(fabric['nexuses'])"
        " if any(profile[place] == 'd' for profile in fabric['profiles'])} == {'10.78.0.1:3260'}"
    )


def test_all_paths_down_with_queueing_is_published_as_failed_and_queueing(machine: Machine, agent: Agent) -> None:
    overridden(machine, "no_path_retry queue")
    for device in paths(machine, 1):
        machine.run(f"san offline {device}")
    found = agent.until(f"maps['{lun(1)}']['state'] == 'failed' and 'queueing' in detail['{lun(1)}']['flags']")
    expected = {lun(0): optimal(), lun(1): MapReport("failed", 0, 2, 64 * MIB, "iscsi"), lun(2): optimal()}
    assert found.values["multipath"].encode() == report.plain(expected, found.time)


def test_a_resized_lun_is_published_with_its_new_size(machine: Machine, agent: Agent) -> None:
    try:
        machine.run("san resize 2 80")
        machine.run(f"ask resize map {lun(2)}")
        found = agent.until(f"maps['{lun(2)}']['size'] == {80 * MIB}")
        expected = {lun(0): optimal(), lun(1): optimal(), lun(2): optimal(80)}
        assert found.values["multipath"].encode() == report.plain(expected, found.time)
    finally:
        machine.run("san resize 2 64", check=False)
        machine.run(f"ask resize map {lun(2)}", check=False)


def test_a_stopped_multipathd_clears_the_report_and_stays_stopped(machine: Machine, agent: Agent) -> None:
    machine.run("systemctl stop multipathd.service")  # its socket, if it has one, still listens
    found = agent.until("info['multipathd'] == 'not-running' and 'multipath' not in values")
    assert "multipath-detail" not in found.values
    assert "3 multipath map(s)" in json.loads(found.values["pathfleet"])["reason"]
    agent.polls_again()
    assert machine.run("systemctl is-active multipathd.service", check=False).stdout == b"inactive\n"


def test_a_multipathd_that_exits_slowly_stays_stopped(machine: Machine, agent: Agent) -> None:
    machine.run(f"python3 {GUEST_HOME}/guest/slow_exit.py pathfleet maps")
    agent.until("info['multipathd'] != 'running'")
    agent.polls_again()
    assert machine.run("systemctl is-active multipathd.service", check=False).stdout == b"inactive\n"


def test_a_frozen_multipathd_is_not_responding_and_the_report_stays(machine: Machine, agent: Agent) -> None:
    before = agent.until("len(maps) == 3").values["multipath"]
    machine.run("kill -STOP $(cat /run/multipathd.pid)")
    try:
        found = agent.until("info['multipathd'] == 'cannot-tell'")
        assert "hangs" in json.loads(found.values["pathfleet"])["reason"]
        assert json.loads(found.values["multipath"])["maps"] == json.loads(before)["maps"]
    finally:
        machine.run("kill -CONT $(cat /run/multipathd.pid)")
    agent.until("info['multipathd'] == 'running'")


def test_a_lun_with_quotes_and_backslashes_in_its_inquiry_strings_is_published(machine: Machine, agent: Agent) -> None:
    machine.run("""san debug-disk 'A"B\\C' 'Pr"o\\d' 9z""")
    found = agent.until("len(maps) == 4")
    assert b'"vend" : "A"B\\C"' in machine.run("ask show maps json").stdout  # which is invalid JSON
    assert {entry["state"] for entry in json.loads(found.values["multipath"])["maps"].values()} == {"optimal"}
    machine.run("san no-debug-disk")
    agent.until("len(expected) == 1")
    machine.run("pathfleet baseline accept --all --yes")


def test_the_agent_does_not_know_the_health_of_a_blacklisted_open_map_but_root_does(
    machine: Machine, agent: Agent
) -> None:
    machine.run(f"sleep 600 < /dev/mapper/{lun(0)} > /dev/null 2>&1 & echo $! > /run/holder")
    try:
        configured(machine, f'blacklist {{\n wwid "{lun(0)}"\n}}\n')
        found = agent.until(f"maps['{lun(0)}']['state'] == 'unknown' and '{lun(0)}' in detail")
        assert json.loads(found.values["multipath-detail"])["maps"][lun(0)]["flags"] == ["unmanaged"]
        shown = json.loads(machine.run(f"pathfleet maps {lun(0)} -o json").stdout)
        assert (shown["health"], shown["flags"], shown["paths-active"]) == ("optimal", ["unmanaged"], 2)
    finally:
        machine.run("kill $(cat /run/holder)")


def test_a_suspended_map_keeps_its_health_and_is_flagged(machine: Machine, agent: Agent) -> None:
    machine.run(f"dmsetup suspend --nolockfs {lun(2)}")
    try:
        found = agent.until(f"'suspended' in detail['{lun(2)}']['flags']")
        assert json.loads(found.values["multipath"])["maps"][lun(2)]["state"] == "optimal"
    finally:
        machine.run(f"dmsetup resume {lun(2)}")


def test_a_deleted_store_is_written_again_within_one_poll(machine: Machine, agent: Agent) -> None:
    machine.run("rm /var/lib/pathfleet/cluster.db*")
    try:
        agent.until("len(maps) == 3", seconds=25)
    finally:  # the error about the lost files must not reach the next tests
        machine.run("systemctl stop pathfleet-agent; rm -f /var/lib/pathfleet/store-copies.json")
        machine.run("pathfleet store repair; systemctl start pathfleet-agent")


def test_sigterm_stops_the_agent_and_keeps_its_last_report(machine: Machine, agent: Agent) -> None:
    machine.run("systemctl stop pathfleet-agent")
    shown = machine.run("systemctl show pathfleet-agent -p Result,ExecMainStatus").stdout.decode()
    try:
        assert shown.split() == ["Result=success", "ExecMainStatus=0"]
        agent.until("len(maps) == 3")
    finally:
        machine.run("systemctl start pathfleet-agent")


def test_maps_shows_the_problem_and_its_fix(machine: Machine, agent: Agent) -> None:
    device = paths(machine, 0)[0]
    machine.run(f"san offline {device}")
    agent.until(f"maps['{lun(0)}']['state'] == 'degraded'")
    table = machine.run("pathfleet maps").stdout.decode()
    assert re.search(rf"^degraded +1/2 +\S.* +{lun(0)} +64 MiB +iscsi +single point of failure$", table, re.MULTILINE)
    one = machine.run(f"pathfleet maps {lun(0)}").stdout.decode()
    assert f"echo running > /sys/block/{device}/device/state" in one
