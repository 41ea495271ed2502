"""An outage begins when its LUNs lose their I/O, and a node is watched only while one agent keeps reporting."""

import pytest

from pathfleet.core.alerts.impact import Impact
from pathfleet.core.alerts.onsets import Onsets
from pathfleet.core.view.view import View
from tests.cluster.alert_node import NOW, values
from tests.core.alerts.made_up import replace
from tests.core.alerts.story import PORT, SWITCH


def outage(cause, luns, node="a", since=NOW - 900):
    impact = Impact(frozenset(), nodes=frozenset([node]), luns=frozenset(luns), lost={node: frozenset(luns)})
    return replace(cause, since=since, impact=impact)


def columns(agent_start=NOW - 100, *, is_online=True):
    view = View("b")
    view.online = {"a": is_online}
    view.take({"a": values(NOW, ())})
    view.update(NOW)
    column = view.matrix.columns["a"]
    published = replace(column.published, info=replace(column.published.info, start=agent_start))
    return {"a": replace(column, published=published)}


@pytest.mark.parametrize(
    ("looks", "seconds"),
    [
        pytest.param([[PORT], [outage(PORT, "x")], [outage(PORT, "xy")]], 5, id="an old cause"),
        pytest.param([[], [outage(PORT, "x", since=NOW + 2)]], 2, id="a new cause"),
        pytest.param([[outage(SWITCH, "xy")], [outage(PORT, "x", since=NOW + 5)]], 0, id="another cause"),
        pytest.param([[outage(PORT, "x")], [PORT], [outage(PORT, "x")]], 10, id="a relapse"),
        pytest.param([[outage(SWITCH, "y")], [outage(SWITCH, "y"), outage(PORT, "x")]], 5, id="another LUN"),
        pytest.param([[outage(SWITCH, "x", "b")], [outage(PORT, "x")]], 5, id="another node"),
    ],
)
def test_the_onset(looks, seconds):
    onsets = Onsets()
    for number, conditions in enumerate(looks):
        dated = onsets.dated(conditions, {}, NOW + 5 * number)
    assert dated[-1].impact.onset == NOW + seconds


@pytest.mark.parametrize(
    ("is_own", "looks", "seconds"),
    [
        pytest.param(False, {0: {}, 5: {}}, 0, id="from the first look"),
        pytest.param(True, {0: {}, 5: {}}, -100, id="its own node from its start"),
        pytest.param(False, {0: {}, 5: {"agent_start": NOW}, 10: {"agent_start": NOW}}, 5, id="a restart"),
        pytest.param(False, {0: {}, 5: {"is_online": False}, 10: {}, 15: {}}, 10, id="a silence"),
        pytest.param(False, {0: {}, 60: {}}, 60, id="a pause of the watcher"),
    ],
)
def test_since_when_a_node_is_watched(is_own, looks, seconds):
    onsets = Onsets(is_own=is_own)
    for time, state in looks.items():
        onsets.dated([], columns(**state), NOW + time)
    assert onsets.watched == {"a": NOW + seconds}
