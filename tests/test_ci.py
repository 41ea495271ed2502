"""`.ci/run` ends its log with the failed tests. A script stands in for make."""

import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest

REPOSITORY = Path(__file__).parents[1]
TESTS = """
import os, time, pytest

@pytest.fixture
def broken():
    raise OSError

def test_passes():
    assert "PATHFLEET_FAILED_TESTS" not in os.environ

def test_fails():
    assert False

def test_set_up(broken):
    pass

def test_hangs():
    time.sleep(600)
"""


@pytest.fixture
def start(tmp_path):
    """Give a function that starts `.ci/run` with a make that runs a line of shell."""

    def started(script):
        make = tmp_path / "make"
        make.write_text(f"#!/bin/sh\ncd {tmp_path}\n{script}\n")
        make.chmod(0o755)
        environment = {"PATH": f"{tmp_path}:{os.environ['PATH']}", "PYTHONPATH": str(REPOSITORY)}
        return subprocess.Popen(
            ["bash", REPOSITORY / ".ci/run"],
            env={**environment, "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"},
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            process_group=0,
        )

    return started


def test_a_failure_is_named_at_once_and_again_when_a_time_limit_stops_the_run(start, tmp_path):
    (tmp_path / "test_some.py").write_text(TESTS)
    (tmp_path / "test_unreadable.py").write_text("import")
    with start(f"{sys.executable} -m pytest -p tests.failures --continue-on-collection-errors") as run:
        try:
            assert "FAILED test_some.py::test_set_up\n" in iter(run.stdout.readline, "")
        finally:
            os.killpg(run.pid, signal.SIGTERM)
        rest = run.stdout.read()

    assert run.returncode != 0
    assert rest.splitlines()[-4:] == [
        "",
        "FAILED test_some.py::test_fails",
        "FAILED test_some.py::test_set_up",
        "FAILED test_unreadable.py",
    ]


@pytest.mark.parametrize(
    ("make", "code", "last_line"),
    [
        pytest.param('echo "$1"', 0, "test-gate", id="all passes"),
        pytest.param('echo FAILED one >> "$PATHFLEET_FAILED_TESTS"; exit 2', 2, "FAILED one", id="a test fails"),
        pytest.param("exit 2", 2, "No test has failed.", id="lint fails"),
    ],
)
def test_the_exit_code_is_that_of_make(start, make, code, last_line):
    with start(make) as run:
        log = run.stdout.read()

    assert run.returncode == code
    assert log.splitlines()[-1].startswith(last_line)
