from pathfleet.cluster import in_use
from pathfleet.core.fabric.impact import Impact, Loss
from pathfleet.core.storage.tasks import Holder
from tests.cluster.hosts import WWID, San


async def test_a_virtual_machine_is_found_before_any_report_has_it():
    san, found = San(), Impact(("node:a", "node:b"), "yes", leaving=(Loss(("a", "b"), (WWID,)),))
    san.hosts["a"].holders = (Holder("process", "postgres (pid 7)", "dm-3"),)
    assert await in_use.machines(found, san) == ()
    san.hosts["b"].holders = (Holder("process", "kvm (pid 9)", "dm-3"),)
    assert await in_use.machines(found, san) == ("kvm (pid 9) still runs on b",)


async def test_a_lun_that_is_open_by_something_unknown_gets_a_warning() -> None:
    san, found = San(), Impact(("node:b",), "yes", leaving=(Loss(("b",), (WWID,)),))
    assert await in_use.unidentified(found, san) == ()
    san.hosts["b"].holders = (Holder("opened", "by an unknown process", "dm-3"),)
    assert await in_use.unidentified(found, san) == (
        f"LUN {WWID} is still open on b; cannot tell whether that is a guest",
    )
