"""The files of Proxmox VE's HA manager."""

import json

import pytest

from pathfleet.core.fabric.ha.manager import Manager

STATUS = {
    "timestamp": 1000,
    "node_status": {"a": "online", "b": "online", "c": "online", "d": "unknown"},
    "service_status": {
        "vm:100": {"node": "a", "state": "started"},
        "vm:101": {"node": "a", "state": "stopped"},
        "vm:102": {"node": "a", "state": "error"},
        "ct:103": {"node": "b", "state": "relocate", "target": "a"},
    },
}
RULE = "node-affinity: one\n\tnodes a:2,b\n\tresources vm:100,vm:101\n"
APART = "\nresource-affinity: two\n\taffinity negative\n\tresources vm:101,vm:102\n"
GROUP = "group: old\n\tnodes a,c\n\trestricted 1\n"


def manager(rules="", groups="", queue="", **status):
    files = {"rules.cfg": rules, "groups.cfg": groups, "resources.cfg": "vm: 100\n\tgroup old\n"}
    files |= {"crm_commands": queue, "manager_status": json.dumps(STATUS | status)}
    return Manager({f"ha/{name}": text.encode() for name, text in files.items()})


@pytest.mark.parametrize(
    ("rules", "groups", "nodes"),
    [
        ("", "", "bc"),
        (RULE, "", "b"),
        (RULE.replace(",b", ",d"), "", "bc"),
        (RULE.replace(",b", ",d") + "\tstrict 1\n", "", ""),
        (RULE + "\tdisable\n", "", "bc"),
        (RULE + "\tdisable 0\n", "", "bc"),
        (RULE + "\taffinity negative\n", "", "bc"),
        (RULE.replace("a:2", "a:x"), "", "bc"),
        (RULE + APART, "", "bc"),
        (RULE + APART + "\tdisable\n", "", "b"),
        ("", GROUP, "c"),
        (RULE, GROUP, "bc"),
    ],
)
def test_only_a_certain_rule_narrows_the_choice(rules, groups, nodes):
    assert manager(rules, groups).choices("vm:100") == set(nodes)


def test_stopped_and_failed_guests_stay():
    assert manager().guests_on("a") == ["ct:103", "vm:100"]


def test_the_last_queued_request_counts_but_is_no_confirmation():
    found = manager(queue="enable-node-maintenance a\nenable-node-maintenance b\ndisable-node-maintenance a\n")
    assert [found.is_requested(node) for node in "abc"] == [False, True, False]
    assert [found.is_confirmed(node, on=False) for node in "abc"] == [False, False, True]


@pytest.mark.parametrize("status", [{"timestamp": 900}, {"disarm": {"mode": "ignore"}}, {"service_status": []}])
def test_ha_that_does_not_work_is_trouble(status):
    assert manager().trouble(1010) is None
    assert manager(**status).trouble(1010)


@pytest.mark.parametrize(("nodes", "guests"), [("a,d", ["vm:100"]), ("d", [])])
def test_a_guest_of_a_fenced_node_takes_the_first_allowed_node_that_returns(nodes, guests):
    waiting = {"vm:100": {"node": "d", "state": "recovery"}}
    assert manager(groups=GROUP.replace("a,c", nodes), service_status=waiting).returning("a") == guests


def test_a_missing_status_confirms_nothing():
    assert not Manager({}).is_confirmed("a", on=False)


@pytest.mark.parametrize(
    ("rules", "groups", "numbers"),
    [
        ("", "", [102]),
        (RULE, "", [100, 101, 102]),
        (RULE.replace("a:2", "a"), "", [102]),
        (RULE.replace("a:2,", "") + "\taffinity negative\n", "", [100, 101, 102]),
        (APART.replace("negative", "positive"), "", [101, 102]),
        ("", GROUP, [100, 102]),
        ("", GROUP.replace("restricted", "nofailback"), [102]),
        ("", GROUP.replace("a,c", "a:2,b") + "\tnofailback 1\n", [102]),
        ("", GROUP.replace("a,c", "a") + "\tnofailback 1\n", [100, 102]),
    ],
)
def test_guests_return_to_the_node_that_they_left_or_prefer(rules, groups, numbers):
    away = {"node": "b", "state": "started"}
    guests = {"vm:100": away, "vm:101": away, "vm:102": away | {"maintenance_node": "a"}}
    assert manager(rules, groups, service_status=guests).returning("a") == [f"vm:{number}" for number in numbers]
