"""Problems of thin pools on a LUN."""

from msgspec.structs import replace

from pathfleet.core.doctor.diagnosis import unchecked
from pathfleet.core.doctor.findings import Examined
from pathfleet.core.doctor.harmed import Harmed
from pathfleet.core.doctor.problems.assembly import problem_of
from pathfleet.core.doctor.rules import thin_pools as rules
from pathfleet.core.doctor.rules.current.unknown_nodes import daemon_cannot_tell
from pathfleet.core.report.examination import SETTINGS, Examination, mark, trait
from pathfleet.core.report.fabric import FabricReport
from pathfleet.core.report.log import NodeLog
from pathfleet.core.report.node import Versions
from pathfleet.core.report.users import User, Users
from tests.core.matrix.columns import NOW
from tests.core.matrix.reports import MAP, agent, host
from tests.core.tables import table
from tests.core.use.objects import contents, holding, pool_message, thin_pool

SHUT_DOWN = agent(stopped=True, shut_down=True)
FULL = pool_message("thin-pool-full")


def problems(column):
    examined = Examined(NOW, {column.node: column})
    checked = (rules.thin_pool_full, rules.thin_pool_failed)
    return [f"{match.severity or rule.severity} {rule.code}" for rule in checked for match in rule.matches(examined)]


@table(
    ("event", "state", "expected"),
    {
        "full": (FULL, {}, ["error thin-pool-full"]),
        "failed": (pool_message("thin-pool-failed"), {}, ["error thin-pool-failed"]),
        "extended since": (pool_message("thin-pool-full", is_over=True), {}, []),
        "an earlier pool had its number": (pool_message("thin-pool-full", is_former=True), {}, []),
        "a pool on a local disk": (pool_message("thin-pool-full", "252:9"), {}, []),
        "full on a silent node": (FULL, {"online": False}, ["error thin-pool-full"]),
        "full before a shutdown": (FULL, {"online": False, "info": SHUT_DOWN}, []),
    },
)
def test_a_thin_pool_is_a_problem_while_the_message_of_the_kernel_holds(event, state, expected):
    assert problems(holding("a", thin_pool(), events=[event], **state)) == expected


@table(
    ("pool_users", "expected"),
    {
        "beside a guest on a plain volume": ((("guest", "VM 101"), ("mount", "/srv")), {"VM 101", "/srv"}),
        "without users": ((), set()),
        "the node does not name them": (None, {"VM 101", "VM 102", "/srv"}),
    },
)
def test_a_full_pool_harms_only_its_own_users(pool_users, expected):
    on_lun = ("guest", "VM 101"), ("guest", "VM 102"), ("mount", "/srv"), ("volume-group", "san")
    users = Users(1, tuple(User(kind, name, frozenset("w")) for kind, name in on_lun))
    examined = Examined(NOW, {"a": holding("a", thin_pool(pool_users=pool_users), events=[FULL], users=users)})
    (match,) = rules.thin_pool_full.matches(examined)
    problem = problem_of(rules.thin_pool_full, match, examined)
    assert {user.name for user in Harmed(problem, examined).pool_users} == expected
    assert ("VM 102" in problem.detail) == ("VM 102" in expected)


@table(
    ("objects", "drops_info", "warns"),
    {
        "a pool": ([thin_pool()], True, True),
        "no pool": ([], True, False),
        "a full journal": ([thin_pool()], False, False),
    },
)
def test_a_journal_without_info_messages_leaves_pools_unexamined(objects, drops_info, warns):
    column = host(report=MAP, contents=contents(*objects), log=NodeLog(1, drops_info=drops_info))
    examined = Examined(NOW, {column.node: column})
    assert bool([*rules.thin_pool_unwatched.matches(examined)]) == warns
    assert any(gap.what == "thin pools" for gap in unchecked(examined)) == warns


def with_tools(version, daemon="running"):
    return replace(agent(daemon), versions=Versions("0.9", version))


@table(
    ("version", "retries", "warns"),
    {
        "it queues indefinitely": ("0.10.0", "queue", True),
        "a limit does not help": ("0.15.1", "4", True),
        "it fails at once": ("0.11.1", "fail", False),
        "no retries": ("0.11.1", "0", False),
        "this release reads only tables": ("0.9.9", "queue", False),
        "an unknown release": (None, "queue", False),
    },
)
def test_a_pool_on_a_map_that_queues_is_a_warning(version, retries, warns):
    settings = trait({f"no_path_retry={retries};polling_interval=5": ["w"], "no_path_retry=12": ["other"]})
    column = holding(
        "a", thin_pool(), info=with_tools(version), examination=Examination(1, traits={SETTINGS: settings})
    )
    matches = rules.thin_pool_on_queueing_map.matches(Examined(NOW, {"a": column}))
    assert [match.subject for match in matches] == ["w"] * warns


@table(
    ("version", "wwid", "name", "command"),
    {
        "the pool has no path": ("0.11.1", "w", "data", "dmsetup message data 0 reinstate_path /dev/sdb"),
        "the agent began later": (None, "w", "data", "dmsetup message data 0 reinstate_path /dev/sdb"),
        "a name that is unsafe": ("0.11.1", "w", "a;b", "dmsetup message MAP 0 reinstate_path /dev/sdb"),
        "another LUN has no path": ("0.11.1", "other", "data", None),
        "this release reads only tables": ("0.9.9", "w", "data", None),
    },
)
def test_the_first_step_frees_a_multipathd_that_waits_for_a_pool(version, wwid, name, command):
    fabric = FabricReport(NOW, pathless=mark(wwid), pathless_disks=((mark(wwid), name, ("sdb", "sdc")),))
    column = holding("a", thin_pool(), info=with_tools(version, "not-responding"), fabric=fabric)
    examined = Examined(NOW, {"a": column})
    (match,) = daemon_cannot_tell.matches(examined)
    problem = problem_of(daemon_cannot_tell, match, examined)
    assert ("SIGKILL" in problem.action) == (command is None)
    assert ("thin pool san/pool" in problem.detail) == bool(command)
    assert ("0 fail_if_no_path`" in problem.remedy) == bool(command)
    assert not command or problem.action.split("`")[1] == problem.remedy.split("`")[1] == command
