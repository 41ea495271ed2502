"""A new failure of I/O on a node hides no guest of an earlier one."""

import pytest

from pathfleet.core.doctor.rules.failed_io import open_failures
from pathfleet.core.report.failed_io import FailedIo, Unchecked, content, decode
from pathfleet.core.report.users import GUEST, User
from pathfleet.core.wire import wire
from tests.core.examined import NOW, OTHER, WWID, column, healthy

WEB, MAIL = User(GUEST, "VM 101", frozenset([WWID])), User(GUEST, "VM 102", frozenset([OTHER]))


@pytest.mark.parametrize("seconds", [60, 2000, 3000], ids=["after it", "together with it", "before it"])
def test_the_earlier_guest_stays_named_whenever_the_new_failure_began(seconds):
    earlier, new = FailedIo(NOW - 2000, NOW - 1960, 1, (MAIL,)), FailedIo(NOW - seconds, NOW, 1, (WEB,))
    value = FailedIo(new.start, new.end, 1, new.users, until=NOW + 900, unchecked=Unchecked("1", (earlier, new)))

    failures = open_failures(healthy(columns={"a": column(failed_io=value)}))

    assert [(failure.io.users, failure.is_recent) for failure in failures] == [((WEB,), True), ((MAIL,), False)]


@pytest.mark.parametrize("count", [6, 600, 1500])
def test_guests_are_counted_once_although_their_names_have_no_room(count):
    guests = tuple(User(GUEST, f"VM {number} (web-server-{number})", frozenset([WWID])) for number in range(count))
    expired = FailedIo(NOW - 2000, NOW - 1960, 1, guests[:2])
    first, second = FailedIo(NOW - 200, NOW - 160, 1, guests[2:-1]), FailedIo(NOW - 60, NOW, 1, guests[-1:])
    value = FailedIo(first.start, NOW, 2, guests[2:], NOW + 900, unchecked=Unchecked("1", (expired, first, second)))

    failures = open_failures(healthy(columns={"a": column(failed_io=decode(wire.stamp(content(value), 0)))}))

    *recent, earlier = (len(failure.io.users) + failure.io.cut for failure in failures)
    assert (sum(recent), earlier) == (count - 2, 2)
