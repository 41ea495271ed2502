"""The settings of each map, at the place where release 0.3 had them."""

from pathfleet.core.config.effective import KEYWORDS, of_maps

__all__ = ["KEYWORDS", "of_maps"]
