from __future__ import annotations

import pytest

from pathfleet.core.matrix.disagreement import lun_facts
from pathfleet.core.report.detail import MapDetail
from pathfleet.core.report.report import Report
from tests.core.matrix.columns import NOW, OPTIMAL
from tests.core.matrix.reports import MAP, agent, host


def facts(*columns, wwid="w"):
    by_node = {f"n{place}": column for place, column in enumerate(columns)}
    return lun_facts(wwid, by_node, by_node)


def on_array(array, *, online=True):
    return host(agent(arrays={"w": array}), report=MAP, online=online)


def calling(name, *, online=True):
    return host(report=MAP, details={"w": MapDetail(name=name)}, has_names=True, online=online)


@pytest.mark.parametrize(
    "columns",
    [
        pytest.param([on_array("PURE"), on_array("other")], id="first node"),
        pytest.param([on_array("other", online=False), on_array("PURE")], id="after an offline node"),
        pytest.param([on_array("PURE", online=False), on_array("other", online=False)], id="only offline nodes"),
        pytest.param([host(), on_array("PURE")], id="after a node without the LUN"),
        pytest.param(
            [host(had=MAP), on_array("PURE", online=False)], id="after a node that lost it and knows no array"
        ),
    ],
)
def test_a_lun_has_one_array_preferably_from_a_current_report(columns):
    assert [*facts(*columns).arrays] == ["PURE"]


@pytest.mark.parametrize("prefix", ["uuid.", "uuid.123"])
def test_the_array_of_a_namespace_is_found_under_either_prefix(prefix):
    column = host(agent(arrays={prefix: "Linux"}), report=Report({"uuid.12345": OPTIMAL}, NOW))
    assert [*facts(column, wwid="uuid.12345").arrays] == ["Linux"]


@pytest.mark.parametrize(
    ("columns", "partly"),
    [
        pytest.param([calling("db"), calling(None)], True, id="alias and WWID"),
        pytest.param([calling("db"), calling("db")], False, id="only aliases"),
        pytest.param([calling(None), calling(None)], False, id="only WWIDs"),
        pytest.param([calling("db"), calling(None, online=False)], False, id="WWID on an offline node"),
        pytest.param([calling("db", online=False), calling(None)], False, id="alias on an offline node"),
    ],
)
def test_only_current_reports_make_a_lun_partly_named(columns, partly):
    assert facts(*columns).is_partly_named is partly
