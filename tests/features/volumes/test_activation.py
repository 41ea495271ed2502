import time

import pytest

from pathfleet.cluster.change.consent import Consent
from pathfleet.core.report.report import MapReport
from pathfleet.core.storage.tasks import Holder
from pathfleet.core.text.plan import Dangerous
from pathfleet.core.wire.wire import stamp
from pathfleet.errors import CannotTell, NotFound, Unreachable
from pathfleet.features.volumes.activation import activate
from pathfleet.features.volumes.listing import Volumes
from tests.cluster.hosts import GIB, STORAGES, WWID, San, goes_down, opened
from tests.truth.timelapse import in_simulated_time

QEMU = Holder("process", "qemu (12)", "vms/disk")


def active_on_b(**host):
    san = San(volumes={"disk": GIB, "other": GIB})
    san.hosts["b"].active.add("disk")
    vars(san.hosts["b"]).update(host)
    return san


@pytest.mark.parametrize("is_active_here", [False, True])
@pytest.mark.parametrize(
    ("host", "user"), [({"holders": (QEMU,)}, r"process qemu \(12\)"), ({"open": {"disk"}}, "a process or a device")]
)
async def test_a_volume_that_another_node_has_open_is_only_activated_as_shared(host, user, is_active_here):
    san = active_on_b(**host)
    if is_active_here:
        san.hosts["a"].active.add("disk")
    async with opened(san) as store:
        here = Volumes(store, san, "a")
        with pytest.raises(Dangerous, match=f"in use on node b by {user}") as raised:
            await activate(here, "vms:disk", Consent())
        assert "--" not in str(raised.value)
        assert san.steps("Activate") == []
        await activate(here, "vms:other", Consent())
        await activate(here, "vms:disk", Consent(), shared=True)
    assert san.hosts["a"].active == {"disk", "other"}


async def test_a_volume_that_is_active_but_closed_elsewhere_is_activated():
    san = active_on_b()
    async with opened(san) as store:
        assert await activate(Volumes(store, san, "a"), "vms:disk", Consent()) == "/dev/vms/disk"


async def test_a_whole_lun_counts_only_its_direct_users():
    san = active_on_b(holders=(QEMU,))
    async with opened(san) as store:
        here = Volumes(store, san, "a")
        await activate(here, f"san:{WWID}", Consent())
        san.hosts["b"].holders = (Holder("process", "qemu (13)", "dm-3"),)
        with pytest.raises(Dangerous, match=r"qemu \(13\)"):
            await activate(here, f"san:{WWID}", Consent())


@pytest.mark.parametrize(
    ("task", "error"), [("Openers", CannotTell("cannot read /proc")), ("Volumes", NotFound("no usable path"))]
)
async def test_a_node_that_cannot_tell_refuses(task, error):
    san = active_on_b()
    san.fails["b", task] = error
    async with opened(san) as store:
        with pytest.raises(Dangerous, match=f"cannot check .* node b: {error}"):
            await activate(Volumes(store, san, "a"), "vms:disk", Consent())
        await activate(Volumes(store, san, "a"), "vms:disk", Consent(force=True))
    assert san.hosts["a"].active == {"disk"}


@pytest.mark.parametrize("shut_down", [False, True])
async def test_an_offline_node_must_be_fenced_or_shut_down(shut_down):
    san, consent = active_on_b(holders=(QEMU,)), Consent()
    async with opened(san) as store:
        info = {"multipathd": "running", "start": 1, "versions": {}, "stopped": shut_down, "shut-down": shut_down}
        store.memory.values["b"] = {"pathfleet": stamp(info, int(time.time()))}
        goes_down(store.memory, "b")
        if not shut_down:
            with pytest.raises(Dangerous, match="node b is offline"):
                await activate(Volumes(store, san, "a"), "vms:disk", consent)
            assert san.hosts["a"].active == set()
        await activate(Volumes(store, san, "a"), "vms:disk", consent, fenced=not shut_down)
    assert san.hosts["a"].active == {"disk"}
    assert "b" not in dict(san.told)


@pytest.mark.parametrize(("lun", "refuses"), [(WWID, True), ("3600b", False)])
async def test_an_offline_node_outside_the_storage_counts_only_if_it_had_the_lun(lun, refuses):
    san, consent = San(volumes={"disk": GIB}), Consent(dry_run=True)
    async with opened(san, storages=STORAGES.replace("\tshared 1", "\tnodes a")) as store:
        info, now = {"multipathd": "running", "start": 1, "versions": {}}, int(time.time())
        had = {"maps": {lun: MapReport("optimal", 2, 2)}}
        store.memory.values["b"] = {"pathfleet": stamp(info, now), "pathfleet-expected": stamp(had, now)}
        goes_down(store.memory, "b")
        await activate(Volumes(store, san, "a"), "vms:disk", consent)
    assert bool(consent.plan.unchecked) is refuses


async def test_a_failover_still_refuses_a_volume_that_an_online_node_has_open():
    san = active_on_b(holders=(QEMU,))
    async with opened(san) as store:
        with pytest.raises(Dangerous, match="in use on node b"):
            await activate(Volumes(store, san, "a"), "vms:disk", Consent(), fenced=True)


@in_simulated_time
async def test_a_failover_that_is_quicker_than_the_store_waits_for_it():
    san = active_on_b(holders=(QEMU,))
    san.fails["b", "Openers"] = Unreachable("no route to node b")
    async with opened(san) as store:
        began = time.monotonic()
        await activate(Volumes(store, san, "a"), "vms:disk", Consent(), fenced=True)
        assert time.monotonic() - began < 20
    assert san.hosts["a"].active == {"disk"}


@in_simulated_time
async def test_an_online_node_without_an_executor_refuses_in_time():
    san = active_on_b(holders=(QEMU,))
    san.fails["b", "Openers"] = Unreachable("the executor does not run")
    async with opened(san) as store:
        san.before = lambda *_: store.memory.seen.update(b=time.monotonic())
        began = time.monotonic()
        with pytest.raises(Dangerous, match="the executor does not run"):
            await activate(Volumes(store, san, "a"), "vms:disk", Consent())
        assert time.monotonic() - began < 25
