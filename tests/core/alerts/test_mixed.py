"""What a record that an older release has written, or still reads, must not lose."""

from msgspec.structs import replace

from pathfleet.core.alerts import mixed, record
from pathfleet.core.alerts.conditions import Condition
from pathfleet.core.alerts.follow import Now
from pathfleet.core.alerts.former import RELEASES, Former
from pathfleet.core.alerts.routes import Route
from pathfleet.core.doctor.findings import Examined
from pathfleet.system.delivery_services import _events

BEGIN = 1_800_000_000


def error(name, *nodes, **more):
    return Condition(name, name.partition(":")[0], "error", name, "effect", "remedy", nodes=nodes, down="", **more)


PORT = error("port:a", "a", action="check it")


class Pager:
    """Keeps the record as the store has it. `member`: the older release in the cluster."""

    def __init__(self, member=None):
        self.record, self._member = record.Record(), member

    def gets(self, seconds, *found):
        known, routes = replace(self.record, messages=()), {"pager": Route("json://pager", only_errors=True)}
        formers = [Former(release, found, Examined(BEGIN), None) for release in RELEASES]
        agreed = mixed.agreed(found, formers, self._member, known)
        now = Now(BEGIN + seconds, agreed.conditions, routes, is_mixed=bool(self._member))
        self.record = record.decode(record.encode(mixed.follow_shared(known, now, agreed.withheld)))
        return [(message.event, message.alerts[0].id) for message in self.record.messages]

    def drop_new_fields(self):
        alerts = {name: replace(alert, down=None, silenced=None) for name, alert in self.record.alerts.items()}
        self.record = replace(self.record, alerts=alerts)


def test_an_inherited_alert_does_not_cover_an_error_of_another_node():
    pager, missing = Pager(), error("luns-missing:W", "a", luns=("W",))
    pager.gets(0, missing)
    pager.drop_new_fields()
    assert pager.gets(100, missing, error("luns-without-map:W", "b", luns=("W",))) == [("begin", "luns-without-map:W")]


def test_a_mute_that_ends_during_the_upgrade_announces_its_error_again():
    pager = Pager()
    pager.gets(0, PORT)
    pager.gets(10, replace(PORT, muted=True))
    pager.drop_new_fields()
    assert (pager.gets(100, PORT), pager.gets(900, PORT)) == ([("begin", PORT.id)], [])


def test_an_error_that_is_briefly_a_warning_when_its_mute_ends_does_not_end():
    pager = Pager()
    pager.gets(0, PORT)
    pager.gets(60, replace(PORT, muted=True))
    assert pager.gets(7200, replace(PORT, severity="warning")) == []
    assert pager.gets(7205, PORT) == [("begin", PORT.id)]


def test_muted_problems_of_many_nodes_leave_room_for_a_message():
    nodes = [f"node-{number:04}.example.org" for number in range(1000)]
    muted = [error(f"size-differs:{number}", *nodes, muted=True) for number in range(30)]
    assert Pager((0, 3)).gets(0, *muted, PORT) == [("begin", PORT.id)]


def test_a_shortened_message_keeps_the_text_of_an_incident_that_still_fits():
    pager = Pager()
    pager.gets(0, PORT, replace(PORT, id="port:b", title="port:b", remedy="long " * 200))
    first, second = _events(record._brief(pager.record.messages[0]))
    assert ("remedy" in first.text, second.text) == (True, "port:b.")
