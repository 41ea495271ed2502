"""The demo's SAN with a guest."""

from pathfleet.core.report import node, users
from tests.core.fabric import san
from tests.core.fabric.san import stored
from tests.fakes import MemoryStore


async def with_guest(*faults, lun="scratch"):
    """Return the store of the demo's SAN with a guest on pve1. Only pve1 and pve2 have the LUN scratch."""
    memory, wwid = await stored(*faults), next(one.wwid for one in san.topology("demo").luns if one.name == lun)
    async with MemoryStore("pve1", memory) as store:
        start = node.decode((await store.values("pve1"))[node.KEY]).start
        await store.put(users.KEY, users.encode([users.User(users.GUEST, "VM 103 (wiki)", frozenset([wwid]))], start))
    return memory
