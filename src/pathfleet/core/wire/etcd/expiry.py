"""When a certificate is about to expire."""

from __future__ import annotations

from typing import Final

RENEW: Final = "replace the files that `cert` and `key` name in the setting `store`"
#: Enough time to get a new certificate.
_WARNING_DAYS: Final = 21


def expiry(end: int | None, now: int) -> str | None:
    """Return in words that a certificate expires soon, None if it does not or if its `end` is unknown."""
    if end is None or (days := (end - now) // 86_400) >= _WARNING_DAYS:
        return None
    return f"expires in {days} days" if days > 0 else "expires now or has expired"
