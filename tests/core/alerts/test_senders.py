"""How late reports can be, and whether all senders run one release."""

from pathfleet.core.alerts.senders import has_yielding_sender, report_lag
from tests.core.matrix.reports import MAP, agent, host
from tests.core.tables import table


@table(
    ("offsets", "lag"),
    {
        "all clocks agree": ({}, 0),
        "one node is late": ({"n1": -20}, 20),
        "the latest counts": ({"n1": -20, "n2": -35}, 35),
        "a clock is ahead": ({"n1": 40}, 0),
        "an offline node delays no alert": ({"n1": -20, "off": -170}, 20),
        "nor does a removed one": ({"removed": -170}, 0),
    },
)
def test_alerts_wait_only_for_late_reports_that_still_count(offsets, lag):
    columns = {name: host(name=name, report=MAP, online=name != "off") for name in ("n1", "n2", "off")}
    assert report_lag(columns, offsets) == lag


@table(
    ("releases", "is_yielding"),
    {
        "one release": (["0.8.0", "0.8.0"], False),
        "only a patch differs": (["0.8.0", "0.8.3"], False),
        "an upgrade is under way": (["0.8.0", "0.9.0", "0.8.0"], True),
        "a release is unknown": (["0.8.0", None], False),
    },
)
def test_a_sender_yields_only_during_an_upgrade(releases, is_yielding):
    senders = [host(agent(release=release)) for release in releases]
    assert has_yielding_sender([*senders, host(None)]) == is_yielding
