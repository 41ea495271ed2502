"""A node publishes a value about etcd exactly while something is wrong."""

from msgspec.structs import replace

from pathfleet.core.report.etcd import Troubles, content, salvage
from pathfleet.core.wire.wire import stamp
from tests.core.tables import table


def test_a_sound_etcd_has_no_value():
    assert content(Troubles(voters=3, is_own=True)) is None


@table(
    "troubles",
    {
        "a member is down": Troubles({"pve2": "down"}, 3),
        "it is nearly full": Troubles(percent=90),
        "it would not restart": Troubles(stays_down=True),
        "its disk is low": Troubles(needed_mib=500),
    },
)
def test_each_trouble_alone_reaches_the_readers(troubles):
    assert salvage(stamp(content(troubles), 1000)) == replace(troubles, time=1000)
