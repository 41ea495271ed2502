"""What the kernel alone tells about maps."""

from pathfleet.core.maps.dmstatus import queueing
from pathfleet.core.maps.stalls import Stalls
from tests.core.tables import table

PATHS = "1 1 service-time 0 1 2 8:16 1 1"
W = frozenset("w")
NONE = frozenset()


@table(
    ("line", "names"),
    {
        "queueing is on": (f"db: 0 2097152 multipath 1 queue_if_no_path 1 alua {PATHS}", {"db"}),
        "beside other features": (f"db: 0 8 multipath 3 pg_init_retries 50 queue_if_no_path 0 {PATHS}", {"db"}),
        "it is off": (f"db: 0 2097152 multipath 0 1 alua {PATHS}", set()),
        "only the name has the word": (f"queue_if_no_path: 0 2097152 multipath 0 0 {PATHS}", set()),
        "the name is mangled": (f"my\\x20db: 0 2097152 multipath 1 queue_if_no_path 0 {PATHS}", {"my db"}),
        "a volume": ("vg-lv: 0 2097152 linear 253:0 2048", set()),
    },
)
def test_the_maps_that_queue_by_their_table(line, names):
    assert queueing(f"{line}\n") == names


@table(
    ("readings", "lasting"),
    {
        "a reload": ({0: NONE, 10: W, 39: W}, NONE),
        "30 s": ({0: NONE, 10: W, 40: W}, W),
        "two short ones": ({0: NONE, 10: W, 20: NONE, 30: W, 45: W}, NONE),
        "its start is unknown": ({0: W}, W),
    },
)
def test_whether_a_suspension_lasts(readings, lasting):
    stalls = Stalls()
    results = [stalls.lasting_suspensions(suspended, now) for now, suspended in readings.items()]
    assert results[-1] == lasting
