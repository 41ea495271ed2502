"""What a conclusion needs, what was seen since when, and what is missing.

"Done", "back" and "healthy" take complete Grounds. Having seen nothing bad is not enough.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping
from typing import Final

from msgspec import Struct

from pathfleet.core.text.typed_names import in_order

_NAMED: Final = 5


class Grounds(Struct, frozen=True):
    """`needs`: the nodes, paths, sources or files that a conclusion covers, each with the words for its absence.

    `since`: from when each was seen without a break. Times are from any one clock, which should be monotonic.
    """

    needs: Mapping[str, str]
    since: Mapping[str, float] = {}

    @classmethod
    def of(cls, subjects: Iterable[str], absence: str) -> Grounds:
        """Return the need for these subjects, of which none was seen. `absence` is such as "no report from"."""
        return cls(dict.fromkeys(subjects, absence))

    def seeing(self, subjects: Iterable[str], now: float = 0) -> Grounds:
        """Return the evidence after a look that found exactly these subjects. The time of the others starts anew."""
        return Grounds(self.needs, {each: self.since.get(each, now) for each in subjects if each in self.needs})

    def missing(self, since: float | None = None) -> tuple[str, ...]:
        """Return what the last look did not find, or what was not in sight all the time `since` then."""
        seen = self.since if since is None else {each for each, time in self.since.items() if time <= since}
        return tuple(in_order(each for each in self.needs if each not in seen))

    def is_complete(self, since: float | None = None) -> bool:
        """Return whether nothing is missing. A conclusion about nothing has no evidence."""
        return bool(self.needs) and not self.missing(since)

    def text(self, since: float | None = None) -> str:
        """Return what is missing in words, such as "no report from pve2, pve3"; empty if it is complete."""
        alike: dict[str, list[str]] = defaultdict(list)
        for each in self.missing(since):
            alike[self.needs[each]].append(each)
        texts = (
            f"{absence} {', '.join(names[:_NAMED])}" + (f" and {len(names) - _NAMED:,} more" if names[_NAMED:] else "")
            for absence, names in alike.items()
        )
        return "; ".join(texts) if self.needs else "nothing was seen"
