from __future__ import annotations

import asyncio
import errno
import re
import shutil
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest
from msgspec.structs import replace

from pathfleet.atomic_files import Disk
from pathfleet.core.config.render import Wanted
from pathfleet.core.storage.tasks import ReadSetup
from pathfleet.errors import Refused
from pathfleet.executor.config import naming
from pathfleet.executor.config.apply import NOT_RUNNING, Applier, Outcome
from pathfleet.system.maps.dropins import Attempt, Files
from pathfleet.system.maps.multipathd import Multipathd
from pathfleet.system.maps.multipathd_unit import MultipathdUnit
from pathfleet.system.maps.sysfs import Sysfs
from pathfleet.system.maps.wwids import Wwids
from tests.executor.apply_bench import BRIEF, FAST, HASTY, UNLISTED, Host, lab, wanted, wwid
from tests.executor.simulated import simulated
from tests.patience import until

GOOD = wanted("defaults {\n\tno_path_retry 7\n}\n")
QUEUE = wanted("defaults {\n\tno_path_retry queue\n}\n")
OTHER = wanted("defaults {\n\tno_path_retry 9\n}\n")


@pytest.fixture
@asynccontextmanager
async def host(tmp_path: Path) -> AsyncIterator[Host]:
    async with lab(tmp_path) as hosts:
        hosts[0].started_anew(timing=BRIEF)
        yield hosts[0]


@pytest.fixture
@asynccontextmanager
async def unlisted(tmp_path: Path) -> AsyncIterator[Host]:
    async with lab(tmp_path, UNLISTED) as hosts:
        hosts[0].started_anew(timing=BRIEF)
        yield hosts[0]


@simulated
async def test_an_applied_configuration_is_effective_and_readable_for_all_users(host: Host) -> None:
    outcome = await host.applier.apply(GOOD)
    assert (outcome.digest, outcome.error, outcome.stops) == (GOOD.digest, None, False)
    assert "no_path_retry 7" in await host.multipathd.effective()
    (file,) = (host.etc / "conf.d").iterdir()
    assert file.read_text() == GOOD.drop_ins.baseline
    assert file.stat().st_mode & 0o777 == 0o644
    assert await host.applier.has(GOOD)


@simulated
async def test_an_apply_waits_while_a_map_queues_without_disks(host: Host) -> None:
    await host.applier.apply(QUEUE)
    host.lose_disks("vm1")
    before = host.tree(), host.reconfigurations()
    outcome = await host.applier.apply(GOOD)
    assert (outcome.digest, outcome.stops, outcome.waits) == (QUEUE.digest, False, True)
    assert (host.tree(), host.reconfigurations()) == before
    (remedy,) = re.findall("`multipathd (.*)`", outcome.error or "")
    await host.multipathd.ask(remedy)
    assert (await host.applier.apply(GOOD)).error is None


@pytest.mark.parametrize("gives_up", [False, True])
@simulated
async def test_a_limit_waits_while_a_map_queues_on_failed_paths(host: Host, gives_up: bool) -> None:
    await host.applier.apply(QUEUE)
    map_ = host.node.kernel.maps[wwid(host, "vm1")]
    for path in map_.paths:
        host.node.daemon.pin(path, failed=True)
    before = host.tree(), host.reconfigurations()
    outcome = await host.applier.apply(GOOD)
    assert (outcome.digest, outcome.stops, outcome.waits, map_.queue) == (QUEUE.digest, False, True, True)
    assert (host.tree(), host.reconfigurations()) == before
    if gives_up:
        await host.multipathd.ask(*re.findall("`multipathd (.*)`", outcome.error or ""))
    else:
        for path in map_.paths:
            host.node.daemon.pin(path, failed=False)
        await until(lambda: map_.usable)
    assert (await host.applier.apply(GOOD)).error is None


@simulated
async def test_a_rollback_waits_if_the_san_fails_during_an_apply(host: Host) -> None:
    before = host.tree()
    host.started_anew(timing=replace(FAST, steady=0.5, settled=0.01))
    applying = asyncio.create_task(host.applier.apply(QUEUE))
    await until(lambda: host.node.daemon.configuration.defaults.get("no_path_retry") == "queue")
    host.lose_disks("vm1")
    assert "which multipathd reads later" in ((await applying).error or "")
    with pytest.raises(Refused, match="a rollback waits"):
        await host.started_anew().recover()
    assert host.reconfigurations() == 1
    await host.multipathd.ask("disablequeueing maps")
    assert await host.applier.recover()
    assert (host.tree(), host.reconfigurations()) == (before, 2)


@simulated
async def test_a_blacklisted_map_that_queues_does_not_hold_up_its_rollback(host: Host) -> None:
    await host.applier.apply(QUEUE)
    hiding = wanted(QUEUE.drop_ins.baseline or "", overrides='blacklist {\n\twwid ".*"\n}\n')
    assert ((await host.applier.apply(hiding)).error or "").endswith("; rolled back")


@simulated
async def test_an_unchanged_configuration_does_not_reconfigure_multipathd(host: Host) -> None:
    await host.applier.apply(GOOD)
    before = host.reconfigurations()
    assert (await host.applier.apply(GOOD)).error is None
    assert host.reconfigurations() == before


@simulated
async def test_an_allowed_lun_becomes_a_map_with_its_alias(unlisted: Host) -> None:
    assert await unlisted.names() == set()
    lun = wwid(unlisted, "vm2")
    plan = wanted(f'multipaths {{\n\tmultipath {{\n\t\twwid "{lun}"\n\t\talias "db"\n\t}}\n}}\n', lun)
    assert (await unlisted.applier.apply(plan)).error is None
    assert await unlisted.names() == {"db"}


@simulated
async def test_a_removed_lun_leaves_the_allowlist_and_entries_of_others_stay(unlisted: Host) -> None:
    theirs, ours = wwid(unlisted, "vm1"), wwid(unlisted, "vm2")
    with (unlisted.etc / "wwids").open("a") as file:
        file.write(f"/{theirs}/\n")
    before = unlisted.tree()
    await unlisted.applier.apply(wanted("defaults {\n}\n", theirs, ours))
    assert len(await unlisted.names()) == 2
    unlisted.close_maps()
    assert (await unlisted.applier.apply(wanted("defaults {\n}\n", theirs))).error is None
    assert unlisted.tree()["wwids"] == before["wwids"]
    assert await unlisted.names() == {theirs}
    await unlisted.applier.apply(wanted("defaults {\n}\n"))
    assert unlisted.tree()["wwids"] == before["wwids"]


@simulated
async def test_an_emptied_configuration_leaves_everything_byte_for_byte_as_before(unlisted: Host) -> None:
    before = unlisted.tree()
    lun = wwid(unlisted, "vm2")
    await unlisted.applier.apply(wanted("defaults {\n\tno_path_retry 7\n}\n", lun, overrides="overrides {\n}\n"))
    assert unlisted.tree() != before
    reconfigured = unlisted.reconfigurations()
    unlisted.close_maps()
    outcome = await unlisted.applier.apply(Wanted())
    assert (outcome.digest, outcome.error) == (None, None)
    assert unlisted.tree() == before
    assert list(unlisted.state.iterdir()) == []
    assert unlisted.reconfigurations() == reconfigured + 1
    assert await unlisted.names() == set()
    assert (await unlisted.applier.apply(Wanted())).error is None
    assert unlisted.reconfigurations() == reconfigured + 1


@pytest.mark.parametrize(
    ("bad", "asked", "why"),
    [
        ("defaults {\n\tpolling_interval 0\n}\n", ["start"], "exited"),
        ("defaults {\n\tpolling_interval abc\n}\n", ["kill", "start"], "does not respond"),
        ('blacklist {\n\twwid ".*"\n}\n', [], "worse: map .* has 0 usable paths instead of 4, "),
    ],
    ids=["dies", "spins", "loses maps"],
)
@pytest.mark.parametrize("first", [True, False], ids=["the first", "a later one"])
@simulated
async def test_a_harmful_configuration_is_rolled_back(
    host: Host, bad: str, asked: list[str], why: str, *, first: bool
) -> None:
    if not first:
        await host.applier.apply(GOOD)
    before, names = host.tree(), await host.names()
    if "kill" in asked:
        host.started_anew(timing=HASTY)
    outcome = await host.applier.apply(wanted("defaults {\n}\n", overrides=bad))
    assert outcome.stops
    assert outcome.digest == (None if first else GOOD.digest)
    assert outcome.error is not None
    assert "rolled back" in outcome.error
    assert re.search(why, outcome.error), outcome.error
    assert host.unit.asked == asked
    assert host.tree() == before
    assert await host.names() == names
    assert (await host.multipathd.state()).configured
    assert first == ("no_path_retry 7" not in await host.multipathd.effective())


@simulated
async def test_a_map_in_use_stays_though_its_lun_is_no_longer_allowed(unlisted: Host) -> None:
    lun = wwid(unlisted, "vm2")
    await unlisted.applier.apply(wanted("defaults {\n}\n", lun))
    assert (await unlisted.applier.apply(wanted("defaults {\n}\n"))).error is None
    assert await unlisted.names() == {lun}


@simulated
async def test_a_leftover_map_is_removed_when_it_is_closed_even_after_a_restart(
    unlisted: Host,
) -> None:
    lun = wwid(unlisted, "vm2")
    nothing = wanted("defaults {\n}\n")
    await unlisted.applier.apply(wanted("defaults {\n}\n", lun))
    await unlisted.applier.apply(nothing)
    await unlisted.started_anew().remove_leftovers(nothing)
    assert await unlisted.names() == {lun}
    unlisted.close_maps()
    await unlisted.started_anew().remove_leftovers(nothing)
    assert await unlisted.names() == set()
    assert not (unlisted.state / "apply/leaving-maps.json").exists()


@simulated
async def test_maps_that_are_open_when_all_is_torn_down_go_later_and_then_nothing_of_ours_is_left(
    unlisted: Host,
) -> None:
    before, lun = unlisted.tree(), wwid(unlisted, "vm2")
    named = f'multipaths {{\n\tmultipath {{\n\t\twwid "{lun}"\n\t\talias "db"\n\t}}\n}}\n'
    await unlisted.applier.apply(wanted(named, lun))
    assert (await unlisted.applier.apply(Wanted())).error is None
    assert await unlisted.names() == {"db"}
    unlisted.close_maps()
    await unlisted.started_anew().remove_leftovers(Wanted())
    assert await unlisted.names() == set()
    assert unlisted.tree() == before
    assert list(unlisted.state.iterdir()) == []


@pytest.mark.parametrize("by", ["us", "us, soon", "others"])
@simulated
async def test_a_map_whose_lun_is_allowed_again_stays_when_it_is_closed(unlisted: Host, by: str) -> None:
    lun = wwid(unlisted, "vm2")
    allowing, nothing = wanted("defaults {\n}\n", lun), wanted("defaults {\n}\n")
    await unlisted.applier.apply(allowing)
    await unlisted.applier.apply(nothing)
    if by == "us":
        await unlisted.applier.apply(allowing)
    if by == "others":
        with (unlisted.etc / "wwids").open("a") as file:
            file.write(f"/{lun}/\n")
    unlisted.close_maps()
    await unlisted.applier.remove_leftovers(nothing if by == "others" else allowing)
    assert await unlisted.names() == {lun}
    assert (unlisted.state / "apply/leaving-maps.json").exists() == (by == "us, soon")


@simulated
async def test_luns_allowed_by_what_failed_are_no_longer_allowed(unlisted: Host) -> None:
    before = unlisted.tree()
    lun = wwid(unlisted, "vm2")
    outcome = await unlisted.applier.apply(wanted("defaults {\n\tpolling_interval 0\n}\n", lun))
    assert outcome.stops
    assert unlisted.tree() == before


@simulated
async def test_a_value_that_another_file_overrides_is_reported(host: Host) -> None:
    (host.etc / "conf.d/zzz-mine.conf").write_text("defaults {\n\tno_path_retry 3\n}\n")
    outcome = await host.applier.apply(GOOD)
    assert (outcome.digest, outcome.stops) == (GOOD.digest, True)
    assert outcome.error is not None
    assert "no_path_retry is 3 instead of 7" in outcome.error
    assert "zzz-mine.conf after pathfleet" in outcome.error
    assert not await host.applier.has(GOOD)


@simulated
async def test_a_multipathd_that_stays_busy_is_restarted(host: Host) -> None:
    daemon = host.node.daemon

    def never_done() -> None:
        daemon.state = "configure"
        del daemon.reconfigure

    daemon.reconfigure = never_done  # type: ignore[method-assign]
    host.started_anew(timing=HASTY)
    outcome = await host.applier.apply(GOOD)
    assert outcome.error is not None
    assert "still busy; rolled back" in outcome.error
    assert host.unit.asked == ["kill", "start"]
    assert (await host.multipathd.state()).configured


@simulated
async def test_a_reconfigure_that_waits_for_the_uevent_of_a_new_map_is_no_rejection(host: Host) -> None:
    daemon, reconfigure = host.node.daemon, host.node.daemon.reconfigure
    daemon.reconfigure = lambda: asyncio.get_running_loop().call_later(0.2, reconfigure)
    assert (await host.applier.apply(GOOD)).error is None


@simulated
async def test_no_other_file_can_be_why_an_entry_of_a_list_is_absent(host: Host) -> None:
    (host.etc / "conf.d/zzz-mine.conf").write_text("defaults {\n\tno_path_retry 3\n}\n")
    bad = wanted("defaults {\n}\n", overrides='blacklist {\n\tdevnode "^(sd[a"\n}\n')
    outcome = await host.applier.apply(bad)
    assert outcome.error is not None
    assert "rejected a value: blacklist devnode" in outcome.error


@simulated
async def test_without_a_running_multipathd_files_are_written_and_no_roll_is_stopped(host: Host) -> None:
    host.node.daemon.stop()
    for _ in range(2):
        outcome = await host.applier.apply(GOOD)
        assert (outcome.digest, outcome.error, outcome.stops) == (GOOD.digest, NOT_RUNNING, False)
    assert host.unit.asked == []
    assert await host.applier.recover() is None
    host.node.start_daemon()
    assert (await host.applier.apply(GOOD)).error is None
    assert await host.applier.has(GOOD)


@simulated
async def test_what_waited_for_multipathd_and_fails_with_it_is_rolled_back(host: Host) -> None:
    await host.applier.apply(GOOD)
    before = host.tree()
    host.node.daemon.stop()
    bad = wanted('blacklist {\n\twwid ".*"\n}\n')
    assert (await host.applier.apply(bad)).digest == bad.digest
    (host.etc / "conf.d/zz-pathfleet-10-baseline.conf").rename(host.etc / "kept")
    host.node.start_daemon()
    (host.etc / "kept").rename(host.etc / "conf.d/zz-pathfleet-10-baseline.conf")
    outcome = await host.applier.apply(bad)
    assert (outcome.digest, outcome.stops) == (GOOD.digest, True)
    assert host.tree() == before


@simulated
async def test_where_multipath_tools_are_not_installed_nothing_is_written(tmp_path: Path) -> None:
    absent = Multipathd(pid_file=tmp_path / "absent", proc=tmp_path, search_path=str(tmp_path))
    files, wwids = Files(tmp_path / "multipath", tmp_path / "state"), Wwids(tmp_path / "multipath", tmp_path / "state")
    outcome = await Applier(absent, MultipathdUnit(), files, wwids, Sysfs(tmp_path)).apply(GOOD)
    assert (outcome.digest, outcome.stops) == (None, False)
    assert outcome.error == (
        "not applied: multipath-tools is not installed on this node; install it and start multipathd"
    )
    assert list(tmp_path.rglob("*")) == [tmp_path / "state"]


@simulated
async def test_a_multipathd_that_hung_before_is_not_changed(host: Host) -> None:
    host.hang()
    before = host.tree()
    outcome = await host.applier.apply(GOOD)
    assert (outcome.digest, outcome.stops) == (None, False)
    assert outcome.error is not None
    assert "nothing was changed" in outcome.error
    assert host.tree() == before


@simulated
async def test_edited_files_are_detected_and_restored(host: Host) -> None:
    await host.applier.apply(GOOD)
    file = host.etc / "conf.d/zz-pathfleet-10-baseline.conf"
    for touch in (file.unlink, lambda: file.write_text("defaults {\n}\n")):
        touch()
        assert not await host.applier.has(GOOD)
        assert await host.applier.accepted(GOOD)
        assert not await host.applier.accepted(OTHER)
        assert (await host.applier.apply(GOOD)).error is None
        assert file.read_text() == GOOD.drop_ins.baseline


@simulated
async def test_a_file_instead_of_the_directory_is_reported_and_stops_no_rollout(host: Host) -> None:
    (host.etc / "conf.d").rmdir()
    (host.etc / "conf.d").write_text("no directory")
    outcome = await host.applier.apply(GOOD)
    assert (outcome.digest, outcome.stops) == (None, False)
    assert outcome.error is not None
    assert "conf.d cannot be opened: not a directory" in outcome.error
    assert (host.etc / "conf.d").read_text() == "no directory"


@simulated
async def test_a_short_lock_of_another_process_is_no_failure(host):
    with Files(host.etc, host.state).locked():
        applying = asyncio.create_task(host.applier.apply(GOOD))
        await asyncio.sleep(0)  # its first attempt
    assert await applying == Outcome(GOOD.digest)


@simulated
async def test_only_one_process_applies_at_a_time(host: Host, monkeypatch) -> None:
    monkeypatch.setattr("pathfleet.executor.config.apply._LOCK_SECONDS", 0)
    with Files(host.etc, host.state).locked():
        outcome = await host.applier.apply(GOOD)
    assert outcome.error is not None
    assert "another process" in outcome.error
    assert not outcome.stops


@simulated
async def test_an_unused_map_returns_after_a_rollback(host: Host) -> None:
    host.close_maps()
    names = await host.names()
    outcome = await host.applier.apply(wanted('blacklist {\n\twwid ".*"\n}\n'))
    assert outcome.error is not None
    assert "is gone" in outcome.error
    assert await host.names() == names


@simulated
async def test_an_apply_that_was_interrupted_is_undone_at_the_next_start_with_the_daemon_it_ended(host: Host) -> None:
    await host.applier.apply(GOOD)
    before = host.tree()
    files = Files(host.etc, host.state)
    files.begin(Attempt("d", daemon_ran=True), frozenset(), version=None)
    files.write("defaults {\n\tpolling_interval 0\n}\n", None)
    host.node.daemon.stop()
    done = await host.started_anew().recover()
    assert done is not None
    assert "interrupted" in done
    assert host.unit.asked == ["start"]
    assert host.tree() == before
    assert await host.applier.has(GOOD)
    assert await host.applier.recover() is None


@simulated
async def test_a_daemon_that_did_not_run_before_the_interrupted_apply_is_not_started(host: Host) -> None:
    host.node.daemon.stop()
    Files(host.etc, host.state).begin(Attempt("d"), frozenset(), version=None)
    assert await host.applier.recover() is not None
    assert host.unit.asked == []
    assert not host.node.daemon.alive


@simulated
async def test_the_remark_of_a_node_lasts_until_an_apply_without_one(host):
    assert await host.applier.current() == Outcome(None)
    assert not await host.applier.accepted(Wanted())
    (mine := host.etc / "conf.d/zzz-mine.conf").write_text(OTHER.drop_ins.baseline)
    await host.applier.apply(GOOD)
    assert "is 9 instead of 7" in (await host.applier.current()).error
    mine.unlink()
    host.node.daemon.stop()
    await host.applier.apply(OTHER)
    assert await host.applier.current() == Outcome(OTHER.digest, NOT_RUNNING)
    host.node.start_daemon()
    await host.applier.apply(OTHER)
    assert await host.applier.current() == Outcome(OTHER.digest)


@simulated
async def test_the_version_is_known_before_an_apply_and_after_multipathd_stopped(host):
    assert await host.applier.version() == "0.11.1"
    await host.applier.apply(GOOD)
    host.node.daemon.stop()
    assert await host.applier.version() == "0.11.1"


@simulated
async def test_files_that_wait_for_multipathd_follow_each_change(unlisted):
    unlisted.node.daemon.stop()
    before, lun = unlisted.tree(), wwid(unlisted, "vm2")
    for plan in (GOOD, OTHER, wanted(OTHER.drop_ins.baseline, lun)):
        await unlisted.applier.apply(plan)
        assert Files(unlisted.etc, unlisted.state).on_disk().baseline == plan.drop_ins.baseline
    assert lun in (unlisted.etc / "wwids").read_text()
    assert await unlisted.applier.apply(Wanted()) == Outcome(None)
    assert unlisted.tree() == before


@simulated
async def test_a_multipathd_that_never_ran_gets_its_directory(host):
    host.node.daemon.stop()
    shutil.rmtree(host.etc)
    assert await host.applier.apply(GOOD) == Outcome(GOOD.digest, NOT_RUNNING)


@simulated
async def test_a_fatal_local_line_holds_up_only_a_running_multipathd(host):
    (host.etc / "conf.d/mine.conf").write_text("defaults {\n\tpolling_interval 0\n}\n")
    assert "correct this before multipathd restarts" in (await host.applier.apply(GOOD)).error
    host.node.daemon.stop()
    assert await host.applier.apply(GOOD) == Outcome(GOOD.digest, NOT_RUNNING)


@simulated
async def test_a_value_that_multipathd_ignores_is_rolled_back(host):
    host.node.daemon.reconfigure = lambda: None
    assert re.search("rejected a value.*; rolled back$", (await host.applier.apply(GOOD)).error)


@pytest.mark.parametrize("luns", [["vm1", "vm2"], ["vm2"], []], ids=["added", "replaced", "removed"])
@simulated
async def test_a_rollback_restores_the_allowlist(unlisted, luns):
    await unlisted.applier.apply(wanted("defaults {\n}\n", wwid(unlisted, "vm1")))
    before = unlisted.tree()
    unlisted.node.daemon.reconfigure = lambda: None
    ignored = wanted("defaults {\n\tno_path_retry 7\n}\n", *(wwid(unlisted, name) for name in luns))
    assert "rolled back" in (await unlisted.applier.apply(ignored)).error
    assert unlisted.tree() == before


class Full(Disk):
    """Has no room for the drop-in of OTHER."""

    def write(self, file, content):
        if content == OTHER.drop_ins.baseline.encode():
            raise OSError(errno.ENOSPC, "No space left on device")
        super().write(file, content)


@simulated
async def test_a_failed_write_is_undone_without_a_reconfigure(host):
    await host.applier.apply(GOOD)
    before = host.tree(), host.reconfigurations()
    outcome = await host.started_anew(Full()).apply(OTHER)
    assert (outcome.digest, outcome.stops) == (GOOD.digest, False)
    assert re.fullmatch("cannot write the files: .*; rolled back", outcome.error)
    assert (host.tree(), host.reconfigurations()) == before


async def begun(host, plan):
    """Return the task of an apply that has just asked multipathd to reconfigure."""
    applying, before = asyncio.create_task(host.applier.apply(plan)), host.reconfigurations()
    await until(lambda: host.reconfigurations() > before)
    return applying


@pytest.mark.parametrize("waited", [False, True], ids=["new files", "files that waited for multipathd"])
@simulated
async def test_a_multipathd_that_outlives_an_interrupted_apply_reads_the_previous_files(host, waited):
    if waited:
        host.node.daemon.stop()
        await host.applier.apply(GOOD)
        host.node.start_daemon()
    (applying := await begun(host, GOOD)).cancel()
    await asyncio.wait([applying])
    assert await host.applier.recover() == "an apply was interrupted; rolled back"
    assert "no_path_retry 7" not in await host.multipathd.effective()
    assert host.unit.asked == []


@simulated
async def test_a_recovery_leaves_the_apply_of_another_process_alone(host):
    applying = await begun(host, GOOD)
    assert await host.started_anew().recover() is None
    assert await applying == Outcome(GOOD.digest)


@simulated
async def test_a_hung_multipathd_does_not_hold_up_a_recovery(host):
    Files(host.etc, host.state).begin(Attempt("d", daemon_ran=True), frozenset(), version=None)
    host.hang()
    done = await host.started_anew(timing=replace(HASTY, back=0.2)).recover()
    assert "rolled back, but multipathd did not recover" in done


@simulated
async def test_a_multipathd_that_stays_busy_is_restarted_even_if_a_map_queues(host):
    await host.applier.apply(QUEUE)
    host.started_anew(timing=replace(BRIEF, configured=0.2))
    daemon = host.node.daemon

    def never_done():
        host.lose_disks("vm1")
        daemon.state = "configure"
        del daemon.reconfigure

    daemon.reconfigure = never_done
    await host.applier.apply(GOOD)
    assert host.unit.asked == ["kill", "start"]


@simulated
async def test_a_loss_that_outlasts_the_rollback_points_to_the_paths(host):
    applying = await begun(host, wanted("defaults {\n\tno_path_retry fail\n}\n"))
    host.lose_disks("vm1")
    assert re.search("; rolled back, but map .* so check the paths$", (await applying).error)


@pytest.mark.parametrize(("file", "content"), [("/stat", b"1 0 8 0 0 0 0 0 1 0 0"), ("/device/state", b"blocked")])
@simulated
async def test_a_limit_waits_during_a_stall(host, monkeypatch, file, content):
    await host.applier.apply(GOOD)
    read = host.node.sysfs.content
    monkeypatch.setattr(host.node.sysfs, "content", lambda path: content if path.endswith(file) else read(path))
    monkeypatch.setattr("pathfleet.system.traffic.stalls._STEPS", 1)
    assert (await host.applier.apply(QUEUE)).error is None
    before = host.tree()
    assert "queued or stalled" in (await host.applier.apply(GOOD)).error
    assert host.tree() == before
    await host.multipathd.ask("disablequeueing maps")
    assert (await host.applier.apply(GOOD)).error is None


@pytest.mark.parametrize("previous", [GOOD, Wanted()], ids=["a limit", "unset"])
@simulated
async def test_a_rollback_to_shorter_queueing_waits_for_queued_io(host, previous):
    await host.applier.apply(previous)
    host.started_anew(timing=replace(BRIEF, steady=0.2))
    applying = await begun(host, QUEUE)
    count = host.reconfigurations()
    host.fail_paths("vm1")
    error = (await applying).error
    with pytest.raises(Refused, match="the previous settings can fail it"):
        await host.started_anew(timing=BRIEF).recover()
    await host.applier.retired.add("3600b", forget=False)
    assert host.reconfigurations() == count
    await host.multipathd.ask(*re.findall("`multipathd (.*)`", error))
    assert "rolled back" in await host.applier.recover()


@simulated
async def test_a_rollback_that_may_repair_the_paths_does_not_wait(host):
    host.started_anew(timing=replace(BRIEF, steady=0.2))
    applying = await begun(host, wanted("defaults {\n\tno_path_retry queue\n\tpath_checker rdac\n}\n"))
    host.fail_paths("vm1")
    assert "rolled back" in (await applying).error


@pytest.mark.parametrize(("queues", "plan", "waits"), [(True, GOOD, True), (True, QUEUE, False), (False, GOOD, False)])
@simulated
async def test_a_limit_waits_for_a_multipathd_that_left_queueing_on(host, queues, plan, waits):
    await host.applier.apply(OTHER)
    host.node.daemon.stop()

    async def queueing_maps():
        return [map_.name for map_ in host.node.kernel.maps.values() if queues]

    host.started_anew(timing=BRIEF, queueing_maps=queueing_maps)
    before = host.tree()
    assert "`systemctl start multipathd`" in (await host.applier.apply(plan)).error
    assert (host.tree() == before) is waits
    host.node.start_daemon()
    await until(Path(host.node.multipathd_socket).exists)
    assert (await host.applier.apply(plan)).error is None


@simulated
async def test_without_multipathd_and_dmsetup_a_map_without_disks_keeps_its_queueing(host):
    await host.applier.apply(QUEUE)
    host.lose_disks("vm1")
    host.node.daemon.stop()
    assert (await host.applier.apply(GOOD)).digest == QUEUE.digest


@simulated
async def test_nothing_reconfigures_while_a_path_holds_requests(host, monkeypatch, tmp_path):
    await host.applier.apply(GOOD)
    sysfs, count = host.node.sysfs, host.reconfigurations()
    read, counters = sysfs.content, {"stat": b"1 0 8 0 0 0 0 0 1 0 0", "inflight": b"       0        1\n"}
    monkeypatch.setattr(sysfs, "content", lambda path: counters.get(Path(path).name) or read(path))
    monkeypatch.setattr("pathfleet.system.traffic.stalls._STEPS", 1)
    outcome = await host.applier.apply(QUEUE)
    (of_retire,) = await host.applier.retired.add("3600b", forget=False)
    for reason in outcome.error, of_retire, await host.applier.why_wait(is_rollback=True):
        assert "can hang multipathd" in reason
    assert (outcome.stops, host.reconfigurations()) == (False, count)
    files, wwids = Files(host.etc, host.state), Wwids(host.etc, host.state)
    setup = await naming.read_setup(host.multipathd, files, wwids, sysfs, ReadSetup(), root=tmp_path)
    assert set(setup.stalled) == await host.names()
    counters["inflight"] = b"       0        0\n"  # the map queues them now
    assert (await host.applier.apply(QUEUE)).error is None


@simulated
@pytest.mark.parametrize(("sent", "waits"), [(b"0 1", True), (b"2 0", True), (b"1 0", False), (b"0 0", False)])
async def test_a_failed_path_with_requests_holds_a_reconfigure(host, monkeypatch, sent, waits):
    host.fail_paths("vm1")
    (map_,) = (map_ for map_ in await host.multipathd.maps() if map_.uuid == wwid(host, "vm1"))
    disk, sysfs = map_.path_groups[0].paths[0].dev, host.node.sysfs
    counters = {
        f"block/{map_.sysfs}/inflight": b"2 1",
        f"block/{disk}/inflight": sent,
        f"block/{disk}/stat": b"1 0 8 0 0 0 0 0 1 0 0",
    }
    read = sysfs.content
    monkeypatch.setattr(sysfs, "content", lambda path: counters.get(path) or read(path))
    monkeypatch.setattr("pathfleet.system.traffic.stalls._STEPS", 1)
    assert ("can hang multipathd" in (await host.applier.why_wait(is_rollback=True) or "")) == waits
