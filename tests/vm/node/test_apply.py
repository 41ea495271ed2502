"""The executor's unit applies the cluster configuration on a real multipathd, and rolls back harmful files.

After the tests, /etc/multipath and /etc/multipath.conf are as before.
"""

import json
import re
import shlex
from collections.abc import Iterator
from typing import Any

import msgspec
import pytest

from pathfleet.core.config import configuration, properties
from pathfleet.core.storage import messages
from pathfleet.core.storage.proxmox_tasks import ChangeProxmox, EndTrial, TrySettings
from pathfleet.core.storage.tasks import Task
from pathfleet.store import PROXMOX_REPORTER
from pathfleet.system.maps.dropins import TRIAL
from tests.vm import following, installation
from tests.vm.defaults import HEALTHY_SECONDS, SUITE
from tests.vm.machine import Machine, Result
from tests.vm.reading import lun
from tests.vm.verdicts.node import Node

APPLY_SECONDS = 180
ETC = "/etc/multipath"
CFG, OVERRIDES = configuration.FILE, configuration.OVERRIDES_FILE
#: Only listed LUNs get maps.
STRICT = """\
# made by hand
defaults {
    polling_interval     1
    max_polling_interval 4
    find_multipaths      strict
    user_friendly_names  no
}
blacklist {
    devnode "^nvme0n"
}
"""
#: The boot LUN, listed by the operating system's installer. No other program may remove it.
BOOT_LUN = "3600508b400105e210000900000490000"
FINGERPRINT = (
    "cd /etc && find multipath multipath.conf -printf '%p %y %m %u %g %l\\n' | sort;"
    " find multipath multipath.conf -type f -exec sha256sum {} + | sort"
)
UNCHECKED = "/run/systemd/system/pathfleet-executor.service.d/unchecked.conf"
#: For properties whose first word or smallest number would harm a map of the guest.
HARMLESS = {
    "alias": "every", "prio": "alua", "prio-args": "exclusive_pref_bit", "mode": "0660", "max-sectors-kb": "512",
    "features": "1 queue_if_no_path", "max-polling-interval": "4", "reservation-key": "0x1",
    "nodes": "pve1,pve2",
}  # fmt: skip


class Cluster:
    """The guest as the only node of a cluster."""

    def __init__(self, machine: Machine) -> None:
        self._machine = machine

    def config(self, command: str) -> str:
        """Run `pathfleet config …` and return its output."""
        return self._machine.run(f"pathfleet config {command}").stdout.decode()

    def tries(self, command: str) -> Result:
        """Run `pathfleet config …`, which may fail."""
        return self._machine.run(f"pathfleet config {command}", check=False)

    def write(self, name: str, text: str) -> None:
        """Write a file to the store without checks."""
        self._machine.run(f"values --write {name}", stdin=text.encode())

    def applied(self, condition: str) -> dict[str, object]:
        """Return the node's `multipath-apply` once a condition over `applied` and `wanted` holds."""
        command = f"values {APPLY_SECONDS} {shlex.quote(condition)}"
        found = json.loads(self._machine.run(command).stdout)
        assert found["reached"], f"not within {APPLY_SECONDS} s: {condition}\n{json.dumps(found['values'], indent=1)}"
        value: dict[str, object] = json.loads(found["values"]["multipath-apply"])
        return value

    def wait_applied(self) -> None:
        """Wait until this node has applied the cluster configuration."""
        self.applied("applied and applied['digest'] == wanted and applied['error'] is None")

    def failed(self) -> str:
        """Return the reason why this node cannot apply the cluster configuration, once it reports one."""
        return str(self.applied("applied and applied['error']")["error"])

    def maps(self) -> dict[str, str]:
        """Return the names of multipathd's maps by WWID."""
        shown = json.loads(self._machine.run("ask show maps json").stdout)["maps"]
        return {map_["uuid"]: map_["name"] for map_ in shown}

    def drop_ins(self) -> str:
        """Return the text of all drop-ins."""
        return self._machine.run(f"cat {ETC}/conf.d/*").stdout.decode()


@pytest.fixture(scope="module")
def node(installed: Machine) -> Iterator[Machine]:
    """The guest with a running executor, which created the store as root, and a running agent.

    LUN 2 is not listed and has no map, and the boot LUN is listed.
    """
    guest = installed
    guest.run("rm -rf /var/lib/pathfleet /var/lib/pathfleet-executor")
    guest.run(f"cp -a /etc/multipath.conf /root/kept.conf && cp -a {ETC}/wwids /root/kept.wwids")
    guest.put(STRICT.encode(), "/etc/multipath.conf")
    installation.configure_executor(guest, storage=False)
    guest.run("systemctl start pathfleet-executor && systemctl start pathfleet-agent")
    reset(guest)
    yield guest
    guest.run("systemctl stop pathfleet-executor pathfleet-agent")
    guest.run(f"cp -a /root/kept.conf /etc/multipath.conf && cp -a /root/kept.wwids {ETC}/wwids && ask reconfigure")
    guest.run(f"san restore {HEALTHY_SECONDS}")


@pytest.fixture(name="machine")
def unrestored_machine(node: Machine) -> Machine:
    """The node. These tests cause no faults in the SAN, so it is restored only after the last one."""
    return node


@pytest.fixture
def cluster(machine: Machine) -> Iterator[Cluster]:
    """A cluster without a configuration. After the test, the node's files and maps are as before."""
    cluster = Cluster(machine)
    before = machine.run(FINGERPRINT).stdout, cluster.maps()
    assert before[1].keys() == {lun(0), lun(1)}
    yield cluster
    machine.run("systemctl start multipathd.service")
    cluster.config("clear --yes --force")
    cluster.applied("applied and not applied['digest'] and not applied['error']")
    if (machine.run(FINGERPRINT).stdout, cluster.maps()) != before:
        reset(machine)


@pytest.fixture(scope="module")
def unchecked(node: Machine) -> Iterator[None]:
    """The executor runs without the linter."""
    node.run(f"mkdir -p $(dirname {UNCHECKED})")
    node.put(b"[Service]\nExecStart=\nExecStart=unchecked executor\n", UNCHECKED)
    node.run("systemctl daemon-reload && systemctl restart pathfleet-executor")
    yield
    node.run(f"rm {UNCHECKED} && systemctl daemon-reload")  # `node` stops the executor next


def reset(machine: Machine) -> None:
    """Remove all drop-ins, list the boot LUN instead of LUN 2, and wait until multipathd has the maps for that."""
    machine.run(f"(grep -v {lun(2)} /root/kept.wwids; printf '# by hand\\n/{BOOT_LUN}/\\n') > {ETC}/wwids")
    machine.run(f"rm -f {ETC}/conf.d/*; ask del map {lun(2)} && ask reconfigure")
    until(machine, f"ask show daemon | grep -q idle && ! ask show maps json | grep -q {lun(2)}")


def until(machine: Machine, command: str, seconds: int = 180) -> None:
    machine.run(f"timeout {seconds} sh -c {shlex.quote(f'until {command}; do sleep 0.2; done')}")


def show(machine: Machine, *names: str, unit: str = "pathfleet-executor") -> list[str]:
    return machine.run(f"systemctl show {unit} --value -p {' -p '.join(names)}").stdout.decode().split()


def test_a_lun_on_the_allowlist_gets_a_map_with_its_alias(machine: Machine, cluster: Cluster) -> None:
    assert lun(2) not in cluster.maps()
    cluster.config(f"lun add {lun(2)} --alias vmstore --yes")
    cluster.wait_applied()
    assert cluster.maps()[lun(2)] == "vmstore"
    assert f"/{lun(2)}/" in machine.get(f"{ETC}/wwids").decode()


def test_removing_a_lun_keeps_entries_of_other_programs(machine: Machine, cluster: Cluster) -> None:
    before = machine.get(f"{ETC}/wwids").decode()
    assert f"/{lun(0)}/" in before  # so pathfleet does not own the entry
    cluster.write(CFG, f"wwid: {lun(0)}\n\nwwid: {lun(2)}\n\talias vmstore\n\nwwid: {BOOT_LUN}\n\n")
    cluster.wait_applied()
    assert set(cluster.maps()) == {lun(0), lun(1), lun(2)}
    cluster.write(CFG, "defaults: defaults\n\tfailback manual\n\n")
    cluster.wait_applied()
    assert machine.get(f"{ETC}/wwids").decode() == before
    assert set(cluster.maps()) == {lun(0), lun(1)}


def test_every_property_is_applied_without_drift(cluster: Cluster) -> None:
    def lines(rows: list[properties.Property]) -> str:
        return "".join(f"\t{row.name} {harmless(row)}\n" for row in rows)

    defaults = lines([row for row in properties.PROPERTIES if row.in_defaults])
    of_lun = lines([row for row in properties.PROPERTIES if row.in_wwid])
    cluster.write(CFG, f"defaults: defaults\n{defaults}\nwwid: {lun(2)}\n{of_lun}\n")
    cluster.wait_applied()
    assert cluster.maps()[lun(2)] == HARMLESS["alias"]
    (node,) = json.loads(cluster.config("diff -o json"))["nodes"]  # succeeds only if all nodes have applied it
    assert node["differences"] == []
    # The built-in entry for LIO outranks the defaults, but not the section of a LUN.
    retry = next(each for each in node["outranked"] if each["keyword"] == "no_path_retry")
    assert (retry["wanted"], retry["effective"], len(retry["luns"]), retry["is-total"]) == ("fail", "12", 2, False)


def harmless(row: properties.Property) -> str:
    found = HARMLESS.get(row.name) or row.fixed or (row.words[0] if row.words else str((row.minimum or 0) + 1))
    return properties.check(row.name, found, wwid=None if row.in_defaults else lun(2))


@pytest.mark.parametrize(
    ("text", "luns"),
    [
        (f"blacklist {{\nprotocol iscsi\n}}\nblacklist_exceptions {{\nwwid {lun(0)}\n}}\n", (0, 1)),
        ("blacklist {\nproperty ID_BUS\n}\n", (0, 1)),
        (f"blacklist {{\nproperty SUBSYSTEM\nprotocol fcp\ndevnode ^sdz\nwwid {lun(1)}\n}}\n", (1,)),
    ],
    ids=["protocol", "property", "wwid"],
)
def test_the_preview_names_the_maps_that_multipathd_hides(
    machine: Machine, cluster: Cluster, text: str, luns: tuple[int, ...]
) -> None:
    machine.put(text.encode(), "/root/hiding.conf")
    (hidden,) = json.loads(cluster.config("overrides set /root/hiding.conf --dry-run --force -o json"))["review"][
        "hidden"
    ]
    machine.run(f"cp /root/hiding.conf {ETC}/conf.d/ && ask reconfigure")
    until(machine, f"ask show daemon | grep -q idle && ! test -e /dev/mapper/{lun(1)}")
    assert hidden["cause"]["is-sure"]
    assert hidden["maps"].keys() == {lun(0), lun(1)} - cluster.maps().keys() == {*map(lun, luns)}


def test_a_blacklist_rolls_out_after_the_step_that_its_warning_names(machine, cluster):
    machine.put(f"blacklist {{\n\twwid {lun(1)}\n}}\n".encode(), "/root/hiding.conf")
    assert b"first run `multipath -f MAP`" in cluster.tries("overrides set /root/hiding.conf --dry-run").stderr
    machine.run(f"udevadm settle; multipath -f {lun(1)}")
    cluster.config("overrides set /root/hiding.conf --yes")
    cluster.wait_applied()
    assert lun(1) not in cluster.maps()


def test_a_change_waits_while_a_map_queues_without_disks(machine: Machine, cluster: Cluster) -> None:
    cluster.write(OVERRIDES, "overrides {\n\tno_path_retry 600\n}\n")
    cluster.wait_applied()
    machine.run(f"dmsetup create holder --table '0 8 linear /dev/mapper/{lun(1)} 0'")
    try:
        machine.run("for disk in $(san devices 1); do echo 1 > /sys/block/$disk/device/delete; done")
        until(machine, f"ask show map {lun(1)} json | grep -q '\"paths\" *: 0'")
        assert b"I/O is queued without a path" in cluster.tries("set failback=manual --yes").stderr
        cluster.config("set failback=manual --yes --force")
        assert "I/O is queued without a path" in cluster.failed()
        assert json.loads(machine.run(f"ask show map {lun(1)} json").stdout)["map"]["queueing"].endswith(" sec")
    finally:
        machine.run("iscsiadm -m session --rescan && dmsetup remove --retry holder")
    cluster.wait_applied()


def test_queueing_ends_after_an_unset_and_a_rollback(machine: Machine, cluster: Cluster) -> None:
    machine.run("san debug-disk ACME Disk 1")  # the built-in entry for LIO has a no_path_retry
    try:
        cluster.config("set find-multipaths=greedy --yes")
        cluster.wait_applied()
        (name,) = (name for name in cluster.maps().values() if "ACME" in name)
        limit = f"cat /sys/block/$(basename $(realpath /dev/mapper/{name}))/queue/max_sectors_kb"
        before = machine.run(limit).stdout
        assert "need a reboot" in cluster.config("set no-path-retry=5 max-sectors-kb=128 eh-deadline=17 --yes")
        cluster.wait_applied()
        assert b"queue_if_no_path" in machine.run(f"dmsetup table {name}").stdout
        assert "I/O fails immediately" in cluster.config("unset no-path-retry eh-deadline --yes")
        cluster.applied("[left['keyword'] for left in applied.get('leftovers', ())] == ['eh_deadline']")
        assert b"queue_if_no_path" not in machine.run(f"dmsetup table {name}").stdout
        assert machine.run(limit).stdout == before
        following.run(Node(machine), remaining_step(cluster))

        cluster.write(OVERRIDES, f"blacklist {{\n\twwid {lun(1)}\n}}\noverrides {{\n\tno_path_retry 7\n}}\n")
        assert "rolled back" in cluster.failed()
        cluster.applied("'leftovers' not in applied")
        until(machine, f"! dmsetup table {name} | grep -q queue_if_no_path", 60)
    finally:
        machine.run("san no-debug-disk")


def remaining_step(cluster: Cluster) -> str:
    status = cluster.tries("status -o json")
    (node,) = json.loads(status.stdout)["nodes"]
    assert (status.code, node["state"]) == (1, "drifted")
    return str(node["reason"].split("`")[1])


def test_a_setting_that_needs_a_restart_stays_and_is_reported(cluster: Cluster) -> None:
    assert "needs a restart" in cluster.config("set marginal-pathgroups=fpin --yes")
    cluster.applied("applied['digest'] == wanted and 'leftovers' in applied")
    assert "fpin" in cluster.drop_ins()
    assert remaining_step(cluster) == "systemctl restart multipathd"


def test_an_invalid_override_is_rejected_with_its_line(machine: Machine, cluster: Cluster) -> None:
    before = machine.run(FINGERPRINT).stdout
    machine.put(b'blacklist {\n    devnode "^(sd[a"\n}\n', "/root/bad.conf")
    said = cluster.tries("overrides set /root/bad.conf")
    assert said.code
    assert b"\n2:" in b"\n" + said.stderr
    assert machine.run(FINGERPRINT).stdout == before


def test_a_value_that_a_later_file_overrides_is_reported(machine: Machine, cluster: Cluster) -> None:
    machine.put(b"defaults {\n no_path_retry 3\n}\n", f"{ETC}/conf.d/zzz-mine.conf")
    cluster.config("set no-path-retry=7 --yes")
    said = cluster.failed()
    assert "no_path_retry is 3 instead of 7" in said
    assert "zzz-mine.conf" in said
    assert cluster.tries("diff").code == 1
    machine.run(f"rm {ETC}/conf.d/zzz-mine.conf")


def test_a_change_during_a_stop_of_multipathd_is_applied_after_its_start(machine: Machine, cluster: Cluster) -> None:
    machine.run("systemctl stop multipathd.service")
    cluster.write(CFG, "defaults: defaults\n\tno-path-retry 6\n\n")
    assert "not running" in cluster.failed()
    assert show(machine, "ActiveState", unit="multipathd") == ["inactive"]
    machine.run("systemctl start multipathd.service")
    assert "applied" in cluster.config("apply")
    assert "no_path_retry 6" in machine.run("ask show config local").stdout.decode()


def test_a_read_only_disk_is_reported_and_the_next_change_is_applied(machine: Machine, cluster: Cluster) -> None:
    before = machine.run(FINGERPRINT).stdout
    (pid,) = show(machine, "MainPID")
    remount = f"nsenter -t {pid} -m mount -o bind,remount,%s {ETC}"
    machine.run(remount % "ro")
    cluster.write(CFG, "defaults: defaults\n\tno-path-retry 5\n\n")
    assert "read-only" in cluster.failed()
    assert machine.run(FINGERPRINT).stdout == before
    machine.run(remount % "rw")
    cluster.write(CFG, "defaults: defaults\n\tno-path-retry 8\n\n")
    cluster.wait_applied()
    assert show(machine, "MainPID") == [pid]


def test_the_unit_has_few_capabilities_and_the_agent_owns_the_store(machine: Machine, cluster: Cluster) -> None:
    (pid,) = show(machine, "MainPID")
    status = machine.run(f"cat /proc/{pid}/status").stdout.decode()
    assert re.search(r"^CapEff:\t0{14}cb$", status, re.MULTILINE)  # CHOWN, DAC_OVERRIDE, FOWNER, SETGID, SETUID
    for directory in ("/run", "/etc/lvm"):  # only LVM needs them
        assert machine.run(f"nsenter -t {pid} -m touch {directory}/file", check=False).code
    owners = machine.run("stat -c %U /var/lib/pathfleet/cluster.db*").stdout.decode().split()
    assert owners == ["pathfleet"] * 3
    cluster.applied("applied and maps")  # the agent and the executor both write it


#: Sends a task from standard input to the executor.
ASK = """perl -MSocket -e '
    socket(my $executor, PF_UNIX, SOCK_STREAM, 0);
    connect($executor, sockaddr_un("/run/pathfleet-executor/executor.sock")) or die $!;
    syswrite($executor, join("", <STDIN>));
    shutdown($executor, 1);
    print <$executor>;'"""
#: Needs what the real command needs of the unit: Perl, a further process, and the locks of Proxmox VE.
PVESH = """#!/usr/bin/perl
mkdir "/run/lock/pve-manager" or die $!;
system("echo", @ARGV) == 0 or die $!;
open(my $calls, ">", "/run/lock/pve-manager/calls") or die $!;
print $calls "@ARGV";
"""


@pytest.fixture
def on_proxmox(node: Machine) -> Iterator[Machine]:
    """The node, which seems to have Proxmox VE 9.3."""
    node.put(PVESH.encode(), "/usr/local/bin/pvesh")
    node.run(f"chmod +x /usr/local/bin/pvesh; mkdir -p {PROXMOX_REPORTER.parent}; touch {PROXMOX_REPORTER}")
    yield node
    node.run(f"rm -rf {PROXMOX_REPORTER} /usr/local/bin/pvesh /run/lock/pve-manager")


def test_a_change_of_proxmox_ve_is_tried_and_written_inside_the_unit(on_proxmox: Machine) -> None:
    def ask(task: Task[Any]) -> None:
        reply = on_proxmox.run(ASK, stdin=msgspec.json.encode(task)).stdout
        assert messages.answer_in(msgspec.json.decode(reply, type=messages.Reply), task, None)

    text = "defaults {\n\tno_path_retry 7\n}\n"
    ask(TrySettings(text))
    assert "no_path_retry 7" in on_proxmox.run("ask show config local").stdout.decode()
    ask(ChangeProxmox("overrides", "set", values={"overrides": text}))
    ask(EndTrial())
    calls = on_proxmox.run(f"cat /run/lock/pve-manager/calls && test ! -e {ETC}/conf.d/{TRIAL}").stdout.decode()
    assert calls == f"set /cluster/multipath/overrides --overrides {text}"


def test_a_killed_executor_restarts_and_applies_the_next_change(machine: Machine, cluster: Cluster) -> None:
    (pid,) = show(machine, "MainPID")
    machine.run("systemctl kill -s KILL pathfleet-executor")
    cluster.write(CFG, "defaults: defaults\n\tno-path-retry 4\n\n")
    cluster.wait_applied()
    assert show(machine, "MainPID") != [pid]


@pytest.mark.real
def test_an_apply_killed_at_any_moment_is_completed_and_leaves_no_files(machine: Machine, cluster: Cluster) -> None:
    before = machine.run(FINGERPRINT).stdout
    machine.run("systemctl stop pathfleet-executor")
    cluster.write(CFG, f"defaults: defaults\n\tno-path-retry 7\n\nwwid: {lun(2)}\n\talias vmstore\n\n")
    machine.run("interrupted 0.1 0.2 0.4 0.7 1.2 1.9 0.8")
    # the executor restarts multipathd, as after a crash during the change
    machine.run("systemctl stop multipathd.service && systemctl start pathfleet-executor")
    cluster.wait_applied()
    assert cluster.maps()[lun(2)] == "vmstore"
    cluster.config("clear --yes --force")  # without storage tasks, the users of a LUN are unknown
    cluster.wait_applied()
    assert machine.run(FINGERPRINT).stdout == before


def test_clearing_restores_all_files_byte_for_byte(machine: Machine, cluster: Cluster) -> None:
    before, maps = machine.run(FINGERPRINT).stdout, cluster.maps()
    cluster.write(OVERRIDES, "overrides {\n\tno_path_retry 4\n}\n")
    cluster.write(CFG, f"defaults: defaults\n\tno-path-retry 9\n\nwwid: {lun(2)}\n\talias vmstore\n\n")
    cluster.wait_applied()
    assert machine.run(FINGERPRINT).stdout != before
    cluster.config("clear --yes --force")  # without storage tasks, the users of a LUN are unknown
    cluster.wait_applied()
    assert machine.run(FINGERPRINT).stdout == before
    machine.run("test ! -e /var/lib/pathfleet-executor/apply")
    assert cluster.maps() == maps


@pytest.mark.usefixtures("unchecked")
@pytest.mark.parametrize(
    ("bad", "why"),
    [
        pytest.param('blacklist {\n devnode "^(sd[a"\n}\n', "rejected a value: .*sd.a", id="no pattern"),
        pytest.param('blacklist {\n wwid ".*"\n}\n', "maps got worse: .* is gone", id="maps lost"),
        pytest.param("defaults {\n polling_interval abc\n}\n", "did not|rejected", id="no number"),
        pytest.param(
            "defaults {\n polling_interval 0\n}\n",
            "multipathd exited with",
            id="a zero to divide by",
            marks=pytest.mark.skipif(SUITE == "bookworm", reason="0.9.4 accepts it, and it divides since 0.10.0"),
        ),
    ],
)
def test_an_invalid_override_that_passed_the_linter_is_rolled_back(
    machine: Machine, cluster: Cluster, bad: str, why: str
) -> None:
    cluster.write(CFG, "defaults: defaults\n\tno-path-retry 9\n\n")
    cluster.wait_applied()
    maps, before = cluster.maps(), cluster.drop_ins()
    cluster.write(OVERRIDES, bad)
    said = cluster.failed()
    assert re.search(f"({why}).*; rolled back$", said), said
    until(machine, "ask show daemon | grep -q idle")  # it says "running" while it checks paths
    assert cluster.maps() == maps
    assert cluster.drop_ins() == before
