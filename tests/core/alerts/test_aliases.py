"""A delivery is also found under the ids that its alert had with another diagnosis."""

import pytest
from msgspec.structs import replace

from pathfleet.core.alerts.deliveries import Delivery, with_aliases
from pathfleet.core.alerts.record import Alert, Item, Record

BEGIN = Delivery(100, 100, "pager", "It is down", "begin", "error", "sent", ("port",), keys=("12345678",))
END = replace(BEGIN, event="end", problems=("switch",))


@pytest.mark.parametrize(
    ("deliveries", "aliases"),
    [
        pytest.param([BEGIN, END], [("switch",), ("port",)], id="it ends under another id"),
        pytest.param([END, BEGIN], [(), ()], id="its key is used again after its end"),
        pytest.param([BEGIN, replace(END, keys=("87654321",))], [(), ()], id="another key"),
        pytest.param([BEGIN, replace(END, route="mail")], [(), ()], id="another route"),
        pytest.param([replace(BEGIN, keys=()), END], [(), ()], id="listed by a release without keys"),
    ],
)
def test_the_messages_of_one_incident_share_their_ids(deliveries, aliases):
    assert [delivery.aliases for delivery in with_aliases(deliveries, Record())] == aliases


def test_an_open_incident_has_the_id_of_a_better_cause_without_a_further_message():
    item = Item("12345678abcdef", "switch", "switch", "error", "")
    record = Record({"switch": Alert("", "switch", "error", 100, message="sent", to=("pager",), items=(item,))})
    assert with_aliases([BEGIN], record) == (replace(BEGIN, aliases=("switch",)),)
