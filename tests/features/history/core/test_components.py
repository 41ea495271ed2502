"""What a component includes in the history."""

import pytest

from pathfleet.core.fabric.san import Fabric
from pathfleet.core.report import notes
from pathfleet.features.history.core.components import RecordedNames, with_parts

RECORDED = (
    "controller:old/1",
    "unsteady:array-port:0x5001",
    "slow:switch-link:A/1-2",
    "host-port:pve1/0x2001",
    "path:3600a@connection:pve1/0x2001>0x5001",
    "access:pve2/old",
    "daemon:pve1",
    "controller:other/1",
)
PLACES = {
    "array:old": (0, 1, 4, 5),
    "controller:old/1": (),
    "fabric:A": (1, 2, 4),
    "switch:A/2": (2,),
    "node:pve1": (3, 4, 6),
    "0x5001": (1, 4),
    "0x2001": (3, 4),
}


@pytest.mark.parametrize(("name", "places"), PLACES.items())
def test_a_component_includes_parts_that_no_longer_exist(name, places):
    san = Fabric()
    san.note(notes.encode(notes.Notes(arrays={"0x5001": "old"}, letters={"0x5001": "A"})))
    names = with_parts([name], san, RecordedNames(frozenset(RECORDED))).names
    assert names == (name, *sorted(RECORDED[place] for place in places))


def test_an_array_includes_its_retired_luns_and_their_faults():
    faults = "lun:3600a@node:pve1", "lun:3600b@node:pve1"
    recorded = RecordedNames(frozenset(faults), {"3600a": "array:old", "3600b": "array:other"})
    component = with_parts(["array:old"], Fabric(), recorded)
    assert (component.names, component.luns) == (("array:old", faults[0]), {"3600a"})
