"""Files as editors save them, and files beyond the limits."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from pathfleet import saved
from pathfleet.errors import PathfleetError

TEXT = 'node = "é"\n# note\n'


@pytest.mark.parametrize(
    "encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-16-be", "utf-32", "utf-32-le", "utf-32-be"]
)
def test_encoding_and_line_ends_do_not_matter(encoding):
    for end in ("\n", "\r\n", "\r\r\n", "\r"):
        assert saved.decoded(TEXT.replace("\n", end).encode(encoding), "file") == TEXT


def test_utf_8_has_one_name_also_after_a_mark_or_the_zeros_of_a_truncated_log():
    assert {saved.encoding_of(start + b"Jan  5") for start in (b"", b"\xef\xbb\xbf", bytes(4096))} == {"UTF-8"}


def test_another_encoding_is_refused_with_its_line():
    with pytest.raises(saved.Unreadable, match="file, line 2: invalid UTF-8"):
        saved.decoded(b"a\n\xe9", "file")


def test_a_file_is_read_up_to_its_limit(tmp_path):
    (tmp_path / "file").write_text("1234")
    assert saved.read_text(tmp_path / "file", 4) == "1234"
    with pytest.raises(saved.Unreadable, match="more than 4 bytes"):
        saved.read_text("/dev/zero", 4)


_COSTLY = {
    "nested": "x = " + "[" * 5000,
    "keys": "a." * 20_000 + "a = 1",
    "too deeply": "[" + '"=" . ' * 20_000 + "a]",
    "digits": "x = " + "1" * 5000,
    "00A0": "x\xa0= 1",
    "201C": "x = \u201ca\u201d",
}


@pytest.mark.parametrize("reason", _COSTLY)
def test_toml_is_refused_with_the_reason(reason):
    with pytest.raises(saved.Unreadable, match=reason):
        saved.toml(_COSTLY[reason])


def test_a_written_file_keeps_its_link_and_mode(tmp_path):
    file, other = tmp_path / "file", tmp_path / "other"
    saved.write(file, b"the first content")
    file.chmod(0o640)
    other.symlink_to(file)
    saved.write(other, b"new")
    assert (file.read_bytes(), file.stat().st_mode & 0o777, other.samefile(file)) == (b"new", 0o640, True)


def test_the_umask_decides_the_mode_of_a_first_file(tmp_path):
    before = os.umask(0o027)
    try:
        saved.write(tmp_path / "file", b"first")
    finally:
        os.umask(before)
    assert (tmp_path / "file").stat().st_mode & 0o777 == 0o640


@pytest.mark.parametrize("link", [Path.symlink_to, Path.hardlink_to])
def test_a_linked_file_is_unchanged_if_the_new_content_has_no_room(tmp_path, link):
    (tmp_path / "file").write_bytes(b"old")
    link(tmp_path / "other", tmp_path / "file")
    code = (
        "import pathlib, resource; from pathfleet import saved; resource.setrlimit(resource.RLIMIT_FSIZE, (9, 9));"
        "saved.write(pathlib.Path('other'), bytes(99))"
    )
    ran = subprocess.run([sys.executable, "-B", "-c", code], cwd=tmp_path, capture_output=True, check=False)
    assert (b"cannot write other" in ran.stderr, (tmp_path / "file").read_bytes()) == (True, b"old")


def test_a_fifo_and_standard_output_are_written_into(tmp_path, capfd):
    os.mkfifo(tmp_path / "fifo")
    with os.fdopen(os.open(tmp_path / "fifo", os.O_RDONLY | os.O_NONBLOCK), "rb") as reader:
        saved.write(tmp_path / "fifo", b"piped")
        assert reader.read() == b"piped"
    saved.write(Path("/dev/stdout"), b"shown")
    assert capfd.readouterr().out == "shown"


@pytest.mark.parametrize("output", ["stdout", "stderr"])
@pytest.mark.parametrize("mode", ["wb", "ab"])
def test_a_log_that_takes_the_output_keeps_its_earlier_and_later_lines(tmp_path, output, mode):
    code = f"import pathlib; from pathfleet import saved; saved.write(pathlib.Path('/dev/{output}'), b'report ')"
    with (tmp_path / "log").open(mode, buffering=0) as log:
        log.write(b"before ")
        subprocess.run([sys.executable, "-c", code], check=True, **{output: log})
        log.write(b"after")
    assert (tmp_path / "log").read_bytes() == b"before report after"


def test_a_new_file_is_private_and_replaces_none(tmp_path):
    saved.write(file := tmp_path / "file", b"first", new=True)
    with pytest.raises(PathfleetError, match="File exists"):
        saved.write(file, b"second", new=True)
    assert (file.read_bytes(), file.stat().st_mode & 0o777, [*tmp_path.iterdir()]) == (b"first", 0o600, [file])
