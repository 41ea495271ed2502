"""How a node judges itself, and when its impact needs a message."""

import pytest

from pathfleet.cluster.alerts.node_view import OwnImpact, OwnView
from pathfleet.core.alerts.decision import follow
from pathfleet.core.alerts.impact import Impact
from pathfleet.core.alerts.record import Record, RouteState
from pathfleet.core.alerts.routes import Route
from pathfleet.core.alerts.situation import Now
from pathfleet.core.doctor import mutes
from tests.cluster.alert_node import ERP, NOW, SPARE, WEB, muting, san, values
from tests.core.alerts.made_up import made_up, replace

ROUTES = dict.fromkeys(("mail", "hook"), Route("json://x"))
USERS = frozenset({"vm-one"})
UNUSED = made_up("own-paths:a", "luns-failed", "error", "No path", "", "", nodes=("a",), luns=(ERP,))
LOST = replace(UNUSED, impact=Impact(frozenset(), USERS, USERS))


def sighting(condition=LOST, lasted=0, **more):
    """Return an impact that began at second 1000."""
    return OwnImpact(condition, 1000, 1000 + lasted, 1000, 1000, **more)


def announced(waiting=(), failing=()):
    known = follow(Record(), Now(NOW, (LOST,), ROUTES))
    (message,) = known.messages
    states = dict.fromkeys(failing, RouteState(failing=NOW))
    return replace(known, messages=(replace(message, to=waiting),) if waiting else (), routes=states)


def at(own, second, *lost, has_store=True, files=None, failures=0, **more):
    """Let the node judge itself, and return its impact on paths."""
    own.judge(values(NOW + second, lost, failures), files or {}, NOW + second)
    own.follow(NOW + second, 1000 + second, has_store=has_store, **more)
    return own.impacts.get("own-paths:a")


@pytest.fixture
def own():
    return OwnView("a", NOW)


@pytest.mark.parametrize(
    ("lasted", "age", "is_due"), [(10, 20, True), (9, 20, False), (19, 19, False)], ids=["due", "brief", "too new"]
)
def test_a_loss_of_10_seconds_is_due_after_20(lasted, age, is_due):
    assert sighting(lasted=lasted).is_due(1000 + age) is is_due


@pytest.mark.parametrize(
    ("kind", "age", "waits"),
    [("io-failed", 19, True), ("io-failed", 20, False), ("luns-failed", 19, False)],
    ids=["new failed I/O", "older failed I/O", "lost paths"],
)
def test_only_failed_io_waits_for_further_luns(kind, age, waits):
    assert sighting(replace(LOST, kind=kind)).is_gathering(1000 + age) is waits


@pytest.mark.parametrize(
    ("impact", "age", "is_overdue"),
    [
        pytest.param(sighting(), 45, True, id="overdue"),
        pytest.param(sighting(), 44, False, id="too new"),
        pytest.param(sighting(UNUSED), 45, False, id="no users"),
        pytest.param(sighting(is_present=False), 45, False, id="repaired"),
        pytest.param(sighting(lasted=20, is_present=False, may_lack_standby=True), 45, True, id="no standby"),
        pytest.param(sighting(lasted=19, is_present=False, may_lack_standby=True), 45, False, id="brief, no standby"),
        pytest.param(sighting(is_handed_over=True), 45, False, id="handed over"),
    ],
)
def test_the_cluster_has_45_seconds_to_announce_affected_users(impact, age, is_overdue):
    assert impact.is_overdue(1000 + age) is is_overdue


@pytest.mark.parametrize(
    ("known", "routes"),
    [
        pytest.param({}, {"mail", "hook"}, id="not announced"),
        pytest.param({"cluster_record": announced()}, set(), id="delivered"),
        pytest.param({"cluster_record": announced(["hook"])}, {"hook"}, id="one waits"),
        pytest.param({"cluster_record": announced(["hook"], ["hook"])}, set(), id="one fails"),
        pytest.param({"cluster_record": announced([*ROUTES], ROUTES)}, {"mail", "hook"}, id="all fail"),
        pytest.param({"is_decided": True}, set(), id="long known to the cluster"),
        pytest.param(
            {"is_decided": True, "cluster_record": announced(["hook"])}, {"hook"}, id="long known, but one waits"
        ),
    ],
)
def test_which_routes_need_a_message_of_the_node(known, routes):
    assert sighting(**known).uninformed(ROUTES) == routes


@pytest.mark.parametrize(
    ("known", "deadline"),
    [
        pytest.param({}, 1045, id="not announced"),
        pytest.param({"cluster_record": announced(), "is_handed_over": True}, 1075, id="announced"),
        pytest.param({"is_decided": True}, 1075, id="long known to the cluster"),
    ],
)
def test_further_users_share_a_deadline_that_is_still_running(known, deadline):
    impact = sighting(**known)
    impact.grow(1030)
    assert (impact.is_overdue(deadline - 1), impact.is_overdue(deadline)) == (False, True)


def test_lost_paths_and_failed_io_are_two_impacts_that_keep_their_starts(own):
    at(own, 0, ERP)
    at(own, 5, ERP, WEB, failures=1)
    starts = {name: impact.condition.since for name, impact in own.impacts.items()}
    assert starts == {"own-paths:a": NOW, "own-io:a": NOW + 5}


@pytest.mark.parametrize(
    ("broken", "impacts"),
    [(["switch-a"], []), (["switch-a", "switch-b"], ["own-paths:node1"])],
    ids=["half the paths", "no path"],
)
def test_warnings_wait_for_the_store(broken, impacts):
    own = OwnView("node1", NOW)
    own.judge(san(*broken).values("node1", NOW), {}, NOW)
    own.follow(NOW, 1000, has_store=False)
    assert ([*own.impacts], len(own.conditions)) == (impacts, len(impacts))


def test_an_unused_lun_counts_for_the_last_10_seconds_of_its_minute(own):
    assert [bool(at(own, second, SPARE)) for second in (0, 49, 50)] == [False, False, True]


def test_an_unused_lun_joins_an_impact_at_once(own):
    at(own, 0, ERP)
    assert at(own, 2, ERP, SPARE).condition.luns == (ERP, SPARE)


def test_a_new_mute_takes_its_lun_out_of_the_impact(own):
    at(own, 0, ERP, WEB)
    assert at(own, 2, ERP, WEB, files={mutes.FILE: muting(ERP)}).condition.luns == (WEB,)


def test_an_impact_is_kept_for_30_seconds_after_its_end(own):
    assert at(own, 0, ERP).is_present
    assert not at(own, 30).is_present
    assert at(own, 31) is None


@pytest.mark.parametrize("may_lack_standby", [True, False])
def test_an_outage_that_is_over_keeps_its_deadline_only_without_a_standby(own, may_lack_standby):
    for second in (0, 10, 20, 30):
        at(own, second, ERP)
    assert at(own, 40, may_lack_standby=may_lack_standby).is_overdue(1045) is may_lack_standby


def test_an_impact_remembers_that_the_store_has_worked(own):
    remembered = [at(own, second, ERP, has_store=second == 1).has_had_store for second in range(3)]
    assert remembered == [False, True, True]


@pytest.mark.parametrize(
    ("lost", "has_store", "decided"),
    [
        pytest.param([ERP, WEB], True, 120, id="no change"),
        pytest.param([ERP], True, 120, id="a LUN returns"),
        pytest.param([ERP, WEB, SPARE], True, 130, id="a further LUN"),
        pytest.param([ERP, WEB], False, 130, id="the store fails briefly"),
    ],
)
def test_what_the_cluster_has_seen_for_two_minutes_needs_no_message(own, lost, has_store, decided):
    at(own, 0, ERP, WEB)
    at(own, 10, *lost, has_store=has_store)
    assert at(own, decided - 1, *lost).uninformed(ROUTES) == {"mail", "hook"}
    assert at(own, decided, *lost).uninformed(ROUTES) == set()


def test_the_status_says_why_it_has_only_this_node(own):
    at(own, 0, ERP)
    assert own.status("the cluster store has no quorum", NOW).warnings == (
        "only a is shown, because the cluster store has no quorum",
    )
    assert own.view.matrix.columns["a"].online
