"""The messages about failures in the lab."""

import time

from pathfleet.cluster.alert_conditions import Conditions
from pathfleet.core.alerts.conditions import heir
from pathfleet.core.alerts.follow import Now, follow
from pathfleet.core.alerts.record import Record
from pathfleet.core.alerts.routes import Route
from pathfleet.lab.faults import inflict, relieve
from tests.truth.test_maintenance import in_lab

ROUTES = {"mail": Route("mailto://mail.example.com")}


def now(site):
    found, successor = Conditions(site.store, site.live).current(), site.live.fabric.successor
    return Now(int(time.time()), found, ROUTES, frozenset(), lambda former: heir(former, found, successor))


@in_lab()
async def test_a_failed_switch_does_not_delay_the_message_about_a_port_that_comes_and_goes(site):
    record, sent, start = Record(), {}, time.time()
    for name, down, up in [*[("pve2-hba0", 10, 10)] * 4, ("pve2-hba0", 10, 240), ("switch-a", 30, 400)]:
        for change, seconds in (inflict, down), (relieve, up):
            change(site.cluster.san, "break", name)
            for _ in range(seconds // 10):
                await site.cluster.after(1, 9)
                record = follow(record, now(site))
                sent = {each.title: time.time() - start for each in record.messages} | sent
    ((title, seconds),) = ((title, seconds) for title, seconds in sent.items() if not title.startswith("Resolved"))
    assert title.startswith("Initiator port ")
    assert title.endswith(" on pve2 comes and goes")
    assert 640 <= seconds <= 680  # ten minutes after the third loss
