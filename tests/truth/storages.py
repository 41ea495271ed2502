"""Sites with storages of Proxmox VE."""

from __future__ import annotations

import asyncio
from contextlib import nullcontext

from pathfleet.cluster.config.record import noted
from pathfleet.store import open_store
from tests.truth.admin import ISCSI, site

#: Only the LUN `other` is on the second array.
SECOND = """
    [[arrays]]
    name = "array2"
    controllers = 1
    ports = 2
    {}
    [[luns]]
    name = "other"
    array = "array2"
    size = "1G"
    in-use = false
"""
SECRET = "s3cr3t"
PURE = f"purestorage: pure\n\taddress https://admin:{SECRET}@pure\n\ttoken {SECRET}\n\tcheck_ssl\n\tshared 1\n\n"
SAN, LUNS = site(hosts=2), ("vm1", "vm2", "spare")


async def missing(admin):
    """Return the names of the LUNs that pve2 lacks, and the remedies of all problems."""
    status = await admin.reads("status")
    names = {live.wwid: name for name, live in admin.demo.san.fabric.luns.items()}
    lacking = {names[lun["wwid"]] for lun in status["luns"] if lun["nodes"].get("pve2", {}).get("state") == "missing"}
    return lacking, " ".join(each["remedy"] for each in status["problems"])


def san(transport=ISCSI):
    """Return a SAN whose first array is that of the plug-in."""
    first = site(f'{transport}\nvendor = "PURE"\nproduct = "FlashArray"', hosts=2)
    return first + SECOND.format(ISCSI) + f'wwid = "3600a0980{1:024}"'


async def write(admin, name, content):
    """Write a file of the store as another program would. Storages get an entry, without which none may go."""
    async with open_store(f"sqlite://{admin.directory}/store/cluster.db", node="pve1") as store:
        before = await store.read(name)
        async with noted(store, "set the storages") if name == "storage.cfg" else nullcontext():
            await store.swap(name, content.encode(), before.revision if before else None)


#: The group is that of the lab's first LUN.
SHARED_LVM = "lvm: prod\n\tvgname vm1\n\tshared 1\n"


async def removes_in_order(admin, lun, host):
    """Stop the guests of a host on a LUN, remove its map, and then its disks."""
    for volume in admin.demo.groups.on(admin.wwid(lun)).volumes.values():
        volume.active.discard(host)
    admin.demo.san.node(host).kernel.maps[admin.wwid(lun)].open = False
    await admin.multipathd(host).remove_map(admin.wwid(lun))
    await asyncio.sleep(2)
    admin.deletes(host, lambda path: path.lun.lun.name == lun)


async def array_of(admin, lun):
    """Return the id of the array of a LUN."""
    for array in (await admin.reads("impact"))["arrays"]:
        (match,) = (await admin.reads(f"status {array['id']}"))["matches"]
        if admin.wwid(lun) in (row["wwid"] for row in match["inventory"]["luns"]):
            return array["id"]
    raise AssertionError(lun)
