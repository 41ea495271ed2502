from __future__ import annotations

import asyncio
import time
from contextlib import nullcontext
from pathlib import Path

import pytest

from pathfleet.core.config.node_setup import DropIns
from pathfleet.core.config.rollout.map_changes import verdicts
from pathfleet.core.maps.maps import Map
from pathfleet.errors import CannotTell, NotRunning
from pathfleet.executor.config.verify import Failed, Timing, Watch
from pathfleet.store import LEASE_SECONDS
from pathfleet.system.maps.multipathd import Multipathd
from tests.executor.apply_bench import FAST
from tests.fakes import FakeDaemon
from tests.replies import group, help_text, map_, path, reply
from tests.truth.timelapse import in_simulated_time

ALIVE = map_("3600a", group(path("sda"), path("sdb")))
DEAD = map_("3600b", group(path("sdc", "failed", "faulty"), path("sdd", "failed", "faulty")), queueing="on")


async def test_a_map_that_only_queues_stays_though_its_lun_is_no_longer_allowed(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    async with FakeDaemon(str(tmp_path / "multipathd"), reply(ALIVE, DEAD)) as daemon:
        daemon.replies |= {"show daemon": b"pid 1 idle\n", "reconfigure": b"ok\n", "del map 3600a": b"ok\n"}
        await Watch(Multipathd(daemon.address), FAST).take_effect(1, {}, ("3600a", "3600b"), names={})
        assert [question for question in daemon.questions if question.startswith("del")] == ["del map 3600a"]
    assert "maps-stay names=3600b reason=no usable path" in caplog.text


async def test_a_nodes_own_overrides_that_outrank_the_defaults_do_not_stop_the_roll(tmp_path: Path) -> None:
    defaults = "defaults {\n\tno_path_retry 12\n}\n"
    async with FakeDaemon(str(tmp_path / "multipathd"), reply()) as daemon:
        daemon.replies["show config local"] = f"{defaults}overrides {{\n\tno_path_retry queue\n}}\n".encode()
        assert await Watch(Multipathd(daemon.address), FAST).not_applied(DropIns(defaults)) == ()


class Slow(Multipathd):
    """Removes only the first map quickly."""

    removed = 0

    async def remove_map(self, name: str) -> bool:  # noqa: ARG002
        if self.removed:
            await asyncio.sleep(60)
        self.removed += 1
        return True


async def test_hundreds_of_maps_that_go_slowly_do_not_hold_up_the_apply(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    maps = [map_(f"3600{number}", group(path("sda"))) for number in range(300)]
    async with FakeDaemon(str(tmp_path / "multipathd"), reply(*maps)) as daemon:
        watch = Watch(Slow(daemon.address), Timing(removed=0.1))
        async with asyncio.timeout(20):
            stay = await watch.remove_maps([f"3600{number}" for number in range(300)])
    assert stay == {f"3600{number}" for number in range(1, 300)}
    assert "reason=multipathd took more than 0.1 s next=trying-again" in caplog.text


async def test_the_reason_why_maps_stay_is_logged_when_it_changes(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    async with FakeDaemon(str(tmp_path / "multipathd"), reply(ALIVE)) as daemon:
        daemon.replies |= {"del map 3600a": b"fail\nmap or partition in use\n"}
        watch = Watch(Multipathd(daemon.address), FAST)
        for _ in range(3):
            assert await watch.remove_maps({"3600a"}) == {"3600a"}
        assert caplog.text.count("they are in use") == 1
        daemon.replies |= {"del map 3600a": b"ok\n"}
        assert await watch.remove_maps({"3600a"}) == frozenset()


def test_all_waits_of_an_apply_end_before_the_lock_does() -> None:
    disk_seconds = 5.0
    assert Timing().longest + disk_seconds <= 0.9 * LEASE_SECONDS


class Busy(Multipathd):
    """Never reports its maps."""

    async def maps(self, *, deadline_seconds: float | None = None) -> tuple[Map, ...]:  # noqa: ARG002
        await asyncio.sleep(60)
        return ()


async def test_what_takes_too_long_at_any_step_is_given_up_in_time(tmp_path: Path) -> None:
    async with FakeDaemon(str(tmp_path / "multipathd"), reply()) as daemon:
        daemon.replies |= {"show daemon": b"pid 1 idle\n", "reconfigure": b"ok\n"}
        watch = Watch(Busy(daemon.address), Timing(before=0.1, forward=0.2, steady=0))
        async with asyncio.timeout(20):
            with pytest.raises(CannotTell, match=r"within 0.1 s"):
                async with watch.looking():
                    await Busy(daemon.address).maps()
            with pytest.raises(Failed, match=r"within 0.2 s"):
                async with watch.trying():
                    await watch.take_effect(1, {}, (), names={})


HALF = map_("3600a", group(path("sda"), path("sdb", "failed", "faulty")))
NEW = "defaults {\n\tno_path_retry 7\n}\n"
LOSS = "map 3600a has 1 usable paths instead of 2"
#: Replies of multipathd. An error stands for none.
WORKS = {
    "show daemon": b"pid 1 idle\n",
    "reconfigure": b"ok\n",
    "show maps json": reply(ALIVE),
    "show config local": NEW.encode(),
}
GONE, SILENT = dict.fromkeys(WORKS, NotRunning), dict.fromkeys(WORKS, CannotTell)
BUSY, RESTARTED = {"show daemon": b"pid 1 configure\n"}, {"show daemon": b"pid 2 idle\n"}
WORSE, OLD = {"show maps json": reply(HALF)}, {"show config local": NEW.replace("7", "3").encode()}


class Scripted(Multipathd):
    """A multipathd and its unit. `script` has the replies that differ from WORKS, by their first second."""

    def __init__(self, script):
        super().__init__("/nowhere")
        self.script, self.began, self.asked = {0: WORKS} | script, time.monotonic(), []

    @property
    def seconds(self):
        return time.monotonic() - self.began

    async def ask(self, command, **_):
        replies = WORKS | self.script[max(second for second in self.script if second <= self.seconds)]
        if isinstance(answer := replies.get(command, help_text()), bytes):
            return answer
        raise answer("no reply")

    async def start(self):
        self.asked.append("start")

    async def kill(self):
        self.asked.append("kill")


async def healthy():
    return verdicts(await Scripted({}).maps())


async def take_effect(watch):
    await watch.take_effect(1, await healthy(), (), names={}, drop_ins=DropIns(NEW))


@pytest.mark.parametrize(
    ("script", "seconds"),
    [
        pytest.param({}, 1.5, id="at once"),
        pytest.param({0: BUSY, 18: WORKS}, 19.5, id="busy for long"),
        pytest.param({1: BUSY, 2: WORKS}, 3.5, id="begins late"),
        pytest.param({0: SILENT, 3: WORKS}, 4.5, id="silent at first"),
        pytest.param({0.4: GONE, 0.6: WORKS}, 1.5, id="one failed look"),
        pytest.param({0: OLD, 4: WORKS}, 5.5, id="delayed by udev"),
        pytest.param({0: OLD, 4: BUSY, 15: WORKS}, 16.5, id="delayed and then busy"),
        pytest.param({0: OLD}, 9, id="keeps another value"),
        pytest.param({0: WORSE, 7: WORKS}, 7, id="a path returns in time"),
        pytest.param({0: {"show maps json": CannotTell}, 7: WORKS}, 7, id="the maps are locked at first"),
    ],
)
@in_simulated_time
async def test_a_reconfigure_is_done_when_multipathd_is_steady_and_the_maps_are_back(script, seconds):
    daemon = Scripted(script)
    await take_effect(Watch(daemon))
    assert daemon.seconds == pytest.approx(seconds, abs=0.3)


@pytest.mark.parametrize(
    ("script", "why", "state"),
    [
        pytest.param({0: GONE}, "exited before it read", "gone", id="exits before"),
        pytest.param({1: GONE}, "exited with this configuration", "gone", id="exits at its next path check"),
        pytest.param({1: RESTARTED}, "restarted as process 2", "gone", id="restarts"),
        pytest.param({0: WORSE, 4: RESTARTED}, "restarted as process 2", "gone", id="restarts late"),
        pytest.param({0: WORSE, 4: GONE}, "cannot read the maps", "gone", id="exits late"),
        pytest.param({0: WORSE, 4: SILENT}, "cannot read the maps", "hung", id="hangs late"),
        pytest.param({0: BUSY, 21: WORKS}, "within 20 s: it is still busy", "hung", id="busy for too long"),
        pytest.param({0: OLD, 4: BUSY, 21: WORKS}, "still busy", "hung", id="a delay gives no more time"),
        pytest.param({0: WORSE, 8: WORKS}, LOSS, "runs", id="a path returns too late"),
        pytest.param({0: {"reconfigure": b"permission deny: need to be root"}}, "root", "runs", id="not root"),
    ],
)
@in_simulated_time
async def test_a_failure_tells_whether_multipathd_needs_a_restart(script, why, state):
    with pytest.raises(Failed, match=why) as caught:
        await take_effect(Watch(Scripted(script)))
    assert (caught.value.gone, caught.value.hung) == (state == "gone", state == "hung")


@pytest.mark.parametrize(
    ("replies", "is_alive"), [(WORKS, True), (SILENT, True), (GONE, False)], ids=["works", "silent", "gone"]
)
@in_simulated_time
async def test_a_silent_multipathd_still_runs(replies, is_alive):
    assert await Watch(Scripted({0: replies})).alive() is is_alive


@pytest.mark.parametrize(
    ("script", "asked", "losses"),
    [
        pytest.param({0: SILENT, 3: WORKS}, [], (), id="answers late"),
        pytest.param({1: GONE, 3: RESTARTED}, ["start"], (), id="exits during the rollback"),
        pytest.param({0: WORSE}, [], (LOSS,), id="a path stays down"),
    ],
)
@in_simulated_time
async def test_a_rollback_outlasts_further_trouble(script, asked, losses):
    daemon = Scripted(script)
    assert await Watch(daemon).come_back(daemon, Failed("maps got worse"), await healthy(), ()) == losses
    assert daemon.asked == asked


class Planned:
    """Reports the usable paths of LUNs whose losses a maintenance window explains."""

    def __init__(self, paths):
        self.paths = paths

    async def usable(self):
        return self.paths


@pytest.mark.parametrize(
    ("maps", "reported", "is_explained"),
    [
        pytest.param([HALF], {"3600a": 1}, True, id="as planned"),
        pytest.param([HALF], {"3600a": 2}, False, id="a further loss since the report"),
        pytest.param([HALF], {"3600a": 0}, False, id="no path in the report"),
        pytest.param([HALF], {"3600b": 1}, False, id="another LUN"),
        pytest.param([], {"3600a": 1}, False, id="the map is gone"),
    ],
)
@in_simulated_time
async def test_a_maintenance_window_explains_only_the_reported_loss(maps, reported, is_explained):
    watch = Watch(Scripted({0: {"show maps json": reply(*maps)}}), planned=Planned(reported))
    with nullcontext() if is_explained else pytest.raises(Failed, match="maps got worse"):
        await take_effect(watch)


def test_the_longest_apply_includes_the_first_look_and_the_rollback():
    assert Timing(before=1, forward=20, back=300).longest == 321
