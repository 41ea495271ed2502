"""Which messages show that an error has reached a user of a LUN, and why the array failed the request."""

from msgspec.structs import replace

from pathfleet.core.logs.lun_errors import LunError, lun_errors, possible_errors, shows_failure
from pathfleet.core.report.log_events import Event
from tests.core.tables import table
from tests.core.use.sites import SRV, VM

NOW = 1_800_000_000


def logged(kind, code="", ago=0, luns="w", **more):
    return Event(kind, "dm-3", code, first=NOW - ago, last=NOW - ago, luns=tuple(luns), **more)


def failed(operation="WRITE", status="I/O", **more):
    return logged("request-failed", status, operation=operation, **more)


READ = failed("READ")
REFUSED = failed(status="critical target")
NAMELESS = failed("", "critical target")
FULL = logged("pool-full")
RESERVED = logged("reservation-conflict")
PROTECTED = logged("write-protected")


@table(
    ("events", "reasons"),
    {
        "a failed write": ([failed()], [""]),
        "a failover": ([logged("path-request-failed"), logged("path-failed"), logged("no-path-left")], []),
        "a local disk": ([failed(luns="")], []),
        "an answer without a failed request": ([PROTECTED], []),
        "a failed write with its answer": ([PROTECTED, REFUSED], ["write-protected"]),
        "the answer came a minute earlier": ([logged("write-protected", ago=60), REFUSED], ["write-protected"]),
        "it came still earlier": ([logged("write-protected", ago=61), REFUSED], [""]),
        "the answer is about another LUN": ([logged("write-protected", luns="x"), REFUSED], [""]),
        "the nearest of two answers": (
            [logged("back-end-fails"), logged("write-protected", ago=30), REFUSED],
            ["back-end-fails"],
        ),
        "the status names the reason": ([failed(status="critical space allocation")], ["pool-full"]),
        "the status outranks an answer": ([PROTECTED, failed(status="critical medium")], ["medium-error"]),
        "NVMe gives read-only that status": (
            [logged("write-protected", "sct 0x1 / sc 0x82"), failed(status="critical medium")],
            ["write-protected"],
        ),
        "a conflict of a guest cluster is no reason": ([RESERVED, failed()], [""]),
        "a conflict has its own status": ([failed(status="reservation conflict")], ["reservation-conflict"]),
        "a full pool needs no further message": ([FULL], ["pool-full"]),
        "a full pool counts once": ([FULL, failed(status="critical space allocation")], ["pool-full"]),
        "a file system stops for reasons of its own": ([PROTECTED, logged("filesystem-stopped")], [""]),
        "no operation, but an answer": ([PROTECTED, NAMELESS], ["write-protected"]),
        "no operation, and no answer": ([NAMELESS], []),
        "the array lacks WRITE SAME": ([logged("other-answer", "Invalid field in cdb"), NAMELESS], []),
        "the array calls a write invalid": (
            [logged("other-answer", "Invalid field in cdb"), REFUSED],
            ["other-answer"],
        ),
    },
)
def test_the_errors_in_some_messages_and_their_reasons(events, reasons):
    assert [error.reason for error in lun_errors(events)] == reasons


def test_an_error_without_operation_and_answer_stays_possible():
    assert [error.is_unclear for error in possible_errors([NAMELESS])] == [True]
    assert possible_errors([logged("other-answer", "ASC=0x20"), NAMELESS]) == []


@table(
    ("others", "luns"),
    {
        "nothing tells which": ([], {"w", "x"}),
        "one of its maps failed too": ([failed(luns="x")], {"x"}),
        "that was long before": ([failed(luns="x", ago=600)], {"w", "x"}),
        "a map of another volume failed": ([failed(luns="y")], {"w", "x"}),
    },
)
def test_the_failed_luns_below_a_volume(others, luns):
    of_volume = failed(luns="wx")
    assert {error.lun for error in lun_errors([of_volume, *others]) if error.harm == of_volume} == luns


@table(
    ("harm", "answer", "users", "counts"),
    {
        "a write without a known user": (failed(), None, [], True),
        "a flush": (failed("FLUSH"), None, [], True),
        "a lost write": (logged("write-lost"), None, [], True),
        "a stopped file system": (logged("filesystem-stopped"), None, [], True),
        "a read of udev or LVM": (READ, None, [], False),
        "a read under a guest": (READ, None, [VM], True),
        "a read with a medium error": (READ, logged("medium-error"), [], True),
        "a read with an internal error": (READ, logged("nvme-internal-error"), [], True),
        "a read of an unmapped, unused LUN": (READ, logged("lun-unmapped"), [], False),
        "a read that a guest cluster locks out": (READ, RESERVED, [VM], False),
        "a read with a conflict under a mount": (READ, RESERVED, [SRV], True),
        "a write with a conflict": (failed(), RESERVED, [VM], True),
    },
)
def test_whether_an_error_is_more_than_a_failed_probe(harm, answer, users, counts):
    assert LunError("w", harm, answer).counts(users) == counts


@table(
    ("harm", "answer", "fits"),
    {
        "a plain I/O error": (failed(), None, True),
        "a stopped file system": (logged("filesystem-stopped"), None, True),
        "the array refused": (REFUSED, PROTECTED, False),
        "the array unmapped the LUN": (REFUSED, logged("lun-unmapped"), True),
        "the array is full": (FULL, FULL, False),
    },
)
def test_whether_lost_paths_explain_an_error(harm, answer, fits):
    assert LunError("w", harm, answer).fits_lost_paths == fits


@table(
    ("harm", "answer_ago", "stays"),
    {"recent": (failed(), 60, True), "old": (failed(), 61, False), "old, but the array refused": (REFUSED, 900, True)},
)
def test_an_old_answer_explains_only_a_refusal(harm, answer_ago, stays):
    error = LunError("w", harm, logged("write-protected", ago=answer_ago))
    assert error.without_old_answer() == (error if stays else replace(error, answer=None))


def test_only_harm_and_a_lack_of_space_show_a_failure_alone():
    lacks_space = logged("path-request-failed", "critical space allocation")
    events = [failed(), FULL, lacks_space, PROTECTED, logged("path-request-failed", "I/O")]
    assert list(filter(shows_failure, events)) == [failed(), FULL, lacks_space]
