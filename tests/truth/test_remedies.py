"""Each remedy that is a pathfleet command runs as it is printed, and ends its problem."""

from __future__ import annotations

import ast
import asyncio
import json
import re
from collections.abc import Awaitable, Callable
from contextlib import nullcontext
from dataclasses import dataclass
from pathlib import Path

import pytest

from pathfleet import core
from pathfleet.core.doctor.rules import RULES
from pathfleet.lab.fabric.faults import inflict, relieve
from pathfleet.store import open_store
from tests.cli.api import AsyncClient
from tests.patience import until
from tests.proxmox import demo as proxmox
from tests.remedies.printed import name_of
from tests.truth.admin import NVME, Admin, rehearse, site
from tests.truth.storages import LUNS, SAN, SHARED_LVM, removes_in_order, write
from tests.truth.upgrading import rehearse_before_9_3

#: The commands that change nothing.
SHOWING = {
    *("status", "top", "impact", "history", "doctor", "ready"),
    *("store check", "config show", "config history", "config status", "cluster members"),
}
#: The commands that no case runs, and why.
UNTESTED = {
    ("io-failed", "accept"): "it ends only after the time for an undo; tests/lab has it",
    ("luns-failed", "storage retire"): "in the lab, `lun-not-served` explains it, and prints the same command",
    ("no-notification-target", "accept"): "an acknowledgment is no remedy; test_first_day.py runs it",
    ("version-defects", "accept"): "an acknowledgment is no remedy; a test below runs it",
    ("plugin-lun-configured", "config lun remove"): "the lab has no storage plug-in; tests/cli/config has it",
    ("path-of-another-lun", "storage rescan"): "no disk of the lab answers an INQUIRY",
    ("too-many-voters", "cluster demote"): "it needs eight members of etcd, each on a machine with systemd",
    ("too-many-voters", "cluster settings"): "it needs eight members of etcd, each on a machine with systemd",
    ("two-voters", "cluster promote"): "the store of the lab is no etcd; tests/cluster has it",
    ("two-voters", "cluster settings"): "the store of the lab is no etcd; tests/cli has it",
    ("etcd-member-down", "cluster leave"): "the store of the lab is no etcd; tests/cluster has it",
    ("etcd-member-down", "cluster promote"): "the store of the lab is no etcd; tests/cluster has it",
    ("etcd-member-down", "cluster settings"): "the store of the lab is no etcd; tests/cli has it",
    ("etcd-not-restarted", "cluster settings"): "the store of the lab is no etcd; tests/cli has it",
    ("no-quorum", "cluster members"): "the store of the lab is no etcd",
}
#: The values that an admin chooses.
CHOICES = {"NAME": "chosen", "NAMES": "pve1,pve2", "COMPONENT": "fabric:A"}


@dataclass
class Case:
    """`arrange` creates the problem. It can return the steps that the remedy has before the command."""

    code: str
    command: str
    arrange: Callable[[Admin], Awaitable[Callable[[], Awaitable[None]] | None]]
    san: str = SAN
    on: str = "pve1"
    on_proxmox: bool = False
    answers: str = "y"


CASES: list[Case] = []


def case(code, *commands, **more):
    def add(arrange):
        CASES.extend(Case(code, command, arrange, **more) for command in commands)
        return arrange

    return add


def commands_in(*texts):
    return [*dict.fromkeys(each for text in texts for each in re.findall(r"`(pathfleet [^`]*)`", text))]


async def configures(admin, *lines):
    for line in lines:
        await admin.types(f"config {line} --no-canary --yes")
    await admin.until(lambda found: all(each["code"] != "rollout" for each in found))


async def local_file(admin, text, *hosts):
    """Give hosts a local file that multipathd has read."""
    for host in hosts or admin.demo.san.nodes:
        directory = admin.directory / "etc" / host / "multipath" / "conf.d"
        directory.mkdir(exist_ok=True)
        (directory / "local.conf").write_text(text)
        inflict(admin.demo.san, "dead", host)
        relieve(admin.demo.san, "dead", host)


@case("work-unfinished", "storage retire", "accept")
async def _retirement_that_failed_halfway(admin):
    await configures(admin, f"lun add {admin.wwid('spare')}")
    async with (
        open_store(f"sqlite://{admin.directory}/store/cluster.db", node="pve2") as store,
        store.lock("multipath.cfg"),
    ):
        with admin.hurrying():
            await admin.types(f"storage retire {admin.wwid('spare')} --yes", code=69)


@case("work-unfinished", "storage grow")
async def _agent_that_stopped_during_a_request(admin):
    await admin.breaks("vm1", "resize", "20G", wait=1)
    map_, client = (
        admin.demo.san.node("pve1").kernel.maps[admin.wwid("vm1")],
        AsyncClient(admin.directory / "pve2.api"),
    )
    async with (
        open_store(f"sqlite://{admin.directory}/store/cluster.db", node="pve1") as store,
        store.lock("storage-vm1"),
    ):
        path = "cluster", "multipath", "wwid", admin.wwid("vm1"), "grow"
        request = asyncio.create_task(client.post(path, object, b"{}", deadline_seconds=30))
        await until(lambda: map_.size == 20 << 30)
        await admin.breaks("pve2", "agent", wait=20)
        await asyncio.gather(request, return_exceptions=True)
    await admin.repairs("pve2", "agent", wait=150)


@case("store-file-damaged", "store repair", "store restore")
async def _damaged_file(admin):
    admin.choices["FILE"] = str(admin.directory / "backup")
    await admin.types(f"store backup {admin.choices['FILE']}")
    await write(admin, "doctor-mutes.json", "{")


@case("alert-route-failing", "alerts test")
async def _route_that_lost_a_message(admin):
    async def accept(reader, writer):
        head = (await reader.readuntil(b"\r\n\r\n")).lower()
        await reader.readexactly(int(head.split(b"content-length:")[1].split()[0]))
        writer.write(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n")
        writer.close()
        server.close()

    server = await asyncio.start_server(accept, "127.0.0.1", 0)
    url = f"json://127.0.0.1:{server.sockets[0].getsockname()[1]}"
    await admin.types(f"alerts routes add ops {url} --only-errors")
    await write(admin, "pathfleet-alerts.json", '{"routes": {"ops": {"lost": 1}}}')


@case("no-notification-target", "alerts routes add")
async def _no_route(admin):
    await write(admin, "doctor-mutes.json", "{}")
    admin.choices["URL"] = "json://pager.invalid"


@case("maintenance", "maintenance end")
async def _window(admin):
    await admin.types("maintenance start fabric:A --for 1h --reason update --yes")
    await admin.breaks("switch-a", wait=5)
    await admin.repairs("switch-a", wait=30)


@case("part-down", "maintenance end")
async def _planned_loss(admin):
    await admin.types("maintenance start fabric:A --for 1h --reason update --yes")
    await admin.breaks("switch-a", wait=5)
    return lambda: admin.repairs("switch-a")


@case("maintenance-overdue", "maintenance extend")
async def _overdue_window(admin):
    await admin.types("maintenance start fabric:A --for 10s --reason update --yes")
    await admin.breaks("switch-a", wait=15)


@case("maintenance-overdue", "maintenance end")
async def _overdue_repair(admin):
    await _overdue_window(admin)
    return lambda: admin.repairs("switch-a")


@case("maintenance-outage", "accept")
async def _window_with_an_outage(admin):
    await admin.types("maintenance start fabric:A --for 1h --reason update --yes")
    await admin.breaks("array1", wait=10)
    await admin.repairs("array1", wait=90)
    await admin.types("maintenance end", code=1)


@case("part-unsteady", "accept")
async def _flapping_port(admin):
    await admin.flaps("pve2-hba0")


@case("lun-not-served", "storage retire")
async def _deleted_lun(admin):
    await admin.breaks("spare", "unmap")


@case("lun-not-served", "storage retire")
async def _lun_unmapped_from_one_node(admin):
    await admin.breaks("spare", "unmap", "pve2")


@case("leftover-map", "storage retire")
async def _unused_lun_on_demand(admin):
    await admin.types("fabric on-demand cluster")


@case("stale-disks", "storage retire")
async def _rescan_before_unmapping(admin):
    await admin.types(f"storage retire {admin.wwid('spare')} --yes")
    await admin.types("storage rescan")
    await admin.breaks("spare", "unmap", wait=1)
    await admin.types("storage rescan")


@case("lun-not-served", "fabric on-demand")
async def _detached_lun(admin):
    await admin.breaks("spare", "detach", "pve2", wait=5)


@case("luns-missing", "accept", "storage rescan", "storage retire", "fabric on-demand")
async def _removed_lun(admin):
    await admin.loses("spare", "pve2")


@case("storage-not-mapped", "storage rescan", "storage set")
async def _lun_of_a_storage_removed_in_order(admin):
    await write(admin, "storage.cfg", SHARED_LVM)
    await removes_in_order(admin, "vm1", "pve2")


@case("disks-without-map", "storage add lun", san=site() + "listed = false", answers="\ny\n")
async def _lun_outside_of_the_allowlist(admin):
    await configures(admin, *(f"lun add {admin.wwid(lun)}" for lun in LUNS if lun != "spare"))


@case("disks-without-map", "storage retire", san=site() + "listed = false")
async def _node_that_missed_a_retirement(admin):
    await configures(admin, *(f"lun add {admin.wwid(lun)}" for lun in LUNS))
    await admin.breaks("pve3", "agent", wait=70)
    await admin.types(f"storage retire {admin.wwid('spare')} --without pve3 --force --yes")
    await admin.repairs("pve3", "agent", wait=120)


@case("luns-missing", "accept", san=site(NVME, hosts=2))
async def _removed_namespace(admin):
    await admin.breaks("spare", "unmap", wait=2)
    await admin.loses("spare", "pve2")


@case("luns-without-map", "accept")
async def _blacklisted_lun(admin):
    await local_file(admin, f"blacklist {{\n wwid {admin.wwid('spare')}\n}}\n", "pve2")
    await admin.breaks("pve2", wait=1)
    await admin.repairs("pve2", wait=3)


@case("lun-retired", "config lun set")
async def _lun_that_a_storage_needs_where_it_was_retired(admin):
    lun = admin.wwid("spare")
    await configures(admin, f"lun add {lun}")
    await admin.types(f"storage retire {lun} --node pve2 --yes")
    await admin.types("storage rescan")
    await admin.types(f"storage add lvm late --base {lun} --vgname late --yes")
    problem = await admin.problem("lun-retired")
    assert (problem["nodes"], problem["severity"], problem["advice"]) == (["pve2"], "warning", False)


@case("luns-below-expected", "accept")
async def _paths_lost_before_the_start(admin):
    await admin.expects_more_paths("pve2")


@case("nvme-controller-gone", "accept", san=site(NVME, hosts=2))
async def _disconnected_controller(admin):
    admin.choices["NODE"] = "pve1"  # both nodes are one problem, until one is accepted
    await admin.breaks("array1-ct0-p0", "logout", wait=15)


@case("node-not-reporting", "store forget")
async def _node_that_is_gone(admin):
    await admin.breaks("pve2")


@case("last-report-failed", "store forget")
async def _node_that_failed_and_is_gone(admin):
    await admin.breaks("vm1", "unmap", "pve2", wait=10)
    await admin.breaks("pve2")


@case("single-point-of-failure", "storage rescan")
async def _node_on_one_port(admin):
    await _never_scanned(admin, "pve2-hba0>")


@case("luns-below-peers", "storage rescan")
async def _node_with_fewer_paths(admin):
    await _never_scanned(admin, "pve2-hba0>array1-ct0-p0")


@case("luns-only-on-peers", "storage rescan", san=site())
async def _node_without_a_lun(admin):
    admin.deletes("pve2", lambda path: path.lun.lun.name == "spare")
    await asyncio.sleep(5)
    await admin.types("baseline accept --all --yes", on="pve2")


@case("luns-not-scanned", "storage rescan")
async def _lun_with_fewer_paths_on_all_nodes(admin):
    for host in admin.demo.san.nodes:
        admin.deletes(host, lambda path: path.lun.lun.name == "vm1" and path.nexus.name.endswith("ct0-p0"))
        await asyncio.sleep(3)
        await admin.types("baseline accept --all --yes", on=host)


@case("lun-not-served", "storage rescan")
async def _deleted_disks(admin):
    admin.deletes("pve2", lambda path: path.lun.lun.name == "vm1" and path.nexus.name.endswith("ct0-p0"))
    await admin.until(lambda found: any(problem["action"].startswith("rescan") for problem in found))


@case("lun-not-served", "storage rescan")
async def _all_disks_of_a_port_deleted(admin):
    admin.deletes("pve2", lambda path: path.nexus.name.endswith("ct0-p0"))


async def _never_scanned(admin, part):
    admin.deletes("pve2", lambda path: path.nexus.name.startswith(part))
    await asyncio.sleep(3)
    await admin.types("baseline accept --all --yes", on="pve2")
    await write(admin, "doctor-mutes.json", "{}")


@case("map-size-differs", "storage grow")
async def _grown_luns(admin):
    for lun in ("vm1", "vm2"):
        await admin.breaks(lun, "resize", "20G", wait=0)
    await admin.restarts("pve2")


@case("size-differs", "storage grow")
async def _lun_grown_on_one_node(admin):
    await admin.breaks("vm1", "resize", "20G", wait=0)
    await admin.multipathd("pve1").ask(f"resize map {admin.wwid('vm1')}")


@case("lun-not-configured", "config lun add", "config import")
async def _unlisted_lun(admin):
    await configures(admin, f"lun add {admin.wwid('vm1')}", f"lun add {admin.wwid('vm2')}")


@case("lun-not-configured", "storage retire")
async def _lun_retired_while_a_node_was_silent(admin):
    await configures(admin, *(f"lun add {admin.wwid(each)}" for each in LUNS))
    await admin.breaks("pve2", "agent", wait=60)
    await admin.types(f"storage retire {admin.wwid('spare')} --without pve2 --force --yes")
    await admin.repairs("pve2", "agent", wait=5)


@case("map-not-allowed", "config lun add")
@case("storage-lun-not-configured", "config lun add", "config import")
async def _luns_in_no_wwids_file(admin):
    await configures(admin, f"lun add {admin.wwid('spare')}")
    file = admin.directory / "etc/pve2/multipath/wwids"
    file.write_text("".join(each for each in file.read_text().splitlines(True) if admin.wwid("spare") in each))
    await admin.restarts("pve2")


@case("lun-names-unknown-node", "config lun set")
async def _misspelled_node(admin):
    await write(admin, "multipath.cfg", f"wwid: {admin.wwid('vm1')}\n\tnodes pve1,pve9\n")


def case_of_names(code):
    """Add a case for LUNs that are on the allowlist, and one for others."""

    def add(arrange):
        async def listed(admin):
            await write(admin, "multipath.cfg", "".join(f"wwid: {admin.wwid(each)}\n\n" for each in LUNS))
            await arrange(admin)

        case(code, "config alias")(listed)
        return case(code, "config lun add")(arrange)

    return add


@case_of_names("friendly-names")
async def _friendly_names(admin):
    await local_file(admin, "defaults {\n user_friendly_names yes\n}\n")


def _alias(wwid, name):
    return f"multipaths {{\n multipath {{\n wwid {wwid}\n alias {name}\n }}\n}}\n"


@case_of_names("alias-differs")
async def _two_names(admin):
    await local_file(admin, _alias(admin.wwid("vm1"), "disk"), "pve1")
    await local_file(admin, _alias(admin.wwid("vm1"), "data"), "pve2")


@case_of_names("alias-conflict")
async def _one_name(admin):
    await local_file(admin, _alias(admin.wwid("vm1"), "data"), "pve1")
    await local_file(admin, _alias(admin.wwid("vm2"), "data"), "pve2")


@case("name-kept", "config alias")
async def _unconfirmed_name(admin):
    await write(admin, "multipath.cfg", f"wwid: {admin.wwid('vm1')}\n\talias data\n")


@case("queues-for-ever", "config set")
async def _queueing_nodes(admin):
    await local_file(admin, "defaults {\n no_path_retry queue\n}\n")
    await admin.restarts("pve2")


@case("queues-for-ever", "config lun set")
async def _queueing_lun(admin):
    await write(admin, "multipath.cfg", f"wwid: {admin.wwid('vm1')}\n\tno-path-retry queue\n")


@case("thin-pool-on-queueing-map", "config lun set")
async def _thin_pool_on_a_queueing_lun(admin):
    await configures(admin, f"lun add {admin.wwid('vm1')}", "set no-path-retry=30")
    await admin.breaks("vm1", "thin", "pve1")


@case("never-queues", "config set")
async def _array_without_a_built_in_entry(_):
    pass


@case("default-outranked", "config set", san=site('vendor = "LIO-ORG"') + "[defaults]\nno_path_retry = 60")
async def _default_below_a_built_in_entry(admin):
    admin.choices |= {"KEYWORD": "no-path-retry", "VALUE": "60"}


@case("config-held", "config apply")
async def _removal_in_an_editor(admin):
    await configures(admin, f"lun add {admin.wwid('vm1')}", "set no-path-retry=30")
    await asyncio.sleep(30)  # until all nodes have a configuration to keep
    await write(admin, "multipath.cfg", f"wwid: {admin.wwid('vm1')}\n")


@case("config-not-applied", "config apply")
async def _failed_rollout(admin):
    for host in admin.demo.san.nodes:
        await local_file(admin, "defaults {\n polling_interval 5\n}\n", host)
        (admin.directory / "etc" / host / "multipath/conf.d/zz-pathfleet-10-baseline.conf").mkdir()
    await write(admin, "multipath.cfg", f"wwid: {admin.wwid('vm1')}\n")

    async def repair():
        for each in admin.directory.glob("etc/*/multipath/conf.d/zz-pathfleet-10-baseline.conf"):
            each.rmdir()

    return repair


def test_a_change_is_incomplete_until_the_restart_that_it_needs():
    def incomplete(problems):
        return [problem for problem in problems if problem["code"] == "change-incomplete"]

    async def work(admin):
        await configures(admin, "set marginal-pathgroups=fpin")
        assert "`systemctl restart multipathd`" in incomplete(await admin.until(incomplete))[0]["remedy"]
        assert incomplete(json.loads((await admin.types("node pve1 -o json")).out)["problems"])
        await admin.types("config status", code=1)
        await local_file(admin, "")
        await admin.until(lambda problems: not incomplete(problems))
        await admin.types("config status")

    rehearse(SAN, work)


@case("recheck-wwid-off", "config set")
async def _defaults(_):
    pass


@case("state-unreadable", "baseline accept", on="pve2")
async def _damaged_state(admin):
    (admin.directory / "pve2/maps.json").write_text("{")
    await admin.restarts("pve2")


@case("local-config-conflict", "config import", on="pve2")
async def _local_override(admin):
    await configures(admin, "set no-path-retry=12")
    await local_file(admin, "overrides {\n no_path_retry 24\n}\n", "pve2")
    await admin.restarts("pve2")


@case("drop-ins-outrank-proxmox", "config migrate", on_proxmox=True)
@case("settings-ignored-by-proxmox", "config migrate", on_proxmox=True)
async def _upgraded_proxmox(admin):
    await configures(admin, f"lun add {admin.wwid('vm1')}", "set no-path-retry=24")
    await asyncio.sleep(15)
    for host in admin.demo.san.nodes:
        proxmox.reporter(host).touch()


@case("luns-missing", "config migrate", "config lun remove", on_proxmox=True)
async def _entry_of_a_lun_that_is_gone(admin):
    await write(admin, "multipath.cfg", f"wwid: 3600a0980{7:024}\n\n")
    for host in admin.demo.san.nodes:
        proxmox.reporter(host).touch()


def typed(admin, line):
    """Return a printed command with the admin's choices. It has no other placeholder."""
    chosen = re.sub(r"\b[A-Z]{3,}\b", lambda word: {**CHOICES, **admin.choices}.get(word[0], word[0]), line)
    assert not re.search(r"\b[A-Z]{3,}\b", chosen), line
    return chosen


async def show(admin, line, on="pve1"):
    ran = await admin.types(typed(admin, line), on=on, code=None)
    assert ran.code in range(4), (line, ran)
    assert ran.out, (line, ran)


def is_open(line, problems):
    """Return whether a command has yet to take effect, because no problem has moved on to another LUN or node."""
    printed = commands_in(*(each["remedy"] for each in problems))
    return bool(problems) and (line in printed or name_of(line) not in map(name_of, printed))


async def follow(admin, one):
    """Follow the remedy of each problem with the code, until none is left."""
    before = await one.arrange(admin)
    ran = []

    def left(problems):
        return [each for each in problems if each["code"] == one.code]

    problems = left(await admin.until(left))
    if before:
        await before()
    while problems:
        printed = commands_in(problems[0]["remedy"], problems[0]["action"])
        if one.command not in map(name_of, printed):  # `status` has the shorter remedy of a node's cause
            printed = commands_in(*(each["remedy"] for each in left((await admin.reads("doctor"))["findings"])))
        assert one.command in map(name_of, printed), problems
        line = next(each for each in printed if name_of(each) == one.command)
        assert line not in ran, problems
        for other in printed if not ran else ():
            if name_of(other) in SHOWING:
                await show(admin, other, one.on)
        admin.choices["NAME"] = f"lun{len(ran)}"
        with admin.hurrying() if one.on_proxmox else nullcontext():
            await types_or_follows_refusal(admin, typed(admin, line), one)
        ran.append(line)
        found = await admin.until(lambda found: not is_open(line, left(found)))  # noqa: B023
        problems = left(found)


async def types_or_follows_refusal(admin, line, one):
    """Run a command. Adding one of several unlisted LUNs in use would hide the others, so its refusal adds all."""
    ran = await admin.types(line, on=one.on, answers=one.answers, code=None)
    if "find_multipaths strict hides" in ran.err and ran.code:
        (first,) = commands_in(" ".join(ran.err.split()))
        ran = await admin.types(first, on=one.on, answers=one.answers)
    assert ran.code == 0, (line, ran)


@pytest.mark.parametrize("one", CASES, ids=lambda each: f"{each.code}, {each.command}")
def test_a_printed_command_ends_its_problem(one, monkeypatch):
    if not one.on_proxmox:
        return rehearse(one.san, lambda admin: follow(admin, one))
    return rehearse_before_9_3(one.san, lambda admin: follow(admin, one), monkeypatch)


def of_rules():
    return {(rule.code, each) for rule in RULES for each in commands_in(rule.remedy, rule.action, rule.for_nvme)}


def in_source():
    """Yield the commands in the texts of rules and causes, including those that are only built for a match."""
    directory = Path(core.__file__).parent
    causes = (*directory.glob("fabric/causes/*.py"), *directory.glob("fabric/maintenance/*.py"))
    for file in (*directory.glob("doctor/rules/**/*.py"), *causes):
        tree = ast.parse(file.read_text())
        for node in ast.walk(tree):
            if isinstance(node, ast.JoinedStr):
                yield from commands_in(
                    "".join(
                        str(getattr(each, "value", "")) if isinstance(each, ast.Constant) else "VALUE"
                        for each in node.values
                    )
                )
            elif isinstance(node, ast.Constant) and isinstance(node.value, str):
                yield from commands_in(node.value)


def test_each_command_that_changes_something_has_a_case():
    covered = {(each.code, each.command) for each in CASES} | UNTESTED.keys()
    printed = {(code, name_of(line)) for code, line in of_rules()}
    assert {each for each in printed - covered if each[1] not in SHOWING} == set()
    assert UNTESTED.keys() <= printed
    # an audit has no agents, so its only command is another audit; an editor needs a person
    assert {name_of(line) for line in in_source()} - {name for _, name in covered} - SHOWING == {
        "audit",
        "config overrides edit",
    }


def test_each_command_that_only_shows_something_runs():
    async def work(admin):
        admin.choices |= {"NODE": "pve2", "VALUE": "pve2"}
        untested = {name for _, name in UNTESTED}
        for line in sorted({line for line in in_source() if name_of(line) in SHOWING - untested}):
            await show(admin, line)

    rehearse(SAN, work)


def test_status_explains_a_problem_or_advice_and_shows_all_paths_of_a_node():
    async def work(admin):
        await admin.breaks("pve2-hba0")
        await admin.problem("part-down")
        problems = await admin.problems()
        assert {each["advice"] for each in problems} == {True, False}
        for each in problems:
            explained = (await admin.types(f"doctor explain {each['short-id']}")).out
            shown = (await admin.types(f"status {each['short-id']}")).out
            assert each["remedy"] in shown
            assert len(shown.splitlines()) >= len(explained.splitlines())
        await admin.repairs("pve2-hba0")
        of_status, of_node = [(await admin.types(line)).out for line in ("status pve2 --all", "node pve2 --paths")]
        assert of_status.count("path group 1") == of_node.count("path group 1") > 0

    rehearse(SAN, work)


def test_a_hint_names_a_port_by_its_node_and_device():
    async def work(admin):
        assert "`pathfleet impact pve2/host1`" in (await admin.types("status pve2/host1")).out
        (part,) = (await admin.reads("impact pve2/host1"))["components"]
        assert [match["name"] for match in (await admin.reads("status pve2/host1"))["matches"]] == [part]

    rehearse(SAN, work)


def test_the_printed_command_acknowledges_a_known_defect_of_one_node():
    async def work(admin):
        problem = await admin.problem("version-defects")
        (line,) = commands_in(problem["remedy"])
        admin.choices["NODE"] = problem["nodes"][0]
        await admin.types(f"{typed(admin, line)} --yes")
        left = await admin.problems("version-defects")
        assert [each["nodes"] for each in left if not each["mute"]] == [["pve2"]]

    rehearse(site(hosts=2).replace('name = "pve"', 'name = "pve"\nversion = "0.8.5"'), work)


def test_a_new_lun_has_a_way_to_the_allowlist_if_a_node_cannot_scan():
    async def work(admin):
        await _lun_outside_of_the_allowlist(admin)
        await admin.breaks("pve3", "agent", wait=1)
        refusal = await admin.types(f"storage add lun {admin.wwid('spare')}", code=69)
        (line,) = (each for each in commands_in(refusal.err) if name_of(each) == "config lun add")
        await admin.types(line)
        assert admin.wwid("spare") in (await admin.types("config show")).out

    rehearse(site() + "listed = false", work)
