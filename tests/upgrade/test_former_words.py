"""Former codes and hidden commands keep working."""

import asyncio
import json
import os
import sys
from functools import partial

import pytest

from pathfleet.agent.maps.baseline import Baseline
from pathfleet.core.doctor.mutes import FORMER_CODES, Mute
from pathfleet.core.matrix.expectation import Expected
from pathfleet.core.report.report import MapReport
from pathfleet.store import open_store
from tests import hostile
from tests.cli.commands import run, run_beside
from tests.core.doctor.findings import look
from tests.core.doctor.published import cause, of, published
from tests.core.examined import NOW, OTHER, WWID
from tests.executor.apply_bench import lab, wwid
from tests.patience import until
from tests.upgrade.previous import Member


@pytest.mark.parametrize("code", FORMER_CODES)
def test_former_codes_can_be_explained_muted_and_unmuted(code, tmp_path):
    doctor = partial(run, "doctor", state_directory=str(tmp_path))
    assert json.loads(doctor("explain", code, "-o", "json").out)["code"] == FORMER_CODES[code]
    assert doctor("mute", code, "--days", "1", "--reason", "known").code == 0
    unmuted = [doctor("unmute", code) for _ in range(2)]
    assert [(ran.code, "no change" in ran.out + ran.err) for ran in unmuted] == [(0, False), (0, True)]


@pytest.mark.parametrize(("subject", "is_meant"), [(None, True), (WWID, True), ("a", True), ("b", False)])
def test_mutes_of_merged_findings_cover_what_they_covered(subject, is_meant):
    def muted(code, column, **more):
        found, _ = look(published(column, mutes=(Mute(code, NOW + 9, "known", subject),), **more))
        return {finding.code: mute is not None for finding, mute in found}

    assert muted("stale-map", of((WWID,), MapReport("failed", 0, 0))) == {"luns-failed": is_meant}
    assert muted("stale-map", of((WWID,), MapReport("failed", 0, 4))) == {"luns-failed": False}
    lacking, expected = of((OTHER,), MapReport("optimal", 2, 2)), {WWID: Expected(None, ("vms",))}
    missing = partial(muted, "storage-expects-missing", lacking, expectations=expected)
    unmapped = (cause("lun:1", WWID, nodes=("a",), severity="error"),)
    assert missing() == {"luns-missing": is_meant}
    assert missing(causes=unmapped) == {"lun-not-served": is_meant}


async def test_the_baseline_needs_no_agent(tmp_path):
    async with lab(tmp_path) as (host, _):
        settings = Member(host.node, tmp_path).environment.items()
        command = partial(run_beside, **{name.removeprefix("PATHFLEET_"): value for name, value in settings})
        lun = wwid(host, "vm1")
        Baseline(tmp_path / host.node.name).raise_to({lun: 8})
        assert json.loads((await command("baseline", "show", "-o", "json")).out)["paths"][lun] == 8
        assert (await command("baseline", "accept", "--all", "--yes")).code == 0
        assert Baseline(tmp_path / host.node.name).read()[lun] == 4
        assert "accepted the paths" in (await command("config", "history", "-o", "json")).out


@hostile.needs_root
async def test_config_apply_follows_changes(tmp_path):
    async with lab(tmp_path) as (host, _):
        settings = Member(host.node, tmp_path).environment
        arguments = ("-m", "pathfleet", "config", "apply", "--follow", "--directory", host.etc)
        async with open_store(settings["PATHFLEET_STORE"], node="operator") as store:
            process = await asyncio.create_subprocess_exec(sys.executable, *arguments, env=os.environ | settings)

            async def is_applied():
                return "no_path_retry 77" in await host.multipathd.effective()

            try:
                await until(partial(store.values, host.node.name))
                await store.swap("multipath.cfg", b"defaults: defaults\n\tno-path-retry 77\n", None)
                await until(is_applied)
                assert process.returncode is None
            finally:
                process.kill()
                await process.wait()
