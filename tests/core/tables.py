"""Tables whose rows have names."""

import pytest


def table(names, rows):
    """Run a test for each row, with its key as the id."""
    return pytest.mark.parametrize(names, rows.values(), ids=list(rows))
