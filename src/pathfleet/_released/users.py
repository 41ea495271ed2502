"""The lookups of users of releases 0.3 to 0.6. They leave out most nodes whose multipathd fails."""

from __future__ import annotations

from collections.abc import Iterable

from pathfleet.core._matrix.column import Column
from pathfleet.core._report.users import Users
from pathfleet.core._use.reports import current_users


def reported_users(columns: Iterable[Column]) -> dict[str, Users]:
    """Return the users of LUNs by node, where an agent reports them now."""
    return current_users(column for column in columns if not column.doubt or column.stalled)


def users_for_impact(columns: Iterable[Column]) -> dict[str, Users]:
    """Return `reported_users`, and the users on nodes that still report NVMe namespaces while multipathd fails."""
    return current_users(column for column in columns if not column.doubt or column.stalled or _has_nvme(column))


def _has_nvme(column: Column) -> bool:
    return bool(column.nvme.maps or column.nvme.had) and not column.nvme.doubt
