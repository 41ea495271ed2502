"""What a boot starts and tries, and which requirements of vendors can apply."""

import pytest

from pathfleet.core.facts.boot import units
from pathfleet.core.facts.boot.facts import BootFacts, Session
from pathfleet.core.facts.boot.left_out import Had, tried_portals
from pathfleet.core.facts.boot.outlook import Fate, Fault
from pathfleet.core.facts.vendors import REQUIREMENTS
from tests.core.tables import table

SESSION = Session("iscsi", "iqn.x", "10.0.0.1", "3260")
MANUAL = (Fault("disabled", "open-iscsi.service"),)


@pytest.mark.parametrize(("state", "returns"), [("enabled", True), ("disabled", None), ("masked", None)])
def test_nvme_over_fibre_channel_may_connect_even_without_its_unit(state, returns):
    assert units.nvme_fc(BootFacts(units={"nvmefc-boot-connections.service": state})).returns is returns


@table(
    ("sessions", "returns", "is_tried"),
    {
        "it has logged in since the boot": ([Had(SESSION, ())], False, True),
        "the boot logs in to it": ([Had(SESSION, (), awaited=True)], True, True),
        "the boot leaves it out": ([Had(SESSION, (), awaited=True)], False, False),
        "that is unknown": ([Had(SESSION, (), awaited=True)], None, False),
        "a repair does not log in": ([Had(SESSION, (), awaited=True, faults=MANUAL)], True, False),
        "one of two sessions is left out": ([Had(SESSION, ()), Had(SESSION, (), awaited=True)], False, False),
    },
)
def test_whether_a_node_has_tried_a_portal(sessions, returns, is_tried):
    assert tried_portals(sessions, lambda _: Fate(returns)) == ({SESSION.portal} if is_tried else set())


@pytest.mark.parametrize(
    ("array", "is_ruled_out"), [("IBM 2145", False), ("IBM", False), ("IBM 2107900", True), ("PURE FlashArray", True)]
)
def test_a_requirement_is_ruled_out_only_by_another_vendor_or_product(array, is_ruled_out):
    assert REQUIREMENTS["ibm-command-timeout"].is_for_another(array) == is_ruled_out
