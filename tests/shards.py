"""`--shard 2/4` runs the second of four shares of the test files, and imports no others.

Each worker of xdist collects all tests, and reports each to one process. The quick tests are too many for that.
"""

import zlib
from pathlib import Path

import pytest


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--shard", default="1/1", help="run only this share of the test files, such as 2/4")


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    if not collection_path.match("test_*.py"):
        return None
    number, count = map(int, config.getoption("shard").split("/"))
    name = f"{collection_path.parent.name}/{collection_path.name}"
    is_own = zlib.crc32(name.encode()) % count == number - 1
    return None if is_own else True
