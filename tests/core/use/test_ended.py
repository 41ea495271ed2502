"""A user has released its LUN only if it left while that worked. Otherwise the failure may have ended it."""

from pathfleet.core.maps.maps import Daemon
from pathfleet.core.report.node_reading import NodeReading
from pathfleet.core.report.users import POOL, User
from pathfleet.core.use.ended import Memory, remembered, with_mounts, with_released, without_records
from tests.core.matrix.reports import MAP
from tests.core.tables import table
from tests.core.use.sites import FIO, SRV, VM, W, having

WORKING = NodeReading(Daemon.RUNNING)
LOST = NodeReading(Daemon.RUNNING, gone=MAP.maps)
UNKNOWN = NodeReading(Daemon.NOT_RESPONDING)
TANK = User(POOL, "tank", W)
#: The guest has an image on the mount, and the program has another volume of the LUN open.
MOUNTED = remembered(Memory(), having(SRV, VM, FIO, on_devices=(("dm-7", (SRV, VM)), ("dm-8", (FIO,)))), WORKING, 0)


def ended_at_loss(memory, **reading):
    return set(remembered(memory, having(**reading), LOST, 30).last.ended)


@table(
    ("looks", "ended"),
    {
        "no look since the last reading": ([], {SRV, VM, FIO}),
        "still mounted": ([(["/srv"], True)], {SRV, VM, FIO}),
        "unmounted while the LUN worked": ([([], True)], {FIO}),
        "unmounted as the LUN failed": ([([], False)], {SRV, VM, FIO}),
        "unmounted, and mounted again": ([([], True), (["/srv"], True)], {SRV, FIO}),
    },
)
def test_an_unmount_releases_the_mount_and_its_guests_if_the_lun_outlasts_it(looks, ended):
    memory = MOUNTED
    for now, (places, works) in enumerate(looks, 1):
        memory = with_mounts(memory, places, lambda _, works=works: works, now)
    assert ended_at_loss(memory) == ended


@table(
    ("pools", "ended"),
    {"exported": (frozenset(), set()), "suspended by the failure": (frozenset(["tank"]), {TANK, VM})},
)
def test_only_an_admin_exports_a_pool(pools, ended):
    imported = having(TANK, VM, on_devices=(("dm-3", (TANK, VM)),), pools=frozenset(["tank"]))
    assert ended_at_loss(remembered(Memory(), imported, WORKING, 0), pools=pools) == ended


@table(("read_at", "ended"), {"read again afterward": (11, {FIO}), "the reading began earlier": (9, set())})
def test_a_release_ends_if_a_later_reading_has_the_user(read_at, ended):
    memory = with_released(remembered(Memory(), having(FIO), WORKING, 0), [FIO], 10)
    assert ended_at_loss(remembered(memory, having(FIO), WORKING, read_at)) == ended


@table(
    ("snapshot", "ended"),
    {"still lost": (LOST, (VM,)), "multipathd does not respond": (UNKNOWN, (VM,)), "back": (WORKING, ())},
)
def test_an_ended_user_stays_until_a_reading_shows_its_lun(snapshot, ended):
    memory = remembered(remembered(Memory(), having(VM), WORKING, 0), having(), LOST, 30)
    assert remembered(memory, having(), snapshot, 60).last.ended == ended


@table(
    ("snapshot", "needed"),
    {
        "nothing is lost": (WORKING, set()),
        "a map is lost": (LOST, {"w"}),
        "a namespace is lost": (NodeReading(Daemon.RUNNING, nvme=LOST), {"w"}),
        "multipathd has stopped": (NodeReading(Daemon.NOT_RUNNING, gone=MAP.maps), {"w"}),
    },
)
def test_without_records_each_lost_lun_may_have_had_a_user(snapshot, needed):
    memory = remembered(without_records(snapshot), having(), snapshot, 0)
    assert {wwid for user in memory.last.ended for wwid in user.luns} == needed


@table(("device", "users"), {"mounted": ("dm-7", (SRV, VM)), "open": ("dm-8", (FIO,)), "unused": ("dm-9", ())})
def test_closing_a_device_concerns_only_its_own_users(device, users):
    assert MOUNTED.users_of(device) == users
