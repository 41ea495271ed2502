"""Which part is named for connections that are down, hang or are marginal."""

from msgspec.structs import replace

from pathfleet.core.fabric.model.building import build
from pathfleet.core.report.fabric import Outage
from tests.core.fabric.failures import CONNECTION, PORT, SWITCH, TARGET, host, ids, san, with_ports
from tests.core.fabric.reports import NOW, causes, fc
from tests.core.tables import table


@table(
    "graph, expected",
    {
        "no link at one node": (san("XXuu", "uuuu"), {PORT: "down"}),
        "link but no session": (san("xxuu", "uuuu"), {PORT: "isolated"}),
        "three quarters without link": (san("XXuu", "XXuu", "XXuu", "xxuu"), {SWITCH: "down"}),
        "all with link": (san("xxuu", "xxuu"), {SWITCH: "isolated"}),
        "a switch with link takes no link": (san("XXuu", "xxuu", "xxuu"), {PORT: "down", SWITCH: "isolated"}),
        "an array takes no link": (san("XXxx", "xxxx"), {PORT: "down", "array:array": "down"}),
        "three single connections": (
            san("xuuu", "xuuu", "xuuu", "uuuu"),
            {f"connection:n{n}/a>array-a1": "down" for n in "123"},
        ),
        "four single connections or paths": (san("xuuu", "xuuu", "xuuu", "uduu"), {"scattered:A": "down"}),
    },
)
def test_links_decide_which_part_is_named(graph, expected):
    assert {cause.id: cause.state for cause in causes(graph)} == expected


@table("link, expected", {"link is up": ("up", "host-port:n1/virtual"), "link is down": ("down", PORT)})
def test_a_virtual_port_is_named_only_for_its_own_login(link, expected):
    pairs = with_ports(fc(link)[:2], name="virtual", parent="a") + fc()[2:]
    first = host("n1", "xxuu", pairs=pairs)
    report = replace(first.report, initiators=(*first.report.initiators, fc(link)[0][0]))
    assert ids(build([replace(first, report=report), host("n2")])) == [expected]


@table(
    "last, expected",
    {"nothing crosses": ("xx", ["switch"]), "another node crosses": ("uu", ["host-port", "host-port"])},
)
def test_a_failed_core_switch_explains_what_crosses_it(last, expected):
    to_switch_3 = [(port, replace(target, switch=3)) for port, target in fc()[:2]]
    core = host("n1", "xxuu", pairs=with_ports(to_switch_3, link="down") + fc()[2:])
    edge = with_ports(to_switch_3, switch=2) + fc()[2:]
    local = host("n4", pairs=with_ports(to_switch_3, switch=3) + fc()[2:])
    graph = build([core, host("n2", "xxuu", pairs=edge), host("n3", last + "uu", pairs=edge), local])
    assert [cause.kind for cause in causes(graph)] == expected


@table(
    "graph, expected",
    {
        "no answer, but no harm yet": (san("uuuu", "uuuu", silent=(0, 1)), []),
        "no answer, and a path fails": (san("duuu", "uuuu", silent=(0, 1)), [PORT]),
        "no answer, and I/O waits": (san("uuuu", "uuuu", silent=(0, 1), stalled=(0,)), [PORT]),
        "a port that answers is cleared": (
            san("uuuu", "uuuu", stalled=(0, 1)),
            [CONNECTION, "connection:n1/a>array-a2"],
        ),
        "one node does not outvote another": (san("uuuu", "uuuu", stalled=(0,)), [CONNECTION]),
        "two nodes outvote an idle one": (
            build([host("n1", stalled=(0,)), host("n2", stalled=(0,)), host("n3")]),
            [TARGET],
        ),
    },
)
def test_the_part_that_hangs(graph, expected):
    assert ids(graph) == [f"stalled:{part}" for part in expected]


@table(
    "graph, expected",
    {
        "all paths of a port": (san("mmuu", "uuuu"), [f"unsteady:{PORT}"]),
        "another LUN is steady there": (san("mmuu/uuuu", "uuuu"), []),
        "one connection": (san("muuu", "uuuu"), [f"unsteady:{CONNECTION}"]),
        "the port is down now": (san("XXuu/mmuu", "uuuu"), [PORT]),
        "the port is known to flap": (
            san("mmuu", "uuuu", outages=tuple(Outage((0, 1), NOW - ago, NOW - ago + 1) for ago in (30, 20, 10))),
            [f"unsteady:{PORT}"],
        ),
    },
)
def test_the_part_behind_marginal_paths(graph, expected):
    assert ids(graph) == expected
