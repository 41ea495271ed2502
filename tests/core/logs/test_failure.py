"""Whom an error has hit, and whether it is a further failure, which ends an acknowledgment with a date."""

from msgspec.structs import replace

from pathfleet.core.logs.failure import adds_to, fails_differently, failure_of, users_of
from pathfleet.core.logs.lun_errors import LunError
from pathfleet.core.report.log_events import Event
from pathfleet.core.report.users import MOUNT, FileSystem
from tests.core.tables import table
from tests.core.use.sites import SRV, VG, VM, having

NOW = 1_800_000_000
ON_X = replace(VM, luns=frozenset("x"))
WITH_FILE_SYSTEM = having(SRV, VM, file_systems=(FileSystem("dm-7", ("w",), ((MOUNT, "/srv"),)),))


def error(kind="request-failed", device="dm-3", *, lun="w", status="I/O", reason=None, at=NOW):
    harm = Event(kind, device, status, first=at, last=at, operation="WRITE", luns=(lun,))
    return LunError(lun, harm, Event(reason, first=at, last=at, luns=(lun,)) if reason else None)


def failure(*users, **more):
    return failure_of([(error(**more), users)])


@table(
    ("hit_by", "known", "users"),
    {
        "all users of the LUN": (error(), WITH_FILE_SYSTEM, [SRV, VM]),
        "none of another LUN": (error(), having(ON_X), []),
        "only with the failed LUN": (error(), having(replace(VM, luns=frozenset("wx"))), [VM]),
        "no leftover volume": (error(), having(VG), []),
        "only those of a stopped file system": (error("filesystem-stopped", "dm-7"), WITH_FILE_SYSTEM, [SRV]),
        "all if that is unknown": (error("filesystem-stopped", "dm-9"), WITH_FILE_SYSTEM, [SRV, VM]),
    },
)
def test_the_users_that_an_error_concerns(hit_by, known, users):
    assert users_of(hit_by, known) == users


def test_a_failure_spans_its_dated_errors_and_loses_no_lun_without_a_user():
    whole = failure_of([(error(at=NOW - 30), [VM]), (error(lun="x"), []), (error(at=77), [VM])])
    assert (whole.start, whole.end, whole.luns) == (NOW - 30, NOW, {"w", "x"})


@table(
    ("new", "is_further"),
    {
        "the same goes on": (failure(VM, reason="pool-full", at=NOW + 60), False),
        "its answer was suppressed": (failure(VM), False),
        "its users are not known now": (failure(reason="pool-full"), False),
        "a further user": (failure(VM, SRV, reason="pool-full"), True),
        "a further LUN": (failure(lun="x"), True),
        "a further reason": (failure(VM, reason="write-protected"), True),
    },
)
def test_whether_an_error_adds_to_a_known_failure(new, is_further):
    assert adds_to(failure(VM, reason="pool-full"), new) == is_further


@table(
    ("new", "differs"),
    {
        "the same status": (failure(VM, status="critical target"), False),
        "a further status": (failure(VM, status="I/O"), True),
        "a further status with the known reason": (failure(VM, status="I/O", reason="write-protected"), False),
    },
)
def test_a_further_status_counts_only_without_a_reason(new, differs):
    assert fails_differently(failure(VM, status="critical target", reason="write-protected"), new) == differs
