"""Which device of a volume is stale, judged only by what the nodes have active."""

from pathfleet.core.use.stale_devices import blocked_guests, leftovers
from tests.core.tables import table
from tests.core.use.objects import DISK, contents, volume

RUNNING = volume(guest="VM 101")
CLOSED = volume()
#: The volume was deleted, and one of the same name was made elsewhere on the LUN.
NEW = volume(uuid="BBBBBB", start=500, guest="VM 101")
SUCCESSOR = "san-vm--102--disk--0"


def compared(on_a, on_b):
    return leftovers({"a": contents(*on_a), "b": contents(*on_b)})


def successor(start, **more):
    return volume(SUCCESSOR, "BBBBBB", start, **more)


@table(
    ("on_a", "on_b", "stale"),
    {
        "one volume on both nodes": ([CLOSED], [RUNNING], set()),
        "grown on the node of its guest": ([CLOSED], [volume(sectors=900, guest="VM 101")], set()),
        "made anew under its name": ([CLOSED], [NEW], {"a"}),
        "made anew, and both are closed": ([CLOSED], [volume(uuid="BBBBBB", start=500)], {"a", "b"}),
        "made anew, and both are open": ([RUNNING], [NEW], {"a", "b"}),
        "its name on another LUN": ([CLOSED], [volume(uuid="BBBBBB", wwid="x", is_open=True)], set()),
        "its UUID is unknown": ([volume(uuid="")], [NEW], set()),
        "its sectors have a new volume": ([CLOSED], [successor(0, is_open=True)], {"a"}),
        "only its last sector has one": ([CLOSED], [successor(99, is_open=True)], {"a"}),
        "a volume follows it": ([CLOSED], [successor(100, is_open=True)], set()),
        "its sectors on another LUN": ([CLOSED], [successor(0, wwid="x", is_open=True)], set()),
        "the open one of two is current": ([RUNNING], [successor(0)], {"b"}),
        "neither of two is open": ([CLOSED], [successor(0)], {"a", "b"}),
        "a snapshot has renamed it": ([CLOSED], [volume("san-snap", is_open=True), NEW], {"a"}),
        "pvmove has its sectors": ([CLOSED], [volume("san-pvmove0", "MMMMMM", is_open=True)], set()),
    },
)
def test_the_nodes_with_a_stale_device(on_a, on_b, stale):
    assert {fault.device.node for fault in compared(on_a, on_b).stale} == stale


@table(
    ("on_a", "on_b", "endangered"),
    {
        "open on another node": ([RUNNING], [volume("san-pvmove0", "MMMMMM")], ["a"]),
        "below the mirror of pvmove": ([RUNNING], [volume("san-pvmove0_mimage_0", "MMMMMM")], ["a"]),
        "closed on another node": ([CLOSED], [volume("san-pvmove0", "MMMMMM")], []),
        "open on the node that moves it": ([], [RUNNING, volume("san-pvmove0", "MMMMMM")], []),
        "other sectors are moved": ([RUNNING], [volume("san-pvmove0", "MMMMMM", 100)], []),
        "a volume with a similar name": ([RUNNING], [volume("san-pvmove0--test", "MMMMMM")], []),
    },
)
def test_the_nodes_whose_writes_pvmove_loses(on_a, on_b, endangered):
    assert [fault.device.node for fault in compared(on_a, on_b).moved] == endangered


@table(
    ("on_a", "on_b", "idle"),
    {
        "its guest runs elsewhere": ([CLOSED], [RUNNING], ["a"]),
        "its guest is stopped": ([CLOSED], [CLOSED], []),
        "its guest migrates": ([RUNNING], [RUNNING], []),
        "it is stale instead": ([CLOSED], [volume("san-snap", is_open=True), NEW], []),
        "another platform may need it": ([volume("san-db")], [volume("san-db", is_open=True)], []),
    },
)
def test_the_nodes_on_which_a_volume_is_needlessly_active(on_a, on_b, idle):
    assert [device.node for device in compared(on_a, on_b).idle] == idle


@table(
    ("on_b", "blocked"),
    {
        "the name is taken": (NEW, {("VM 101", "a")}),
        "only the sectors are taken": (successor(0, guest="VM 102"), set()),
        "the device is current": (volume(DISK, guest="VM 101"), set()),
    },
)
def test_a_guest_cannot_move_to_a_node_that_has_the_name_of_its_volume(on_b, blocked):
    assert blocked_guests({"a": contents(CLOSED), "b": contents(on_b)}) == blocked
