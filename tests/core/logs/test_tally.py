"""Events are counted, ended, and bound only to the devices of their time."""

import pytest

from pathfleet.core.logs.binding import Device, bound
from pathfleet.core.logs.reader import Message
from pathfleet.core.logs.tally import Tally
from pathfleet.core.report.log_events import QUIET_SECONDS

NOW = 1_800_000_000
ON_MAP = "critical medium error, dev dm-3, sector 8"
ON_DISK = "sd 2:0:0:1: reservation conflict"
REFUSED = "connect to 10.0.0.1:3260 failed (Connection refused)"
CHAP = "session 3 login rejected: Initiator failed authentication with target"
SESSION = "Connection3:0 to [target: iqn.a, portal: 10.0.0.1,3260] through [iface: default] is "
DEVICES = dict.fromkeys(("dm-3", "data", "sdb", "2:0:0:1"), Device(("3600a",)))


def events_of(*messages):
    tally = Tally()
    for message in messages:
        tally.read(Message(message, time=NOW) if isinstance(message, str) else message)
    return tally.events()


def test_a_pause_begins_a_new_event():
    events = events_of(*(Message(ON_MAP, time=time) for time in (10, 20, 20 + QUIET_SECONDS)))
    assert [(event.count, event.first, event.last) for event in events] == [(2, 10, 20), (1, 920, 920)]


@pytest.mark.parametrize(
    ("messages", "is_over"),
    [
        ((CHAP, "connection3:0 is operational after recovery (9 attempts)"), True),
        ((CHAP, "connection4:0 is operational after recovery (9 attempts)"), False),
        ((REFUSED, f"{SESSION}operational now"), True),
        ((REFUSED.replace("0.1:", "0.2:"), f"{SESSION}operational now"), False),
        ((CHAP, f"{SESSION}shutdown.", f"{SESSION.replace('n3', 'n4')}operational now"), True),
        (("Aborting journal on device dm-3-8.", "EXT4-fs (dm-3): mounted filesystem"), True),
        (("Aborting journal on device dm-3-8.", "EXT4-fs (dm-3): re-mounted."), False),
    ],
)
def test_what_ends_an_event(messages, is_over):
    assert events_of(*messages)[0].is_over == is_over


def test_a_failed_first_login_gets_its_target_afterward():
    assert events_of(CHAP, f"{SESSION}shutdown.")[0].target == "iqn.a@10.0.0.1:3260"


@pytest.mark.parametrize(
    ("messages", "is_bound"),
    [
        ((ON_MAP,), True),
        ((ON_MAP.replace("dm-3", "dm-4"),), False),
        ((ON_MAP, "data: addmap [0 8 multipath]"), False),
        ((ON_MAP, "other: addmap [0 8 multipath]"), True),
        ((ON_MAP, "Linux version 6.12.1"), False),
        ((Message(ON_MAP, boot="1"), Message("", boot="2")), False),
        ((ON_DISK,), True),
        ((ON_DISK, "sd 2:0:0:1: [sdb] Attached SCSI disk"), False),
    ],
)
def test_an_event_is_not_bound_to_a_later_device_of_its_name(messages, is_bound):
    assert bound(events_of(*messages), DEVICES.get)[0].luns == (("3600a",) if is_bound else ())


def test_nor_to_a_device_that_is_known_to_be_younger():
    assert not bound(events_of(ON_MAP), {"dm-3": Device(("3600a",), since=NOW + 60)}.get)[0].luns


def test_a_storm_of_one_kind_is_bounded_and_hides_no_other():
    storm = [f"sd 2:0:0:{number}: reservation conflict" for number in range(3000)]
    events = events_of(ON_MAP, *storm)
    assert events[0].device == "dm-3"
    assert len(events) < len(storm)
