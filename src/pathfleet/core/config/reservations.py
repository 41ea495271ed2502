"""Keys of persistent reservations. Fencing removes the key of a failed node, so each node needs its own."""

from __future__ import annotations

import hashlib
import re
from collections.abc import Iterable, Mapping

KEYWORD = "reservation_key"
#: With this value, the keys are in /etc/multipath/prkeys.
FROM_FILE = "file"
#: The replacement for a reservation key.
HIDDEN = "hidden"
SHARED = (
    "all nodes get this key, but fence_mpath needs a different one on each node; set it in each node's own "
    "/etc/multipath.conf, or use `file`"
)

_NUMBER = re.compile(r"0x0*([1-9a-f][0-9a-f]*)", re.IGNORECASE)
_PRKEY = re.compile(r"^(0[xX][0-9a-fA-F]+) (.+)$", re.MULTILINE)


def is_key(keyword: str, value: str) -> bool:
    """Return whether a setting contains a key itself."""
    return keyword == KEYWORD and value != FROM_FILE


def of_luns(settings: Mapping[tuple[str, ...], str], wwids: Iterable[str]) -> dict[str, str]:
    """Return the `reservation_key` of each of these LUNs that has one."""
    default = settings.get(("defaults", KEYWORD))
    return {wwid: key for wwid in wwids if (key := settings.get(("multipaths", wwid, KEYWORD), default))}


def checksums(keys: Mapping[str, str], prkeys: str) -> dict[str, str]:
    """Return 32 bits for each key, enough to compare keys but not to restore a random one of 64 bits."""
    stored = {wwid: key for key, wwid in _PRKEY.findall(prkeys)}
    return {
        wwid: hashlib.sha256(found[1].lower().encode()).hexdigest()[:8]
        for wwid, key in keys.items()
        if (found := _NUMBER.match(stored.get(wwid, "") if key == FROM_FILE else key))
    }
