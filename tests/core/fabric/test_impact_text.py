"""The lines of the short and the long answer of `impact`."""

import pytest

from pathfleet.core.fabric.impact.answer import AfterReboot, Doubt, Impact, Loss
from pathfleet.core.fabric.impact_text import worded
from tests.core.fabric.reports import NOW
from tests.core.fabric.small_cluster import PORT_A, PORT_B, column, followed, unplugged

LOSS_BY_REBOOT = (AfterReboot("n1", "a path is missing", "log in"),)


def lines(part=PORT_A, *, fabric=None, has_warnings=False, **fields):
    """Return the lines of the long and of the short answer."""
    answer = worded(Impact((part,), "yes", **fields), fabric or followed(column()), NOW, has_warnings=has_warnings)
    return [line.text.strip() for line in answer.sentences], [line.text.strip() for line in answer.brief]


@pytest.mark.parametrize(
    ("fields", "long", "short"),
    [
        pytest.param({}, [], [], id="nothing"),
        pytest.param({"lost": (Loss(("n1",), ("x",)),)}, ["1 LUN (x) on n1 loses its last path"], [], id="one LUN"),
        pytest.param(
            {"single": (Loss(("n1",), ("x", "y"), (PORT_B,)),)},
            ["2 LUNs (x and y) on n1 have a single point of failure", PORT_B],
            [],
            id="no spare",
        ),
        pytest.param({"in_use": ()}, ["nothing uses them"], [], id="unused"),
        pytest.param({"in_use": ("/srv",)}, ["/srv"], [], id="reported use"),
        pytest.param({"in_use": ("dd",), "further_use": ("dd",)}, ["dd"], ["In use now: dd"], id="further use"),
        pytest.param(
            {"pause": 5}, ["I/O pauses for up to about 5 s during the failover to another path"], [], id="a pause"
        ),
        pytest.param({"part": "fabric:A"}, ["Fabric A is wwn-a."], [], id="a fabric"),
    ],
)
def test_each_fact_has_its_line(fields, long, short):
    assert lines(**fields) == (long, short)


@pytest.mark.parametrize(
    ("fields", "expected"),
    [
        pytest.param({"after_reboot": ()}, ["after a reboot, all paths return"], id="all return"),
        pytest.param({"after_reboot": LOSS_BY_REBOOT}, ["a path is missing", "log in"], id="a loss"),
        pytest.param({"after_reboot": LOSS_BY_REBOOT, "has_warnings": True}, [], id="the caller warns"),
        pytest.param(
            {"after_reboot": (), "after_reboot_unknown": (Doubt(("n1",), "no agent"),)},
            ["not known whether all paths of n1 return after a reboot: no agent"],
            id="unknown",
        ),
    ],
)
def test_a_reboot_is_called_safe_only_without_losses_and_doubts(fields, expected):
    assert lines(**fields) == (expected, expected)


def test_a_controller_is_identified_by_its_ports():
    (long,), (short,) = lines("controller:array/1")
    assert long == short
    assert long.endswith("has the ports array-a1 and array-b1.")
    assert lines("controller:array/1", has_warnings=True) == ([], [])


def test_a_repair_is_shown_with_its_cause():
    fabric = followed(unplugged(), column("n2"))
    long, _ = lines(PORT_B, fabric=fabric, repair_first=(PORT_A,))
    assert long == [f"repair first: {PORT_A}", fabric.causes(NOW).causes[0].title]
