"""How fast commands refuse input beyond its limit, with 500 MB of address space."""

from __future__ import annotations

import os
import resource
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

from bench.row import Row

_CAP = 500_000_000
_RUNS = 3
_SETTINGS = "--config input status"
_SAN = "demo --seconds 0.1 --directory lab --topology input"


def _cases() -> Iterator[tuple[str, str, str | None, str]]:
    """Yield a title, a command, the text of `input` or None for an endless one, and words of the refusal."""
    for title, command in (
        ("settings", _SETTINGS),
        ("SAN file", _SAN),
        ("timeline", "lab run input --directory lab"),
        ("saved reply", "inspect input"),
        ("overrides", "config overrides set input"),
        ("file to lint", "config lint input"),
        ("backup", "store restore input"),
        ("join token", "cluster join -"),
        ("URL of a route", "alerts routes add ops"),
    ):
        yield f"endless {title}", command, None, "more than"
    yield "settings with 5,000 `[`", _SETTINGS, "x = " + "[" * 5000, "nested"
    yield "settings with a key of 20,000 parts", _SETTINGS, "a." * 20_000 + "a = 1", "parts"
    yield "settings with 5,000 digits", _SETTINGS, "x = " + "1" * 5000, "digits"
    yield "SAN file with 500,000 tables", _SAN, "[[a]]\n" * 500_000, "tables"
    yield "reply with 10 million maps", "inspect input", '{"maps":[' + "{}," * 10_000_000 + "{}]}", "more than"
    yield "comment of 100,000 characters", f"config set verbosity=2 --comment {'x' * 100_000}", "", "limit"


def _seconds(command: str, directory: Path, words: str) -> float:
    began = time.perf_counter()
    with (directory / "input").open("rb") as given:
        done = subprocess.run(
            [sys.executable, "-m", "pathfleet", *command.split()],
            cwd=directory,
            env=os.environ | {"PATHFLEET_CONFIG": os.devnull, "PATHFLEET_STATE_DIRECTORY": str(directory)},
            stdin=given,
            capture_output=True,
            text=True,
            check=False,
            preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_AS, (_CAP, _CAP)),
        )
    printed = done.stdout + done.stderr
    assert words in printed, printed[-500:]
    assert "Traceback" not in printed, printed[-500:]
    return time.perf_counter() - began


def rows() -> Iterator[Row]:
    """Yield the time of each refusal, including the start of the command."""
    with tempfile.TemporaryDirectory() as name:
        directory, worst = Path(name), 0.0
        file = directory / "input"
        for title, command, text, words in _cases():
            file.unlink(missing_ok=True)
            if text is None:
                file.symlink_to("/dev/zero")
            else:
                file.write_text(text)
            times = [_seconds(command, directory, words) for _ in range(_RUNS)]
            worst = max(worst, min(times))
            yield Row(title, min(times), statistics.median(times), "s", at_most=1)
        start = min(_seconds("status --help", directory, "Usage") for _ in range(_RUNS))
        yield Row("slowest refusal / `status --help`", worst / start, unit="x")
