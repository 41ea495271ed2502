"""Failures on one array are one incident, so a node must tell which of its LUNs share an array."""

from pathfleet.core.doctor.io_errors.reasons import arrays_by_lun
from pathfleet.core.maps import maps
from pathfleet.core.maps.health import Facts, judge_all
from pathfleet.core.maps.ports import Port
from pathfleet.core.report.node_reading import NodeReading
from tests.core.tables import table
from tests.replies import group, map_, path, reply


def arrays(targets):
    """Return the groups of LUNs on one array. `targets` has the target ports of each LUN."""
    ports = {f"{wwid}-{target}": Port(target=target) for wwid, own in targets.items() for target in own}
    listed = (map_(wwid, group(*(path(f"{wwid}-{target}") for target in own))) for wwid, own in targets.items())
    facts = Facts(ports=ports)
    keys = arrays_by_lun(NodeReading(maps.Daemon.RUNNING, None, judge_all(maps.decode(reply(*listed)), facts), facts))
    return {"".join(wwid for wwid in sorted(keys) if keys[wwid] == key) for key in keys.values()}


@table(
    ("targets", "groups"),
    {
        "the same ports": ({"a": ["p1", "p2"], "b": ["p2", "p1"]}, {"ab"}),
        "other ports": ({"a": ["p1", "p2"], "b": ["p3", "p4"]}, {"a", "b"}),
        "a third LUN joins the ports": ({"a": ["p1"], "b": ["p2"], "c": ["p1", "p2"]}, {"abc"}),
        "two targets at one portal": ({"a": ["iqn.a@10.0.0.1:3260"], "b": ["iqn.b@10.0.0.1:3260"]}, {"ab"}),
        "a LUN has no path": ({"a": ["p1"], "b": []}, {"a"}),
    },
)
def test_luns_that_share_a_target_port_are_on_one_array(targets, groups):
    assert arrays(targets) == groups
