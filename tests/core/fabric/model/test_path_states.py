"""Each state of a path means the same to impact, windows, effects, path lists and destinations.

A LUN has two paths. The one through port `a` has the state, and the one through `b` is taken out or fails.
"""

import pytest
from msgspec.structs import replace

from pathfleet.core.fabric.answers.destinations import Candidates, destinations
from pathfleet.core.fabric.answers.lun_paths import paths_of
from pathfleet.core.fabric.causes import effects, texts
from pathfleet.core.fabric.causes.causes import Cause
from pathfleet.core.fabric.impact.impact import impact
from pathfleet.core.fabric.maintenance.maintenance import Maintenance
from pathfleet.core.fabric.maintenance.records import with_paths
from pathfleet.core.fabric.model import path_states
from pathfleet.core.fabric.model.building import build
from pathfleet.core.fabric.model.naming import Names
from pathfleet.core.fabric.windows import Window
from pathfleet.core.matrix.causes import Slowness
from pathfleet.core.report.examination import trait
from pathfleet.core.use.guests.located import Located
from tests.core.fabric.reports import NOW, fc, node
from tests.core.matrix import columns

A, B = 0b01, 0b10
PORT_A, PORT_B = "host-port:n1/a", "host-port:n1/b"
NAMES = Names({}.get, {})
AT_A = trait({"array-a1": ["lun"]})


class Path:
    """The state of the path through `a`: its letter in the pattern, and what else its node reports."""

    def __init__(self, letter, *, link="up", traits=None, is_slow=False, is_untried=False, **report):
        self.letter, self.link, self.traits, self.report = letter, link, traits or {}, report
        self.slow, self.untried = A * is_slow, A * is_untried
        self.causes = [Cause("slow:a", "host-port", "unsteady", A, slowness=Slowness(("n1",), NOW))] * is_slow

    def graph(self, other="u"):
        reported = node("n1", fc(self.link, groups=(1,)), {"lun": self.letter + other}, **self.report)
        graph = build([replace(reported, **self.traits)])
        return replace(graph, luns=(replace(graph.luns[0], untried=self.untried),))


STATES = {
    "sound": Path("u"),
    "standby": Path("s"),
    "slow": Path("u", is_slow=True),
    "marginal": Path("m"),
    "stalled": Path("u", stalled=(0,)),
    "silent": Path("u", silent=(0,)),
    "rejecting": Path("u", traits={"rejecting": AT_A}),
    "size 0": Path("u", traits={"rejecting": AT_A, "empty": AT_A}),
    "size 0 in use": Path("d", traits={"rejecting": AT_A, "empty": AT_A}),
    "returning": Path("r"),
    "not logged in": Path("g", is_untried=True, down=(0,)),
    "failed": Path("d"),
    "just unplugged": Path("u", link="down"),
    "unplugged again": Path("r", link="down"),
    "never plugged": Path("g", link="down", is_untried=True),
}
HALF, STANDBY, UNFIT, NONE = "half its paths", "only standby paths", "hang or may reject", "has no path"
ANSWERS = [
    # state             path list    without b   window ends  b fails  destination
    ("sound",           "usable",    "single",   True,        HALF,    "last-path"),
    ("standby",         "standby",   "standby",  True,        STANDBY, "standby"),
    ("slow",            "unsteady",  "unsteady", True,        HALF,    "unsteady"),
    ("marginal",        "unsteady",  "unsteady", False,       HALF,    "unsteady"),
    ("stalled",         "unsteady",  "unsteady", False,       UNFIT,   "stalled"),
    ("silent",          "unsteady",  "unsteady", False,       UNFIT,   "stalled"),
    ("rejecting",       "unsteady",  "unsteady", False,       UNFIT,   "unsteady"),
    ("size 0",          "down",      "lost",     False,       NONE,    "no-path"),
    ("size 0 in use",   "down",      "lost",     False,       NONE,    "no-path"),
    ("returning",       "returning", "lost",     False,       NONE,    "no-path"),
    ("not logged in",   "down",      "lost",     False,       NONE,    "no-path"),
    ("failed",          "down",      "lost",     False,       NONE,    "no-path"),
    ("just unplugged",  "down",      "lost",     False,       NONE,    "no-path"),
    ("unplugged again", "down",      "lost",     False,       NONE,    "no-path"),
    ("never plugged",   "down",      "lost",     False,       NONE,    "no-path"),
]  # fmt: skip


def window_can_end(at_start, now):
    window = with_paths(Window(1, (PORT_A,), "a", NOW, NOW + 600, "work"), at_start, [at_start.parts[PORT_A]])
    (progress,) = Maintenance([window], now, NOW).planned(NAMES, ["n1"], ()).windows
    assert progress.paths == 1
    return progress.paths_back == 1 and not progress.missing


def effect_if_b_fails(path):
    graph = path.graph(other="d")
    cause = Cause(PORT_B, "host-port", "down", B, graph.parts[PORT_B])
    return texts.effect(cause, effects.affected(cause, graph), NAMES)


def destination_without_b(path):
    graph = path.graph()
    evidence = Candidates({"n1": columns.node("n1", {"lun": columns.OPTIMAL})}, graph, unsteady=path.slow)
    (guest,) = destinations([Located("VM 1", "n2", "running", frozenset(["lun"]))], evidence, [graph.parts[PORT_B]])
    return guest.reasons["n1"]


@pytest.mark.parametrize("row", ANSWERS, ids=lambda row: row[0])
def test_all_answers_agree_on_a_path(row):
    state, listed, loss, window_ends, effect, destination = row
    path = STATES[state]
    graph = path.graph()
    without_b = impact(graph, [graph.parts[PORT_B]], path.causes)

    assert paths_of("lun", graph, path.causes)["n1"][0].state == listed
    assert [kind for kind in ("single", "standby", "unsteady", "lost") if getattr(without_b, kind)] == [loss]
    assert without_b.is_safe == (state == "sound")
    assert window_can_end(STATES["sound"].graph(), graph) == window_ends
    assert effect in effect_if_b_fails(path)
    assert destination_without_b(path) == destination


@pytest.mark.parametrize(
    ("state", "can_end"),
    [("marginal", True), ("silent", False), ("size 0", True), ("rejecting", True), ("size 0 in use", False)],
)
def test_a_window_excuses_only_a_marginal_or_rejecting_path_that_was_so_at_its_start(state, can_end):
    assert window_can_end(STATES[state].graph(), STATES[state].graph()) == can_end


def test_a_window_waits_for_a_path_of_size_zero_that_was_down_or_is_the_last():
    assert not window_can_end(STATES["failed"].graph(), STATES["size 0"].graph())
    assert not window_can_end(STATES["size 0"].graph(), STATES["size 0"].graph(other="d"))


def test_a_window_excuses_a_rejecting_path_only_for_its_own_lun():
    def graph(*rejecting):
        reported = node("n1", fc(groups=(1,)), {"lun": "uu", "other": "uu"})
        return build([replace(reported, rejecting=trait({"array-a1": rejecting}))])

    before = graph("lun")
    window = with_paths(Window(1, (PORT_A,), "a", NOW, NOW + 600, "work"), before, [before.parts[PORT_A]])
    (progress,) = Maintenance([window], graph("lun", "other"), NOW).planned(NAMES, ["n1"], ()).windows
    assert (progress.paths_back, progress.paths) == (1, 2)
    assert "for other, because that path may reject" in progress.missing[0].text


UNPLUGGED = {"just unplugged", "unplugged again", "never plugged"}
ACTIVE = {"sound", "slow", "marginal", "stalled", "silent", "rejecting"}


@pytest.mark.parametrize(
    ("definition", "states"),
    [
        (path_states.active, ACTIVE),
        (path_states.lacking, {"returning", "not logged in", "failed", "size 0 in use", *UNPLUGGED}),
        (path_states.lost, {"failed", "size 0 in use", *UNPLUGGED}),
        (path_states.failed_while_connected, {"failed"}),
        (
            lambda group, _: path_states.passing_normally(group),
            ACTIVE - {"marginal"} | {"standby", "size 0", "just unplugged"},
        ),
    ],
    ids=["active", "lacking", "lost", "failed while connected", "passing normally"],
)
def test_the_states_that_causes_and_reboots_use(definition, states):
    paths = STATES | {"no path": Path("-"), "no path or link": Path("-", link="down")}
    graphs = {state: path.graph() for state, path in paths.items()}
    assert {state for state, graph in graphs.items() if definition(graph.luns[0], graph) & A} == states


@pytest.mark.parametrize(("state", "left"), [("sound", A), ("failed", 0)])
def test_an_assumed_failure_takes_only_its_own_paths(state, left):
    graph = STATES[state].graph()
    assert path_states.working(path_states.after_failure(graph.luns[0], B), graph) == left


def test_a_path_counts_nowhere_while_another_one_of_its_host_port_does_not_answer():
    (a, a1), (_, a2), (b, b1), _ = fc()
    hba = replace(a, host="host1")
    pairs, luns = [(hba, a1), (b, b1), (hba, a2)], {"lun": "uu-"}
    before, graph = build([node("n1", pairs, luns)]), build([node("n1", pairs, luns, silent=(2,))])
    path = Path("u")
    path.graph = lambda: graph

    assert impact(graph, [graph.parts[PORT_B]]).answer == "no"
    assert paths_of("lun", graph, ())["n1"][0].state == destination_without_b(path) == "unsteady"
    assert not window_can_end(before, graph)
