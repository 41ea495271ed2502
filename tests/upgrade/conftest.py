"""The source of the previous release."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.upgrade.previous import source


@pytest.fixture(scope="module")
def previous() -> Path:
    return source()
