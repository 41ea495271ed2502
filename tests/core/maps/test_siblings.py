from __future__ import annotations

import pytest

from pathfleet.core.maps.maps import Map, Path, PathGroup
from pathfleet.core.maps.ports import Port
from pathfleet.core.maps.siblings import unscanned, way_of

PORTS = {
    "a": Port(target="0xA", hctl="1:0:0:5"),
    "b": Port(target="0xB", hctl="2:0:1:5"),
    "c": Port(hctl="3:0:0:5"),
    "n": Port(target="192.0.2.1:4420"),
}


def lun(wwid, devices):
    """A map with a path for each letter. A capital letter has failed."""
    paths = tuple(Path(each.lower(), "failed" if each.isupper() else "active", "running", "ready") for each in devices)
    return Map(uuid=wwid, path_groups=(PathGroup(paths=paths),))


@pytest.mark.parametrize(
    ("device", "way"),
    [
        pytest.param("b", "2:0:1", id="SCSI"),
        pytest.param("n", "", id="NVMe"),
        pytest.param("x", "", id="unknown"),
    ],
)
def test_the_way_of_a_path_is_its_address_without_the_lun_number(device, way):
    assert way_of(Path(device), PORTS) == way


@pytest.mark.parametrize(
    ("luns", "found"),
    [
        pytest.param({"v": "ab", "w": "ab"}, {}, id="equal ways"),
        pytest.param({"v": "ab", "w": "a"}, {"w": ((2, "0xB"),)}, id="one way less"),
        pytest.param(
            {"u": "a", "v": "ab", "w": "a"}, {"u": ((2, "0xB"),), "w": ((2, "0xB"),)}, id="most LUNs lack it"
        ),
        pytest.param({"v": "ac", "w": "a"}, {"w": ((3, ""),)}, id="unknown target"),
        pytest.param({"v": "aB", "w": "a"}, {}, id="that way is down"),
        pytest.param({"v": "ab", "w": "A"}, {}, id="has a failed path"),
        pytest.param({"v": "ab", "w": "ac"}, {}, id="other ways"),
        pytest.param({"v": "ab", "w": ""}, {}, id="no paths"),
        pytest.param({"v": "an", "w": "a"}, {}, id="unknown way"),
        pytest.param(
            {"t": "ac", "u": "ab", "v": "ab", "w": "a"}, {"w": ((2, "0xB"),)}, id="the most frequent ways count"
        ),
    ],
)
def test_a_lun_is_not_scanned_where_it_lacks_a_way_that_works_for_others(luns, found):
    assert unscanned([lun(*each) for each in luns.items()], PORTS) == found
