"""The stand-in behaves as the real `pvesh` was seen to, and pathfleet knows the same rules and reads its errors."""

from __future__ import annotations

import json
from collections.abc import AsyncIterator
from contextlib import suppress

import pytest

from pathfleet.core.config import proxmox_rules
from pathfleet.core.storage import storagecfg
from pathfleet.core.storage.proxmox_tasks import ChangeProxmox
from pathfleet.errors import BadValue, Busy, NotFound, Refused
from pathfleet.store import File
from pathfleet.system.process.program import Ended
from pathfleet.system.services import pvesh
from tests.fakes import MemoryStore
from tests.proxmox.pvesh import OVERRIDES, STORAGES, Pvesh

#: Texts, and whether Proxmox VE accepts them.
TEXTS = {
    "": True,
    "defaults {\n\tno_path_retry 12\n}\n": True,
    "defaults{\n}\n": True,
    "defaults { ! why\n}\n": True,
    "! multipaths {\n": True,
    "# multipaths {\n": True,
    "nonsense yes\n": True,
    'blacklist {\n\twwid "3[0-9]{31}"\n}\n': True,
    'overrides {\n\tprotocol {\n\t\ttype "scsi:fcp"\n\t}\n}\n': True,
    "blacklist {\n\twwid 3[0-9]{31}\n}\n": False,
    "multipaths\n": False,
    "devices {\n\tmultipaths {\n\t}\n}\n": False,
    "defaults { no_path_retry 12 }\n": False,
    "defaults {\n\tno_path_retry 12 }\n": False,
    "defaults\n{\n}\n": False,
    "protocol {\n}\n": False,
    "devices {\n": False,
    "}\n": False,
}
WARNINGS = """\
perl: warning: Setting locale failed.
\tLANG = "de_DE"
    are supported and installed on your system.
file storage.cfg line 5 (skip section 'luns'): storage 'luns' does not exist
"""
BEFORE = """\
nfs: share
\tserver 192.0.2.1
\texport /vms
\tpath /mnt/pve/share
\tcontent images,iso
\tdisable 0

lvm: vms
\tcontent images,iso
\tdisable 1
\tnodes a,b
\tvgname vms

lvm: plain
\tvgname plain
\tshared
"""


@pytest.fixture
async def store() -> AsyncIterator[MemoryStore]:
    async with MemoryStore() as opened:
        opened.memory.files[STORAGES] = File(BEFORE.encode(), "1")
        yield opened


async def call(store: MemoryStore, command: str, *more: str) -> Ended:
    return await Pvesh(store)("pvesh", *command.split(), *more)


@pytest.mark.parametrize("text", TEXTS)
async def test_overrides_are_checked(store: MemoryStore, text: str) -> None:
    done = await call(store, "set /cluster/multipath/overrides --overrides", text)
    assert (done.code == 0, not [*proxmox_rules.in_overrides(text)]) == (TEXTS[text], TEXTS[text])


@pytest.mark.parametrize(
    ("name", "value", "is_valid"),
    [
        *(("wwid", each, True) for each in ("3600a", "a:b", "1", "0QEMU_QEMU_HARDDISK_drive0")),
        *(("wwid", each, False) for each in ("1:2abc", "8:-1", "-a", "3600a+", "eui.00a0", "uuid.1", "nvme.1")),
        *(("alias", each, each == "a" * 64) for each in ("a" * 64, "a" * 65, "vm+prod", "_x", "a\n")),
        *(("paths-expected", each, each == "04") for each in ("04", "0", "-1")),
        *(("no-path-retry", each, each == "0") for each in ("0", "-1", "off")),
        *(("nodes", each, each == "a,b-1") for each in ("a,b-1", "a_b", "b-")),
    ],
)
async def test_entries_are_checked(store: MemoryStore, name: str, value: str, is_valid: bool) -> None:
    options = {"--wwid": "3600a", f"--{name}": value}
    done = await call(store, "create /cluster/multipath/wwid", *(word for pair in options.items() for word in pair))
    passes = False
    with suppress(BadValue):
        proxmox_rules.check_new_wwid(options["--wwid"])
        passes = proxmox_rules.accepts(name, value)
    assert (done.code == 0, passes) == (is_valid, is_valid)


@pytest.mark.parametrize("name", ["a", "1a", "local", "ab"])
async def test_names_of_storages_are_checked(store: MemoryStore, name: str) -> None:
    done = await call(store, f"create /storage --storage {name} --type lvm --vgname new")
    assert (done.code == 0) is (name == "ab")


async def test_the_writer_changes_the_form_of_all_storages_but_not_their_meaning(store: MemoryStore) -> None:
    await call(store, "set /storage/plain --shared yes")
    after = store.memory.files[STORAGES].content.decode()
    share, vms, plain, local, _ = after.split("\n\n")
    assert share == "nfs: share\n\texport /vms\n\tpath /mnt/pve/share\n\tserver 192.0.2.1\n\tcontent iso,images"
    assert vms == "lvm: vms\n\tdisable\n\tvgname vms\n\tcontent images\n\tnodes b,a"
    assert plain == "lvm: plain\n\tvgname plain\n\tcontent images\n\tshared 1"
    assert local.startswith("dir: local\n\tpath /var/lib/vz\n")
    old, new = storagecfg.parse(BEFORE), storagecfg.parse(after)
    assert (old.problems, new.problems) == ((), ())
    for name, each in old.storages.items():
        now = new.storages[name]
        assert storagecfg.meaning(each.kind, each.properties) == storagecfg.meaning(now.kind, now.properties)


async def test_a_type_of_volumes_is_dropped_beside_the_content_that_includes_it(store: MemoryStore) -> None:
    given = "vm-vol,ct-vol,images"
    await call(store, f"set /storage/plain --content {given}")
    plain = storagecfg.parse(store.memory.files[STORAGES].content.decode()).storages["plain"]
    assert plain.content == {"ct-vol", "images"}
    assert storagecfg.meaning("lvm", plain.properties) == storagecfg.meaning(
        "lvm", plain.properties | {"content": given}
    )
    assert storagecfg.meaning("lvm", {"content": "vm-vol"}) != storagecfg.meaning("lvm", {"content": "ct-vol"})


async def test_get_prints_numbers_and_a_digest(store: MemoryStore) -> None:
    found = json.loads((await call(store, "get /storage/plain --output-format json")).out)
    assert (found["shared"], len(found["digest"])) == (1, 40)


async def test_without_a_locale_each_byte_outside_ascii_is_replaced(store: MemoryStore) -> None:
    await call(store, "set /cluster/multipath/overrides --overrides", "# ü")
    assert store.memory.files[OVERRIDES].content.decode() == "# \ufffd\ufffd\n"


async def test_an_error_has_the_reason_without_the_usage(store: MemoryStore) -> None:
    rejected = await call(store, "create /cluster/multipath/wwid --wwid 3600a --alias a+b")
    assert (rejected.code, "[OPTIONS]" in rejected.complaint) == (2, True)
    with pytest.raises(Refused, match=r"of wwid 3600a: alias: value does not match the regex pattern$"):
        await pvesh.Pvesh(Pvesh(store)).change(ChangeProxmox("wwid", "create", "3600a", {"alias": "a+b"}))
    assert (await call(store, "delete /storage/absent")).code == 255
    with pytest.raises(NotFound, match="'absent' does not exist"):
        await pvesh.Pvesh(Pvesh(store)).change(ChangeProxmox("storage", "delete", "absent"))


async def test_a_busy_lock_is_named_without_the_progress_of_the_wait(store: MemoryStore) -> None:
    async with MemoryStore("b", store.memory) as other, other.lock(STORAGES):
        waiting = Pvesh(store, lock_seconds=0)
        assert "trying to acquire" in (await waiting("pvesh", "delete", "/storage/vms")).complaint
        with pytest.raises(Busy, match=r"^cannot change storage vms: another process holds the lock of storage.cfg;"):
            await pvesh.Pvesh(waiting).change(ChangeProxmox("storage", "delete", "vms"))


@pytest.mark.parametrize(
    ("complaint", "why"),
    [
        ("delete storage failed: cfs-lock 'file-storage_cfg' error: no quorum!\n", "the cluster has no quorum"),
        ("ipcc_send_rec[1] failed: Connection refused\nUnable to load access control list\n", "pmxcfs does not run"),
        (
            f"{WARNINGS}broken\n",
            "storage vms: broken$",
        ),
    ],
)
async def test_other_failures_do_not_mean_that_a_storage_is_absent(complaint: str, why: str) -> None:
    async def fail(*_: str, **__: object) -> Ended:
        return Ended(2, "", complaint)

    with pytest.raises(Refused, match=why) as raised:
        await pvesh.Pvesh(fail).change(ChangeProxmox("storage", "delete", "vms"))
    assert not isinstance(raised.value, NotFound)
