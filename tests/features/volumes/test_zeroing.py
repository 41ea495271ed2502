import asyncio

import pytest

from pathfleet.cluster.change.consent import Consent
from pathfleet.cluster.client import node_tasks
from pathfleet.cluster.client.node_tasks import Stopped
from pathfleet.cluster.storage import unfinished_work
from pathfleet.core.storage import tasks
from pathfleet.core.storage.volumes import is_temporary
from pathfleet.errors import Busy, Refused, Unreachable
from pathfleet.features.volumes.activation import activate
from pathfleet.features.volumes.allocation import Wanted, allocate, resize
from pathfleet.features.volumes.listing import Volumes
from pathfleet.features.volumes.removal import free
from tests.cluster.hosts import GIB, STORAGES, San, Told, goes_down, opened

DISK = "vm-100-disk-0"


def allocated(here, size="3G"):
    return allocate(here, "vms", Wanted(size, vmid=100), Consent(), Told())


def resized(here, size="3G", consent=None):
    return resize(here, f"vms:{DISK}", size, consent or Consent(), Told())


class RecordedSan(San):
    """Its tasks count as effects, as those of commands and requests do."""

    async def do(self, node, task):
        return await node_tasks.of_task(node, task, super().do(node, task))


class SlowSan(San):
    """Its first zeros wait until `go` is set."""

    def __init__(self, **more):
        super().__init__(**more)
        self.zeroing, self.go = asyncio.Event(), asyncio.Event()

    async def do(self, node, task):
        if isinstance(task, tasks.ZeroTemporary | tasks.ZeroVolume) and not self.zeroing.is_set():
            self.zeroing.set()
            await self.go.wait()
        return await super().do(node, task)


@pytest.mark.parametrize(
    ("change", "before", "offsets"), [(allocated, {}, [0, GIB, 2 * GIB]), (resized, {DISK: GIB}, [0, GIB])]
)
@pytest.mark.parametrize("is_proxmox", [False, True])
async def test_space_is_zeroed_without_the_lock_and_before_a_guest_can_see_it(change, before, offsets, is_proxmox):
    san, seen = RecordedSan(volumes=dict(before)), []
    async with opened(san) as store:
        store.is_proxmox = is_proxmox

        def note(_node, task):
            if isinstance(task, tasks.ZeroTemporary):
                seen.append((task.offset, san.volumes.get(DISK), "storage-vms" in store.memory.locks))

        san.before = note
        await change(Volumes(store, san, "a"))
        assert await unfinished_work.runs(store) == ()
    assert seen == [(offset, before.get(DISK), False) for offset in offsets]
    assert san.volumes == {DISK: 3 * GIB}


async def test_a_storage_that_opts_out_zeroes_nothing():
    san, consent = San(), Consent()
    async with opened(san, storages=STORAGES.replace("shared", "nozero")) as store:
        await allocated(Volumes(store, san, "a"), "1G")
        await resized(Volumes(store, san, "a"), consent=consent)
    assert san.volumes == {DISK: 3 * GIB}
    assert san.steps("CreateTemporary", "ZeroTemporary") == []
    assert "keeps what earlier volumes left" in consent.plan.changes[0]


@pytest.mark.parametrize(("change", "before"), [(allocated, {}), (resized, {DISK: GIB})])
async def test_an_interruption_leaves_nothing_usable_and_a_repeat_on_another_node_cleans_up(change, before):
    san = RecordedSan(volumes=dict(before))
    san.fails["a", "ZeroTemporary"] = Unreachable("the executor stopped")
    async with opened(san) as store:
        with pytest.raises(Stopped, match=f"continue with `pathfleet storage .*{3 * GIB}"):
            await change(Volumes(store, san, "a"))
        (leftover,) = filter(is_temporary, san.volumes)
        assert san.volumes.get(DISK) == before.get(DISK)
        with pytest.raises(Refused, match="being overwritten"):
            await activate(Volumes(store, san, "a"), f"vms:{leftover}", Consent())
        await change(Volumes(store, san, "b"))
        assert await unfinished_work.runs(store) == ()
    assert san.steps("RemoveTemporary") == [("a", "RemoveTemporary")]
    assert san.volumes == {DISK: 3 * GIB}


async def test_the_leftover_of_an_offline_node_stays_because_its_zeros_may_still_arrive():
    san = San()
    san.fails["b", "ZeroTemporary"] = Unreachable("node b is offline")
    async with opened(san) as store:
        with pytest.raises(Stopped):
            await allocated(Volumes(store, san, "b"))
        goes_down(store.memory, "b")
        await allocated(Volumes(store, san, "a"))
    assert [*map(is_temporary, san.volumes)] == [True, False]


async def test_a_repeat_after_the_growth_only_loads_the_size():
    san = RecordedSan(volumes={DISK: GIB})
    for host in san.hosts.values():
        host.active.add(DISK)
    san.fails["b", "RefreshVolume"] = Unreachable("the executor stopped")
    async with opened(san) as store:
        with pytest.raises(Stopped):
            await resized(Volumes(store, san, "a"))
        san.fails.clear()
        san.told.clear()
        await resized(Volumes(store, san, "a"))
        assert await unfinished_work.runs(store) == ()
    assert san.steps("ZeroTemporary", "RefreshVolume") == [("a", "RefreshVolume"), ("b", "RefreshVolume")]


async def test_a_guest_that_moves_during_the_zeroing_gets_the_new_size():
    san = SlowSan(volumes={DISK: GIB})
    async with opened(san) as store:
        growing = asyncio.create_task(resized(Volumes(store, san, "a")))
        await san.zeroing.wait()
        san.hosts["b"].active.add(DISK)
        san.go.set()
        await growing
    assert san.steps("RefreshVolume") == [("b", "RefreshVolume")]


async def test_no_other_command_disturbs_one_that_zeroes():
    san = SlowSan()
    async with opened(san) as store:
        first = asyncio.create_task(allocated(Volumes(store, san, "a")))
        await san.zeroing.wait()
        (temporary,) = san.volumes
        other = Volumes(store, san, "b")
        for disturbing in (
            allocate(other, "vms", Wanted("3G", DISK), Consent(), Told()),
            free(other, f"vms:{temporary}", Consent(force=True), Told()),
        ):
            with pytest.raises(Busy, match=f"another command is allocating volume vms:{DISK}"):
                await disturbing
        assert (await allocated(other)).name == "vm-100-disk-1"
        san.go.set()
        assert (await first).name == DISK


@pytest.mark.parametrize("name", [DISK, f"del-{DISK}"])
async def test_two_nodes_never_overwrite_the_same_volume(name):
    san = SlowSan(volumes={DISK: GIB})
    async with opened(san, storages=STORAGES.replace("shared", "saferemove")) as store:
        first = asyncio.create_task(free(Volumes(store, san, "a"), f"vms:{DISK}", Consent(), Told()))
        await san.zeroing.wait()
        with pytest.raises(Busy, match=f"another command is freeing volume vms:{DISK}"):
            await free(Volumes(store, san, "b"), f"vms:{name}", Consent(force=True), Told())
        san.go.set()
        await first
    assert san.steps("ZeroVolume", "RemoveVolume") == [("a", "ZeroVolume"), ("a", "RemoveVolume")]
