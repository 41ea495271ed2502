"""The new place of each module that a release had elsewhere."""

from typing import Final

#: From the old name to the new one, both below `pathfleet`. Keep it sorted. Private modules have a row too, because
#: pickles name them. `None` marks a package or module that has no successor, and only leads to what was in it.
MODULES: Final[dict[str, str | None]] = {}
