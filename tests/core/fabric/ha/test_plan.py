"""Whether HA may empty n1, and bring its guests back. VM 100 runs there, on the LUN that all nodes have."""

import json

from pathfleet.core.fabric.ha.manager import Manager, command
from pathfleet.core.fabric.ha.plan import Plan
from tests.core.fabric.reports import NOW
from tests.core.fabric.small_cluster import column, followed, running
from tests.core.tables import table

HERE = {"node": "n1", "state": "started"}
AWAY = {"node": "n2", "state": "started", "maintenance_node": "n1"}
ONLY_ON = "node-affinity: one\n\tnodes {}\n\tresources vm:100\n\tstrict 1\n"
IN_MODE = {"states": {"n1": "maintenance"}, "node_request": {"n1": {"maintenance": 1}}}
WITHOUT_PATH, SILENT = {"luns": {"lun": "dddd"}}, {"online": False}


def manager(guests=None, states=None, rules="", queue="", **fields):
    status = {
        "timestamp": NOW,
        "node_status": dict.fromkeys(("n1", "n2", "n3"), "online") | (states or {}),
        "service_status": {"vm:100": HERE} if guests is None else guests,
    }
    files = {"manager_status": json.dumps(status | fields), "resources.cfg": "vm: 100\n"}
    files |= {"rules.cfg": rules, "crm_commands": queue}
    return Manager({f"ha/{name}": text.encode() for name, text in files.items()})


def plan(ha, *, guests=("VM 100",), on="n1", work_on=(), **nodes):
    """Return the plan for n1. `nodes` has the options of their columns."""
    columns = []
    for name in ("n1", "n2", "n3"):
        users = running(*guests) if name == on else running()
        columns.append(column(name, users=users, **nodes.get(name, {})))
    return Plan("n1", ha, followed(*columns, work_on=work_on), NOW)


def answers(obstacles):
    return [obstacle.answer for obstacle in obstacles]


@table(
    ("ha", "san", "refusals"),
    {
        "all is healthy": ({}, {}, []),
        "a node has half its paths": ({}, {"n3": {"luns": {"lun": "dduu"}}}, []),
        "a node has no path": ({}, {"n3": WITHOUT_PATH}, ["no"]),
        "a node lacks the LUN": ({}, {"n3": {"luns": {"other": "uuuu"}}}, ["no"]),
        "a node has a window": ({}, {"work_on": ["node:n3"]}, ["no"]),
        "a node does not report": ({}, {"n3": SILENT}, ["cannot-tell"]),
        "no path is worse than no report": ({}, {"n2": SILENT, "n3": WITHOUT_PATH}, ["no"]),
        "a rule excludes the node without a path": ({"rules": ONLY_ON.format("n1,n2")}, {"n3": WITHOUT_PATH}, []),
        "a low priority does not": ({"rules": ONLY_ON.format("n1,n2:9,n3:1")}, {"n3": WITHOUT_PATH}, ["no"]),
        "HA has that node as offline": ({"states": {"n3": "unknown"}}, {"n3": SILENT}, []),
        "a rule allows no other node": ({"rules": ONLY_ON.format("n1")}, {}, ["no"]),
        "the guest is stopped": ({"guests": {"vm:100": HERE | {"state": "stopped"}}}, {"n3": WITHOUT_PATH}, []),
        "it is leaving already": ({"guests": {"vm:100": HERE | {"target": "n2"}}}, {"n3": WITHOUT_PATH}, []),
        "it is on its way here": ({"guests": {"vm:100": HERE | {"node": "n2", "target": "n1"}}}, {}, ["no"]),
        "the LUNs of a guest are unknown": ({"guests": {"vm:999": HERE}}, {}, ["cannot-tell"]),
        "another node is in the mode": ({"states": {"n2": "maintenance"}}, {}, ["no"]),
        "another node has requested it": ({"queue": "enable-node-maintenance n2\n"}, {}, ["no"]),
        "the node is not online": ({"states": {"n1": "fence"}}, {}, ["no"]),
        "the command is repeated": (IN_MODE, {}, []),
        "HA is disarmed": ({"disarm": {"mode": "freeze"}}, {}, ["cannot-tell"]),
        "the status is a minute old": ({"timestamp": NOW - 60}, {}, []),
        "it is older": ({"timestamp": NOW - 61}, {"n3": WITHOUT_PATH}, ["cannot-tell"]),
    },
)
def test_the_mode_needs_paths_on_each_node_that_ha_may_choose(ha, san, refusals):
    assert answers(plan(manager(**ha), **san).obstacles()) == refusals


@table(
    ("ha", "n1", "refusals"),
    {
        "its paths are back": (manager({"vm:100": AWAY}, **IN_MODE), {}, []),
        "it has no path": (manager({"vm:100": AWAY}, **IN_MODE), WITHOUT_PATH, ["no"]),
        "it does not report": (manager({"vm:100": AWAY}, **IN_MODE), SILENT, ["cannot-tell"]),
        "no guest returns": (manager({"vm:100": HERE | {"node": "n2"}}, **IN_MODE), WITHOUT_PATH, []),
        "the mode is off already": (manager({"vm:100": AWAY}), WITHOUT_PATH, []),
        "HA's status is missing": (Manager({}), {}, ["cannot-tell"]),
    },
)
def test_the_mode_stays_on_until_the_returning_guests_have_paths(ha, n1, refusals):
    assert answers(plan(ha, on="n2", n1=n1).obstacles_to_return()) == refusals


@table(
    ("ha", "reported_on", "answer"),
    {
        "HA has not taken the request": (manager(queue="enable-node-maintenance n1\n"), "n1", "cannot-tell"),
        "the guest has not left": (manager(**IN_MODE), "n1", "no"),
        "it has left, but the node still reports it": (manager({"vm:100": AWAY}, **IN_MODE), "n1", "no"),
        "it is gone": (manager({"vm:100": AWAY}, **IN_MODE), "n2", None),
        "the master has stopped": (manager({"vm:100": AWAY}, timestamp=NOW - 61, **IN_MODE), "n2", "cannot-tell"),
    },
)
def test_the_node_is_empty_only_if_ha_and_its_own_report_agree(ha, reported_on, answer):
    awaited = plan(ha, on=reported_on).awaited()
    assert (awaited and awaited.answer) == answer


def test_a_guest_is_leaving_or_gone_or_stays_because_ha_does_not_manage_it():
    planned = plan(manager({"vm:100": HERE, "vm:101": AWAY}), guests=("VM 100 (web)", "VM 101", "VM 102"))
    assert (planned.leaving, planned.gone, planned.staying) == ({"vm:100": "VM 100 (web)"}, ["VM 101"], ["VM 102"])


@table(
    ("ha", "named"),
    {
        "only virtual machines": (manager(), None),
        "a container restarts": (manager({"ct:200": HERE}), "CT 200"),
        "an offline node can get guests later": (manager(states={"n3": "unknown"}), "n3"),
    },
)
def test_warnings_name_what_the_checks_do_not_cover(ha, named):
    warnings = plan(ha, guests=("VM 100", "CT 200")).warnings()
    assert [named in warning for warning in warnings] == ([True] if named else [])


def test_ha_has_given_up_only_on_a_guest_in_the_state_error():
    ha = manager({"vm:100": HERE | {"state": "error"}, "ct:101": HERE})
    assert [name for name in ("VM 100 (web)", "CT 101", "VM 102") if ha.has_failed(name)] == ["VM 100 (web)"]


def test_the_command_is_that_of_proxmox():
    assert command("disable", "n1") == "ha-manager crm-command node-maintenance disable n1"
