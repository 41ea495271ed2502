"""One function finds the possible users of everything that a change destroys."""

from pathfleet.cluster.guard import who_may_use
from pathfleet.core.guests.usage import Target
from pathfleet.core.storage.tasks import Holder
from pathfleet.errors import Unreachable
from tests.cluster.hosts import WWID, Host, San
from tests.cluster.test_guests import cluster

MOUNTED = (Holder("mount", "/srv", "dm-3"),)


async def test_each_target_has_the_users_on_its_nodes(tmp_path):
    san = San({"a": Host(holders=MOUNTED), "b": Host()})
    san.fails["b", "Holders"] = Unreachable("no reply")
    targets = Target((WWID,)), Target((WWID,), ("a",)), *(Target((WWID,), ("b",), name) for name in ("db", "other"))
    async with cluster(san, tmp_path, "scsi0: /dev/mapper/db") as store:
        found = await who_may_use(store, san, targets)
    mount, guest = "node a: mount /srv on dm-3", "VM 100 (erp) on b as scsi0"
    assert [usage.users for usage in found] == [(mount, guest), (mount,), (guest,), ()]
    assert [len(usage.doubts) for usage in found] == [1, 0, 1, 1]
    assert san.told.count(("b", "Holders")) == 1
