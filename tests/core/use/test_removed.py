"""When a node may forget a LUN that is gone. Otherwise the LUN stays missing."""

from msgspec.structs import replace

from pathfleet.core.matrix.expectation import Expected
from pathfleet.core.report.notes import CLUSTER, Notes
from pathfleet.core.use.states import is_removed
from tests.core.matrix.reports import MAP
from tests.core.tables import table
from tests.core.use.sites import FIO, LOST, PEER, STOPPED, VG, VM, having, node, site

DETACHED = {"report": None, "had": replace(MAP, maps={"w": replace(MAP.maps["w"], detached=True)})}
LAST_OF_GUEST = node(users=having(last_guests=(VM,)), **DETACHED)


@table(
    ("evidence", "expected"),
    {
        "detached and unused": (site(node(**DETACHED)), True),
        "it has its map": (site(), False),
        "its map is back": (site(node(had=DETACHED["had"])), False),
        "the node never had it": (site(node(report=None)), False),
        "a failure or a boot took it": (site(node(**LOST)), False),
        "a guest has it open": (site(node(VM, **DETACHED)), False),
        "its loss ended a program": (site(node(users=having(ended=(FIO,)), **DETACHED)), False),
        "a leftover volume holds its dead disk": (site(node(VG, **DETACHED)), False),
        "a storage needs it": (site(node(**DETACHED), expected=Expected(None, ("prod",))), False),
        "a stopped guest needs it": (site(node(**DETACHED), stopped=STOPPED), False),
        "another node uses it": (site(node(**DETACHED), PEER), False),
        "its users are unknown": (site(node(users=None, **DETACHED)), False),
        "it may have the disk of its last guest": (site(LAST_OF_GUEST), False),
        "a plug-in detaches it after its guest": (site(LAST_OF_GUEST, notes=Notes(on_demand=(CLUSTER,))), True),
    },
)
def test_only_a_detached_lun_that_nothing_needs_is_forgotten(evidence, expected):
    assert is_removed("w", "n1", evidence) == expected
