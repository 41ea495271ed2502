"""The systemd units and drop-ins in packaging/."""

import json
import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from pathfleet.agent.boot.reboots import SYSTEM_STATE, is_system_stopping
from pathfleet.settings import load
from pathfleet.system.maps.dropins import Files
from tests import hostile

PACKAGING = Path(__file__).parents[2] / "packaging"
WITHOUT_STORAGE = "without-storage-tasks.conf"
#: Each unit with its drop-in, and the limit of its exposure in tenths. systemd-analyze prints "OK" up to 50.
SERVICES = [("agent", None, 20), ("executor", None, 40), ("executor", WITHOUT_STORAGE, 30)]

pytestmark = pytest.mark.skipif(
    shutil.which("systemd-analyze") is None, reason="needs systemd-analyze (package systemd)"
)


def installed(directory: Path, name: str, drop_in: str | None) -> Path:
    """Install a unit and its drop-in; systemd-analyze requires that the program exists."""
    unit = directory / f"pathfleet-{name}.service"
    unit.write_text((PACKAGING / unit.name).read_text().replace("ExecStart=pathfleet", "ExecStart=/bin/true"))
    if drop_in is not None:
        unit.with_name(f"{unit.name}.d").mkdir()
        shutil.copy(PACKAGING / drop_in, unit.with_name(f"{unit.name}.d"))
    return unit


def analyze(*arguments: str | Path, log_level: str = "warning") -> subprocess.CompletedProcess[str]:
    environment = {**os.environ, "SYSTEMD_LOG_LEVEL": log_level}
    command = ["systemd-analyze", *map(str, arguments)]
    return subprocess.run(command, capture_output=True, text=True, timeout=60, check=False, env=environment)


@pytest.mark.parametrize(("name", "drop_in", "limit"), SERVICES)
def test_systemd_accepts_the_unit_and_rates_its_exposure_below_the_limit(
    tmp_path: Path, name: str, drop_in: str | None, limit: int
) -> None:
    unit = installed(tmp_path, name, drop_in)
    verified = analyze("verify", "--man=no", "--recursive-errors=no", unit)
    assert (verified.returncode, verified.stderr) == (0, "")
    rated = analyze("security", "--offline=true", f"--threshold={limit}", unit)
    assert rated.returncode == 0, rated.stdout[-400:]


#: The units around guests, each with those that it starts after, as in Proxmox VE 9, libvirt and Pacemaker.
AFTER = {
    "multipathd": "",
    "etcd": "network-online.target",
    "iscsid": "network-online.target",
    "open-iscsi": "network-online.target iscsid.service",
    "blk-availability": "open-iscsi.service iscsid.service",
    "pve-cluster": "network.target",
    "corosync": "network-online.target pve-cluster.service",
    "pvedaemon": "corosync.service pve-cluster.service",
    "pveproxy": "pve-cluster.service pvedaemon.service",
    "pvestatd": "pve-cluster.service",
    "pve-ha-crm": "pve-cluster.service corosync.service pvedaemon.service",
    "pve-ha-lrm": "corosync.service pve-cluster.service pve-ha-crm.service pvedaemon.service pveproxy.service",
    "pve-guests": "pveproxy.service pvestatd.service pve-ha-crm.service pve-ha-lrm.service",
    "libvirt-guests": "network.target time-sync.target",
    "pacemaker": "network.target time-sync.target corosync.service",
}
GUESTS = ("pve-guests", "pve-ha-lrm", "libvirt-guests", "pacemaker")


def transaction(directory: Path, *more: str) -> tuple[set[str], dict[str, set[str]]]:
    """Return the jobs of a boot that also starts `more`, and for each unit those that it is ordered after."""
    ours = [installed(directory, name, None).name for name in ("agent", "executor")]
    for target in PACKAGING.glob("*.target"):
        shutil.copy(target, directory)
    for name, after in AFTER.items():
        (directory / f"{name}.service").write_text(f"[Unit]\nAfter={after}\n[Service]\nExecStart=/bin/true\n")
    wanted = " ".join((*ours, *more, *(f"{name}.service" for name in AFTER)))
    (directory / "boot.target").write_text(f"[Unit]\nWants={wanted}\n")
    units = (directory / name for name in ("boot.target", *wanted.split()))
    ran = analyze("verify", "--man=no", "--recursive-errors=one", *units, log_level="debug")
    assert (ran.returncode, "ordering cycle" in ran.stderr) == (0, False)
    dumps = (each.partition(":") for each in ran.stdout.split("-> Unit ")[1:])
    ordered = {name: {*re.findall(r"^\s+After: (\S+)", dump, re.MULTILINE)} for name, _, dump in dumps}
    return {*re.findall(r"Installed new job (\S+)/start", ran.stderr)}, ordered


def rights(unit: Path) -> set[str]:
    """Return the rights that a service has, as systemd-analyze names the restrictions that it lacks."""
    rated = json.loads(analyze("security", "--offline=true", "--json=short", unit).stdout)
    return {each["name"] for each in rated if each["set"] is False}


def test_the_drop_in_turns_storage_tasks_off_and_removes_only_their_rights(tmp_path: Path) -> None:
    assignments = re.findall(r"^Environment=(\w+)=(.*)$", (PACKAGING / WITHOUT_STORAGE).read_text(), re.MULTILINE)
    assert not load(environment=dict(assignments)).storage_tasks

    (tmp_path / "with").mkdir()
    (tmp_path / "without").mkdir()
    storage = rights(installed(tmp_path / "with", "executor", None))
    none = rights(installed(tmp_path / "without", "executor", WITHOUT_STORAGE))
    # LVM and path devices
    needed = {"PrivateDevices=", "ProtectHome=", "CapabilityBoundingSet=~CAP_SYS_ADMIN"}
    assert needed <= storage - none
    # files and sockets of the agent's user, and a store on the network
    assert none <= storage
    assert {
        "CapabilityBoundingSet=~CAP_(CHOWN|FSETID|SETFCAP)",
        "CapabilityBoundingSet=~CAP_(DAC_*|FOWNER|IPC_OWNER)",
        "CapabilityBoundingSet=~CAP_SET(UID|GID|PCAP)",
        "RestrictAddressFamilies=~AF_(INET|INET6)",
    } <= none


@hostile.needs_root
@pytest.mark.parametrize("name", ["agent", "executor"])
async def test_no_other_user_can_lock_the_state_directory(open_place: Path, name: str) -> None:
    unit = (PACKAGING / f"pathfleet-{name}.service").read_text()
    (mode,) = re.findall(r"^StateDirectoryMode=(.*)$", unit, re.MULTILINE)
    open_place.chmod(int(mode, 8))
    said = await hostile.run(
        """
        import fcntl, os, sys
        try:
            fcntl.flock(os.open(sys.argv[1], os.O_RDONLY), fcntl.LOCK_EX)
        except PermissionError:
            print("refused")
        """,
        open_place,
    )
    assert said == "refused\n"


@hostile.needs_root
@pytest.mark.parametrize("kind", ["directory", "link"])
async def test_the_executor_adopts_no_record_of_the_agents_user(open_place: Path, kind: str) -> None:
    state, private = open_place / "pathfleet", open_place / "pathfleet-executor"
    state.mkdir()
    private.mkdir()
    os.chown(state, hostile.USER, hostile.USER)
    plant = (
        'os.mkdir("apply"); open("apply/journal.json", "w")' if kind == "directory" else 'os.symlink("/etc", "apply")'
    )
    await hostile.run(f"import os, sys; os.chdir(sys.argv[1]); {plant}", state)
    Files(open_place, private).adopt(state)
    assert list(private.iterdir()) == []


def test_guests_stop_before_pathfleet_but_do_not_wait_for_it_at_boot(tmp_path: Path) -> None:
    targets = {}
    for name in ("pathfleet-agent.service", "pathfleet-executor.service"):
        (targets[name],) = re.findall(
            r"^ExecStartPost=-\+systemctl start --no-block (\S+@\S+)$", (PACKAGING / name).read_text(), re.MULTILINE
        )
    jobs, after = transaction(tmp_path)
    assert jobs >= targets.keys()
    assert not jobs & {*targets.values()}
    assert not {each for name in AFTER for each in after[f"{name}.service"] if "pathfleet" in each}
    _, after = transaction(tmp_path, *targets.values())
    assert all(name in after[target] for name, target in targets.items())
    assert all(after[f"{name}.service"] >= {*targets.values()} for name in GUESTS)


def test_the_agent_stops_before_the_store_and_the_sessions_but_does_not_wait_for_them_at_boot(tmp_path: Path) -> None:
    agent, target = "pathfleet-agent.service", "pathfleet-until-agent-stops.target"
    needed = {"corosync.service", "etcd.service", "open-iscsi.service", "blk-availability.service"}
    jobs, after = transaction(tmp_path)
    assert target not in jobs
    assert needed.isdisjoint(outliving(agent, after))
    started = re.findall(r"--no-block (\S+)", (PACKAGING / agent).read_text())
    _, after = transaction(tmp_path, *started)
    assert target in after[agent]
    assert needed <= after[target]


def outliving(unit: str, after: dict[str, set[str]]) -> set[str]:
    """Return the units that a shutdown stops only when this one has stopped."""
    found, pending = set(), {unit}
    while pending:
        pending = {earlier for name in pending for earlier in after.get(name, ())} - found
        found |= pending
    return found


def test_a_shutdown_keeps_all_that_the_last_report_passes_through(tmp_path: Path) -> None:
    agent, executor = "pathfleet-agent.service", "pathfleet-executor.service"
    started = re.findall(r"--no-block (\S+)", (PACKAGING / agent).read_text() + (PACKAGING / executor).read_text())
    _, after = transaction(tmp_path, *started)
    # only root can write to pmxcfs, and corosync carries the report to the other nodes
    assert {executor, "pve-cluster.service", "corosync.service"} <= outliving(agent, after)
    # the executor finishes its tasks on LUNs before it stops
    needed = {"pve-cluster", "corosync", "etcd", "multipathd", "open-iscsi", "blk-availability"}
    assert {f"{name}.service" for name in needed} <= outliving(executor, after)
    assert all({agent, executor} <= outliving(f"{name}.service", after) for name in GUESTS)


def test_the_unit_tells_a_shutdown_from_a_stop_of_the_agent(tmp_path: Path) -> None:
    (command,) = re.findall(r"ExecStop=-\+sh -c '(.*)'", (PACKAGING / "pathfleet-agent.service").read_text())
    state_file = tmp_path / "state"
    assert str(SYSTEM_STATE) in command
    assert not is_system_stopping(state_file)
    for state in ("stopping", "degraded"):
        script = f"systemctl() {{ echo {state}; return 1; }}; {command.replace(str(SYSTEM_STATE), str(state_file))}"
        subprocess.run(["/bin/sh", "-c", script], check=True)
        assert is_system_stopping(state_file) == (state == "stopping")
