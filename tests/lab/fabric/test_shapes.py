"""Topology files with the shapes of real SANs."""

import pytest

from pathfleet.errors import SettingsError
from pathfleet.lab.fabric import san_file
from tests.lab.shapes import SHAPES, TWO, shape, text


@pytest.mark.parametrize("name", SHAPES)
def test_a_shape_is_written_and_read_back(name: str) -> None:
    assert san_file.load(san_file.dump(shape(name))) == shape(name)


@pytest.mark.parametrize(
    ("message", "written"),
    {
        "at least one switch": text(switches=""),
        "form a loop": text(switches='{ name = "a", fabric = "a", uplink = "a" }'),
        "fabric a has no switch 'b'": text(switches=TWO + ', { name = "e", fabric = "a", uplink = "b" }'),
        "only iSCSI": text(", sessions = 2"),
        "standby needs": text(", standby = true, alua = false"),
        "no free fc port": text(host=', ports = [{ name = "p", to = "box-ct0-p0" }]').replace('"n", count = 2', '"n"'),
        "ports; a lab holds": text(", controllers = 99999, ports = 99999"),
        "paths; a lab holds": text(", ports = 999", luns=99999),
    }.items(),
    ids=range(8),
)
def test_a_shape_that_cannot_exist_is_rejected(message: str, written: str) -> None:
    with pytest.raises(SettingsError, match=message):
        san_file.load(written)
