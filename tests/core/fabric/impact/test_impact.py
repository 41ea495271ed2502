"""Whether a part can be taken out: the prediction is what happens when it is."""

import pytest

from pathfleet.core.fabric.impact.answer import Impact
from pathfleet.core.fabric.impact.impact import impact
from pathfleet.core.fabric.model.graph import Graph
from tests.core.fabric.evaluation import faults
from tests.core.fabric.reports import causes
from tests.core.fabric.san import TOPOLOGIES, Fault, San, pair_of, topology


def without_path(graph: Graph) -> set[tuple[str, str]]:
    return {(group.node, wwid) for group in graph.luns if not group.usable & ~graph.down for wwid in group.luns}


@pytest.mark.parametrize("name", TOPOLOGIES)
def test_the_luns_that_lose_their_last_path_are_those_that_do(name: str) -> None:
    san = topology(name)
    before = Fault("break", san.switches[0].name)
    for fault in faults(san):
        if fault.kind != "break" or fault == before or fault.component.startswith("cable:"):
            continue
        for broken in ([], [before]):
            whole, after = San(san, broken), San(san, [*broken, fault])
            graph = whole.graph()
            parts = [
                graph.parts[f"connection:{each.host}/{'>'.join(pair_of(each))}"]
                for each in whole.fabric.through(fault.component)
            ]
            found = impact(graph, parts)
            lost = {(node, wwid) for loss in found.lost for node in loss.nodes for wwid in loss.luns}
            assert lost == without_path(after.graph()) - without_path(graph)


def asked(component: str, *broken: Fault, silent: str = "") -> Impact:
    graph = San(topology("demo"), broken).graph()
    (part,) = [part for part in graph.parts.values() if part.id.startswith(component)]
    return impact(graph, [part], causes(graph), [silent] if silent else [])


def test_a_switch_is_no_longer_spare_once_the_other_one_is_down() -> None:
    assert asked("switch:B/").answer == "without-spare"
    found = asked("switch:B/", Fault("break", "switch-a"))
    assert (found.answer, found.repair_first) == ("no", ("switch:A/1",))


def test_a_port_of_which_there_are_others_can_go() -> None:
    found = asked("host-port:pve1/0x215b751c5a148a27")
    assert found.answer == "without-spare"
    assert {loss.nodes for loss in found.single} == {("pve1",)}


def test_a_node_is_taken_out_with_its_own_luns() -> None:
    assert asked("node:pve1").answer == "yes"


def test_a_node_that_does_not_answer_leaves_the_question_open() -> None:
    assert asked("switch:B/", silent="pve4").answer == "cannot-tell"
    assert asked("node:pve4", silent="pve4").answer == "yes"


def test_a_silent_node_is_no_doubt_about_the_port_of_another():
    graph = San(topology("demo"), ()).graph()
    port = next(part for part in graph.parts.values() if part.id.startswith("host-port:pve2/"))
    assert [impact(graph, [port], (), [node]).answer for node in ("pve3", "pve2")] == ["without-spare", "cannot-tell"]
    assert asked("switch:A", silent="pve3").answer == "cannot-tell"
