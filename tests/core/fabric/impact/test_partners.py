import pytest
from msgspec.structs import replace

from pathfleet.core.fabric.impact.partners import Partners
from pathfleet.core.fabric.model.building import build
from tests.core.fabric.reports import fc, node

AT_1, AT_2 = ((0, 2), (1, 3)), ((1, 3), (0, 2))


def is_proven(*nodes, part="controller:array/1"):
    graph = build(nodes)
    return Partners(graph, nodes).unproven([graph.parts[part]]) is None


@pytest.mark.parametrize(
    ("alua", "expected"),
    [
        pytest.param((AT_1, AT_2), True, id="each owns a LUN"),
        pytest.param((AT_2,), True, id="the partner owns all"),
        pytest.param((AT_1,), False, id="it owns all, as after a takeover"),
        pytest.param((), False, id="all paths are equal"),
        pytest.param((((0, 1, 3), (2,)),), False, id="its own paths disagree"),
    ],
)
def test_only_a_lun_that_prefers_the_partner_proves_that_it_works(alua, expected):
    assert is_proven(node("n1", fc(), alua=alua)) == expected


def test_the_proof_can_come_from_any_node_that_reports_now():
    witness = node("n2", fc(), alua=(AT_2,))
    assert is_proven(node("n1", fc()), witness)
    assert not is_proven(node("n1", fc()), replace(witness, current=False))


def test_optimized_paths_that_complete_no_io_prove_nothing():
    assert not is_proven(node("n1", fc()), node("n2", fc(), {"other": "-u-u"}, alua=(AT_2,), stalled=(1, 3)))


def test_a_third_controller_is_no_proof_for_the_partner():
    luns = {"pair": "uu-uu-", "other": "u-uu-u"}
    third_owns = ((2, 5), (0, 3))
    assert not is_proven(node("n1", fc(groups=(1, 2, 3)), luns, alua=(third_owns,)))
    assert is_proven(node("n1", fc(groups=(1, 2, 3)), luns, alua=(third_owns, ((1, 4), (0, 3)))))


def test_a_controller_that_is_down_and_other_parts_need_no_proof():
    assert is_proven(node("n1", fc(), down=(0, 2)))
    assert is_proven(node("n1", fc()), part="fabric:A")
