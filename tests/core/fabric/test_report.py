"""The value `pathfleet-fabric`: what is written is read back, what cannot be is refused."""

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st

from pathfleet.core.report import fabric as report
from pathfleet.core.report.fabric import UP, Initiator, Target
from pathfleet.core.wire import wire
from pathfleet.errors import Malformed

NEXUSES = 4
LUNS = st.dictionaries(
    st.text("0123456789abcdef", min_size=33, max_size=33), st.text("usmdg-", min_size=NEXUSES, max_size=NEXUSES)
)


def value(luns: dict[str, str], limit: int = 32_768) -> bytes:
    nexuses = [(number % 2, number // 2, UP) for number in range(NEXUSES)]
    initiators, targets = [Initiator("0x1", "fc"), Initiator("0x2", "fc")], [Target("0x3"), Target("0x4")]
    return wire.stamp(report.content(initiators, targets, nexuses, luns, limit=limit), 1)


@given(LUNS)
def test_each_lun_is_read_back_with_its_pattern(luns: dict[str, str]) -> None:
    found = report.decode(value(luns))
    assert found.of == report.digest(sorted(luns))
    patterns = report.path_patterns_of(found, sorted(luns))
    assert {wwid: pattern for pattern, wwids in patterns for wwid in wwids} == luns


def test_luns_of_the_rarest_patterns_are_cut_where_room_is_short() -> None:
    luns = {f"{number:033x}": f"{number:04b}".replace("0", "u").replace("1", "d") for number in range(16)}
    luns |= {f"{number:033x}": "uuuu" for number in range(16, 1000)}
    limit = len(value(luns)) - 30
    shortened = value(luns, limit)
    found = report.decode(shortened)
    assert len(shortened) < limit
    assert found.cut + sum(len(wwids) for _, wwids in report.path_patterns_of(found, sorted(luns))) == 1000
    assert 0 < found.cut < 16


@pytest.mark.parametrize(
    "change",
    [
        {"nexuses": [[9, 0, "up"]]},
        {"nexuses": [[0, -1, "up"]]},
        {"profiles": ["u"]},
        {"luns": [[7, 1]]},
        {"luns": [[0, -1]]},
        {"initiators": [{"name": "a", "transport": "fc"}] * 65},
        {"initiators": "none"},
    ],
    ids=str,
)
def test_a_value_that_contradicts_itself_is_refused(change: dict[str, object]) -> None:
    plain = msgspec.json.decode(value({"a": "uuuu"}))
    with pytest.raises(Malformed, match="pathfleet-fabric"):
        report.decode(msgspec.json.encode({**plain, **change}))
