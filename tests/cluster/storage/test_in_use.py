import pytest

from pathfleet.cluster.storage import in_use
from pathfleet.core.fabric.impact.answer import Impact, Loss
from pathfleet.core.report.users import User, Users
from pathfleet.core.storage.tasks import Holder
from pathfleet.errors import Refused, Unreachable
from tests.cluster.hosts import WWID, San
from tests.core.fabric.small_cluster import INFO, column, followed

LEAVING = Impact(("node:a", "node:b"), "yes", leaving=(Loss(("a", "b"), (WWID,)),))
GUEST = Holder("process", "kvm (pid 9)", "dm-3")


@pytest.mark.parametrize(
    ("holder", "machines", "warnings"),
    [
        (GUEST, ("kvm (pid 9) still runs on b",), ()),
        (Holder("process", "postgres (pid 7)", "dm-3"), (), ()),
        (Holder("volume", "kvm/data", "dm-3"), (), ()),
        (
            Holder("opened", "by an unknown process", "dm-3"),
            (),
            (f"LUN {WWID} is still open on b; cannot tell whether that is a guest",),
        ),
    ],
)
async def test_a_virtual_machine_is_found_before_any_report_has_it(holder, machines, warnings):
    san = San()
    san.hosts["b"].holders = (holder,)
    check = await in_use.node_users(LEAVING, san)
    assert (check.machines, check.warnings, check.unchecked) == (machines, warnings, ())


async def test_a_node_with_1500_luns_gets_one_request():
    san = San()
    san.hosts["b"].holders = (GUEST,)
    others = Loss(("b",), tuple(f"3600{number}" for number in range(1499)))
    check = await in_use.node_users(Impact(("node:b",), "yes", leaving=(others, Loss(("b",), (WWID,)))), san)
    assert check.machines == ("kvm (pid 9) still runs on b",)
    assert san.told == [("b", "AllOpeners")]


@pytest.mark.parametrize(
    ("error", "why"), [(Unreachable("no route"), "no route"), (TimeoutError(), "it takes more than 60 s")]
)
async def test_a_check_that_fails_on_one_node_is_unchecked_and_hides_no_other(error, why):
    san = San(fails={("a", "AllOpeners"): error})
    san.hosts["b"].holders = (GUEST,)
    check = await in_use.node_users(LEAVING, san)
    assert check.unchecked == (f"cannot check whether guests still use LUNs: node a: {why}",)
    assert check.machines == ("kvm (pid 9) still runs on b",)


async def test_a_node_without_storage_tasks_gets_only_a_warning():
    check = await in_use.node_users(LEAVING, San(fails={("a", "AllOpeners"): Refused("tasks are off")}))
    assert (check.unchecked, check.warnings) == ((), ("only the report of a shows its guests: tasks are off",))


@pytest.mark.parametrize(
    ("error", "line"),
    [
        pytest.param(None, "db on b: mount /srv", id="answers"),
        pytest.param(Unreachable("node b is off"), "cannot list all that uses them: node b is off", id="unreachable"),
        pytest.param(TimeoutError(), "cannot list all that uses them: node b: it takes more than 5 s", id="too slow"),
    ],
)
async def test_the_users_of_a_leaving_node_follow_the_known_ones(error, line):
    san = San(fails={("b", "AllOpeners"): error})
    san.hosts["b"].holders = (Holder("mount", "/srv", "dm-3"),)
    without_paths = column("a", {WWID: "----"})
    found = await in_use.with_use(LEAVING, followed(without_paths, column("b"), labels={WWID: "db"}), san)
    assert found.in_use == found.further_use == ("cannot list all that uses db on a: no paths are reported", line)


@pytest.mark.parametrize(
    ("holder", "used", "is_news"),
    [
        (GUEST, WWID, False),
        (GUEST, "other", True),
        (Holder("volume", "vg/data", "dm-3"), "other", False),
        (Holder("process", "dd (pid 7)", "dm-3"), WWID, True),
    ],
)
async def test_further_use_is_what_no_report_has(holder, used, is_news):
    san = San()
    san.hosts["b"].holders = (holder,)
    users = Users(INFO.start, (User("guest", "VM 1", frozenset([used])),))
    found = await in_use.with_use(LEAVING, followed(column("a"), column("b", users=users)), san)
    assert (len(found.in_use), bool(found.further_use)) == (1, is_news)
