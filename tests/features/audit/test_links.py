"""The speeds and routes that the script prints, compared between hosts."""

import pytest

from pathfleet.features.audit.audit import Audited
from pathfleet.features.audit.bundle.anonymize import Anonymizer
from tests.features.audit.hosts import captured
from tests.system.facts.iscsi_host import APART, Host

CODES = "link-slow", "portal-routed"


def advice(outputs):
    """Return the evidence by code and node. An anonymized bundle must have the same codes."""
    captures = captured(**outputs)
    audit = Audited(captures).document()
    hidden = Audited([*map(Anonymizer().capture, captures)]).document()
    assert sorted(problem.code for problem in hidden.advice) == sorted(problem.code for problem in audit.advice)
    return {(problem.code, *problem.nodes): problem.seen for problem in audit.advice if problem.code in CODES}


def speeds(eth1, eth2, **others):
    files = {}
    for name, mbit in {"eth1": eth1, "eth2": eth2, **others}.items():
        files |= {f"sys/class/net/{name}/speed": mbit, f"sys/class/net/{name}/device/x": 0}
    return files


FAST = speeds(10000, 10000)
BOND = {"sys/class/net/eth2/lower_eth5": "", "sys/class/net/eth2/lower_eth6": ""}
BOND |= speeds(10000, 10000, eth5=10000, eth6=1000)


@pytest.mark.parametrize(
    ("hosts", "seen"),
    [
        ((FAST, speeds(10000, 100)), "eth2 runs at 100 Mb/s where its peers have 10 Gb/s"),
        ((speeds(1000, 25000),), "eth1 runs at 1 Gb/s where its peers have 25 Gb/s"),
        ((FAST, BOND), "eth6 runs at 1 Gb/s where its peers have 10 Gb/s"),
        ((FAST, BOND | {"sys/class/net/eth6/bonding_slave/state": "backup"}), None),
        ((FAST, BOND | {"sys/class/net/eth6/carrier": 0}), None),
        ((speeds(1000, 1000), speeds(1000, 1000)), None),
        ((FAST, speeds(10000, 10000, eth3=100)), None),
        ((FAST, speeds(25000, 25000)), None),
        ((FAST, FAST, speeds(100000, 100000)), None),
        ((FAST, speeds(-1, -1)), None),
        ((FAST, {}), None),
    ],
    ids=[
        *("one NIC", "one host", "member of a bond", "backup of a bond", "member without link", "slow everywhere"),
        *("no storage traffic", "next generation", "one new host", "virtual NIC", "earlier script"),
    ],
)
def test_a_nic_is_compared_with_those_that_reach_its_array(hosts, seen, tmp_path):
    addresses = APART | {"eth3": "10.0.3.7/24"}
    outputs = {
        name: Host(tmp_path / name, files, addresses).output() for name, files in zip("abc", hosts, strict=False)
    }
    assert advice(outputs) == ({("link-slow", max(outputs)): seen} if seen else {})


def test_a_slow_nic_may_serve_another_array(tmp_path):
    nas = {"sys/class/iscsi_session/session2/targetname": "iqn.nas"}
    assert advice({name: Host(tmp_path / name, speeds(25000, 1000) | nas).output() for name in "ab"}) == {}


def with_gateway(root, *numbers, via="via 10.9.0.1 "):
    """Return the output of a host whose sessions with these numbers have their address in another network."""
    addresses = APART | {f"eth{number}": f"10.9.{number}.9/24" for number in numbers}
    portals = {f"sys/class/iscsi_connection/connection{n}:0/persistent_address": f"10.0.{n}.{n}" for n in numbers}
    routes = "".join(f"route 10.0.{n}.{n} 10.9.{n}.9 - 10.0.{n}.{n} {via}dev eth{n} uid 0\n" for n in numbers)
    return Host(root, portals, addresses).output().replace("#pathfleet created", f"{routes}#pathfleet created")


def test_a_routed_portal_is_advice_if_a_peer_reaches_it_directly(tmp_path):
    outputs = {"a": with_gateway(tmp_path / "a"), "b": with_gateway(tmp_path / "b", 2)}
    assert advice(outputs) == {("portal-routed", "b"): "10.0.2.2 is behind a gateway at eth2 and direct for a"}


@pytest.mark.parametrize(
    ("of_a", "of_b", "via"),
    [((1, 2), (1, 2), "via 10.9.0.1 "), ((1,), (2,), "via 10.9.0.1 "), ((), (2,), "")],
    ids=["all paths are routed", "two sites", "a route without a gateway"],
)
def test_routes_by_design_are_no_advice(of_a, of_b, via, tmp_path):
    outputs = {"a": with_gateway(tmp_path / "a", *of_a, via=via), "b": with_gateway(tmp_path / "b", *of_b, via=via)}
    assert advice(outputs) == {}


def test_a_peer_whose_route_is_unknown_does_not_count_as_direct(tmp_path):
    unknown = with_gateway(tmp_path / "a", 2).replace("route 10.0.2.2 10.9.2.9 - 10.0.2.2 via", "")
    assert advice({"a": unknown, "b": with_gateway(tmp_path / "b", 2)}) == {}
