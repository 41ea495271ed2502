"""The files of the store that an earlier release wrote last. The record of alerts has a module of its own."""

from __future__ import annotations

import msgspec
from msgspec.structs import replace

from pathfleet.core.doctor import mutes
from pathfleet.core.doctor.mutes import Mute
from pathfleet.errors import Malformed


def migrated(name: str, content: bytes) -> bytes:
    """Return a file in its current form. One that cannot be read stays as it is, and its reader reports that."""
    if name != mutes.FILE or mutes.FORM.is_later(content):
        return content
    try:
        stored = mutes.decode(content)
    except Malformed:
        return content
    current = tuple(map(_current_mute, stored))
    if current == stored:
        return content
    return msgspec.json.encode({"mutes": current}, order="sorted")  # `mutes.encode` would change the order of the list


def _current_mute(mute: Mute) -> Mute:
    mute = replace(mute, code=mutes.mute_code(mute.code))  # up to 0.8, the file has two codes under former names
    if mute.accepted:
        return mute
    # Only an acknowledgment has no date. Release 0.3 dropped its severity, without which it would never end.
    if mute.until == mutes.FOREVER:
        return replace(mute, accepted="warning")
    if (mute.code, mute.subject) == ("queues-for-ever", "cluster"):  # what 0.3 called all LUNs
        return replace(mute, subject=None)
    return mute
