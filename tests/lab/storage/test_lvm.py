"""Storage tasks in a demo: the executor of each host uses simulated LVM and devices, and no program."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from collections.abc import AsyncIterator, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import pytest

from pathfleet.agent.report import loop
from pathfleet.cli.client.peers import ClusterNodes
from pathfleet.core.storage.tasks import CreateGroup, Holders, RemoveVolume, Volumes
from pathfleet.errors import PathfleetError
from pathfleet.lab.demo.demo import Demo
from pathfleet.lab.fabric.faults import inflict, relieve
from pathfleet.settings import load
from pathfleet.system.facts.examine import signs
from tests.cli.commands import Ran, run_beside
from tests.lab.bench import SMALL
from tests.lab.demos import running
from tests.lab.shapes import NATIVE
from tests.patience import until

pytestmark = pytest.mark.system

STORED = SMALL.replace("count = 3", "count = 2").replace(
    'size = "10G" }]', 'size = "10G" }, { name = "spare", size = "10G", in-use = false }]'
)
#: What a program or a real device would raise as an audit event (PEP 578).
PROGRAMS = ("subprocess.Popen", "os.system", "os.exec", "os.posix_spawn", "os.fork")
_watched: list[list[str]] = []


def _note(event: str, arguments: tuple[object, ...]) -> None:
    if not _watched:
        return
    if event in PROGRAMS:
        _watched[-1].append(f"{event} {arguments[0]}")
    elif event == "open" and isinstance(arguments[0], str | bytes) and os.fsdecode(arguments[0]).startswith("/dev/"):
        path = Path(os.fsdecode(arguments[0]))
        if path.is_block_device() or (not path.is_relative_to("/dev/shm") and not path.exists()):
            _watched[-1].append(f"open {path}")


@contextmanager
def touching_nothing_real() -> Iterator[None]:
    """Fail if this process starts a program or opens a block device."""
    if not hasattr(sys, "_pathfleet_audited"):
        sys.addaudithook(_note)  # which nothing can remove
        sys._pathfleet_audited = True  # type: ignore[attr-defined]
    _watched.append([])
    try:
        yield
    finally:
        seen = _watched.pop()
    assert seen == []


def test_a_program_or_a_block_device_is_noticed() -> None:
    with pytest.raises(AssertionError, match="true"), touching_nothing_real():
        subprocess.run(["true"], check=True)
    with pytest.raises(AssertionError, match="/dev/vm1/disk"), touching_nothing_real(), suppress(OSError):
        Path("/dev/vm1/disk").read_bytes()


@pytest.fixture
async def demo(tmp_path: Path) -> AsyncIterator[Demo]:
    """Two hosts with two storages on LUNs that guests use, and an unused LUN."""
    with touching_nothing_real():
        async with running(tmp_path, STORED, speed=100) as found:
            await until(lambda: reaches(found, "pve1", "pve2"))
            await until(lambda: reaches(found, "pve2", "pve1"))
            yield found


async def reaches(demo: Demo, host: str, other: str) -> bool:
    """Return whether a host can send tasks to another, which needs its current secret."""
    try:
        await ClusterNodes(load(demo.settings_file(host))).do(other, Volumes("vm1"))
    except PathfleetError:
        return False
    return True


async def test_a_new_peer_is_reached_without_waiting_for_a_poll(tmp_path, monkeypatch):
    monkeypatch.setattr(loop, "POLL_SECONDS", 600.0)
    async with running(tmp_path, STORED) as found:
        await until(lambda: reaches(found, "pve1", "pve2"))
        await until(lambda: reaches(found, "pve2", "pve1"))


async def on(demo: Demo, host: str, *arguments: str) -> Ran:
    return await run_beside("--config", str(demo.settings_file(host)), *arguments)


async def done(demo: Demo, host: str, *arguments: str) -> str:
    """Return the output of a command that must succeed."""
    ran = await on(demo, host, *arguments)
    assert (ran.code, ran.err) == (0, "")
    return ran.out


def wwid(demo: Demo, name: str) -> str:
    return demo.san.fabric.lun(name).wwid


async def applied(demo: Demo, host: str) -> None:
    """Wait until a host has applied the cluster configuration."""

    async def is_applied() -> bool:
        return (await on(demo, host, "config", "apply", "--retry")).out.startswith("applied: ")

    await until(is_applied)


async def active(demo: Demo, host: str) -> list[str]:
    rows = json.loads(await done(demo, host, "storage", "content", "vm1", "-o", "json"))
    return [row["name"] for row in rows if row["active"]]


async def test_each_host_runs_a_guest_with_a_disk_in_each_storage(demo: Demo) -> None:
    for host, disk in (("pve1", "vm-101-disk-0"), ("pve2", "vm-102-disk-0")):
        assert await active(demo, host) == [disk]
        ran = await on(demo, host, "storage", "deactivate", f"vm1:{disk}")
        assert f"vm1:{disk} is in use" in ran.err


async def test_nothing_is_written_through_a_path_of_another_lun(demo):
    peers, spare = ClusterNodes(load(demo.settings_file("pve1"))), wwid(demo, "spare")
    for name, task in (("spare", CreateGroup(spare, "new")), ("vm1", RemoveVolume("vm1", "vm-100-disk-0"))):
        inflict(demo.san, "reuse", name)
        with pytest.raises(PathfleetError, match=f"of LUN {wwid(demo, name)} leads to LUN"):
            await peers.do("pve1", task)


async def test_a_volume_lives_from_allocate_to_free(demo: Demo) -> None:
    volume = "vm1:vm-200-disk-0"
    ran = await on(demo, "pve1", "storage", "allocate", "vm1", "1T", "--vmid", "200")
    assert "insufficient free space" in ran.err
    await done(demo, "pve1", "storage", "allocate", "vm1", "1G", "--vmid", "200")
    await done(demo, "pve2", "storage", "activate", volume)
    assert "has 2 GiB" in await done(demo, "pve1", "storage", "resize", volume, "2G")
    assert "is active on node pve2" in (await on(demo, "pve1", "storage", "free", volume)).err
    await done(demo, "pve2", "storage", "deactivate", volume)
    await done(demo, "pve1", "storage", "set", "vm1", "saferemove=1")
    assert "overwrote and freed" in await done(demo, "pve1", "storage", "free", volume, "--yes")
    assert "vm-200" not in await done(demo, "pve2", "storage", "content", "vm1")


async def test_a_storage_grows_with_its_lun_on_all_hosts(demo: Demo) -> None:
    inflict(demo.san, "resize", "vm1", "20G")
    inflict(demo.san, "break", "switch-a")
    # the checkers find the failed paths one after the other
    await until(lambda: on(demo, "pve1", "storage", "grow", "vm1"), lambda ran: "only 2 of its 4 paths" in ran.err)
    relieve(demo.san, "break", "switch-a")
    ran = await until(
        lambda: on(demo, "pve1", "storage", "grow", "vm1", "--yes"), lambda ran: "4 paths" not in ran.err
    )
    grown = ran.out
    assert ran.code == 0, ran.err
    assert "\npve1, pve2: the map grew to 20 GiB\n" in grown
    assert grown.endswith("has 20 GiB on pve1, pve2\n")
    relieve(demo.san, "resize", "vm1")
    assert demo.san.fabric.lun("vm1").size == 20 << 30
    assert demo.san.node("pve2").kernel.maps[wwid(demo, "vm1")].size == 20 << 30


async def test_a_storage_on_a_new_lun_can_be_removed_and_its_lun_retired(demo: Demo) -> None:
    lun = wwid(demo, "spare")
    await done(demo, "pve1", "config", "lun", "add", lun, "--no-canary", "--yes")
    for host in ("pve1", "pve2"):  # a map that disappears while they verify a change would undo it
        await applied(demo, host)
    await done(demo, "pve1", "storage", "add", "lvm", "new", "--base", f"luns:{lun}", "--vgname", "new", "--yes")
    assert "base of storage new" in (await on(demo, "pve2", "storage", "retire", lun)).err
    await done(demo, "pve1", "storage", "remove", "new", "--yes")
    assert "removed LUN" in await done(demo, "pve2", "storage", "retire", lun, "--yes")
    for node in demo.san.nodes.values():
        assert lun not in node.kernel.maps
        assert not node.kernel.by_wwid[lun]
    assert f"retired LUN {lun}" in await done(demo, "pve1", "config", "history")
    assert f"LUN {lun} of 10 GiB is on pve1, pve2" in await done(demo, "pve1", "storage", "rescan")
    for node in demo.san.nodes.values():
        assert len(node.kernel.by_wwid[lun]) == len(node.kernel.by_wwid[wwid(demo, "vm1")])


async def test_a_rescan_warns_of_a_reused_lun_number(demo: Demo) -> None:
    inflict(demo.san, "reuse", "vm1")
    other = demo.san.fabric.lun("vm1").successor
    warning = f"warning: path sda of LUN {wwid(demo, 'vm1')} leads to LUN {other}"
    settings = load(demo.settings_file("pve2"))
    before = signs(Path(settings.sysfs), Path(settings.executor_socket))
    ran = await on(demo, "pve1", "storage", "rescan")
    assert (ran.code, warning in ran.out) == (69, True)
    assert signs(Path(settings.sysfs), Path(settings.executor_socket)) != before
    assert "path-of-another-lun" in (await on(demo, "pve1", "doctor", "--node")).out
    relieve(demo.san, "reuse", "vm1")
    assert "warning" not in await done(demo, "pve1", "storage", "rescan")


async def test_a_lun_in_use_is_not_retired(demo: Demo) -> None:
    assert "pve2: vm-102-disk-0 is active" in (await on(demo, "pve1", "storage", "remove", "vm1", "--yes")).err
    await on(demo, "pve1", "storage", "remove", "vm1", "--yes", "--force")
    ran = await on(demo, "pve1", "storage", "retire", wwid(demo, "vm1"), "--force")
    assert "node pve1: volume vm1/vm-101-disk-0" in ran.err
    assert all(wwid(demo, "vm1") in node.kernel.maps for node in demo.san.nodes.values())


async def test_the_doctor_and_a_configuration_change_need_no_program(demo: Demo) -> None:
    assert "2 nodes examined" in (await on(demo, "pve1", "doctor")).out
    ran = await on(demo, "pve1", "config", "set", "no-path-retry=24", "--no-canary", "--yes")
    assert (ran.code, "this first configuration replaces no_path_retry 6 with 24" in ran.err) == (0, True)
    await applied(demo, "pve2")
    assert demo.san.node("pve2").daemon.configuration.of(wwid(demo, "vm1"), "no_path_retry") == "24"


async def test_a_namespace_has_a_storage_and_grows_without_multipathd(tmp_path: Path) -> None:
    async def has_joined() -> bool:
        with suppress(PathfleetError):
            return bool(await ClusterNodes(load(demo.settings_file("n1"))).do("n2", Holders(lun)))
        return False

    async with running(tmp_path, NATIVE, speed=100) as demo:
        lun, spare = wwid(demo, "lun1"), wwid(demo, "lun2")
        inflict(demo.san, "dead", "n2")
        await until(has_joined)
        await done(demo, "n1", "storage", "add", "lvm", "flash", "--base", lun, "--vgname", "flash", "--yes")
        assert await done(demo, "n2", "storage", "path", f"luns:{lun}") == f"/dev/disk/by-id/nvme-{lun}\n"
        inflict(demo.san, "resize", "lun1", "3G")
        await on(demo, "n1", "storage", "grow", "flash", "--yes")
        await done(demo, "n1", "storage", "allocate", "flash", "2G", "--vmid", "100")
        findings = json.loads((await on(demo, "n1", "doctor", "-o", "json")).out)["findings"]
        assert {each["code"] for each in findings if each["severity"] != "info"} == {"nvme-ctrl-loss-tmo"}
        for words in (("config", "lun", "add", spare, "--alias=fast", "--yes"), ("storage", "retire", spare, "--yes")):
            ran = await on(demo, "n1", *words)
            assert (ran.code != 0, "is an NVMe namespace" in ran.err) == (True, True), ran.err
        inflict(demo.san, "break", "a")
        ran = await on(demo, "n1", "storage", "add", "lvm", "other", "--base", spare, "--vgname", "other", "--yes")
        assert "needs at least 2" in ran.err
