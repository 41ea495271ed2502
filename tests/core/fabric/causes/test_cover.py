"""The fewest and likeliest parts explain a failure."""

import pytest

from pathfleet.core.fabric.causes.cover import explained, suspect
from pathfleet.core.fabric.model.graph import Part, union

CASES = {
    "one unlikely part beats two likely ones": ({"host-port": 0b01, "array-port": 0b10, "node": 0b11}, {"node": []}),
    "the less likely part is an alternative": ({"fabric": 0b11, "switch": 0b11}, {"switch": ["fabric"]}),
    "separate failures have separate causes": ({"switch": 0b01, "array": 0b10}, {"switch": [], "array": []}),
    "the likeliest of several pairs": (
        {"node": 0b0111, "array": 0b1110, "host-port": 0b0011, "array-port": 0b1100},
        {"host-port": ["node"], "array-port": ["array"]},
    ),
    "an alternative need not cover what another cause explains": (
        {"host-port": 0b011, "array-port": 0b110, "connection": 0b001},
        {"host-port": ["connection"], "array-port": []},
    ),
    "the widest part is not always needed": (
        {"switch": 0b011110, "array": 0b111000, "node": 0b000111},
        {"array": [], "node": []},
    ),
}


@pytest.mark.parametrize(("covers", "expected"), CASES.values(), ids=CASES)
def test_explanation(covers, expected):
    suspects = [suspect(Part(kind, kind, kind, None, through, 0), through) for kind, through in covers.items()]
    explanations = explained(union(covers.values()), suspects)
    assert {culprit.part.id: [part.id for part in others] for culprit, others in explanations} == expected
