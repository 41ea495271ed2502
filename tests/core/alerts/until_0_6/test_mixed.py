"""What a record that an older release has written, or still reads, must not lose."""

import pytest
from msgspec.structs import replace

from pathfleet.core.alerts import outbox, record
from pathfleet.core.alerts.conditions import Condition
from pathfleet.core.alerts.decision import Now
from pathfleet.core.alerts.routes import Route
from pathfleet.core.alerts.until_0_6 import mixed
from pathfleet.core.alerts.until_0_6.former import RELEASES, Former
from pathfleet.core.doctor.findings import Examined
from pathfleet.core.matrix.column import Column, Published
from pathfleet.core.report.node import NodeInfo, Versions
from pathfleet.core.report.report import MapReport, Report
from pathfleet.system.alerts.services import _events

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
    first, second = _events(outbox._brief(pager.record.messages[0]))
    assert ("remedy" in first.text, second.text) == (True, "port:b.")


@pytest.mark.parametrize(
    ("versions", "release"),
    [
        pytest.param(["0.5.0", "0.4.1", "0.3.2"], (0, 3), id="the oldest counts"),
        pytest.param([None, "0.4.1"], (0, 4), id="one version is unknown"),
        pytest.param(["0.5.0", "0.6.0"], None, id="all have the same ids"),
        pytest.param([], None, id="no agent has reported"),
    ],
)
def test_an_older_release_counts_although_its_node_is_offline(versions, release):
    infos = [None, *(NodeInfo("running", BEGIN, Versions(version)) for version in versions)]
    columns = [Column(f"n{number}", False, Published(info=info)) for number, info in enumerate(infos)]
    assert mixed.older_release(columns) == release


#: A problem, and the id that release 0.3 has for it.
OURS, THEIRS = "luns-without-map:W", "luns-missing:W"
NO_MAP = error(OURS, "a", luns=("W",))
SENT = record.Alert("", "luns-missing", "error", BEGIN, ("a",), "sent", ("pager",), down="")
INHERITED = replace(SENT, down=None)


def agreed_on(conditions, member, alerts, *columns):
    examined = Examined(BEGIN, columns={column.node: column for column in columns})
    formers = [Former(release, conditions, examined, None) for release in RELEASES]
    return mixed.agreed(conditions, formers, member, record.Record(alerts))


def ids(conditions):
    return [condition.id for condition in conditions]


@pytest.mark.parametrize(
    ("member", "alerts", "followed", "withheld"),
    [
        pytest.param((0, 3), {}, [THEIRS], [], id="beside that release"),
        pytest.param((0, 4), {}, [OURS], [], id="beside a release with our id"),
        pytest.param((0, 3), {OURS: SENT}, [OURS], [THEIRS], id="we have sent it"),
        pytest.param((0, 3), {OURS: replace(SENT, message=None)}, [THEIRS], [], id="we have not sent it yet"),
        pytest.param(None, {}, [OURS], [], id="new after the upgrade"),
        pytest.param(None, {THEIRS: INHERITED}, [THEIRS], [], id="sent before the upgrade"),
        pytest.param(None, {THEIRS: replace(INHERITED, nodes=())}, [THEIRS], [], id="inherited without nodes"),
        pytest.param(None, {THEIRS: replace(INHERITED, message=None)}, [OURS], [], id="only seen before the upgrade"),
        pytest.param(None, {THEIRS: SENT}, [OURS], [], id="that id is another alert of ours"),
    ],
)
def test_a_problem_has_the_id_of_an_older_release_that_sends_it_too(member, alerts, followed, withheld):
    agreed = agreed_on([NO_MAP], member, alerts)
    assert (ids(agreed.conditions), ids(agreed.withheld)) == (followed, withheld)


def test_a_problem_that_was_sent_under_both_ids_keeps_both_open_but_has_news_under_ours():
    agreed = agreed_on([NO_MAP], (0, 3), {OURS: SENT, THEIRS: INHERITED})
    assert [(found.id, found.settled) for found in agreed.conditions] == [(OURS, True), (THEIRS, False)]
    assert agreed.withheld == ()


@pytest.mark.parametrize(
    ("severity", "followed"),
    [pytest.param("error", OURS, id="an error"), pytest.param("warning", "daemon:a", id="a warning")],
)
def test_an_error_is_not_sent_as_the_warning_that_an_older_release_sees(severity, followed):
    stopped = Column("a", True, Published(had=Report({"W": MapReport("optimal", 4, 4)}, BEGIN)), daemon="not-running")
    assert ids(agreed_on([replace(NO_MAP, severity=severity)], (0, 3), {}, stopped).conditions) == [followed]


@pytest.mark.parametrize(
    ("member", "withheld"),
    [
        pytest.param((0, 3), ["size-differs:W"], id="beside that release"),
        pytest.param(None, [], id="after the upgrade"),
    ],
)
def test_an_acceptance_that_an_older_release_ignores_is_withheld_from_it(member, withheld):
    accepted = error("size-differs:W", "a", muted=True)
    assert ids(agreed_on([accepted], member, {accepted.id: INHERITED}).withheld) == withheld


@pytest.mark.parametrize(
    "changes",
    [
        pytest.param({"muted": True}, id="the other is muted"),
        pytest.param({"settled": False}, id="the other has not settled"),
        pytest.param({"severity": "warning"}, id="the other is a warning"),
    ],
)
def test_of_two_problems_with_one_older_id_the_urgent_one_counts(changes):
    missing = error(THEIRS, "b", luns=("W",))
    assert agreed_on([replace(NO_MAP, **changes), missing], (0, 3), {}) == mixed.Agreed((missing,))


def test_an_older_release_finds_a_muted_problem_announced_until_the_mute_ends():
    pager, muted = Pager((0, 3)), replace(NO_MAP, muted=True)
    assert pager.gets(0, replace(muted, severity="warning")) == pager.gets(100, muted) == []
    stand_in = pager.record.alerts[THEIRS]
    assert (bool(stand_in.message), stand_in.to, stand_in.since, stand_in.severity) == (True, (), BEGIN, "error")
    assert pager.gets(200, NO_MAP) == [("begin", THEIRS)]


def test_only_a_new_stand_in_is_written_at_once():
    pager, empty = Pager((0, 3)), record.Record()
    pager.gets(0, replace(NO_MAP, muted=True))
    assert mixed.is_urgent(empty, pager.record)
    assert not mixed.is_urgent(pager.record, pager.record)
    assert not mixed.is_urgent(empty, record.Record({OURS: replace(SENT, to=())}))


@pytest.mark.parametrize(
    ("stored", "following", "is_urgent"),
    [
        pytest.param(replace(INHERITED, over=BEGIN), INHERITED, True, id="it goes on"),
        pytest.param(replace(INHERITED, over=BEGIN), replace(INHERITED, over=BEGIN), False, id="it is really over"),
        pytest.param(INHERITED, INHERITED, False, id="both see it"),
        pytest.param(replace(SENT, over=BEGIN), SENT, False, id="no older release shares it"),
    ],
)
def test_a_wrong_end_by_an_older_release_is_corrected_at_once(stored, following, is_urgent):
    assert mixed.is_urgent(record.Record({THEIRS: stored}), record.Record({THEIRS: following})) == is_urgent


@pytest.mark.parametrize(
    ("member", "inherited"),
    [pytest.param((0, 4), {PORT.id}, id="sent during the upgrade"), pytest.param(None, set(), id="sent after it")],
)
def test_an_alert_stays_inherited_after_a_further_message(member, inherited):
    before, after = Pager(member), Pager()
    before.gets(0, replace(PORT, severity="warning"))
    after.record = before.record
    assert after.gets(100, PORT) == [("begin", PORT.id)]
    assert mixed.inherited(after.record) == inherited


@pytest.mark.parametrize(
    ("stored", "is_muted", "events", "their_mute"),
    [
        pytest.param({"muted": BEGIN}, False, [], BEGIN, id="only they see a mute"),
        pytest.param({}, True, [], None, id="only we see one"),
        pytest.param({"muted": BEGIN, "silenced": BEGIN}, True, [], BEGIN, id="both see one"),
        pytest.param({"muted": BEGIN, "silenced": BEGIN}, False, [("begin", PORT.id)], None, id="it has ended"),
    ],
)
def test_releases_that_disagree_about_a_mute_do_not_repeat_the_alert(stored, is_muted, events, their_mute):
    pager = Pager((0, 4))
    pager.record = record.Record({PORT.id: replace(INHERITED, kind=PORT.kind, **stored)})
    assert pager.gets(100, replace(PORT, muted=is_muted)) == events
    assert pager.record.alerts[PORT.id].muted == their_mute
