from __future__ import annotations

import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[3]
PATIENCE_SECONDS = 30
BLOCKED = """
import os, sys, threading
from pathfleet.cli.terminal import second_process
second_process.begin()
thread = threading.Thread(target=os.mkdir, args=(sys.argv[1] + "/priv/lock/x",))
thread.start()
thread.join(0.2)
print("no answer")
second_process.end(69)
"""
WAITING = """
import signal
from pathfleet.cli.terminal import second_process
second_process.begin()
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])  # a handler would miss a signal just before a sleep
print("ready", flush=True)
if signal.sigtimedwait([signal.SIGTERM], 60):
    print("told", flush=True)
second_process.end(7)
"""


@pytest.mark.skipif(os.geteuid() != 0 or not Path("/dev/fuse").exists(), reason="only root can mount")
def test_a_command_ends_though_a_thread_of_it_waits_for_a_file_system_that_hangs(tmp_path: Path) -> None:
    ran = subprocess.run(
        [sys.executable, "-m", "tests.cli.hung_mount", tmp_path, sys.executable, "-c", BLOCKED, tmp_path],
        cwd=ROOT, capture_output=True, text=True, timeout=PATIENCE_SECONDS, check=False,
    )  # fmt: skip
    if ran.stderr.startswith("no mount"):
        pytest.skip(ran.stderr)
    assert (ran.stdout, ran.stderr) == ("69 no answer\n", "")


def test_signals_reach_the_command_and_its_status_comes_back() -> None:
    with subprocess.Popen([sys.executable, "-c", WAITING], stdout=subprocess.PIPE, text=True) as command:
        assert command.stdout is not None
        assert command.stdout.readline() == "ready\n"
        command.send_signal(signal.SIGTERM)
        assert command.communicate(timeout=PATIENCE_SECONDS)[0] == "told\n"
    assert command.returncode == 7


@pytest.mark.parametrize(("ending", "status"), [("os._exit(3)", 3), ("os.kill(os.getpid(), 9)", 137)])
def test_a_command_that_ends_without_a_word_leaves_its_own_status(ending: str, status: int) -> None:
    code = f"import os; from pathfleet.cli.terminal import second_process; second_process.begin(); {ending}"
    ran = subprocess.run([sys.executable, "-c", code], timeout=PATIENCE_SECONDS, check=False)
    assert ran.returncode == status
