"""An array with a standby controller is healthy once `paths-expected` has the paths to one controller."""

from pathfleet.core.maps import nvme
from pathfleet.core.maps.health import usable
from pathfleet.core.maps.maps import PathGroup
from tests.core.tables import table

SERVING = ("live", "optimized")
STANDBY = ("live", "inaccessible")
LOST = ("connecting", "optimized")


@table(
    ("states", "expected", "usable_paths"),
    {
        "nothing is configured": ([SERVING, SERVING, STANDBY, STANDBY], None, 2),
        "two paths are expected": ([SERVING, SERVING, STANDBY, STANDBY], 2, 4),
        "three are": ([SERVING, SERVING, STANDBY, STANDBY], 3, 2),
        "an expected path is inaccessible": ([SERVING, STANDBY, STANDBY, STANDBY], 2, 1),
        "a connection to the standby controller is lost": (
            [SERVING, SERVING, STANDBY, ("connecting", "inaccessible")],
            2,
            3,
        ),
        "the active controller is lost": ([LOST, LOST, STANDBY, STANDBY], 2, 0),
    },
)
def test_inaccessible_paths_stand_by_only_beside_the_expected_ones(states, expected, usable_paths):
    paths = tuple(nvme.path(f"nvme0c{number}n1", *state) for number, state in enumerate(states))
    namespace = nvme.Namespace(uuid="eui.1", path_groups=(PathGroup(paths=paths),))
    assert sum(map(usable, nvme.with_surplus_as_standby(namespace, expected).paths)) == usable_paths
