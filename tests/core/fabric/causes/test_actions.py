"""The first step against a cause."""

from msgspec.structs import replace

from pathfleet.core.fabric.causes.actions import action_of
from pathfleet.core.matrix.causes import CauseEntry, Slowness
from tests.core.fabric.failures import SWITCH
from tests.core.tables import table

DOWN = CauseEntry(SWITCH, "switch", "down", True, "warning", "", "", "")
SLOW = Slowness(("n1",), 0, 5)


@table(
    "fields, action",
    {
        "down": ({}, "check its power and its log"),
        "isolated": ({"state": "isolated"}, "check zoning or route"),
        "in a window": ({"maintenance": 1}, "do the work, then end its window"),
        "not back after the work": ({"maintenance": 1, "not_back": True}, "check its power and its log"),
        "login in a window": ({"maintenance": 1, "kind": "login"}, "log in, and make the login last"),
        "hangs": ({"id": f"stalled:{SWITCH}"}, "check the array and the switch"),
        "slow switch": ({"slowness": SLOW}, "check cables and link speed"),
        "slow controller": ({"slowness": SLOW, "kind": "controller"}, "check its load and its log"),
        "errors": ({"slowness": replace(SLOW, counters=("crc",))}, "clean or replace the cable"),
    },
)
def test_the_action(fields, action):
    assert action_of(replace(DOWN, **fields)) == action
