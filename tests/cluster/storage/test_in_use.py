import pytest

from pathfleet.cluster._storage import in_use
from pathfleet.core._fabric.impact.answer import Impact, Loss
from pathfleet.core._fabric.model.naming import Names
from pathfleet.core._storage.tasks import Holder
from pathfleet.errors import Malformed, Unreachable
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


LEAVING = Impact(("node:a", "node:b"), "yes", leaving=(Loss(("a", "b"), (WWID,)),))


async def test_a_volume_with_the_name_of_a_hypervisor_is_no_guest():
    san = San()
    san.hosts["a"].holders = (Holder("volume", "kvm/data", "dm-3"),)
    assert (await in_use.machines(LEAVING, san), await in_use.unidentified(LEAVING, san)) == ((), ())


@pytest.mark.parametrize(
    ("error", "line"),
    [
        pytest.param(None, "db on b: mount /srv", id="answers"),
        pytest.param(Malformed("unknown task"), "db on b: mount /srv", id="an old release"),
        pytest.param(Unreachable("b is off"), "cannot list all that uses them: b is off", id="unreachable"),
        pytest.param(TimeoutError(), "cannot list all that uses them: it takes more than 5 s", id="too slow"),
    ],
)
async def test_the_users_of_a_leaving_node_follow_the_known_ones(error, line):
    san = San(fails={("b", "Openers"): error})
    san.hosts["b"].holders = (Holder("mount", "/srv", "dm-3"),)
    found = await in_use.with_use(LEAVING, Names({WWID: "db"}.get, {}), san, known=["VM 100"])
    assert found.in_use == ("VM 100", line)
