"""A state file that the agent can work without."""

import pytest

from pathfleet.errors import SettingsError
from pathfleet.system.process.state_file import KeptFile


def opened(directory, if_damaged="leave"):
    return KeptFile(directory, "names", [], if_damaged=if_damaged)


async def test_only_a_change_is_written_and_outlasts_a_restart(tmp_path):
    file = opened(tmp_path)
    await file.write([])
    assert not opened(tmp_path).was_read
    await file.write(["a"])
    assert opened(tmp_path).content == ["a"]


@pytest.mark.parametrize(("if_damaged", "is_replaced"), [("leave", False), ("replace", True)])
async def test_a_damaged_file_is_logged_and_left_or_replaced(tmp_path, caplog, if_damaged, is_replaced):
    (tmp_path / "names.json").write_text("[")
    file = opened(tmp_path, if_damaged)
    assert file.content == []
    assert f"names-unknown error={file.damage}" in caplog.text
    await file.write(["a"])
    assert opened(tmp_path).was_read == is_replaced


async def test_after_a_failed_write_the_former_content_is_written_again(tmp_path):
    directory = tmp_path / "state"
    file = opened(directory)
    with pytest.raises(SettingsError, match="cannot write"):
        await file.write(["a"])
    directory.mkdir()
    await file.write([])
    assert opened(directory).was_read
