"""A task on a volume group checks the node first. test_service.py has the tasks as the executor runs them."""

import asyncio
import os
import time
from contextlib import nullcontext
from typing import get_args
from unittest import mock

import msgspec
import pytest

from pathfleet.core.storage import messages
from pathfleet.core.storage.tasks import AnyTemporaryTask, CreateTemporary, Zeroed, ZeroVolume
from pathfleet.core.storage.volumes import LogicalVolume
from pathfleet.errors import Busy, Malformed, Refused
from pathfleet.executor.storage.group_tasks import GroupWork
from tests.executor.simulated import simulated
from tests.executor.task_bench import MIB, OTHER, WWID, running
from tests.system.lvm_tools import report, volume

TEMPORARY = "zeroing-012345-6789abcd"


@pytest.fixture
def host(tmp_path):
    return running(tmp_path)


@pytest.mark.parametrize(
    ("answers", "why"),
    [
        pytest.param({"sda": "denied", "sdb": "denied"}, "no path that is ready", id="unmapped"),
        pytest.param({"sdb": OTHER}, f"leads to LUN {OTHER}", id="a path of another LUN"),
    ],
)
@simulated
async def test_no_group_is_made_on_paths_that_only_look_usable(host, answers, why):
    host.array.answers = answers
    with pytest.raises(Refused, match=why):
        await GroupWork(host.maps, run=host.tools).create_group(WWID, "vms")
    assert host.tools.changes == []


@pytest.mark.parametrize("wwid", [WWID, OTHER], ids=["no usable path", "no map"])
@simulated
async def test_lvm_does_not_look_for_a_new_group_without_a_usable_map(host, wwid):
    host.fail_paths("sda", "sdb")
    await GroupWork(host.maps).notice_group(wwid)
    assert host.tools.told == []


@simulated
async def test_a_volume_with_a_user_stays_active_even_if_lvm_calls_it_closed(host):
    host.node.dm("dm-4", "LVM-a", "vms-a", "dm-3")
    host.node.process(12, "dd", "dm-4")
    host.tools.ends["lvs"] = report("lv", {**volume("a", active=True), "lv_path": str(host.node.dev / "dm-4")})
    with pytest.raises(Busy, match=r"vms/a is in use by process dd \(12\)"):
        await GroupWork(host.maps).free_volume(await host.maps.lvm(), "vms", "a")
    assert host.tools.changes == []


@pytest.mark.parametrize(
    ("offset", "is_active", "changes"),
    [
        pytest.param(0, True, ["off", "on"], id="active at the start"),
        pytest.param(0, False, ["on"], id="inactive at the start"),
        pytest.param(MIB, True, [], id="active later"),
        pytest.param(MIB, False, ["on"], id="inactive later"),
    ],
)
@simulated
async def test_a_volume_is_activated_anew_before_its_first_zeros(host, offset, is_active, changes):
    seen = []

    async def follow(name):
        if name == "lvchange" and "--refresh" not in host.tools.told[-1]:
            seen.append("off" if "-an" in host.tools.told[-1] else "on")
        host.tools.ends["lvs"] = report("lv", volume("del-a", active=seen[-1] == "on" if seen else is_active))

    host.tools.before = follow
    assert (await GroupWork(host.maps).ready_to_zero(ZeroVolume("vms", "del-a", offset))).active
    assert seen == changes


@pytest.mark.parametrize(
    ("rate", "pieces", "seconds"),
    [
        pytest.param(None, [20 * MIB], 0, id="no limit"),
        pytest.param(4 * MIB, [MIB] * 20, 5, id="done in one task"),
        pytest.param(MIB, [MIB] * 10, 10, id="a task ends after ten seconds"),
        pytest.param(10240, [8192] * 13, 10.4, id="whole blocks"),
        pytest.param(1, [4096] * 10, 10, id="at least a block each second"),
    ],
)
@simulated
async def test_zeros_continue_at_their_offset_and_keep_to_the_rate(host, monkeypatch, rate, pieces, seconds):
    loop, written, began = asyncio.get_running_loop(), [], time.monotonic()
    monkeypatch.setattr(time, "sleep", lambda pause: setattr(loop, "now", loop.now + pause))
    work = GroupWork(host.maps, zero=lambda _file, _offset, length: written.append(length))
    doomed = LogicalVolume("del-a", 24 * MIB, active=True, open=False, path=str(host.node.dev / "dm-3"))
    assert await work.zero("vms", doomed, 4 * MIB, rate) == Zeroed(4 * MIB + sum(pieces), 24 * MIB)
    assert (written, time.monotonic() - began) == (pieces, pytest.approx(seconds, abs=0.01))


@pytest.mark.parametrize(
    ("name", "can_unmap", "written"), [(TEMPORARY, True, []), (TEMPORARY, False, [MIB]), ("del-a", True, [MIB])]
)
@simulated
async def test_new_space_is_unmapped_if_possible_and_freed_space_is_overwritten(host, name, can_unmap, written):
    path, pieces = host.node.dev / "dm-3", []
    path.write_bytes(b"o" * MIB)
    work = GroupWork(host.maps, zero=lambda _file, _offset, length: pieces.append(length))
    with nullcontext() if can_unmap else mock.patch("os.fsync"):
        space = LogicalVolume(name, MIB, active=True, open=False, path=str(path) if can_unmap else os.devnull)
        assert await work.zero("vms", space, 0) == Zeroed(MIB, MIB)
    assert pieces == written
    assert (path.read_bytes() == bytes(MIB)) == (not written)


@simulated
async def test_no_space_is_reserved_for_a_striped_volume(host):
    host.tools.ends["lvs"] = [report("lv", volume("a")), report("seg", {"segtype": "striped"})]
    with pytest.raises(Refused, match="has stripes"):
        await GroupWork(host.maps).create_temporary(
            await host.maps.lvm(), CreateTemporary("vms", TEMPORARY, MIB, extends="a")
        )
    assert host.tools.changes == []


@pytest.mark.parametrize("kind", get_args(AnyTemporaryTask))
def test_the_tasks_that_need_no_root_accept_only_a_temporary_volume(kind):
    def sent(name):
        values = {"vgname": "vms", "name": name, "size": MIB, "to": "b"}
        task = kind(**{key: value for key, value in values.items() if key in kind.__struct_fields__})
        return messages.read(msgspec.json.encode(task))

    assert sent(TEMPORARY).name == TEMPORARY
    for name in ("vm-100-disk-0", "del-a", "zeroing-data"):
        with pytest.raises(Malformed):
            sent(name)
