"""When a cause has settled."""

import pytest

from pathfleet.core.fabric.causes import watch
from pathfleet.core.fabric.model.building import build
from pathfleet.core.report.fabric import Outage
from tests.core.fabric.failures import PORT, san, sessions
from tests.core.fabric.reports import NOW, fc, iscsi, node
from tests.core.tables import table

#: By second, the nodes whose port in fabric A is down. Then the second at which all causes have settled.
CASES = {
    "one port": ({0: "1"}, 10),
    "the same report again": ({0: "1", 8: "1"}, 10),
    "two ports wait for the third node": ({0: "12"}, 30),
    "the third node makes it the switch": ({0: "12", 5: "123"}, 15),
    "a port that the switch hid waits again": ({0: "1", 20: "123", 40: "1"}, 50),
}


@pytest.mark.parametrize(("steps", "settled_at"), CASES.values(), ids=CASES)
def test_time_to_settle(steps, settled_at):
    seen = watch.Seen()
    for second, failed in steps.items():
        nodes = [node(name, fc("down"), down=(0, 1)) if name in failed else node(name, fc()) for name in "123"]
        seen = watch.follow(seen, build(nodes), NOW + second)
    assert seen.unsettled(NOW + settled_at - 1)
    assert not seen.unsettled(NOW + settled_at)


PORT_DOWN = san("XXuu", "uuuu")
CUT_OFF = san("XX--", "uuuu")
SWITCH_DOWN = san("XXuu", "XXuu")
RESTLESS = {second: CUT_OFF if second % 2 else PORT_DOWN for second in range(0, 60, 7)}


@table(
    "graphs, settled_at",
    {
        "no sessions, so path checkers decide": ({0: sessions(san("xxuu", "uuuu"), "?")}, 25),
        "a LUN loses its last path": ({0: PORT_DOWN, 5: CUT_OFF}, 15),
        "a LUN on another node does": ({0: PORT_DOWN, 5: san("XXuu", "uuuu/--rr")}, 10),
        "endless changes": (RESTLESS, 60),
        "a change after a quiet time": ({0: PORT_DOWN, 100: CUT_OFF}, 110),
        "hidden time does not count": ({0: PORT_DOWN, 5: SWITCH_DOWN, 100: PORT_DOWN}, 110),
        "the clock is set back": ({50: PORT_DOWN, 0: PORT_DOWN}, 10),
        "a second node does not unsettle the first": (
            {0: san("XXuu", "uuuu", "uuuu"), 10: san("XXuu", "XXuu", "uuuu")},
            10,
        ),
        "a failure in the other fabric": ({0: san("XXuu", "uuxx")}, 10),
        "a marginal port on another node": ({0: san("XXuu", "mmuu", "uuuu")}, 10),
    },
)
def test_when_a_port_has_settled(graphs, settled_at):
    seen = watch.Seen()
    for second, graph in graphs.items():
        seen = watch.follow(seen, graph, NOW + second)
    assert seen.settling[PORT].settles_at == NOW + settled_at


@table("hidden, age", {"two minutes": (120, 20), "longer": (121, 0)})
def test_a_cause_that_was_hidden_for_long_starts_again(hidden, age):
    seen = watch.Seen()
    back = NOW + 20 + hidden
    for time, graph in ((NOW, PORT_DOWN), (NOW + 20, SWITCH_DOWN), (back, PORT_DOWN)):
        seen = watch.follow(seen, graph, time)
    assert back - seen.settling[PORT].appeared == age


@table(
    "agent_age, was_absent, seconds",
    {"after a boot": (0, True, 45), "the agent saw the logout": (0, False, 10), "an old boot": (100, True, 10)},
)
def test_a_missing_session_waits_for_the_first_examination(agent_age, was_absent, seconds):
    outage = Outage((0,), NOW - agent_age, found=was_absent)
    graph = sessions(san("xu", pairs=iscsi(), watched=outage.start, outages=(outage,)), "gone")
    (state,) = watch.follow(watch.Seen(), graph, NOW).settling.values()
    assert state.settles_at == NOW + seconds
