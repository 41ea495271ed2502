from __future__ import annotations

import pytest
from msgspec.structs import replace

from pathfleet.core.doctor.mutes import Mute
from pathfleet.core.doctor.problems.outputs import Concerned, Problem, Unchecked
from pathfleet.core.fabric.answers.messages import TEXT_LIMIT, Mention
from pathfleet.core.matrix.causes import CauseEntry
from pathfleet.core.matrix.matrix import Document, Lun, NodeRow, State
from pathfleet.core.view.status import Status
from pathfleet.core.view.summary import summary_of

LUNS = [Lun(f"3600{name}", name, State.OPTIMAL) for name in ("db", "mail", "web")]
NODES = [NodeRow("n1", True, "running")]
MUTED, ACCEPTED = Mute("some-code", 9, "known"), Mute("some-code", 9, "known", accepted="warning")
WELL = Mention("3 LUNs optimal on 1 node")
ONE, TWO = ((Concerned(("n1",), luns, ""),) for luns in (("3600db",), ("3600db", "3600web")))


def problem(plugin="WARNING", title="broken", **more):
    found = Problem(
        "some-code", "warning", "lun", "w", ("n1",), "", "", "", id="x", title=title, detail="", plugin=plugin
    )
    return replace(found, **more)


def status(*problems, **more):
    return Status(LUNS, NODES, problems=problems, **more)


@pytest.mark.parametrize(
    ("document", "state", "title"),
    [
        pytest.param(Document([], []), "UNKNOWN", "no node has reported yet", id="no nodes"),
        pytest.param(Status([], NODES, problems=()), "OK", "no LUNs on 1 node", id="no LUNs"),
        pytest.param(status(), "OK", WELL.title, id="healthy"),
        pytest.param(
            Status([*LUNS, Lun("w", "w", State.DEGRADED)], NODES, problems=()),
            "OK",
            "3 of 4 LUNs optimal on 1 node",
            id="planned loss",
        ),
        pytest.param(status(problem("OK")), "OK", WELL.title, id="info"),
        pytest.param(status(problem("OK", mute=MUTED)), "OK", WELL.title, id="muted info"),
        pytest.param(status(problem("OK", cause="port")), "OK", "broken", id="unused broken part"),
        pytest.param(status(problem("OK", mute=ACCEPTED)), "OK", "broken", id="accepted"),
        pytest.param(
            status(problem("UNKNOWN", "unclear"), problem()), "WARNING", "broken", id="warning before unknown"
        ),
        pytest.param(
            status(problem(), problem("CRITICAL", "lost", mute=MUTED)),
            "CRITICAL",
            "lost",
            id="muted error before warning",
        ),
        pytest.param(status(problem(mute=MUTED), problem(title="new")), "WARNING", "new", id="new before muted"),
    ],
)
def test_the_worst_problem_gives_the_state_and_comes_first(document, state, title):
    found = summary_of(document)
    assert (found.state, found.mentions[0].title) == (state, title)


@pytest.mark.parametrize(
    ("found", "skipped"),
    [
        pytest.param(problem(mute=MUTED), "OK", id="muted"),
        pytest.param(problem(code="rollout"), "OK", id="rollout"),
        pytest.param(problem(), "WARNING", id="new"),
    ],
)
def test_known_problems_count_unless_they_are_skipped(found, skipped):
    assert summary_of(status(found)).state == "WARNING"
    assert summary_of(status(found), skip_known=True).state == skipped


@pytest.mark.parametrize(
    ("found", "mention"),
    [
        pytest.param(problem(since=5), Mention("broken", 5), id="start"),
        pytest.param(problem(since=5, code="not-logged-in"), Mention("broken"), id="title with its own start"),
        pytest.param(problem(cells=ONE), Mention("broken"), id="one LUN"),
        pytest.param(problem(cells=TWO), Mention("broken", rest=": db, web"), id="two LUNs"),
        pytest.param(
            problem(kind="cause", cause="port", cells=TWO),
            Mention("broken", rest=": the port costs paths"),
            id="cause",
        ),
        pytest.param(problem(cause="port", cells=TWO), Mention("broken"), id="LUNs of a cause"),
        pytest.param(problem(mute=MUTED), Mention("broken", excuse="muted"), id="muted"),
        pytest.param(problem("OK", mute=ACCEPTED), Mention("broken", excuse="accepted"), id="accepted"),
    ],
)
def test_a_problem_is_named_with_its_start_effect_and_excuse(found, mention):
    causes = tuple(
        CauseEntry(part, part, "down", True, "warning", "", f"the {part} costs paths.", "")
        for part in ("switch", "port")
    )
    assert summary_of(status(found, causes=causes)).mentions == (mention,)


@pytest.mark.parametrize(("count", "rest"), [(6, []), (7, ["and 1 more"])])
def test_at_most_six_problems_are_named(count, rest):
    assert [each.title for each in summary_of(status(*[problem()] * count)).mentions] == ["broken"] * 6 + rest


def test_a_long_title_is_cut_so_that_a_line_can_still_mark_the_cut():
    (mention,) = summary_of(status(problem(title="x" * 9999))).mentions
    assert mention.title[TEXT_LIMIT:] == "x"


def test_silent_nodes_are_named_together_without_ids():
    silent = [problem("UNKNOWN", nodes=(name,), silent=True, short_id="ab12") for name in ("n1", "n2")]
    assert summary_of(status(*silent)).mentions == (Mention("2 nodes do not report: n1, n2"),)


@pytest.mark.parametrize(
    ("found", "nodes"),
    [
        pytest.param(problem("OK"), "n2", id="other info"),
        pytest.param(problem("OK", code="node-without-agent"), "n1, n2", id="node without agent"),
        pytest.param(problem(), "", id="warning"),
    ],
)
def test_only_ok_names_the_nodes_that_were_not_examined(found, nodes):
    unexamined = (Unchecked(what="LVM", why="no root", nodes=("n2",)),)
    assert summary_of(status(found, unexamined=unexamined)).unexamined == nodes


def test_performance_data_count_luns_by_state_and_nodes_that_are_online():
    nodes = [*NODES, NodeRow("n2", False, "running"), NodeRow("n3", None, "running")]
    found = summary_of(Status([*LUNS, Lun("w", None, State.FAILED)], nodes, problems=()))
    assert found.performance == (
        "luns=4;;;0 optimal=3;;;0;4 unknown=0;;;0;4 degraded=0;0;;0;4 missing=0;;0;0;4 failed=1;;0;0;4"
        " nodes=3;;;0 online=1;;;0;3"
    )
