"""A member from which pathfleet was removed raises no alert, until an agent reports there again."""

import pytest

from pathfleet.core.view import forgotten
from pathfleet.core.view.view import Source
from tests.core.fabric.reports import NOW
from tests.core.tables import table
from tests.core.view.clusters import cluster, host


@table(
    ("forgotten_at", "on_proxmox", "is_ignored"),
    {
        "after its last report": ({"n2": NOW - 500}, True, True),
        "in the second of its last report": ({"n2": NOW - 600}, True, True),
        "an agent has reported since": ({"n2": NOW - 601}, True, False),
        "another node is forgotten": ({"n9": NOW}, True, False),
        "other stores remove the node instead": ({"n2": NOW}, False, False),
    },
)
def test_only_reports_from_before_the_removal_are_ignored(forgotten_at, on_proxmox, is_ignored):
    view = cluster(files={forgotten.FILE: forgotten.encode(forgotten_at)}, n1=host(), n2=host(age=600))
    view.source = Source(on_proxmox=on_proxmox)
    view.update(NOW)

    assert ("n2" in view.forgotten) == is_ignored
    assert any("n2" in problem.nodes and problem.plugin != "OK" for problem in view.problems(NOW)) != is_ignored


@pytest.mark.parametrize(
    ("values", "time"),
    [(host(age=5), NOW - 5), ({}, 0), (dict.fromkeys(host(), b"damaged"), 0)],
    ids=["reported", "never", "damaged"],
)
def test_the_time_of_the_last_report_is_zero_if_it_is_unknown(values, time):
    assert forgotten.last_report(values) == time
