"""Released names that are now in `core._alerts.until_0_6`."""

from typing import TYPE_CHECKING

from pathfleet._released import names_of

if not TYPE_CHECKING:
    __getattr__ = names_of(__name__)
