"""The episodes of guests that do no I/O although their paths work."""

from msgspec.structs import replace

from pathfleet.core.doctor.diagnosis import problems
from pathfleet.core.doctor.findings import Examined
from pathfleet.core.report.users import DEAD_DISK, GUEST, PAUSED, GuestStates, Stuck, User, Users
from pathfleet.features.history.core.following import Episodes
from tests.core.fabric import reports
from tests.core.matrix.columns import NOW
from tests.core.tables import table
from tests.core.use.objects import holding, pool_message, thin_pool
from tests.core.view.clusters import ERP, cluster, failure, host, stuck

GUESTS = tuple(User(GUEST, name, frozenset("w")) for name in ("db", "web"))
POOL = thin_pool(pool_users=((GUEST, "db"),))


def node(*stuck, unknown=(), resumed=(), events=()):
    return holding("a", POOL, events=events, users=Users(1, GUESTS, states=GuestStates(stuck, unknown, resumed)))


def paused(guest, second, reason=PAUSED):
    return Stuck(guest, reason, NOW + second)


def logged(kind, first, last):
    return [replace(pool_message(kind), first=NOW + first, last=NOW + last)]


def spans(episodes, now):
    """Return the kind, the guest and the times of each harm, in seconds after `now`."""
    found = set()
    for episode in (*episodes.ended, *episodes.current.values()):
        for kind, hit in episode.hits.items():
            for reach, share in hit.parts:
                assert episode.start <= hit.start
                times = [(start - now, end and end - now) for start, end in share.spans]
                found |= {(kind, guest, *span) for guest, _ in reach.guests for span in times}
    return found


@table(
    ("looks", "expected"),
    {
        "a pause counts from its start": ({20: node(paused("db", 5))}, {("paused", "db", 5, None)}),
        "a pause ends with the sample of its node": (
            {20: node(paused("db", 5)), 90: node(resumed=(("db", NOW + 84), ("web", NOW + 88)))},
            {("paused", "db", 5, 84)},
        ),
        "a sample from a wrong clock": (
            {20: node(paused("db", 5)), 90: node(resumed=(("db", NOW + 30),))},
            {("paused", "db", 5, 90)},
        ),
        "each guest has its own times": (
            {20: node(paused("db", 5)), 50: node(paused("db", 5), paused("web", 40)), 90: node(paused("web", 40))},
            {("paused", "db", 5, 90), ("paused", "web", 40, None)},
        ),
        "a dead disk": ({20: node(paused("db", 5, DEAD_DISK)), 90: node()}, {("dead-disk", "db", 5, 90)}),
        "the clock of its node is ahead": ({20: node(paused("db", 60))}, {("paused", "db", 20, None)}),
        "a full pool counts from the message, which the kernel repeats": (
            {
                20: node(events=logged("thin-pool-full", 5, 5)),
                70: node(events=logged("thin-pool-full", 5, 65)),
                100: node(),
            },
            {("thin-pool-full", "db", 5, 100), ("observed", "db", 5, 100)},
        ),
        "the pool had space in between": (
            {20: node(events=logged("thin-pool-full", -600, 5), unknown=("db",))},
            {("thin-pool-full", "db", 5, None)},
        ),
        "a failed pool": (
            {20: node(events=logged("thin-pool-failed", 5, 5), unknown=("db",))},
            {("thin-pool-failed", "db", 5, None)},
        ),
    },
)
def test_only_the_stopped_guests_are_harmed_and_from_the_first_evidence(looks, expected):
    episodes = Episodes()
    for second, column in looks.items():
        examined = Examined(NOW + second, {"a": column})
        episodes.look(problems(examined), examined, examined.now)
    assert spans(episodes, NOW) == expected


@table(
    ("states", "kinds"),
    {
        "it is known": (GuestStates(), {"io-failed", "observed"}),
        "it is unknown": (GuestStates(unknown=(ERP.name,)), {"io-failed"}),
        "its node reports no states": (None, {"io-failed"}),
    },
)
def test_failed_io_keeps_whether_the_state_of_a_guest_was_known(states, kinds):
    view, episodes = cluster(n1=host(ERP, failed=failure(ERP), states=states)), Episodes()
    episodes.look(view.problems(reports.NOW), view.examined(reports.NOW), reports.NOW)
    assert spans(episodes, reports.NOW) == {(kind, ERP.name, -90, -60) for kind in kinds}


def test_a_resume_ends_the_problem_at_once_and_not_at_the_next_examination():
    view = cluster(n1=host(ERP, states=stuck(ERP)))
    assert "guest-paused" in {problem.code for problem in view.problems(reports.NOW)}
    view.take({"n1": host(ERP)})
    view.update(reports.NOW)
    assert "guest-paused" not in {problem.code for problem in view.problems(reports.NOW)}
