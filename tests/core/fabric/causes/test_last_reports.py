"""The last reports of silent nodes decide between the parts that explain a failure."""

from msgspec.structs import replace

from pathfleet.core.fabric.model.building import build
from pathfleet.core.report.fabric import Outage
from tests.core.fabric.failures import CONTROLLER, PORT, SWITCH, TARGET, host, ids, sessions
from tests.core.fabric.reports import NOW
from tests.core.tables import table


def failed(name, pattern, since):
    """Return a node with an outage. Only n1 has reported after NOW."""
    over = tuple(place for place, letter in enumerate(pattern) if letter != "u")
    return host(name, pattern, current=name == "n1", outages=(Outage(over, since),) if over else ())


@table(
    "own, seconds, silent, expected",
    {
        "a switch": ("XXuu", -100, ["XXuu"], [SWITCH]),
        "an array": ("xxxx", -100, ["xxxx"], ["array:array"]),
        "a switch and a target port": ("XXxu", -100, ["XXxu"], ["array-port:array-b1", SWITCH]),
        "a controller": ("xuxu", -100, ["xuxu"], [CONTROLLER]),
        "a target port": ("xuuu", -100, ["XXuu"], [TARGET]),
        "the other node was faster": ("XXuu", 5, ["XXuu"], [SWITCH]),
        "a third node died first": ("XXuu", 5, ["XXuu", "uuuu"], [SWITCH]),
        "a third node used the switch": ("XXuu", -100, ["XXuu", "uuuu"], [PORT]),
        "the report is older": ("XXuu", 100, ["XXuu"], [PORT]),
        "the other node had another fault": ("xxuu", -100, ["xuuu"], [PORT]),
        "repaired": ("uuuu", 0, ["XXuu"], []),
    },
)
def test_the_cause_beside_silent_nodes(own, seconds, silent, expected):
    others = [failed(f"n{number}", pattern, NOW - 100) for number, pattern in enumerate(silent, 2)]
    assert ids(build([failed("n1", own, NOW + seconds), *others])) == expected


def test_the_logout_at_a_shutdown_widens_nothing():
    assert ids(sessions(build([failed("n1", "xxuu", NOW - 100), failed("n2", "xxxx", NOW)]), "gone")) == [PORT]


@table(
    "since, expected",
    {
        "it used the switch afterward": (NOW - 100, [PORT, "host-port:n2/a"]),
        "it may not have noticed yet": (NOW - 30, [SWITCH]),
        "the second port failed later": (NOW + 100, [SWITCH]),
        "the second failure has no time": (None, [SWITCH]),
    },
)
def test_two_failed_ports_when_the_only_healthy_node_is_silent(since, expected):
    second = replace(failed("n2", "XXuu", since), current=True) if since else host("n2", "XXuu")
    assert ids(build([failed("n1", "XXuu", NOW - 100), second, failed("n3", "uuuu", 0)])) == expected
