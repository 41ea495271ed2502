"""Parts in SANs of different shapes, and their ids when a SAN changes."""

import pytest
from msgspec.structs import replace

from pathfleet.core.fabric.answers import components, edits
from pathfleet.core.fabric.causes.successor import successor
from pathfleet.core.fabric.model.building import build
from pathfleet.core.fabric.model.naming import Names
from pathfleet.core.report import notes
from pathfleet.core.report.fabric import BareDisk, Initiator, PhysicalPort, Target
from pathfleet.errors import Malformed
from tests.core.fabric.reports import asked, fc, iscsi, node, told


def ids(nodes, kind, **options):
    return [part.id for part in build(nodes, **options).parts.values() if part.kind == kind]


def test_one_port_that_claims_link_does_not_outweigh_the_dead_links_of_a_switch():
    assert [*told([node(f"n{n}", fc("down" if n else "up"), down=[0, 1]) for n in range(4)])] == ["switch:A/1"]


@pytest.mark.parametrize(("transport", "link"), [("fc", "down"), ("sas", None), ("iscsi", "down")])
def test_a_controller_at_the_end_of_direct_cables_is_one_cause(transport, link):
    def pairs(n):
        return [
            (
                Initiator(f"p{c}", transport, link if c == 1 else "up", direct=transport != "iscsi"),
                Target(f"t{n}{c}", None, c),
            )
            for c in (1, 2)
        ]

    nodes = [node(f"n{n}", pairs(n), down=[0]) for n in range(3)]
    assert [*told(nodes)] == ["controller:t01/1"]
    assert asked(nodes, "array:t21").lost[0].nodes == ("n0", "n1", "n2")
    assert len(ids(nodes, "fabric")) == (6 if transport == "iscsi" else 1)


@pytest.mark.parametrize("name", ["a", "z"])
def test_a_node_without_luns_takes_no_port_out_of_its_controller(name):
    nodes = [node("n1", fc(), down=[1, 3]), node(name, fc(groups=(None, None)), {}, down=[1, 3])]
    assert asked(nodes, "controller:array/1").answer == "no"


@pytest.mark.parametrize(("link", "down", "is_named"), [("down", [0, 1, 2], True), ("up", [2], False)])
def test_a_failed_port_names_its_controller_if_a_failed_switch_hides_the_other_port(link, down, is_named):
    causes = told([node(f"n{n}", fc(link), down=down) for n in range(3)])
    (port,) = (each for each in causes.values() if each.kind == "array-port")
    assert ("It can also be controller 1" in port.remedy) == is_named


def test_a_port_of_an_unknown_controller_is_no_proof():
    nodes = [node("n1", fc(groups=(1, 2, None)), {"lun": "u-u---"})]
    assert asked(nodes, "controller:array/1").answer == "cannot-tell"
    assert "name all its ports" in asked(nodes, "array-a3").limits[0]


def test_traffic_between_edge_switches_may_cross_the_core():
    def pairs(domain, link="up"):
        return [(replace(near, switch=domain), far) for near, far in fc(link)]

    core = node("n1", pairs(2))
    assert asked([core, node("n2", pairs(3))], "switch:A/2").answer == "without-spare"
    assert asked([core, node("n2", pairs(3), down=[2, 3])], "switch:A/2").answer == "cannot-tell"
    dead = [node("n1", pairs(2, "down"), down=[0, 1]), node("n2", pairs(3), down=[0, 1]), node("n3", pairs(1))]
    assert [*told(dead)] == ["switch:A/2"]


def test_the_other_adapter_is_a_shared_part():
    pairs = [(replace(near, name=near.name + slot, adapter=slot), far) for slot in "12" for near, far in fc()]
    assert asked([node("n1", pairs)], "adapter:n1/1").single[0].through == ("adapter:n1/2",)


def test_vlans_on_one_cable_go_together():
    nodes = [node("n1", iscsi(physical=[(PhysicalPort("eth0", "up"),)] * 2))]
    assert {asked(nodes, name).answer for name in ("interface:n1/eth0", "10.1.0.9", "fabric:A")} == {"no"}
    dead = node("n1", iscsi(physical=[(PhysicalPort("eth0", "down"),)] * 2, link="down"), down=[0, 1])
    assert [*told([dead])] == ["interface:n1/eth0"]


@pytest.mark.parametrize(("link", "answer"), [("up", "without-spare"), ("down", "no")])
def test_a_bond_needs_one_interface_with_link(link, answer):
    nodes = [node("n1", iscsi(physical=[(PhysicalPort("eth0", "up"), PhysicalPort("eth1", link))] * 2))]
    assert asked(nodes, "interface:n1/eth0").answer == answer
    assert asked(nodes, "interface:n1/eth0", "interface:n1/eth1").answer == "no"
    assert successor("interface:n1/eth0", (), build(nodes)) is None


def test_two_services_at_one_address_may_share_the_port():
    nodes = [node("n1", [*iscsi(), (iscsi()[0][0], Target("10.1.0.1:4420", "nqn.x"))], {"a": "uu-", "b": "--u"})]
    assert [asked(nodes, name).answer for name in ("10.1.0.1:3260", "10.1.0.1")] == ["cannot-tell", "no"]


def test_iqns_at_one_portal_are_one_port_whose_id_stays():
    first = [node("n1", iscsi("iqn.m"))]
    stored, grown = build(first).notes, [*first, node("n2", iscsi("iqn.a"), {"other": "uu"})]
    for kind in ("array", "array-port", "controller"):
        assert ids(grown, kind, notes=stored) == ids(first, kind)
    found = asked(grown, "array:iqn.a", "array-port:iqn.a@10.1.0.1:3260", "10.2.0.1", notes=stored)
    assert [*found.components] == ["array:iqn.m", *ids(first, "array-port")]


def test_letters_stay_when_a_port_is_zoned_or_a_fabric_is_absent():
    stored = notes.decode(notes.encode(build([node("n1", fc())]).notes))
    grown = [node("n1", [*fc(), (fc()[2][0], Target("aaa", "array", 1, 1))])]
    assert build(grown).fabric_of["n1/b"] == "A"
    after = build(grown, stored)
    assert (after.fabric_of["n1/b"], build(grown, after.notes).notes) == ("B", after.notes)
    assert ids([node("n1", fc()[2:] + iscsi())], "fabric", notes=stored) == ["fabric:B", "fabric:C", "fabric:D"]


def test_the_letters_of_an_admin_outlast_a_wrong_cable():
    nodes = [node("n1", fc())]
    stored = edits.lettered(build(nodes), "wwn-b", "a")
    crossed = build([node("n1", [*fc(), (fc()[0][0], fc()[2][1])])], stored)
    assert [build(nodes, crossed.notes).fabric_of[port] for port in ("n1/a", "n1/b")] == ["B", "A"]


def test_joined_arrays_share_their_controllers():
    nodes = [node("n1", fc(array="svm1") + fc(array="svm2"), {"a": "uuuu----", "b": "----u-u-"})]
    apart = asked(nodes, "controller:svm1/1")
    assert apart.answer == "without-spare"
    joined = edits.joined(build(nodes), ["svm1", "array:svm2"])
    assert {asked(nodes, f"controller:{name}/1", notes=joined).answer for name in ("svm1", "svm2")} == {"no"}
    assert asked(nodes, "controller:svm1/1", notes=edits.split(build(nodes, joined), "svm2")) == apart


def test_notes_of_a_later_release_are_read_and_not_overwritten():
    later = notes.decode(b'{"version": 2, "letters": {"array-a1": "X"}, "more": 1}')
    san = build([node("n1", fc())], later)
    assert san.fabric_of["n1/a"] == "X"
    with pytest.raises(Malformed, match="later release"):
        notes.encode(san.notes)


def virtual(name, link="up"):
    return [(replace(near, name=name, parent="a"), far) for near, far in fc(link)[:2]]


@pytest.mark.parametrize("own", [2, 0], ids=["with-own-paths", "without"])
def test_a_physical_port_takes_its_virtual_ports_with_it(own):
    luns = {"guest": "uu--" + "-" * own, "host": "--uu" + "u" * own}
    nodes = [node("n1", [*virtual("v"), *fc()[2:], *fc()[:own]], luns)]
    assert [each.luns for each in asked(nodes, "host-port:n1/a").lost] == [("guest",)]
    assert build(nodes).parts["host-port:n1/v"].through == 0b11
    ports = components.fabric(build(nodes), (), Names({}.get, {}), ()).host_ports
    assert [(each.name, each.fabric, each.place) for each in ports] == [
        ("a", "fabric:A", ""),
        ("b", "fabric:B", ""),
        ("v", "fabric:A", "NPIV on a"),
    ]


@pytest.mark.parametrize("name", ["0", "v"])
@pytest.mark.parametrize("own", [2, 0])
def test_a_lost_link_is_the_fault_of_the_physical_port_and_a_lost_login_that_of_the_virtual_one(name, own):
    unplugged = node("n1", [*virtual(name, "down"), *fc("down")[2 - own :]], down=range(2 + own))
    assert [*told([unplugged, node("n2", fc())])] == ["host-port:n1/a"]
    refused = node("n1", [*virtual(name), *fc()[2 - own :]], down=range(2))
    assert [*told([refused, node("n2", fc())])] == [f"host-port:n1/{name}"]


def one_connection(session, link, paths):
    """Return a node with one connection, and a LUN for each letter of `paths`."""
    reported = node("n1", fc(link)[:1], {f"lun{n}": letter for n, letter in enumerate(paths)})
    return replace(reported, report=replace(reported.report, nexuses=((0, 0, session),)))


@pytest.mark.parametrize(
    ("session", "link", "paths", "is_down"),
    [
        pytest.param("up", "up", "d", False, id="only the path has failed"),
        pytest.param("gone", "up", "u", True, id="the session is gone"),
        pytest.param("?", "down", "u", True, id="no link"),
        pytest.param("?", None, "dd", True, id="no session state, and all paths have failed"),
        pytest.param("?", None, "du", False, id="no session state, and a path works"),
        pytest.param("?", None, "-", False, id="no session state, and no path"),
    ],
)
def test_when_a_connection_is_down(session, link, paths, is_down):
    reported = one_connection(session, link, paths)
    graph = build([reported])
    assert (graph.down, graph.linked) == (is_down, link == "up")
    assert not build([replace(reported, current=False)]).down


@pytest.mark.parametrize(
    ("session", "link", "paths", "is_idle"),
    [
        pytest.param("gone", "up", "g-", True, id="only the login is missing"),
        pytest.param("down", "up", "g-", False, id="a session has failed"),
        pytest.param("gone", "down", "g-", False, id="no link"),
        pytest.param("gone", "up", "gg", False, id="another LUN has lost its path"),
    ],
)
def test_a_missing_login_excuses_a_connection_without_another_fault(session, link, paths, is_idle):
    graph = build([one_connection(session, link, paths)])
    not_logged_in, other = graph.luns
    assert replace(graph, luns=(replace(not_logged_in, untried=1), other)).idle == is_idle


def test_a_connection_that_is_down_hangs_only_if_its_requests_wait():
    assert build([node("n1", fc(), down=(0, 1), stalled=(0,), silent=(1, 2))]).hanging == 0b101


@pytest.mark.parametrize(("scsi_host", "held_up"), [("host1", 0b11), (None, 0b01)], ids=["adapter", "software"])
def test_a_hanging_connection_holds_up_its_scsi_host(scsi_host, held_up):
    pairs = [(replace(port, host=scsi_host), target) for port, target in fc()]
    assert build([node("n1", pairs)]).held_up_by(0b01) == held_up


def test_only_connections_without_a_sign_of_a_switch_can_be_one_cable():
    direct = [(Initiator(name, "sas", direct=True), Target(f"to-{name}")) for name in "pq"]
    alone, shared = iscsi()
    assert build([node("n1", [*direct, alone, shared, fc()[0]]), node("n2", [shared])]).cabled == 0b111


def test_the_connections_of_nodes_and_controllers():
    graph = build([node("n1", fc())])
    assert (graph.of_node("n1"), graph.of_node("absent"), graph.of_controllers) == (0b1111, 0, (0b0101, 0b1010))


def test_only_the_storage_of_reporting_nodes_counts():
    online = replace(node("n2", fc(), bare=(BareDisk("sda", 1),), cut=1), stalled=frozenset(["lun"]))
    graph = build([replace(online, node="n1", current=False), online, node("n3", fc(), {})])
    assert [(disk.node, connection) for disk, connection in graph.disks] == [("n2", 1 << 5)]
    assert [group.node for group in graph.luns] == [gap.node for gap in graph.gaps] == [*graph.waiting] == ["n2"]
    assert [group.node for group in graph.last_luns] == ["n1"]
