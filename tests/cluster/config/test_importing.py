from __future__ import annotations

from pathlib import Path

import pytest

from pathfleet.cluster.config import config_files, importing
from pathfleet.core.config.render import BASELINE_FILE, OVERRIDES_FILE
from pathfleet.errors import NotFound, SettingsError
from pathfleet.system.facts.node_files import node_files
from tests.fakes import MemoryStore

LUN = "3600a098038314c6c6e3f4b6f4c6c5a30"


@pytest.fixture
def root(tmp_path: Path) -> Path:
    """Create a node with all multipath files, including those of pathfleet."""
    (tmp_path / "etc/multipath/conf.d").mkdir(parents=True)
    for name, text in {
        "multipath.conf": "defaults {\n\tuser_friendly_names yes\n}\n",
        "multipath/wwids": f"/{LUN}/\n",
        "multipath/bindings": f"mpatha {LUN}\n",
        "multipath/conf.d/b.conf": "defaults {\n\tfailback manual\n}\n",
        "multipath/conf.d/B.conf": "defaults {\n\tfailback immediate\n}\n",
        "multipath/conf.d/.hidden.conf": "",
        "multipath/conf.d/b.conf.bak": "never read",
        f"multipath/conf.d/{BASELINE_FILE}": "defaults {\n\tprio alua\n}\n",
        f"multipath/conf.d/{OVERRIDES_FILE}": "",
    }.items():
        (tmp_path / "etc" / name).write_text(text)
    return tmp_path


def test_files_are_read_in_multipathds_order_without_pathfleets(root: Path) -> None:
    files = node_files(root)
    assert [source.name for source in files.sources] == [
        "/etc/multipath.conf",
        "/etc/multipath/conf.d/.hidden.conf",
        "/etc/multipath/conf.d/B.conf",
        "/etc/multipath/conf.d/b.conf",
    ]
    assert files.wwids is not None
    assert files.wwids.text == f"/{LUN}/\n"


def test_copy_of_etc_multipath_can_be_imported(root: Path) -> None:
    (root / "etc/multipath.conf").rename(root / "etc/multipath/multipath.conf")
    files = node_files(root / "etc/multipath")
    assert [source.name for source in files.sources] == ["multipath.conf", ".hidden.conf", "B.conf", "b.conf"]
    assert files.bindings is not None


def test_directory_without_files_is_an_error(tmp_path: Path) -> None:
    with pytest.raises(NotFound, match="nothing to import"):
        node_files(tmp_path)


def test_unreadable_file_is_an_error(root: Path) -> None:
    (root / "etc/multipath/wwids").unlink()
    (root / "etc/multipath/wwids").mkdir()
    with pytest.raises(SettingsError, match=r"cannot read .*/wwids: Is a directory"):
        node_files(root)


async def test_import_plans_both_files(root: Path) -> None:
    async with MemoryStore("a") as store:
        found = await importing.plan(store, node_files(root))
        assert found.plan.after.configuration.defaults == {"failback": "manual"}
        assert found.plan.after.configuration.wwids == {LUN: {"alias": "mpatha"}}
        await config_files.write(store, found.plan)
        again = await importing.plan(store, node_files(root))
        assert not again.plan.changes
