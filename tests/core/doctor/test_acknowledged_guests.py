"""An acknowledged outage alerts again if it reaches a further guest."""

from pathfleet.core.doctor.acknowledged_guests import covers_guests, evidence
from pathfleet.core.doctor.mutes import Mute
from pathfleet.core.report.users import GUEST, User
from tests.core.tables import table
from tests.core.use.sites import SRV, W, having, node

WEB = User(GUEST, "VM 101 (web)", W)
MAIL = User(GUEST, "VM 102 (mail)", W)
MAIL_ELSEWHERE = User(GUEST, "VM 102 (mail)", frozenset("x"))
OUTAGE = {"n1": W}


@table(
    ("then", "now", "is_covered"),
    {
        "the same guest": (having(WEB), having(WEB), True),
        "it has stopped": (having(WEB), having(), True),
        "it was restarted": (having(WEB), having(User(GUEST, WEB.name, W, "new")), True),
        "it was renamed": (having(WEB), having(User(GUEST, "VM 101 (shop)", W)), True),
        "the outage had ended it": (having(ended=(WEB,)), having(WEB), True),
        "a further guest": (having(WEB), having(WEB, MAIL), False),
        "the first guest": (having(), having(WEB), False),
        "a guest has come from another LUN": (having(WEB, MAIL_ELSEWHERE), having(WEB, MAIL), False),
        "a further guest on another LUN": (having(WEB), having(WEB, MAIL_ELSEWHERE), True),
        "a further mount": (having(WEB), having(WEB, SRV), True),
    },
)
def test_whether_an_acknowledgment_covers_the_guests_of_its_outage(then, now, is_covered):
    mute = Mute("luns-failed", 0, "", evidence=evidence(OUTAGE, {"n1": node(users=then)}))
    assert covers_guests(mute, OUTAGE, {"n1": node(users=now)}) == is_covered


def test_an_acknowledgment_that_names_no_guests_covers_any():
    assert covers_guests(Mute("luns-failed", 0, ""), OUTAGE, {"n1": node(WEB)})
