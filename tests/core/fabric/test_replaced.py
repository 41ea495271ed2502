"""Whether paths that a LUN has gained replace those that fail afterward."""

import pytest

from pathfleet.core.fabric.replaced import Stages
from pathfleet.core.report.fabric import Target

#: Each controller is a target port group. A port's name has its fabric, its controller, and maybe a number.
TARGETS = {
    f"{fabric}{controller}{number}": Target(f"{fabric}{controller}{number}", group=controller)
    for fabric in "ab"
    for controller in range(4)
    for number in ("", ".2")
}


def connections(ports):
    return frozenset((f"hba-{port[0]}", port) for port in ports.split())


@pytest.mark.parametrize(
    ("first", "added", "failed", "is_replaced"),
    [
        pytest.param("a0 b0 a1 b1", "a2 b2 a3 b3", "a0 b0 a1 b1", True, id="a move to other controllers"),
        pytest.param("a0 b0 a1 b1", "a0.2", "a0", True, id="a move to another port"),
        pytest.param("a0 b1", "a2 b2 a3 b3", "a0 b1", True, id="a move to more paths"),
        pytest.param("a0 b0 a1", "b1", "a0", False, id="the fourth path came late"),
        pytest.param("a0", "b0 a1 b1", "a0", False, id="the first path came early"),
        pytest.param("a0 b0", "a1 b1", "a0 b0", False, id="a second controller"),
        pytest.param("a0 a1", "b0 b1", "a0 a1", False, id="a second fabric"),
    ],
)
def test_only_a_move_replaces_paths(first, added, failed, is_replaced):
    before, after = connections(first), connections(f"{first} {added}")
    stages = Stages()
    stages.follow({"lun": before}, {"lun": after}, now=1000)
    letters = {pair: "f" if pair in connections(failed) else "u" for pair in after}
    assert list(stages.replaced({"lun": letters}, TARGETS)) == (["lun"] if is_replaced else [])
