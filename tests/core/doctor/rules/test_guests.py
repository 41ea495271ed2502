"""The errors about guests that stay without I/O after a repair."""

from pathfleet.core.doctor.diagnosis import acceptance, problems
from pathfleet.core.doctor.findings import Examined
from pathfleet.core.doctor.harmed import Harmed
from pathfleet.core.doctor.rules.guests import GUEST_DEAD_DISK, GUEST_PAUSED, STUCK_CODES, command_for, guest_paused
from pathfleet.core.report.users import DEAD_DISK, GUEST, GuestStates, User, Users
from pathfleet.core.view.guest_status import find_guests
from pathfleet.core.view.lun_status import lun_status
from tests.core.fabric.reports import NOW
from tests.core.tables import table
from tests.core.use.objects import holding, pool_message, thin_pool
from tests.core.view.clusters import DB, ERP, WIKI, cluster, host, stuck

CROWD = [User(GUEST, f"VM {number}", ERP.luns) for number in range(200, 300)]


def of_guests(view):
    return [problem for problem in view.problems(NOW) if problem.code in STUCK_CODES]


@table(
    ("n1", "n2", "titles"),
    {
        "it runs": (host(ERP), host(), []),
        "its state is unknown": (host(ERP, states=GuestStates(unknown=(ERP.name,))), host(), []),
        "paused": (host(ERP, WIKI, states=stuck(ERP)), host(), ["VM 100 (erp) on n1 is paused after an I/O error"]),
        "a dead disk": (
            host(ERP, states=stuck(ERP, reason=DEAD_DISK)),
            host(),
            ["VM 100 (erp) on n1 holds a dead disk"],
        ),
        "many on two nodes": (
            host(*CROWD, states=stuck(*CROWD)),
            host(ERP, states=stuck(ERP)),
            ["101 guests on n1, n2 are paused after an I/O error"],
        ),
        "its node is silent": (
            host(ERP, states=stuck(ERP), age=181),
            host(),
            ["VM 100 (erp) on n1 is paused after an I/O error"],
        ),
        "another node has started it since": (host(ERP, states=stuck(ERP), age=181), host(ERP), []),
    },
)
def test_stuck_guests_are_one_error(n1, n2, titles):
    errors = of_guests(cluster(n1=n1, n2=n2))
    assert [(problem.title, problem.plugin) for problem in errors] == [(title, "CRITICAL") for title in titles]


@table(
    ("guest", "code", "command"),
    {
        "Proxmox VE": ("VM 100 (erp)", GUEST_PAUSED, "qm resume 100"),
        "libvirt": ("VM shop", GUEST_PAUSED, "virsh resume shop"),
        "a name with a command": ("VM a; reboot", GUEST_PAUSED, "virsh resume 'a; reboot'"),
        "a name like an option": ("VM --help", GUEST_PAUSED, "virsh resume NAME"),
        "a restart waits for HA": ("VM 100", GUEST_DEAD_DISK, "qm stop 100 && qm wait 100 && qm start 100"),
        "a restart with libvirt": ("VM shop", GUEST_DEAD_DISK, "virsh destroy shop && virsh start shop"),
    },
)
def test_the_command_for_a_guest(guest, code, command):
    assert command_for(guest, code) == command


@table(
    ("paths", "start"),
    {
        "its LUN works": ({}, "On n1, run `qm resume 100`."),
        "its LUN has fewer paths": ({"db": "dduu"}, "On n1, run"),
        "another LUN has none": ({"web": "dddd"}, "On n1, run"),
        "its LUN has none": ({"db": "dddd"}, "First repair LUN"),
    },
)
def test_the_repair_comes_first_while_resuming_is_in_vain(paths, start):
    (problem,) = of_guests(cluster(n1=host(ERP, states=stuck(ERP), **paths)))
    assert problem.remedy.startswith(start)
    assert problem.action.startswith("repair") == start.startswith("First")


def test_the_action_of_one_guest_and_the_page_of_each_guest_have_the_command():
    (alone,) = of_guests(cluster(n1=host(ERP, states=stuck(ERP))))
    (page,) = find_guests(cluster(n1=host(ERP, *CROWD, states=stuck(*CROWD, ERP))), ERP.name, NOW).guests
    assert alone.action == page.problems[0].action == "resume VM 100 (erp) with `qm resume 100` on n1"


def test_the_action_of_several_guests_names_them():
    (problem,) = of_guests(cluster(n1=host(ERP, WIKI, states=stuck(ERP, WIKI))))
    assert problem.action == f"resume {ERP.name}, {WIKI.name}"


def test_a_full_pool_comes_first():
    guest = User(GUEST, "VM files", frozenset("w"))
    users = Users(1, (guest,), states=stuck(guest))
    column = holding("a", thin_pool(), events=[pool_message("thin-pool-full")], users=users)
    (match,) = guest_paused.matches(Examined(NOW, {"a": column}))
    assert match.wording.remedy.startswith("First repair the thin pool san/pool. On a, run `virsh resume files`.")


def test_it_harms_neither_the_lun_nor_its_other_guests():
    view = cluster(n1=host(ERP, CROWD[0], states=stuck(ERP)))
    (problem,) = of_guests(view)
    harmed = Harmed(problem, view.examined(NOW))

    assert ([guest.name for guest in harmed.stuck], harmed.by_kind()) == ([ERP.name], {})
    assert problem not in lun_status(view, DB, NOW).problems


@table(("since", "is_covered"), {"the same pause": (NOW - 30, True), "a later pause": (NOW - 5, False)})
def test_an_acknowledgment_covers_no_further_pause(since, is_covered):
    before = cluster(n1=host(*CROWD, states=stuck(*CROWD)))
    mute = acceptance(of_guests(before)[0], before.examined(NOW), NOW + 100, "")
    states = GuestStates(stuck(*CROWD[:-1]).stuck + stuck(CROWD[-1], since=since).stuck)
    columns = cluster(n1=host(*CROWD, states=states)).matrix.columns

    (problem,) = (each for each in problems(Examined(NOW, columns, mutes=(mute,))) if each.code == GUEST_PAUSED)

    assert bool(problem.mute) == is_covered
