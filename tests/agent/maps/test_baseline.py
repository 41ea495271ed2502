from __future__ import annotations

import os
import stat
import threading
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

from pathfleet.agent.maps.baseline import Baseline, counts
from pathfleet.core.maps import maps
from pathfleet.core.maps.health import Facts, judge
from pathfleet.core.maps.ports import Port
from pathfleet.errors import SettingsError
from tests.replies import group, map_, path, reply


@pytest.fixture
def baseline(tmp_path: Path) -> Baseline:
    return Baseline(tmp_path)


def test_the_baseline_is_empty_at_first(baseline: Baseline) -> None:
    assert baseline.read() == {}


def test_the_number_rises_automatically(baseline: Baseline) -> None:
    baseline.raise_to({"x": 2})
    baseline.raise_to({"x": 4, "y": 1})
    assert baseline.read() == {"x": 4, "y": 1}


def test_the_number_does_not_fall_automatically(baseline: Baseline) -> None:
    baseline.raise_to({"x": 4, "y": 4})
    baseline.raise_to({"x": 2, "z": 1})
    assert baseline.read() == {"x": 4, "y": 4, "z": 1}


def test_accepting_fewer_paths_keeps_other_luns(baseline: Baseline) -> None:
    baseline.raise_to({"x": 4, "y": 4})
    baseline.accept({"x": 2}, forget_others=False)
    assert baseline.read() == {"x": 2, "y": 4}


def test_accepting_all_luns_forgets_removed_ones(baseline: Baseline) -> None:
    baseline.raise_to({"x": 4, "y": 4})
    baseline.accept({"x": 2}, forget_others=True)
    assert baseline.read() == {"x": 2}


def test_nothing_is_written_when_nothing_rises(baseline: Baseline, tmp_path: Path) -> None:
    baseline.raise_to({"x": 4})
    before = (tmp_path / "baseline.json").stat()
    baseline.raise_to({"x": 4})
    assert (tmp_path / "baseline.json").stat().st_ino == before.st_ino


def test_concurrent_writers_lose_nothing(tmp_path: Path) -> None:
    def accept(names: range) -> None:
        own = Baseline(tmp_path)
        for name in names:
            own.accept({str(name): name + 1}, forget_others=False)

    writers = [threading.Thread(target=accept, args=[range(start, 80, 4)]) for start in range(4)]
    for writer in writers:
        writer.start()
    for writer in writers:
        writer.join()
    assert Baseline(tmp_path).read() == {str(name): name + 1 for name in range(80)}


@pytest.mark.parametrize("garbage", [b"", b"{", b'{"x": "many"}', b"[]", b"\xff\xfe", b"[" * 100_000, b'{"x": 2.5}'])
def test_an_unreadable_file_is_an_error(baseline: Baseline, tmp_path: Path, garbage: bytes) -> None:
    (tmp_path / "baseline.json").write_bytes(garbage)
    for change in (
        baseline.read,
        lambda: baseline.raise_to({"x": 1}),
        lambda: baseline.accept({"x": 1}, forget_others=False),
    ):
        with pytest.raises(SettingsError, match=r"cannot read .+baseline\.json: .+remove it"):
            change()
    assert (tmp_path / "baseline.json").read_bytes() == garbage


def test_accepting_all_luns_replaces_an_unreadable_file(baseline: Baseline, tmp_path: Path) -> None:
    (tmp_path / "baseline.json").write_bytes(b"garbage")
    baseline.accept({"x": 1}, forget_others=True)
    assert baseline.read() == {"x": 1}


@pytest.mark.parametrize("place", ["nowhere", "a-file"])
def test_a_state_directory_that_cannot_be_written_is_named(tmp_path: Path, place: str) -> None:
    (tmp_path / "a-file").touch()
    directory = tmp_path / place
    with pytest.raises(SettingsError, match=r"baseline\.json.*state-directory"):
        Baseline(directory).accept({"x": 1}, forget_others=True)


def test_only_maps_with_a_wwid_and_paths_have_a_number() -> None:
    found = maps.decode(reply(map_("x", group(path("sda"))), map_("", group(path("sdb"))), map_("z")))
    assert counts(tuple(judge(each, Facts()) for each in found), {}) == {"x": 1}


def test_a_duplicate_wwid_does_not_raise_the_number() -> None:
    found = maps.decode(reply(
        map_("x", group(path("sda"), path("sdb"))), map_("y", group(path("sdc"), path("sdd"))),
        map_("z", group(path("nvme0n1"), path("nvme0n2"))), map_("n", group(path("nvme0n3"), path("nvme1n3"))),
    ))  # fmt: skip
    ports = {dev: Port(hctl=hctl) for dev, hctl in zip(
        ("sda", "sdb", "sdc", "sdd"), ("1:0:0:5", "1:0:0:6", "1:0:0:7", "1:0:1:7"), strict=True
    )}  # fmt: skip
    assert counts(tuple(judge(each, Facts()) for each in found), ports) == {"y": 2, "n": 2}


def test_root_follows_no_link_in_the_state_directory(baseline: Baseline, tmp_path: Path) -> None:
    """The directory belongs to the agent's user, who can put links there."""
    victim = tmp_path / "ld.so.preload"
    victim.write_text("untouched")
    for name in ("baseline.new", ".baseline.json.new", "baseline.json.new"):
        (tmp_path / name).symlink_to(victim)
    baseline.accept({"x": 1}, forget_others=False)
    (tmp_path / "baseline.json").unlink()
    (tmp_path / "baseline.json").symlink_to(victim)
    with pytest.raises(SettingsError, match="symbolic link"):
        baseline.accept({"x": 1}, forget_others=False)
    baseline.accept({"x": 1}, forget_others=True)
    assert (victim.read_text(), baseline.read()) == ("untouched", {"x": 1})


def test_the_state_directory_can_be_a_link(tmp_path: Path) -> None:
    """An administrator may have moved the directory to another disk."""
    (tmp_path / "elsewhere").mkdir()
    (tmp_path / "state").symlink_to("elsewhere")
    Baseline(tmp_path / "state").accept({"x": 1}, forget_others=True)
    assert Baseline(tmp_path / "elsewhere").read() == {"x": 1}


@pytest.mark.skipif(os.geteuid() != 0, reason="only root becomes another user")
def test_all_users_can_read_the_expected_paths_for_maps() -> None:
    """They cannot open the directory, whose lock the agent needs."""
    with TemporaryDirectory() as name:  # unlike `tmp_path`, other users can reach it
        Path(name).chmod(0o711)
        Baseline(Path(name)).accept({"x": 1}, forget_others=False)
        os.seteuid(65534)
        try:
            assert Baseline(Path(name)).read() == {"x": 1}
        finally:
            os.seteuid(0)


@pytest.mark.skipif(os.geteuid() != 0, reason="only root writes for others")
def test_the_agents_user_can_read_and_replace_files_of_root(tmp_path: Path) -> None:
    tmp_path.chmod(0o750)
    os.chown(tmp_path, 65534, 65533)
    before = os.umask(0o077)
    try:
        Baseline(tmp_path).accept({"x": 1}, forget_others=False)
    finally:
        os.umask(before)
    written = (tmp_path / "baseline.json").stat()
    assert (written.st_uid, written.st_gid, stat.S_IMODE(written.st_mode)) == (65534, 65533, 0o640)


def test_each_reading_has_the_numbers_of_the_file(baseline: Baseline) -> None:
    baseline.raise_to({"x": 4})
    baseline.read().clear()
    assert baseline.read() == {"x": 4}
    Baseline(baseline.directory).accept({"x": 2}, forget_others=False)
    assert baseline.read() == {"x": 2}
