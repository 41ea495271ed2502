"""Which failure a later message of the kernel belongs to."""

from msgspec.structs import replace

from pathfleet.core.report.failed_io import FailedIo
from pathfleet.core.report.log_events import Event
from pathfleet.core.report.users import GUEST, User
from pathfleet.features.history.core.failed_io import going_on
from tests.core.tables import table

VM = User(GUEST, "VM 100", frozenset({"db", "web"}))
FIRST, SECOND = FailedIo(100, 200, 1, (VM,)), FailedIo(500, 600, 1, (replace(VM, luns=frozenset({"db"})),))
TRACK = FailedIo(100, 600, 2, (replace(VM, luns=VM.luns | {"logs"}),))


@table(
    ("time", "luns", "failures"),
    {
        "nearer to the first": (340, ["db"], [(100, 200, ["db"])]),
        "nearer to the second": (360, ["db"], [(500, 600, ["db"])]),
        "a LUN that only the first had": (600, ["db", "web"], [(100, 200, ["web"]), (500, 600, ["db"])]),
        "a LUN that neither had": (600, ["logs"], [(100, 100, ["logs"])]),
    },
)
def test_on_each_lun_a_message_belongs_to_the_nearest_failure(time, luns, failures):
    event = Event("io-error", luns=tuple(luns), last=time)
    continued = going_on(TRACK, [FIRST, SECOND], [event])
    assert sorted((failure.start, failure.end, sorted(failure.luns)) for failure in continued) == failures
