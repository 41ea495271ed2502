"""The executor on Proxmox VE: trials, the end of an entry, and the removal of pathfleet's files."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from msgspec.structs import replace

from pathfleet.core.config.render import OUR_FILES
from pathfleet.core.storage.proxmox_tasks import ChangeProxmox, Ended, EndTrial, HandOver, TrySettings, Unlist
from pathfleet.errors import BadRequest, Busy, CannotTell, Refused
from pathfleet.executor.config import naming
from pathfleet.executor.config.verify import Watch
from pathfleet.executor.platform.proxmox import ProxmoxWork
from pathfleet.system.maps.dropins import TRIAL, Files
from pathfleet.system.maps.wwids import Wwids
from pathfleet.system.process.program import Ended as Exited
from pathfleet.system.services.pvesh import Pvesh
from tests.executor.apply_bench import FAST, Host, lab, wanted, wwid
from tests.patience import BUSY_SECONDS, until
from tests.proxmox.node import PENDING

RETRY = "defaults {\n\tno_path_retry 9\n}\n"


class Node:
    """A host that Proxmox VE configures. `ran` lists the programs."""

    def __init__(self, host: Host, reporter: Path) -> None:
        self.host = host
        self.reporter = reporter
        self.ran: list[tuple[str, ...]] = []
        self.trial = host.etc / "conf.d" / TRIAL
        (host.etc / "conf.d").mkdir(parents=True, exist_ok=True)

    def work(self, *, trial: float = 60.0, settled: float = FAST.settled) -> ProxmoxWork:
        return ProxmoxWork(
            self.host.multipathd,
            self.host.unit,
            Files(self.host.etc, self.host.state),
            Wwids(self.host.etc, self.host.state, late_seconds=0),
            watch=Watch(self.host.multipathd, replace(FAST, settled=settled)),
            pvesh=Pvesh(self._run),
            run=self._run,
            reporter=self.reporter,
            pending=self.host.etc / PENDING,
            applied_seconds=0.05,
            trial_seconds=trial,
            sysfs=self.host.node.sysfs,
        )

    async def _run(self, program: str, *arguments: str, **_: object) -> Exited:
        self.ran.append((program, *arguments))
        return Exited(0, '{"type":"dir"}' if "get" in arguments else "", "")


@pytest.fixture
async def node(tmp_path: Path) -> AsyncIterator[Node]:
    (tmp_path / "reporter").touch()
    async with lab(tmp_path) as hosts:
        yield Node(hosts[0], tmp_path / "reporter")


async def test_a_trial_that_its_caller_does_not_end_is_removed(node: Node) -> None:
    await node.work(trial=0.05).do(TrySettings(RETRY))
    await until(lambda: not node.trial.exists())


async def test_a_trial_that_a_crash_left_is_removed_at_the_next_start(node: Node) -> None:
    await node.work().do(TrySettings(RETRY))
    assert "no_path_retry 9" in await node.host.multipathd.effective()
    await node.work().remove_leftover()
    assert not node.trial.exists()
    assert "no_path_retry 9" not in await node.host.multipathd.effective()


async def test_no_trial_reconfigures_while_a_map_queues_without_disks(node: Node) -> None:
    work, host = node.work(), node.host
    await work.do(TrySettings("defaults {\n\tno_path_retry queue\n}\n"))
    host.lose_disks("vm1")
    count = host.reconfigurations()
    await work.remove_leftover()
    with pytest.raises(Refused, match="I/O is queued without a path"):
        await work.do(TrySettings(RETRY))
    assert (node.trial.exists(), host.reconfigurations()) == (False, count)
    await host.multipathd.ask("disablequeueing maps")
    await until(lambda: host.reconfigurations() == count + 1)


async def test_no_trial_limits_io_that_is_queued_now(node):
    await node.work().do(TrySettings("defaults {\n\tno_path_retry queue\n}\n"))
    for path in node.host.node.kernel.paths.values():
        node.host.node.daemon.pin(path, failed=True)
    with pytest.raises(Refused, match="this change can fail it"):
        await node.work().do(TrySettings(RETRY))


async def test_no_retirement_reconfigures_while_another_map_queues_without_disks(node):
    await node.work().do(TrySettings("defaults {\n\tno_path_retry queue\n}\n"))
    node.host.lose_disks("vm1")
    count = node.host.reconfigurations()
    (remark,) = await node.host.applier.retired.add("3600b", forget=False)
    assert ("I/O is queued without a path" in remark, node.host.reconfigurations()) == (True, count)


async def test_a_trial_ends_with_the_executor(node: Node) -> None:
    work = node.work()
    async with work.running():
        await work.do(TrySettings(RETRY))
    assert not node.trial.exists()
    assert "no_path_retry 9" not in await node.host.multipathd.effective()


async def test_a_trial_ends_even_if_proxmox_ve_does_not_apply_the_settings(node: Node) -> None:
    work = node.work()
    await work.do(TrySettings(RETRY))
    assert await work.do(EndTrial(waits=True)) == Ended(applied=False)
    assert not node.trial.exists()


async def test_a_lun_leaves_the_allowlist_after_its_entry_is_gone(node: Node) -> None:
    lun = wwid(node.host, "vm1")
    entry = node.host.etc / "conf.d/pve-aliases.conf"
    entry.write_text(f"# Managed by Proxmox VE.\nmultipaths {{\n\tmultipath {{\n\t\twwid {lun}\n\t}}\n}}\n")
    with pytest.raises(CannotTell, match="still configures"):
        await node.work().do(Unlist(lun, forget=True))
    (node.host.etc / PENDING).touch()
    entry.unlink()
    with pytest.raises(CannotTell, match="still configures"):  # the reconfigure would rename the map
        await node.work().do(Unlist(lun))
    (node.host.etc / PENDING).unlink()
    (node.host.etc / "wwids").write_text(f"/{lun}/\n")
    await node.work().do(Unlist(lun))
    assert node.ran == []
    await node.work().do(Unlist(lun, forget=True))
    assert node.ran == [("multipath", "-w", "--", lun)]


async def test_the_files_of_pathfleet_stay_if_a_map_would_get_another_name(node: Node) -> None:
    lun = wwid(node.host, "vm1")
    named = f'multipaths {{\n\tmultipath {{\n\t\twwid "{lun}"\n\t\talias "db"\n\t}}\n}}\n'
    (node.host.etc / "conf.d/zz-pathfleet-10-baseline.conf").write_text(named)
    await node.host.multipathd.reconfigure()
    with pytest.raises(Refused, match="rolled back"):
        await node.work(settled=0.1).do(HandOver())
    assert "db" in await node.host.names()
    (node.host.etc / "conf.d/pve-aliases.conf").write_text(f"# Managed by Proxmox VE.\n{named}")
    await node.work().do(HandOver())
    assert not (node.host.etc / "conf.d/zz-pathfleet-10-baseline.conf").exists()
    assert "db" in await node.host.names()


async def test_the_allowlist_stays_when_the_files_of_pathfleet_go(node: Node) -> None:
    lun = wwid(node.host, "vm1")
    await node.host.applier.apply(wanted("defaults {\n}\n", lun))
    await node.work().do(HandOver())
    assert lun in Wwids(node.host.etc, node.host.state).listed()
    assert [*node.host.state.iterdir()] == []


async def test_only_known_parameters_reach_proxmox_ve(node: Node) -> None:
    for task in (
        ChangeProxmox("storage", "create", "x", {"type": "dir", "content": "images"}),
        ChangeProxmox("storage", "set", "x", {"path": "/etc"}),
        ChangeProxmox("storage", "delete", "local"),
        ChangeProxmox("wwid", "set", "3600a", delete=("comment",)),
    ):
        with pytest.raises(BadRequest):
            await node.work().do(task)
    assert {arguments[1] for arguments in node.ran} == {"get"}


async def test_the_former_overrides_can_return_even_if_they_have_errors(node: Node) -> None:
    former, work = "devices {\n\tnonsense yes\n}\n", node.work()
    with pytest.raises(Refused, match="nonsense"):
        await work.do(ChangeProxmox("overrides", "set", values={"overrides": former}))
    (node.host.etc / "conf.d/pve-overrides.conf").write_text(f"# Managed by Proxmox VE.\n{former}")
    for text in (RETRY, former):
        await work.do(ChangeProxmox("overrides", "set", values={"overrides": text}))
    assert node.ran[-1][-1] == former


async def test_a_node_tries_one_change_at_a_time(node: Node) -> None:
    work = node.work()
    await work.do(TrySettings(RETRY))
    with pytest.raises(Busy, match="another change"):
        await work.do(TrySettings(RETRY))


async def test_on_another_node_every_task_is_refused(node: Node) -> None:
    node.reporter.unlink()
    with pytest.raises(Refused, match="does not configure multipath"):
        await node.work().do(TrySettings(RETRY))
    assert not node.trial.exists()


async def test_an_interrupted_removal_of_the_files_is_undone_at_the_next_start(node: Node) -> None:
    lun, host = wwid(node.host, "vm1"), node.host
    named = f'multipaths {{\n\tmultipath {{\n\t\twwid "{lun}"\n\t\talias "db"\n\t}}\n}}\n'
    await host.applier.apply(wanted(named, lun))
    before = host.tree()
    removal = asyncio.create_task(node.work(settled=BUSY_SECONDS).do(HandOver()))
    await until(lambda: not (host.etc / "conf.d" / OUR_FILES[0]).exists())
    removal.cancel()
    with pytest.raises(asyncio.CancelledError):
        await removal
    assert await host.started_anew().recover()
    assert host.tree() == before


async def test_a_trial_ends_while_another_task_waits_for_multipathd(node: Node) -> None:
    work = node.work()
    trying = asyncio.create_task(work.do(TrySettings(RETRY)))
    await until(node.trial.exists)
    assert await work.do(EndTrial()) == Ended(applied=False)
    await trying
    assert not node.trial.exists()


async def test_multipathd_starts_again_if_a_trial_stopped_it(node: Node) -> None:
    await node.work().do(TrySettings(RETRY))
    node.host.node.daemon.stop()
    await node.work().remove_leftover()
    assert node.host.unit.asked == ["start"]
    assert not node.trial.exists()


async def test_settings_of_a_trial_name_no_file_that_root_reads(node: Node, tmp_path: Path) -> None:
    secret = tmp_path / "sasl_passwd"
    secret.write_text("mail.example.org admin:password\n")
    await node.work().do(TrySettings(f'defaults {{\n\tbindings_file "{secret}"\n}}\n'))
    found = naming.seen(Files(node.host.etc, node.host.state), node.host.node.sysfs)
    assert "admin:password" not in found.bindings


async def test_a_wwid_is_no_option_of_multipath(node: Node) -> None:
    (node.host.etc / "wwids").write_text("/-F/\n")
    await node.work().do(Unlist("-F", forget=True))
    assert node.ran == [("multipath", "-w", "--", "-F")]


async def test_a_trial_that_cannot_be_removed_yet_is_removed_later(node: Node) -> None:
    files = Files(node.host.etc, node.host.state)
    await node.work(trial=0.05).do(TrySettings(RETRY))
    with files.locked():
        await asyncio.sleep(0.2)
        assert node.trial.exists()
    await until(lambda: not node.trial.exists())


async def test_the_end_of_a_trial_waits_for_io_that_it_queues(node):
    work, host = node.work(), node.host
    await work.do(TrySettings("defaults {\n\tno_path_retry queue\n}\n"))
    host.fail_paths("vm1")
    count = host.reconfigurations()
    await work.remove_leftover()
    assert (node.trial.exists(), host.reconfigurations()) == (False, count)
    await host.multipathd.ask("disablequeueing maps")
    await until(lambda: host.reconfigurations() == count + 1)


async def test_nothing_reconfigures_before_the_postponed_end_of_a_trial(node):
    host = node.host
    async with (work := node.work()).running():
        await work.do(TrySettings("defaults {\n\tno_path_retry queue\n}\n"))
        host.fail_paths("vm1")
        count = host.reconfigurations()
    (warning,) = await host.applier.retired.add("3600b", forget=False)
    assert "the previous settings can fail it" in warning
    with pytest.raises(Refused, match="the previous settings can fail it"):
        await node.work().do(TrySettings("defaults {\n\tfailback manual\n}\n"))
    assert host.reconfigurations() == count
    await host.multipathd.ask("disablequeueing maps")
    async with node.work().running():
        await until(lambda: Files(host.etc, host.state).undone_trial() is None)
    assert host.reconfigurations() == count + 1


def test_the_record_of_an_undone_trial_has_a_version(tmp_path):
    files = Files(tmp_path / "etc", tmp_path / "state")
    with files.locked():
        files.note_undone_trial("defaults {}")
    assert (tmp_path / "state/undone-trial.json").read_text() == '{"settings":"defaults {}","version":1}'
    assert files.undone_trial() == "defaults {}"
