"""Name each failed test at once, and add it to the file in `PATHFLEET_FAILED_TESTS`. `.ci/run` prints that file.

pytest names failures only at its end, which a run does not reach if a time limit stops it.
"""

import os
from pathlib import Path

import pytest


def pytest_configure(config: pytest.Config) -> None:
    # Workers report to this process, and tests that run pytest themselves can expect failures. So neither inherits it.
    if name := os.environ.pop("PATHFLEET_FAILED_TESTS", None):
        config.pluginmanager.register(_Recorder(config, Path(name)))


class _Recorder:
    def __init__(self, config: pytest.Config, file: Path) -> None:
        self._config = config
        self._file = file

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        self._record(report)

    def pytest_collectreport(self, report: pytest.CollectReport) -> None:
        self._record(report)

    def _record(self, report: pytest.TestReport | pytest.CollectReport) -> None:
        if not report.failed:
            return
        line = f"FAILED {report.nodeid}\n"
        with self._file.open("a") as file:
            file.write(line)
        self._config.get_terminal_writer().write(f"\n{line}", flush=True)
