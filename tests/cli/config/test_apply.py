from __future__ import annotations

import os
from pathlib import Path

import pytest

from pathfleet.core.config.configuration import FILE, combined_digest
from pathfleet.store.sqlite.engine import SQLiteStore
from tests import hostile
from tests.cli.commands import Ran, run_beside
from tests.executor.apply_bench import Host, lab

CFG = b"defaults: defaults\n\tno-path-retry 7\n"

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="applying is for root")


async def apply(tmp_path: Path, host: Host, *arguments: str) -> Ran:
    return await run_beside(
        *("config", "apply", "--directory", str(host.etc), *arguments),
        node="pve1",
        state_directory=str(tmp_path),
        multipathd_socket=host.node.multipathd_socket,
    )


async def written(tmp_path: Path, content: bytes) -> None:
    async with SQLiteStore(tmp_path / "cluster.db", node="operator") as store:
        await store.swap(FILE, content, None)


async def test_apply_prints_the_digest(tmp_path: Path) -> None:
    await written(tmp_path, CFG)
    async with lab(tmp_path) as (host, *_):
        ran = await apply(tmp_path, host)
        assert (ran.code, ran.out) == (0, f"applied: {combined_digest(CFG, b'')[:8]}\n")
        assert "no_path_retry 7" in await host.multipathd.effective()


async def test_a_retry_logs_no_outcome_beside_its_result(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    await written(tmp_path, CFG)
    caplog.set_level("INFO")
    async with lab(tmp_path) as (host, *_):
        ran = await apply(tmp_path, host, "--retry")
    assert ran.out.startswith("applied: ")
    assert "digest=" not in ran.err + caplog.text


async def test_apply_without_a_configuration_removes_all_files(tmp_path: Path) -> None:
    async with lab(tmp_path) as (host, *_):
        before = host.tree()
        ran = await apply(tmp_path, host)
        assert (ran.code, host.tree()) == (0, before)
        assert ran.out.startswith("nothing is configured")


async def test_failed_apply_is_an_error_with_the_reason(tmp_path: Path) -> None:
    await written(tmp_path, b"defaults: defaults\n\tpolling-interval abc\n")
    async with lab(tmp_path) as (host, *_):
        ran = await apply(tmp_path, host)
    assert (ran.code, ran.out) == (69, "")
    assert "pathfleet: node pve1: multipath.cfg, line 2" in ran.err


async def test_agent_user_cannot_replace_the_journal_of_root(open_place: Path) -> None:
    state = open_place / "state"
    state.mkdir()
    os.chown(state, hostile.USER, hostile.USER)
    await written(state, CFG)
    async with lab(open_place) as (host, *_):
        assert (await apply(state, host)).code == 0
        move_all = "import os, sys; os.chdir(sys.argv[1]); [os.rename(name, name + '.old') for name in os.listdir()]"
        await hostile.run(move_all, state)
    assert not (state / "apply.old").exists()
    assert (open_place / "state-executor/apply/journal.json").exists()
