"""What is known of the next boot of a node."""

import pytest
from msgspec.structs import replace

from pathfleet.core.fabric.model.building import build
from pathfleet.core.fabric.state.nodes import Nodes
from pathfleet.core.facts.boot.left_out import Lacking, NotLoggedIn, NotMapped
from pathfleet.core.facts.boot.outlook import NextBoot
from pathfleet.core.report.examination import Examination, mark
from tests.core.fabric.reports import NOW
from tests.core.fabric.small_cluster import INFO, by_name, column

EXAMINED = Examination(1, boot=NextBoot())
NO_LOGIN = NotLoggedIn((Lacking(mark("lun"), ()),), ())
REPAIRED = replace(EXAMINED, not_logged_in=replace(NO_LOGIN, changed=True))


def predicted(moment):
    nodes = Nodes().updated(by_name(moment), NOW)
    graph = build(nodes.reported_connections.values())
    (prediction,) = nodes.rebooting(graph.parts.values(), graph)
    return prediction


@pytest.mark.parametrize(
    ("moment", "doubt"),
    [
        pytest.param(column(online=False, examination=EXAMINED), "no agent", id="offline"),
        pytest.param(replace(column(examination=EXAMINED), has_stopped=True), "no agent", id="agent stopped"),
        pytest.param(replace(column(), proxmox_reports=True), "no agent", id="only Proxmox VE reports"),
        pytest.param(column(), "first examination", id="just started"),
        pytest.param(column(info=replace(INFO, outdated=True)), "its release", id="old release"),
        pytest.param(column(examination=Examination(1)), "cannot read", id="unreadable files"),
        pytest.param(column(examination=REPAIRED), "only a login", id="repair not tried"),
    ],
)
def test_a_prediction_says_why_it_is_unsure(moment, doubt):
    prediction = predicted(moment)
    assert doubt in prediction.doubt
    assert prediction.left_out is None


def test_a_prediction_has_what_the_node_lacks_already():
    examination = replace(EXAMINED, not_logged_in=NO_LOGIN, not_mapped=(NotMapped(mark("new"), ()),))
    prediction = predicted(column(luns={"lun": "uuuu", "new": "uuuu", "old": "duuu"}, examination=examination))
    assert (prediction.boot, prediction.doubt) == (EXAMINED.boot, "")
    assert (prediction.left_out.luns, prediction.unmapped[0].luns, prediction.luns_with_failed_path) == (
        ("lun",),
        ("new",),
        ["old"],
    )
