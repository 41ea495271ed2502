"""What a node has found about etcd becomes a finding while it is current."""

from pathfleet.core.report import etcd
from pathfleet.core.report.etcd import Troubles
from pathfleet.core.wire.wire import STALE, stamp
from tests.core.examined import NOW, codes, column, healthy, info
from tests.core.tables import table

STAYS_DOWN = Troubles(stays_down=True)


def told(troubles, *, time=NOW, online=True, **more):
    node = column(online=online, values={etcd.KEY: stamp(etcd.content(troubles), time)})
    return {code for code in codes(healthy(columns={"a": node}, facts={}, **more)) if code.startswith("etcd-")}


@table(
    ("troubles", "code"),
    {
        "a member is down": (Troubles({"b": "down"}, 3), "etcd-member-down"),
        "a member is cut off": (Troubles({"b": "cut-off"}, 3), "etcd-member-down"),
        "its state is unknown": (Troubles({"b": "unknown"}, 3), "etcd-member-unknown"),
        "the file is nearly full": (Troubles(percent=90), "etcd-nearly-full"),
        "the disk is low": (Troubles(needed_mib=500), "etcd-disk-low"),
        "systemd would not restart it": (STAYS_DOWN, "etcd-not-restarted"),
    },
)
def test_each_trouble_of_etcd_has_only_its_own_finding(troubles, code):
    assert told(troubles) == {code}


@table(
    ("state", "is_shown"),
    {
        "it is recent": ({"time": info().time - STALE}, True),
        "it is old": ({"time": info().time - STALE - 1}, False),
        "the node is offline": ({"online": False}, False),
        "the cluster has no quorum": ({"quorate": False}, False),
    },
)
def test_only_a_current_trouble_of_etcd_is_shown(state, is_shown):
    assert bool(told(STAYS_DOWN, **state)) == is_shown
