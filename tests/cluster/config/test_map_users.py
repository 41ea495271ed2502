"""The plan of a change names the users of the maps that it alters."""

from pathfleet.cluster.config import map_users
from pathfleet.core.config.effects import Effects
from pathfleet.core.report.users import GROUP, GUEST, MOUNT, User, Users
from tests.cluster.hosts import San, opened
from tests.core.fabric.small_cluster import INFO, column
from tests.core.tables import table

LUN = frozenset(["lun"])
VM, SRV, VG = User(GUEST, "VM 101", LUN), User(MOUNT, "/srv", LUN), User(GROUP, "vg", LUN)


@table(
    ("users", "sees_openers", "affected"),
    {
        "a guest and a mount": ((VM, SRV), True, ("VM 101 on n1", "mount /srv on n1")),
        "a guest stands for its volume group": ((VM, VG), True, ("VM 101 on n1",)),
        "an idle volume group": ((VG,), True, ()),
        "a volume group with unknown users": ((VG,), False, ("volume group vg on n1",)),
        "a guest of another LUN": ((User(GUEST, "VM 102", frozenset("x")),), True, ()),
    },
)
async def test_who_is_affected_by_a_change_of_paths(users, sees_openers, affected):
    columns = {"n1": column(users=Users(INFO.start, users, by_open_devices=sees_openers))}
    async with opened(san := San()) as store:
        harm = await map_users.harm(store, san, {}, {"n1": Effects((), steered=LUN)}, {}, columns=columns)
    assert (harm.affected, harm.disturbs) == (affected, bool(affected))
