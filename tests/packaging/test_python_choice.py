"""The program of the RPM that chooses a Python."""

import subprocess
from pathlib import Path

import pytest

CHOOSER = Path(__file__).parents[2] / "packaging/rpm/python"


def choose(usr: Path, whole: str, *arguments: str, without_sqlite: str = "") -> subprocess.CompletedProcess[str]:
    """Run it on a host with these versions of Python, each of which prints its version and its arguments."""
    (usr / "bin").mkdir()
    for version in f"{whole} {without_sqlite}".split():
        (usr / f"bin/python{version}").write_text(f"#!/bin/sh\nprintf '%s|' {version} \"$@\"\n")
        (usr / f"bin/python{version}").chmod(0o755)
    for version in whole.split():
        modules = usr / f"lib64/python{version}/lib-dynload"
        modules.mkdir(parents=True)
        (modules / "_sqlite3.cpython.so").touch()
    command = ["sh", "-c", CHOOSER.read_text().replace("/usr/", f"{usr}/"), "python", *arguments]
    return subprocess.run(command, capture_output=True, text=True, check=False)


@pytest.mark.parametrize(
    ("whole", "without_sqlite", "chosen"),
    [
        pytest.param("3.9 3.11 3.12 3.14", "", "3.12", id="RHEL 9"),
        pytest.param("3.6 3.11", "3.12", "3.11", id="SLES 15"),
        pytest.param("3.13", "", "3.13", id="SLES 16"),
    ],
)
def test_a_python_that_fits_gets_the_arguments(tmp_path: Path, whole: str, without_sqlite: str, chosen: str) -> None:
    ran = choose(tmp_path, whole, "-Es", "a b", "", "*", without_sqlite=without_sqlite)
    assert (ran.returncode, ran.stdout, ran.stderr) == (0, f"{chosen}|-Es|a b||*|", "")


@pytest.mark.parametrize(("command", "code"), [("status", 69), ("status --one-line", 3), ("audit file", 3)])
def test_without_one_a_command_ends_as_after_a_crash(tmp_path: Path, command: str, code: int) -> None:
    ran = choose(tmp_path, "3.9 3.14", "-Es", "/usr/bin/pathfleet", *command.split())
    assert (ran.returncode, ran.stdout) == (code, "")
    assert "Install python3.12" in ran.stderr
