"""Causes for nodes whose state is unknown."""

from msgspec.structs import replace

from pathfleet.core.fabric.causes.troubles import NodeTrouble, StoreTrouble, of_node, of_store
from pathfleet.core.maps.maps import Daemon
from tests.core.tables import table


@table(
    "fields, cause_id, title, silence",
    {
        "offline": ({"doubt_kind": "offline"}, "report:n1", "n1 does not report", "offline"),
        "for no known reason": ({}, "report:n1", "n1 does not report", "error"),
        "clock": ({"is_ahead": True}, "report:n1", "The clock of n1 differs", None),
        "multipathd": ({"daemon": Daemon.NOT_RUNNING}, "daemon:n1", "multipathd does not run on n1", None),
    },
)
def test_a_node_is_silent_only_if_it_does_not_report(fields, cause_id, title, silence):
    cause = of_node(NodeTrouble("n1", "why", ("db",), **fields), 5.5)
    assert (cause.id, cause.title, cause.silence, cause.since) == (cause_id, title, silence, 5)
    assert cause.effect == "The state of its LUNs is unknown (why)."
    assert cause.is_silent is bool(silence)
    assert replace(cause, maintenance=1).is_silent is False


def test_without_the_store_all_luns_are_unknown():
    cause = of_store(StoreTrouble(("n1", "n2"), ("db",)), 5.5)
    assert (cause.effect, cause.since) == ("The state of 1 LUN on 2 nodes is unknown.", 5)
