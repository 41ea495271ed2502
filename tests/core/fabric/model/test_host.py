"""Why nothing is known of the LUNs of nodes."""

import pytest

from pathfleet.core.fabric.model.host import silence
from pathfleet.core.maps.maps import Daemon


@pytest.mark.parametrize(
    ("nodes", "reasons"),
    [
        ({"a": None, "b": None}, ["a and b do not report"]),
        (
            {"a": Daemon.NOT_RUNNING, "b": None, "c": Daemon.NOT_RUNNING},
            ["multipathd does not run on a and c", "b does not report"],
        ),
    ],
    ids=["one reason", "two reasons"],
)
def test_nodes_with_the_same_reason_share_a_clause(nodes, reasons):
    assert silence(nodes) == reasons
