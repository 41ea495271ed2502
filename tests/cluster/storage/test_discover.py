from __future__ import annotations

import pytest

from pathfleet.cluster.change.consent import Consent
from pathfleet.cluster.client.node_tasks import Step, Stopped
from pathfleet.cluster.storage.discover import Found, rescan
from pathfleet.core.storage.tasks import Discovered
from pathfleet.errors import Malformed, Unreachable
from tests.cluster.hosts import GIB, WWID, Host, San, Told, goes_down, opened


def three() -> San:
    return San({name: Host() for name in "abc"})


async def test_a_new_lun_is_listed_with_the_nodes_that_do_not_see_it() -> None:
    san, told = three(), Told()
    san.hosts["a"].mapped = san.hosts["b"].mapped = ("3600b", WWID)
    san.hosts["b"].luns = {WWID: True}
    async with opened(san) as store:
        found = await rescan(store, san, Consent(), told)
    assert found.luns == (
        Found(WWID, GIB, ("a", "b"), ("c",), allowed=True),
        Found("3600b", GIB, ("a", "b"), ("c",), allowed=False),
    )
    assert Step("c", "found no LUN that it had not seen before") in told.steps


async def test_a_repeated_scan_still_lists_the_luns_that_several_nodes_do_not_use() -> None:
    san = three()
    san.hosts["a"].mapped = san.hosts["b"].mapped = ("3600b",)
    san.hosts["c"].luns = {"3600own": False}
    async with opened(san) as store:
        first = await rescan(store, san, Consent(), Told())
        assert (await rescan(store, san, Consent(), Told())).luns == first.luns
        san.hosts["a"].luns["3600b"] = True
        assert (await rescan(store, san, Consent(), Told())).luns == ()


async def test_a_node_that_fails_does_not_stop_the_others() -> None:
    san, told = three(), Told()
    san.hosts["c"].mapped = ("3600b",)
    san.fails["a", "Discover"] = Unreachable("no response")
    san.fails["b", "Discover"] = Malformed("invalid task")
    async with opened(san) as store:
        with pytest.raises(Stopped, match=r"no response.*invalid task"):
            await rescan(store, san, Consent(), told)
        planned = []
        assert await rescan(store, san, Consent(dry_run=True), told, foresee=planned.extend) is None
    assert [step.failed for step in planned] == [False, True, True]
    assert told.steps[0] == Step("c", "found LUN 3600b with 2 paths")
    assert told.failed == ["a", "b"]


async def test_an_adapter_that_does_not_respond_is_a_failure(monkeypatch: pytest.MonkeyPatch) -> None:
    san = three()
    monkeypatch.setattr(san, "_discovered", lambda *_: Discovered(("host3 (fc)",), remarks=("host3 is blocked",)))
    async with opened(san) as store:
        with pytest.raises(Stopped, match="host3 is blocked"):
            await rescan(store, san, Consent(), Told())


async def test_offline_nodes_are_left_out() -> None:
    san, told = three(), Told()
    async with opened(san) as store:
        goes_down(store.memory, "b")
        found = await rescan(store, san, Consent(), told)
    assert (found.nodes, found.offline) == (("a", "c"), ("b",))
    assert any(step.node == "b" and step.what.startswith("is not scanned") for step in told.steps)


async def test_new_luns_with_as_many_paths_share_a_step() -> None:
    san, told = three(), Told()
    san.hosts["a"].mapped = ("3600b", "3600c")
    async with opened(san) as store:
        await rescan(store, san, Consent(), told)
    assert [step.what for step in told.steps if step.node == "a"] == ["found 2 LUNs, each with 2 paths"]
