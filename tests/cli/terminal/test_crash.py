"""A crash or a full disk never has the exit code of a mild result, and never cuts an earlier file."""

import os
import resource
import subprocess
import sys

import click
import pytest

from pathfleet.errors import StoreUnavailable
from tests.cli.commands import run
from tests.features.audit.hosts import DOWN, listing

PARSE = click.Command.parse_args


@pytest.fixture
def typed(tmp_path):
    """Run a command in a process whose files end at `room` bytes."""
    (tmp_path / "a").write_text(listing(DOWN, DOWN))
    assert run("token", "add", "ci", "--role", "admin", state_directory=str(tmp_path)).code == 0

    def typed(line, room=resource.RLIM_INFINITY, *, unbuffered="", **streams):
        own = {"PATHFLEET_STATE_DIRECTORY": str(tmp_path), "PATHFLEET_API_SOCKET": f"{tmp_path}/none"}
        return subprocess.run(
            [sys.executable, "-B", "-m", "pathfleet", *line.split()],
            cwd=tmp_path,
            env={**os.environ, **own, "PYTHONUNBUFFERED": unbuffered},
            preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_FSIZE, (room, room)),
            check=False,
            timeout=120,
            **{"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, **streams},
        )

    return typed


@pytest.mark.system
@pytest.mark.parametrize(("line", "code"), [("store backup -", 69), ("audit a", 3), ("status --one-line", 3)])
def test_output_to_a_full_disk(typed, line, code):
    with open("/dev/full", "wb") as full:  # noqa: PTH123
        ran = typed(line, stdout=full)
        assert (ran.returncode, ran.stderr) == (code, b"pathfleet: cannot write the output: No space left on device\n")
        assert typed(line, stdout=full, stderr=full).returncode == code


@pytest.mark.system
def test_a_write_of_which_only_a_part_fits_is_an_error_without_a_buffer(typed, tmp_path):
    with (tmp_path / "out").open("wb") as out:
        assert typed("audit --print-script", 100, unbuffered="1", stdout=out).returncode == 3


@pytest.mark.system
def test_a_full_disk_leaves_the_earlier_report_and_no_other_file(typed, tmp_path):
    assert typed("audit a --html report").returncode == 2
    before = {file: file.read_bytes() for file in tmp_path.iterdir()}
    for line, code in (("audit a --html report", 3), ("audit a --save new", 3), ("bundle a --save new", 69)):
        assert typed(line, 100).returncode == code
    assert {file: file.read_bytes() for file in tmp_path.iterdir()} == before


@pytest.mark.parametrize("error", [KeyError("x"), MemoryError(), EOFError(), ExceptionGroup("", [ValueError()])])
@pytest.mark.parametrize(("line", "code"), [("status", 69), ("status --one-line", 3), ("audit -", 3)])
def test_an_unexpected_error(monkeypatch, line, code, error):
    def fail(*_, **__):
        raise error

    monkeypatch.setattr(
        "click.Command.parse_args", lambda own, *rest: PARSE(own, *rest) if own.name == "pathfleet" else fail()
    )
    ran = run(*line.split())
    assert (ran.code, "pathfleet: " in ran.err) == (code, True)
    assert ran.out.startswith("PATHFLEET UNKNOWN - ") == ("--one-line" in line)


def test_a_token_whose_secret_is_lost_is_named(typed):
    with open("/dev/full", "wb") as full:  # noqa: PTH123
        ran = typed("token add lost --role admin", stdout=full)
    assert (ran.returncode, b"token lost was added, but its secret is lost" in ran.stderr) == (69, True)


@pytest.mark.parametrize(("others", "text"), [([], "no response"), ([KeyError()], "unexpected ExceptionGroup")])
def test_an_error_in_a_task_group_is_no_defect(monkeypatch, others, text):
    def fail(*_):
        raise ExceptionGroup("", [ExceptionGroup("", [StoreUnavailable("no response")]), *others])

    monkeypatch.setattr("click.Command.parse_args", fail)
    ran = run("demo", "--help")
    assert (ran.code, f"pathfleet: {text}" in ran.err) == (69, True)
