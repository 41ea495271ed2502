"""An error that further nodes find on their own is announced again."""

from pathfleet.core.alerts.decision import follow
from pathfleet.core.alerts.record import Record
from pathfleet.core.alerts.routes import Route
from pathfleet.core.alerts.situation import Now
from tests.core.alerts.made_up import made_up


def sent(kind, steps):
    record = Record()
    for time, nodes in steps:
        condition = made_up(f"{kind}:w", kind, "error", f"on {nodes}", "effect", "remedy", nodes=tuple(nodes))
        record = follow(record, Now(1000 + time, (condition,), {"mail": Route("mailto://mail.example.com")}))
    return record.messages


def test_further_nodes_get_one_message_a_minute_under_the_same_key():
    steps = [(0, "a"), (5, "ab"), (30, "abc"), (60, "abc"), (65, "abcd"), (120, "abcd"), (500, "ad")]
    messages = sent("path-of-another-lun", steps)
    assert [(each.time - 1000, each.title) for each in messages] == [(0, "on a"), (60, "on abc"), (120, "on abcd")]
    assert (len({each.id for each in messages}), len({each.key for each in messages})) == (3, 1)


def test_other_errors_are_announced_once():
    assert len(sent("luns-failed", [(0, "a"), (100, "ab")])) == 1


def test_the_end_of_a_swap_names_both_luns():
    kind, routes = "path-of-another-lun", {"mail": Route("mailto://mail.example.com")}
    swap = made_up(f"{kind}:36a", kind, "error", "swapped", "", "", nodes=("a",), luns=("36a",), other_lun="36b")
    record = follow(Record(), Now(1000, (swap,), routes))
    for time in (1100, 1500):
        record = follow(record, Now(time, (), routes))
    assert record.messages[-1].title == "Resolved: swapped. Check the data on both LUNs"
    assert "Check the data on LUN 36a and on LUN 36b." in record.messages[-1].text
