"""The reference page comes from the table of properties."""

from __future__ import annotations

from pathlib import Path

import pytest

from pathfleet.core.config import properties
from pathfleet.core.config.properties import Property

FILE = Path(__file__).parents[3] / "docs/reference/properties.md"


def test_reference_page_is_current() -> None:
    assert FILE.read_text() == properties.reference(), (
        "pathfleet config properties -o markdown > docs/reference/properties.md"
    )


@pytest.mark.parametrize("row", properties.PROPERTIES, ids=lambda row: row.name)
def test_reference_has_every_property(row: Property) -> None:
    (line,) = [line for line in properties.reference().splitlines() if line.startswith(f"| `{row.name}` |")]
    assert row.allowed.replace("|", "\\|") in line
    assert row.help in properties.reference()
