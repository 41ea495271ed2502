"""When the report of another node ends the outage of a plug-in's disk."""

from pathfleet.agent.storage.plugin_disks import _works_since
from pathfleet.core.report.users import GUEST, PROGRAM, RESUMED, User, Users
from tests.core.examined import NOW, WWID, column
from tests.core.tables import table


@table(
    ("lost_at", "kind", "instance", "works"),
    {
        "the report is newer than the loss": (NOW - 60, PROGRAM, "", True),
        "an older one has a program": (NOW, PROGRAM, "", False),
        "it has the target of a migration": (NOW, GUEST, RESUMED, False),
        "HA has started the guest there": (NOW, GUEST, "new", True),
    },
)
def test_an_old_report_counts_only_with_a_guest_that_has_booted_there(lost_at, kind, instance, works):
    users = Users(1, (User(kind, "user", frozenset([WWID]), instance),))
    assert _works_since(WWID, lost_at, column(users=users)) == works
