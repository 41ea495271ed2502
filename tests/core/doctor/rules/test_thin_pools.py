"""Problems of thin pools on a LUN."""

from pathfleet.core.doctor.findings import Examined
from pathfleet.core.doctor.harmed import Harmed
from pathfleet.core.doctor.problems.assembly import problem_of
from pathfleet.core.doctor.rules import thin_pools as rules
from pathfleet.core.report.users import User, Users
from tests.core.matrix.columns import NOW
from tests.core.matrix.reports import agent
from tests.core.tables import table
from tests.core.use.objects import holding, pool_message, thin_pool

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
