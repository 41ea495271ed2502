"""The one call through which the sender shares the record with older releases, or continues what they left in it."""

from __future__ import annotations

from collections.abc import Collection
from typing import Final

from msgspec.structs import replace

from pathfleet.core.alerts.record import Record
from pathfleet.core.alerts.situation import Now
from pathfleet.core.alerts.until_0_6 import mixed
from pathfleet.core.alerts.until_0_6.beside_previous import to_store, without_holds
from pathfleet.core.alerts.until_0_6.former import PREVIOUS
from pathfleet.core.doctor.io_errors.unchecked_users import has_older_member
from pathfleet.core.matrix.column import Column

_FIRST_WITH_ROWS: Final = (0, 7)


def next_record(known: Record, stored: Record, now: Now, agreed: mixed.Agreed, columns: Collection[Column]) -> Record:
    """Return the record that follows the `known` one, in the form that all members understand."""
    now = replace(
        now,
        has_older_member=has_older_member(columns, _FIRST_WITH_ROWS),
        is_mixed=mixed.older_release(columns) is not None,
    )
    following = mixed.follow_shared(without_holds(known, now.time), now, agreed.withheld)
    if mixed.older_release(columns, [PREVIOUS]):
        return to_store(following, stored, agreed.renamed, now.time)
    return following
