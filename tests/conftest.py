from __future__ import annotations

import functools
import gc
import os
import shutil
import sys
import tempfile
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from tempfile import TemporaryDirectory

import httpcore2
import pytest
from hypothesis import HealthCheck, settings
from hypothesis.internal.conjecture import providers

from tests.failures import pytest_configure  # noqa: F401 (a hook)
from tests.levels import GUEST_FOLDERS, REAL_FOLDERS, SYSTEM_FOLDERS
from tests.shards import pytest_addoption, pytest_ignore_collect  # noqa: F401 (hooks)

# A failed assertion shows its values in support modules too.
_FOLDERS = (f"tests.{path.name}" for path in Path(__file__).parent.iterdir() if path.is_dir())
pytest.register_assert_rewrite(*(name for name in _FOLDERS if name not in sys.modules))

# Property tests have no deadline: a busy machine is not a failure, and bench/ measures speed. They repeat the same
# examples, so that a run depends only on the change that it tests. `make fuzz` searches with new ones.
_FUZZ_EXAMPLES = os.environ.get("PATHFLEET_FUZZ_EXAMPLES")
settings.register_profile(
    "tests",
    deadline=None,
    suppress_health_check=[HealthCheck.too_slow],
    max_examples=int(_FUZZ_EXAMPLES or "30"),
    derandomize=_FUZZ_EXAMPLES is None,
)
settings.load_profile("tests")
if _FUZZ_EXAMPLES is None:
    # The constants of all loaded modules take seconds to read, and would make examples depend on the order of tests.
    providers._get_local_constants = lambda: providers._local_constants

# Without stored bytecode, each process that a test starts compiles the project and its dependencies again.
os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
sys.dont_write_bytecode = False

#: Tests write many small files, and a disk is slow to sync and to delete them.
MEMORY = Path("/dev/shm")
if MEMORY.is_dir() and shutil.disk_usage(MEMORY).free > 4 << 30:
    os.environ.setdefault("PYTEST_DEBUG_TEMPROOT", str(MEMORY))
    os.environ.setdefault("TMPDIR", str(MEMORY))
    tempfile.tempdir = None  # reads the variable again


# Thousands of collected tests and their modules stay until the end. The garbage collector need not scan them.
gc.disable()


@pytest.hookimpl(tryfirst=True)  # before `-m` reads the markers
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    _make_ids_unique(items)
    _mark_long_cases(items)
    for item in items:
        name = item.nodeid.removeprefix("tests/")
        if name.startswith(REAL_FOLDERS):
            item.add_marker(pytest.mark.real)
        elif name.startswith(SYSTEM_FOLDERS) or item.get_closest_marker("long"):
            item.add_marker(pytest.mark.system)
        if name.startswith(GUEST_FOLDERS):
            item.add_marker(pytest.mark.timeout(func_only=True))
    # A guest takes minutes. As the last test, it would leave the other processors idle.
    items.sort(key=lambda item: not item.nodeid.startswith("tests/vm/"))


def _make_ids_unique(items: list[pytest.Item]) -> None:
    """`--dist loadgroup` runs only one test of each id. With pytest 9.2, those of Schemathesis share one."""
    counts = Counter(item.nodeid for item in items)
    for item in items:
        if counts[item.nodeid] > 1:
            item._id = item.parent.id.child(item.name)


def _mark_long_cases(items: list[pytest.Item]) -> None:
    """Give each case of a `long_table` the marker `long`, except the first."""
    tables = set()
    for item in items:
        if item.get_closest_marker("long_table"):
            if item.function in tables:
                item.add_marker(pytest.mark.long)
            tables.add(item.function)


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter, exitstatus: int) -> None:
    has_real = any(item.get_closest_marker("real") for item in terminalreporter.stats.get("deselected", ()))
    if has_real and exitstatus == pytest.ExitCode.NO_TESTS_COLLECTED:
        terminalreporter.write_line("Tests that take minutes in virtual machines run only with `-m real`.")


def pytest_collection_finish() -> None:
    gc.freeze()
    gc.set_threshold(20_000)
    gc.enable()


@pytest.fixture(scope="session", autouse=True)
def _cached_authorities() -> Iterator[None]:
    """Read the machine's certificate authorities once: it takes longer than most tests, and each client does it."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(httpcore2, "default_ssl_context", functools.cache(httpcore2.default_ssl_context))
        yield


@pytest.fixture(scope="session", autouse=True)
def _cached_web_ui() -> Iterator[None]:
    """Compress each file of the web UI once, instead of once for each of thousands of servers."""
    from pathfleet.api.server import web_ui

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(web_ui, "_file", functools.cache(web_ui._file))
        yield


@pytest.fixture
def open_place() -> Iterator[Path]:
    """Return a directory that all users can enter, unlike those of pytest."""
    with TemporaryDirectory() as directory:
        Path(directory).chmod(0o755)
        yield Path(directory)


@pytest.fixture(scope="session")
def package(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The package for the architecture of this machine."""
    from tests.packaging.building import package_in

    base = tmp_path_factory.getbasetemp()
    of_all_workers = base.parent if "PYTEST_XDIST_WORKER" in os.environ else base
    return package_in(of_all_workers)
