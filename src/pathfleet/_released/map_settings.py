"""The settings of each map, at the place where release 0.3 had them."""

from pathfleet.core._config.language.effective import KEYWORDS, of_maps

__all__ = ["KEYWORDS", "of_maps"]
