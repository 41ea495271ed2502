"""The reader of namespaces on the sysfs of a real kernel, which tests/vm/test_nvme.py records."""

import json
from pathlib import Path

import pytest

from pathfleet.core.paths.health import judge_all
from pathfleet.core.paths.listing import answer_of
from pathfleet.core.paths.maps import Daemon
from pathfleet.system.nvme import Namespaces
from pathfleet.system.sysfs import Sysfs

RECORDINGS = Path(__file__).parents[1] / "data/nvme"


def restored(name, root):
    """Write a recording as files. Return the result of a direct read of namespace 1 in that state."""
    recording = json.loads((RECORDINGS / f"{name}.json").read_text())
    for link, directory in recording["links"].items():
        for each in (root / directory, (root / link).parent):
            each.mkdir(parents=True, exist_ok=True)
        (root / link).symlink_to(root / directory)
        for file, text in recording["files"][directory].items():
            (root / directory / file).write_text(text)
    return recording["read"]


def rows(reader, now=0):
    """Return the namespaces by NSID."""
    found = reader.read(now)
    answer = answer_of(Daemon.RUNNING, None, judge_all(found.namespaces, found.facts), found.facts)
    return {row.nvme.nsid: row for row in answer.maps}


def states(row):
    return sorted(path.state for path in row.path_groups[0].paths)


@pytest.fixture
def reader(tmp_path):
    restored("healthy", tmp_path)
    return Namespaces(Sysfs(tmp_path))


@pytest.mark.parametrize("name", sorted(file.stem for file in RECORDINGS.iterdir()))
def test_the_verdict_agrees_with_a_direct_read(name, tmp_path):
    read = restored(name, tmp_path)
    found = rows(Namespaces(Sysfs(tmp_path)))
    row = found.get(1)
    assert read == ("absent" if row is None else "works" if row.paths_active else "hangs" if row.queueing else "fails")
    assert all(each.transport == "nvme-tcp" and each.paths_total <= 2 for each in found.values())


@pytest.mark.parametrize("pattern", ["state", "nvme*/ana_state"])
@pytest.mark.parametrize("content", [b"novel\n", b"", b"\xff\xfe", "absent", "unreadable"])
def test_a_bad_state_makes_only_its_path_unknown(reader, tmp_path, pattern, content):
    def damage(controller):
        for file in (tmp_path / "class/nvme" / controller).glob(pattern):
            file.unlink()
            if content == "unreadable":
                file.mkdir()
            elif content != "absent":
                file.write_bytes(content)

    damage("nvme1")
    assert (rows(reader)[1].health, states(rows(reader)[1])) == ("degraded", ["unknown", "usable"])
    damage("nvme2")
    assert (rows(reader)[1].health, rows(reader)[1].flags) == ("unknown", ())


def test_no_single_absent_file_hides_a_namespace(reader, tmp_path):
    before = sorted(row.wwid for row in rows(reader).values())
    for file in [each for each in (tmp_path / "devices").rglob("*") if each.is_file()]:
        kept = file.rename(tmp_path / "kept")
        assert sorted(row.wwid for row in rows(Namespaces(Sysfs(tmp_path))).values()) == before, file
        kept.rename(file)


def test_paths_without_ana_are_usable_only_if_the_whole_subsystem_has_none(reader, tmp_path):
    for controller, expected in (("nvme1", ["unknown", "usable"]), ("nvme2", ["usable", "usable"])):
        for file in [*tmp_path.glob(f"class/nvme/{controller}/nvme*/ana_*")]:
            file.unlink()
        assert states(rows(reader)[1]) == expected


def test_a_lost_path_keeps_its_local_address_and_queues_until_fast_io_fail(reader, tmp_path):
    def write(**files):
        for name, text in files.items():
            for controller in ("nvme1", "nvme2"):
                (tmp_path / "class/nvme" / controller / name).write_text(text)

    write(address="traddr=192.0.2.1,trsvcid=4420,src_addr=192.0.2.9", fast_io_fail_tmo="10")
    assert reader.read(0) is reader.read(50)
    write(address="traddr=192.0.2.1,trsvcid=4420", state="connecting")
    assert [rows(reader, now)[1].queueing for now in (100, 109, 110)] == ["10 sec", "10 sec", None]
    assert {path.initiator for path in rows(reader, 111)[1].path_groups[0].paths} == {"192.0.2.9"}


def test_with_many_paths_a_controller_is_read_at_once_and_an_ana_state_within_seconds(reader, tmp_path):
    for number in range(10, 210):
        (tmp_path / f"class/nvme/nvme1/nvme1c1n{number}").mkdir()
    assert rows(reader)[1].paths_active == 2
    (tmp_path / "class/nvme/nvme1/state").write_text("resetting")
    assert rows(reader, 1)[1].paths_active == 1
    for file in tmp_path.glob("class/nvme/nvme2/nvme*/ana_state"):
        file.write_text("inaccessible")
    assert rows(reader, 8)[1].paths_active == 0


def test_controllers_that_cannot_be_listed_are_not_absent(reader, tmp_path):
    (tmp_path / "class/nvme").rename(tmp_path / "moved")
    assert reader.read().error is None
    (tmp_path / "class/nvme").touch()
    assert reader.read().error
