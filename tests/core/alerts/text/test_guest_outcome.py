"""The end of an alert says what has become of its guests, and paused guests page once."""

from pathfleet.core.alerts.aftermath import run_states
from pathfleet.core.alerts.from_problems import of_problems
from pathfleet.core.alerts.text.subjects import subjects
from pathfleet.core.report.users import DEAD_DISK, GUEST, User
from tests.core.alerts.made_up import made_up
from tests.core.alerts.story import Story
from tests.core.fabric.reports import NOW
from tests.core.tables import table
from tests.core.view.clusters import ERP, QUEUEING, cluster, failure, host, stuck

CROWD = [User(GUEST, f"VM {number}", ERP.luns) for number in range(200, 300)]
FULL = made_up("thin-pool-full:x", "thin-pool-full", "error", "Full", "", "", victims=(("n1", ERP.name),))


def conditions(**nodes):
    view = cluster(**nodes)
    return [each for each in of_problems(view.problems(NOW), view.examined(NOW)) if each.severity == "error"]


def end_of(errors, **nodes):
    """Return the last message after these errors were announced and have gone."""
    story, columns = Story(), cluster(**nodes).matrix.columns
    for seconds, present in ((0, errors), (60, errors), (1, ()), (60, ())):
        story.at(seconds, *present, run_states=lambda guests: run_states(guests, columns))
    return story.messages[-1]


@table(
    ("n1", "n2", "line", "is_resolved"),
    {
        "it runs": (host(ERP), host(), "Running: VM 100 (erp).", True),
        "it has migrated": (host(), host(ERP), "Running: VM 100 (erp).", True),
        "it is stopped": (host(), host(), "Stopped: VM 100 (erp).", True),
        "no state is observed": (host(ERP, states=None), host(), "Not known to run: VM 100 (erp).", True),
        "its node is silent": (host(ERP, age=181), host(), "Not known to run: VM 100 (erp).", True),
        "it is paused": (
            host(ERP, states=stuck(ERP)),
            host(),
            "Still paused: VM 100 (erp). On n1, run `qm resume 100`.",
            False,
        ),
        "it holds a dead disk": (
            host(ERP, states=stuck(ERP, reason=DEAD_DISK)),
            host(),
            "Restart needed for a dead disk: VM 100 (erp). On n1, run `qm stop 100 && qm wait 100 && qm start 100`.",
            False,
        ),
    },
)
def test_an_end_has_the_state_of_its_guests(n1, n2, line, is_resolved):
    end = end_of([FULL], n1=n1, n2=n2)

    assert end.text.splitlines()[0] == line
    assert end.is_resolved == is_resolved
    assert end.title.startswith("Resolved" if is_resolved else "VM 100 (erp) is still down.")


@table(
    "n1",
    {
        "no path": host(ERP, db="dddd", of_db=QUEUEING),
        "failed I/O": host(ERP, failed=failure(ERP)),
        "paused": host(ERP, states=stuck(ERP)),
    },
)
def test_an_error_knows_its_guests(n1):
    assert {condition.victims for condition in conditions(n1=n1)} == {(("n1", ERP.name),)}


@table(
    ("n1", "start"),
    {"it runs": (host(ERP), "Resolved"), "stopped": (host(), "Closed"), "unknown": (host(ERP, states=None), "Closed")},
)
def test_only_a_running_guest_resolves_its_pause(n1, start):
    assert end_of(conditions(n1=host(ERP, states=stuck(ERP))), n1=n1).title.startswith(start)


def test_a_page_leads_with_the_repair_and_not_with_the_paused_guest():
    view = cluster(n1=host(ERP, states=stuck(ERP)))
    (paused,) = conditions(n1=host(ERP, states=stuck(ERP)))

    assert [*subjects([paused, FULL], view.examined(NOW), {}, {})] == [FULL.id, paused.id]


def test_the_end_for_many_guests_is_brief():
    end = end_of(conditions(n1=host(*CROWD, failed=failure(*CROWD))), n1=host(*CROWD[1:], states=stuck(*CROWD[1:3])))

    assert end.title.startswith("2 guests are still down.")
    assert end.text.splitlines()[:3] == [
        "Still paused: VM 201 and VM 202. On n1, run `qm resume 201; qm resume 202`.",
        "Stopped: VM 200.",
        "Running: VM 203, VM 204, VM 205, VM 206, VM 207 and 92 more.",
    ]


def test_guests_that_pause_one_after_the_other_page_at_most_every_five_minutes():
    story = Story()
    pages = []
    for paused in range(1, 41, 4):
        pages += story.at(20, *conditions(n1=host(*CROWD[:40], states=stuck(*CROWD[:paused]))))
    pages += story.at(300, *conditions(n1=host(*CROWD[:40], states=stuck(*CROWD[:40]))))

    assert [page.partition(" on ")[0] for page in pages] == ["5 guests", "40 guests"]
