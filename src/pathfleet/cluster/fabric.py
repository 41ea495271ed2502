"""`core.fabric.san` as release 0.2 offered it."""

from collections.abc import Iterable

from msgspec.structs import replace

from pathfleet.core.fabric import san
from pathfleet.core.fabric.document import CauseEntry


class Fabric(san.Fabric):
    """The parts of the SAN and their causes of trouble."""

    def recall(self, followed: Iterable[CauseEntry]) -> None:
        """Take from causes that an agent has followed when each began, and whether they have settled."""
        if seen := self._seen:
            known = {cause.id: cause for cause in followed}
            since = {name: known[name].since if name in known else None for name in seen.since}
            is_settled = all(cause.id in known and known[cause.id].settled for cause in seen.causes)
            self._seen = replace(seen, since=since, changed_at=0.0 if is_settled else seen.changed_at)
