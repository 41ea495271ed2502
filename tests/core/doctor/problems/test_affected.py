"""A mute covers only the LUNs and nodes that its problem has when it is set."""

from msgspec.structs import replace

from pathfleet.core.matrix.causes import luns_by_node
from pathfleet.core.report.report import MapReport
from tests.core.doctor.published import cause, of, published
from tests.core.tables import table

DEGRADED = MapReport("degraded", 2, 4)
CLUSTER = replace(
    published(
        of(("w", "x"), DEGRADED), of(("w",), DEGRADED, name="b"), of(("w",), MapReport("failed", 0, 4), name="c")
    ),
    causes=(cause("switch:A/1", "y", nodes=("d",)),),
)


@table(
    ("code", "subject", "places"),
    {
        "all": ("luns-degraded", None, {"a": {"w", "x"}, "b": {"w"}}),
        "a LUN": ("luns-degraded", "x", {"a": {"x"}}),
        "a node": ("luns-degraded", "b", {"b": {"w"}}),
        "a node with another problem": ("luns-degraded", "c", {}),
        "a cause": ("part-down", "switch:A/1", {"d": {"y"}}),
        "a cause must be named": ("part-down", None, {}),
        "a cause with another code": ("part-slow", "switch:A/1", {}),
    },
)
def test_the_places_of_a_new_mute(code, subject, places):
    assert luns_by_node(CLUSTER.affected(code, subject)) == places
