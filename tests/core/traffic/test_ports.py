"""The pace of a port, from its connections."""

from types import SimpleNamespace

import pytest

from pathfleet.core.traffic.document import ConnectionIo, NodeIo, combined
from pathfleet.core.traffic.rates import Rates


@pytest.mark.parametrize(
    ("verdict", "iops", "shown"), [("even", 9, "even"), ("even", 0, "not-measured"), ("slow", 0, "slow")]
)
def test_a_port_without_io_is_never_as_fast_as_its_siblings(verdict, iops, shown):
    told = NodeIo((ConnectionIo("0x1", "0x2", verdict, (Rates(iops, 0, 0, None),)),))
    found = combined({"a": told}, [SimpleNamespace(node="a", initiator="0x1", target="0x2")], (), {})
    assert [each.pace for each in found.ports] == [shown, shown]
