"""Where LUNs fail although their connections work."""

from tests.core.fabric.failures import CONNECTION, CONTROLLER, TARGET, ids, san
from tests.core.fabric.reports import causes
from tests.core.tables import table


@table(
    "patterns, expected",
    {
        "unmapped everywhere": (("dddd", "dddd"), ["lun:db"]),
        "unmapped from a node": (("dddd", "uuuu"), ["lun:db@node:n1"]),
        "one LUN points to its path": (("duuu/uuuu",), [f"path:db@{CONNECTION}"]),
        "two LUNs point to the target port": (("duuu/duuu",), [f"lun:db@{TARGET}"]),
        "an ALUA state points to the controller": (("au-u/uuuu",), [f"lun:db@{CONTROLLER}"]),
        "standby waits for a failover": (("xbxb",), [CONTROLLER]),
        "standby beside an active path": (("xbub",), [TARGET, "lun:db@controller:array/2"]),
        "standby without a lost controller": (("bbbb",), ["lun:db"]),
        "only the standby controller lost a connection": (("x-b-/uuuu",), [TARGET, "lun:db@array-port:array-b1"]),
        "the active controller is returning": (("rbrb",), []),
    },
)
def test_the_place_of_the_failure(patterns, expected):
    assert ids(san(*patterns)) == expected


@table(
    "pattern, states",
    {
        "each failed path has one": ("autu", ("transitioning", "unavailable")),
        "one failed path has none": ("audu", ()),
        "only another LUN has one": ("dudu/aaaa", ()),
    },
)
def test_the_alua_state_is_named_only_if_it_explains_all(pattern, states):
    (cause,) = (cause for cause in causes(san(pattern)) if "db" in cause.luns)
    assert cause.access == states
