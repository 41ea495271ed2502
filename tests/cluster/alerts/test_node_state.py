"""The file from which a node sends alerts after a restart without the store."""

import pytest

from pathfleet.cluster.alerts.node_state import OwnState, OwnStateFile
from pathfleet.core.alerts.routes import Route
from tests.truth.timelapse import in_simulated_time

NAME = "own-alerts.json"
STATE = OwnState("prod", {"mail": Route("mailto://x")})


@in_simulated_time
async def test_the_routes_outlast_a_restart_and_only_the_owner_can_read_them(tmp_path):
    await OwnStateFile(tmp_path).keep(STATE)
    assert OwnStateFile(tmp_path).content == STATE
    assert (tmp_path / NAME).stat().st_mode & 0o777 == 0o600


@pytest.mark.parametrize("text", [None, "{", '{"cluster": "x", "version": 2}'], ids=["missing", "damaged", "later"])
def test_a_file_that_cannot_be_used_is_an_empty_state(text, tmp_path):
    if text:
        (tmp_path / NAME).write_text(text)
    assert OwnStateFile(tmp_path).content == OwnState()


@in_simulated_time
async def test_nothing_is_written_without_routes(tmp_path):
    await OwnStateFile(tmp_path).keep(OwnState("prod"))
    assert not (tmp_path / NAME).exists()


@in_simulated_time
async def test_a_failed_write_is_repeated_and_each_failure_of_the_disk_is_logged_once(tmp_path, caplog):
    directory = tmp_path / "state"
    file = OwnStateFile(directory)
    for failures, state in enumerate((STATE, OwnState("renamed", STATE.routes)), 1):
        for _ in range(2):
            await file.keep(state)
            assert caplog.text.count("own-alerts-not-kept") == failures
        directory.mkdir()
        await file.keep(state)
        assert OwnStateFile(directory).content == state
        directory.rename(tmp_path / state.cluster)
