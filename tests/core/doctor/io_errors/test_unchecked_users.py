from __future__ import annotations

import pytest
from msgspec.structs import replace

from pathfleet.core.doctor.io_errors.unchecked_users import (
    RunningGuests,
    may_alert,
    with_failure,
    without,
    without_explained_groups,
)
from pathfleet.core.report.failed_io import FailedIo, Unchecked
from pathfleet.core.report.users import GROUP, GUEST, MOUNT, RESUMED, User, Users
from tests.core.examined import column

V, W = frozenset("v"), frozenset("w")
ERP, DATA, VG = User(GUEST, "VM 104 (erp)", W, "first"), User(MOUNT, "/data", W, "first"), User(GROUP, "vg", W)
RESTARTED = replace(ERP, instance="second")


def failure(*users, start=10, cut=0):
    return FailedIo(start, start + 5, 1, users, cut=cut)


def unchecked(*users, closed=False):
    return replace(failure(*users), unchecked=Unchecked("1", (failure(*users),), closed))


@pytest.mark.parametrize(
    ("value", "alerts"),
    [
        pytest.param(unchecked(ERP), True, id="an unchecked user"),
        pytest.param(unchecked(ERP, closed=True), False, id="closed before an upgrade"),
        pytest.param(failure(ERP), False, id="all are checked"),
        pytest.param(None, False, id="no failure"),
    ],
)
def test_unchecked_users_alert_unless_their_alert_was_closed(value, alerts):
    assert may_alert({"a": column(failed_io=value, info=None)}) is alerts


@pytest.mark.parametrize(
    ("before", "after"),
    [
        pytest.param(failure(ERP), (), id="last user"),
        pytest.param(failure(ERP, DATA), (failure(DATA),), id="another user"),
        pytest.param(failure(ERP, cut=2), (failure(cut=2),), id="users without room"),
    ],
)
def test_a_failure_ends_with_its_last_user(before, after):
    assert without([before], lambda user: user == ERP) == after


@pytest.mark.parametrize(
    ("users", "named"),
    [
        pytest.param([VG], ["vg"], id="alone"),
        pytest.param([VG, DATA], ["/data"], id="below a mount"),
        pytest.param([VG, replace(DATA, luns=V)], ["vg", "/data"], id="beside a mount"),
    ],
)
def test_a_volume_group_is_named_only_without_users_of_its_own(users, named):
    assert [user.name for user in without_explained_groups(failure(*users)).users] == named


def test_a_renamed_guest_that_fails_again_moves_to_the_last_failure_with_all_its_luns():
    renamed = User(GUEST, "VM 104 (shop)", V)
    found = with_failure((failure(ERP, DATA),), failure(renamed, start=50))
    assert found == (failure(DATA), failure(replace(renamed, luns=frozenset("vw")), start=50))


def test_the_ninth_failure_joins_the_two_oldest():
    mounts = [User(MOUNT, f"/{number}", W) for number in range(7)]
    earlier = tuple(failure(mount, start=100 * number, cut=2) for number, mount in enumerate(mounts))
    eighth, ninth = failure(DATA, start=800), failure(ERP, start=900)
    assert with_failure(earlier, eighth) == (*earlier, eighth)
    joined = FailedIo(0, 105, 1, (mounts[0], mounts[1]), cut=4)
    assert with_failure((*earlier, eighth), ninth) == (joined, *earlier[2:], eighth, ninth)


@pytest.mark.parametrize(
    ("failed", "here", "there", "stays"),
    [
        pytest.param(ERP, (), (RESTARTED,), False, id="booted elsewhere"),
        pytest.param(ERP, (), (), True, id="absent"),
        pytest.param(ERP, (ERP,), (RESTARTED,), True, id="still here"),
        pytest.param(ERP, (), (replace(ERP, instance=RESUMED),), True, id="live migration"),
        pytest.param(ERP, (), (replace(ERP, instance=""),), True, id="unknown instance"),
        pytest.param(ERP, (), (ERP,), True, id="same instance"),
        pytest.param(ERP, (), (replace(RESTARTED, luns=V),), True, id="namesake on other LUNs"),
        pytest.param(DATA, (), (replace(DATA, instance="second"),), True, id="mounted elsewhere"),
    ],
)
def test_a_user_that_left_stays_unchecked_unless_it_is_a_guest_that_booted(failed, here, there, stays):
    columns = {
        "a": column("a", failed_io=unchecked(failed), users=Users(1, here)),
        "b": column("b", users=Users(1, there)),
    }
    left = RunningGuests(columns).unchecked("a", columns["a"].published.failed_io)
    assert left == ((failure(failed),) if stays else ())


def test_a_failure_whose_users_are_checked_is_left_out():
    assert RunningGuests({}).unchecked("a", failure(ERP)) == ()
