from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pathfleet.atomic_files import DiskTrouble
from pathfleet.system.maps.dropins import Attempt, Files
from pathfleet.system.maps.wwids import HEADER, Wwids, added, entries, without

OTHERS = HEADER + b"/3600others1/\n# a remark\n/3600boot/\n"
WWID = st.text(st.sampled_from("0123456789abcdef."), min_size=1, max_size=8)


class Bench:
    def __init__(self, directory: Path, content: bytes | None = OTHERS) -> None:
        self.root, self.state = directory / "multipath", directory / "state"
        self.root.mkdir()
        self.file = self.root / "wwids"
        if content is not None:
            self.file.write_bytes(content)
            self.file.chmod(0o640)
        Files(self.root, self.state).begin(Attempt("x"), frozenset(), version=None)
        self.wwids = Wwids(self.root, self.state, late_seconds=0)


@pytest.fixture
def bench(tmp_path: Path) -> Bench:
    return Bench(tmp_path)


def test_entries_are_appended_and_the_rest_stays(bench: Bench) -> None:
    assert bench.wwids.sync({"3600b", "3600a"}) == {"3600a", "3600b"}
    assert bench.file.read_bytes() == OTHERS + b"/3600a/\n/3600b/\n"
    assert bench.file.stat().st_mode & 0o777 == 0o640
    assert bench.wwids.allow({"3600a", "3600b"})


def test_an_existing_entry_is_never_removed(bench: Bench) -> None:
    assert bench.wwids.sync({"3600boot", "3600a"}) == {"3600a"}
    bench.wwids.sync(())
    assert bench.file.read_bytes() == OTHERS


def test_an_own_entry_that_an_admin_restored_is_never_removed(bench: Bench) -> None:
    bench.wwids.sync({"3600a"})
    bench.file.write_bytes(OTHERS)
    bench.wwids.sync({"3600b"})
    bench.file.write_bytes(bench.file.read_bytes() + b"/3600a/\n")
    bench.wwids.sync(())
    assert bench.file.read_bytes() == OTHERS + b"/3600a/\n"


def test_a_record_without_its_entry_is_dropped(bench: Bench) -> None:
    bench.wwids.sync({"3600a"})
    note = (bench.state / "apply/owned-wwids.json").read_bytes()
    bench.wwids.sync(())
    (bench.state / "apply/owned-wwids.json").write_bytes(note)  # a power failure came before the file was written
    assert bench.wwids.owned() == frozenset()
    bench.wwids.sync(())
    bench.file.write_bytes(OTHERS + b"/3600a/\n")
    bench.wwids.sync(())
    assert bench.file.read_bytes() == OTHERS + b"/3600a/\n"


def test_a_missing_file_is_created_and_removed_again(tmp_path: Path) -> None:
    bench = Bench(tmp_path, None)
    bench.wwids.sync({"3600a"})
    assert bench.file.read_bytes() == HEADER + b"/3600a/\n"
    assert bench.file.stat().st_mode & 0o777 == 0o600
    bench.wwids.forget()
    assert not bench.file.exists()
    assert not (bench.state / "apply/owned-wwids.json").exists()


def test_a_created_file_stays_if_it_has_other_entries(tmp_path: Path) -> None:
    bench = Bench(tmp_path, None)
    bench.wwids.sync({"3600a"})
    bench.file.write_bytes(bench.file.read_bytes() + b"/3600theirs/\n")
    bench.wwids.forget()
    assert bench.file.read_bytes() == HEADER + b"/3600theirs/\n"


@pytest.mark.parametrize(
    "content",
    [
        b"",
        b"# nothing",
        b"/3600x/",
        b"\n\n/3600x/\r\n#/3600old/\n",
        b"\xff\n  /3600x/ \n",
        b"\n",
        b"/3600x/\n\n",
        b"\n/3600a/\n /3600b/\n/3600x/\n",
    ],
)
def test_forget_restores_the_original_file(tmp_path: Path, content: bytes) -> None:
    bench = Bench(tmp_path, content)
    bench.wwids.sync({"3600a", "3600b"})
    assert entries(bench.file.read_bytes()) == entries(content) | {"3600a", "3600b"}
    bench.wwids.sync({"3600b"})
    bench.wwids.forget()
    assert bench.file.read_bytes() == content


def test_a_symbolic_link_is_refused(bench: Bench, tmp_path: Path) -> None:
    bench.file.rename(tmp_path / "elsewhere")
    bench.file.symlink_to(tmp_path / "elsewhere")
    with pytest.raises(DiskTrouble, match=r"wwids cannot be .*symbolic link"):
        bench.wwids.sync({"3600a"})
    assert (tmp_path / "elsewhere").read_bytes() == OTHERS


#: Locks the file and appends to it, as multipath does.
_MULTIPATH = """
import fcntl, sys, time
file = open(sys.argv[1], "r+b")
if sys.argv[2] == "waits":
    print("ready", flush=True)
fcntl.lockf(file, fcntl.LOCK_EX)
if sys.argv[2] == "holds":
    print("ready", flush=True)
    sys.stdin.readline()
file.seek(0, 2)
file.write(b"/3600theirs/\\n")
"""


def test_an_entry_that_multipath_adds_under_its_lock_stays(bench: Bench) -> None:
    command = [sys.executable, "-c", _MULTIPATH, str(bench.file), "holds"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as multipath:
        assert multipath.stdout is not None
        assert multipath.stdin is not None
        multipath.stdout.readline()
        multipath.stdin.write(b"\n")
        multipath.stdin.flush()
        bench.wwids.sync({"3600a"})
    assert entries(bench.file.read_bytes()) == entries(OTHERS) | {"3600a", "3600theirs"}
    assert bench.wwids.owned() == {"3600a"}


def test_an_entry_that_multipath_adds_to_the_replaced_file_stays(
    bench: Bench, monkeypatch: pytest.MonkeyPatch
) -> None:
    opened = bench.file.open("ab", buffering=0)  # multipath waits for the lock of the old file
    monkeypatch.setattr("time.sleep", lambda _: opened.write(b"/3600theirs/\n"))
    bench.wwids.sync({"3600a"})
    opened.close()
    assert entries(bench.file.read_bytes()) == entries(OTHERS) | {"3600a", "3600theirs"}
    assert bench.wwids.owned() == {"3600a"}


@given(st.binary(), st.frozensets(WWID))
def test_adding_and_removing_keep_all_other_bytes(content: bytes, wwids: frozenset[str]) -> None:
    fresh = sorted(wwids - entries(content))
    more = added(content, fresh)
    assert more.startswith(content)
    assert entries(more) >= entries(content) | set(fresh)
    assert without(more, fresh) in (content, content + b"\n")
    assert not entries(without(more, wwids)) & wwids


def test_entries_that_multipathd_skips_are_not_listed():
    assert entries(b"/a/\n /indented/\n\n/after-one/\n/b/ note\n\n\n/c/\r\n\r\n/d/") == {"a", "b", "c", "d"}
