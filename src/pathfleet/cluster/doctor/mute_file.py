"""Read and change the mutes in the store."""

from __future__ import annotations

from collections.abc import Callable, Iterable

from pathfleet.core.doctor import mutes
from pathfleet.core.doctor.mutes import Mute
from pathfleet.core.storage.storagecfg import Unfit
from pathfleet.migrations.store_files import migrated
from pathfleet.store import Store, change_file


async def muted(store: Store) -> tuple[Mute, ...]:
    """Return all mutes, with those that have ended. Raises Malformed, StoreError."""
    file = await store.read(mutes.FILE)
    return _decoded_mutes(file.content if file else None)


async def change_mutes(store: Store, now: int, edit: Callable[[tuple[Mute, ...]], Iterable[Mute]]) -> None:
    """Store the result of `edit` for the mutes that have not ended. Raises Unfit, Malformed, StoreError."""

    def change(content: bytes | None) -> bytes | None:
        changed = [*edit(tuple(each for each in _decoded_mutes(content) if each.until > now))]
        if len(changed) > mutes.LIMIT:
            raise Unfit({"code": f"there are already {mutes.LIMIT} mutes; remove some with `pathfleet doctor unmute`"})
        return mutes.encode(changed)

    await change_file(store, mutes.FILE, change)


def _decoded_mutes(content: bytes | None) -> tuple[Mute, ...]:
    return mutes.decode(content and migrated(mutes.FILE, content))
