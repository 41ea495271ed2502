"""`core._fabric.san` as release 0.2 offered it."""

from collections.abc import Iterable

from msgspec.structs import replace

from pathfleet.core._fabric import san
from pathfleet.core._fabric.causes.document import CauseEntry


class Fabric(san.Fabric):
    """The parts of the SAN and their causes of trouble."""

    def recall(self, followed: Iterable[CauseEntry]) -> None:
        """Take from causes that an agent has followed when each began, and whether they have settled."""
        seen = self._followed.seen
        recalled = {cause.id: cause for cause in followed}
        since = {cause_id: recalled[cause_id].since if cause_id in recalled else None for cause_id in seen.since}
        settled = {cause.id for cause in recalled.values() if cause.settled}
        settling = {cause_id: state for cause_id, state in seen.settling.items() if cause_id not in settled}
        self._followed = replace(self._followed, seen=replace(seen, since=since, settling=settling))
