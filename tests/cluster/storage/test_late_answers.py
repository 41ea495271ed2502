"""The cluster changes while a question waits, and the answer covers only the plan that was shown."""

import pytest

from pathfleet.cluster.change.consent import Consent
from pathfleet.cluster.storage import storage_changes
from pathfleet.cluster.storage.new_lvm import NewLvm, add_lvm
from pathfleet.cluster.storage.retire import retire
from pathfleet.core.text.plan import PlanChanged
from pathfleet.errors import Conflict
from pathfleet.features.volumes.allocation import Wanted, allocate, resize
from pathfleet.features.volumes.listing import Volumes
from pathfleet.features.volumes.removal import free
from pathfleet.store import File
from tests.cluster.guests import LVM, cluster
from tests.cluster.hosts import GIB, STORAGES, WWID, Host, San, Told, opened

DISK = "vm-100-disk-0"
WRITES = ("RemoveVolume", "RenameVolume", "CreateTemporary", "CreateGroup", "Flush")


class Late(Consent):
    """A person who answers with yes after `meanwhile` has run."""

    def __init__(self, meanwhile):
        super().__init__(yes=False)
        self.meanwhile = meanwhile

    def ask(self, _question):
        self.meanwhile()


def replacing(san):
    """Return a function that frees each volume, and allocates another with its name and size."""
    return lambda: setattr(san, "uuid_prefix", "1")


def writing(store, text):
    return lambda: store.memory.files.update({"storage.cfg": File(text.encode(), "later")})


@pytest.mark.parametrize("storages", [STORAGES, STORAGES.replace("shared", "saferemove")], ids=["plain", "saferemove"])
async def test_free_keeps_another_volume_with_the_same_name_and_size(storages):
    san = San(volumes={DISK: GIB})
    async with opened(san, storages=storages) as store:
        with pytest.raises(PlanChanged):
            await free(Volumes(store, san, "a"), f"vms:{DISK}", Late(replacing(san)), Told())
        assert san.steps(*WRITES) == []
        await free(Volumes(store, san, "a"), f"vms:{DISK}", Late(lambda: None), Told())
    assert san.volumes == {}


@pytest.mark.parametrize(("old", "new"), [("shared", "saferemove"), ("vgname vms", "vgname other")])
async def test_free_stops_if_its_storage_has_changed(old, new):
    san = San(volumes={DISK: GIB})
    async with opened(san) as store:
        consent = Late(writing(store, STORAGES.replace(old, new)))
        with pytest.raises(Conflict, match="storage vms has changed"):
            await free(Volumes(store, san, "a"), f"vms:{DISK}", consent, Told())
    assert san.steps(*WRITES) == []


async def test_a_volume_that_was_freed_meanwhile_is_no_change():
    san = San(volumes={DISK: GIB})
    async with opened(san) as store:
        await free(Volumes(store, san, "a"), f"vms:{DISK}", consent := Late(san.volumes.clear), Told())
    assert "has no volume" in consent.plan.no_change


async def test_resize_keeps_another_volume_with_the_same_name(tmp_path):
    san = San(volumes={DISK: GIB})
    async with cluster(san, tmp_path, f"scsi0: vms:{DISK},size=1G", LVM) as store:
        with pytest.raises(PlanChanged):
            await resize(Volumes(store, san, "a"), f"vms:{DISK}", "2G", Late(replacing(san)), Told())
    assert san.volumes == {DISK: GIB}


async def test_allocate_creates_only_the_volume_that_it_named():
    san = San()
    async with opened(san) as store:
        consent = Late(lambda: san.volumes.update({DISK: GIB}))
        with pytest.raises(PlanChanged, match="vm-100-disk-1"):
            await allocate(Volumes(store, san, "a"), "vms", Wanted("32", vmid=100), consent, Told())
    assert san.steps(*WRITES) == []


async def test_remove_keeps_another_storage_with_the_same_name():
    san, later = San(), STORAGES.replace("vgname vms", "vgname other")
    async with opened(san) as store:
        with pytest.raises(PlanChanged):
            await storage_changes.remove(store, san, "vms", Late(writing(store, later)))
        assert store.memory.files["storage.cfg"].content == later.encode()


async def test_add_lvm_creates_no_group_where_it_showed_an_existing_one():
    san, new = San(), NewLvm("vms", WWID, "vms", "a", adds_base=True)
    async with opened(san, storages="") as store:
        with pytest.raises(PlanChanged, match="create group vms"):
            await add_lvm(store, san, new, Late(lambda: setattr(san, "disk", None)))
        assert (san.steps(*WRITES), store.memory.files["storage.cfg"].content) == ([], b"")


async def test_retire_flushes_no_map_that_it_did_not_show():
    san = San({"a": Host(), "b": Host(map=None)}, disk=None)
    async with opened(san, storages="") as store:
        with pytest.raises(PlanChanged, match="b: flush map"):
            await retire(store, san, WWID, Late(lambda: setattr(san.hosts["b"], "map", GIB)), Told())
    assert san.steps(*WRITES) == []
