"""What the page of a LUN lists as lying on it."""

from msgspec.structs import replace

from pathfleet.core.report.lun_contents import LunObject, Range
from pathfleet.core.use.contents import objects_on
from tests.core.tables import table
from tests.core.use.objects import holding, mounted, pool_message, thin_pool, volume, zfs_pool

FULL = pool_message("thin-pool-full")
FAILED = pool_message("thin-pool-failed")


def listed(*columns):
    return objects_on("w", {column.node: column for column in columns})


@table(
    ("columns", "states", "has_problem"),
    {
        "a guest runs on one node": (
            [holding("a", volume()), holding("b", volume(guest="VM 101"))],
            {"a": "active", "b": "open"},
            False,
        ),
        "one mount": ([holding("a", mounted())], {"a": "mounted"}, False),
        "two writers": ([holding("a", mounted()), holding("b", mounted())], {"a": "mounted", "b": "mounted"}, True),
        "two readers": (
            [holding("a", mounted(is_read_only=True)), holding("b", mounted(is_read_only=True))],
            {"a": "read-only", "b": "read-only"},
            False,
        ),
        "the old node of a failover": (
            [holding("a", mounted(), online=False), holding("b", mounted())],
            {"b": "mounted"},
            False,
        ),
        "a sound pool": ([holding("a", thin_pool())], {"a": "active"}, False),
        "a full pool": ([holding("a", thin_pool(), events=[FULL])], {"a": "full"}, True),
        "a full pool has failed": ([holding("a", thin_pool(), events=[FAILED, FULL])], {"a": "failed"}, True),
    },
)
def test_an_object_is_one_row_with_its_state_on_each_node(columns, states, has_problem):
    (row,) = listed(*columns)
    assert {here.node: here.state for here in row.nodes} == states
    assert row.has_problem == has_problem


def test_objects_with_a_problem_come_first_and_those_of_other_luns_not_at_all():
    partition = LunObject("partition", "w-part1", ("w",), "1")
    sound = volume("san-app", "CCCCCC", 900), volume("other-db", "DDDDDD", wwid="x"), zfs_pool(), partition
    rows = listed(holding("a", volume(), *sound), holding("b", volume(uuid="BBBBBB", start=500, guest="VM 101")))
    assert [(row.name, row.nodes[0].state) for row in rows] == [
        ("san/vm-101-disk-0", "stale"),
        ("w-part1", "active"),
        ("san/app", "active"),
        ("san/vm-101-disk-0", "open"),
        ("tank", "active"),
    ]


def test_the_size_is_what_the_open_device_has_on_this_lun():
    closed = replace(volume(sectors=100), luns=("w", "x"))
    grown = replace(closed, ranges=(Range("w", 0, 300), Range("x", 0, 5000)), is_open=True)
    (row,) = listed(holding("a", closed), holding("b", grown))
    assert row.size == 300 * 512
