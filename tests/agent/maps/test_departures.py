"""Which maps the kernel's uevents show as intact."""

import pytest

from pathfleet.agent.maps.known_maps import Departures
from pathfleet.core.maps.health import Facts, judge
from pathfleet.core.maps.maps import Map, Path, PathGroup
from pathfleet.system.maps.uevents import LOST, Uevent


@pytest.mark.parametrize(("listens", "state", "event", "is_intact"), [
    (True, "active", Uevent("change", "dm-2", "PATH_FAILED", "sdx"), True),
    (True, "active", Uevent("change", "dm-1", "PATH_FAILED", "sda"), False),
    (True, "active", Uevent("remove", "sda"), False),
    (True, "active", LOST, False),
    (True, "failed", Uevent("add", "sdx"), False),
    (False, "active", Uevent("add", "sdx"), False),
])  # fmt: skip
def test_a_map_is_intact_only_if_no_path_can_have_failed(listens, state, event, is_intact):
    paths = Path("sda", "active", "running", "ready"), Path("sdb", state, "running", "ready")
    map_ = Map(uuid="one", sysfs="dm-1", path_groups=(PathGroup(paths=paths),))
    departures = Departures()
    if listens:
        departures.hear(LOST)
    departures.begin_reading()
    departures.end_reading(iter([map_]))
    departures.hear(event)
    assert bool(departures.intact([judge(map_, Facts())])) == is_intact
