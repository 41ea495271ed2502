"""One node's pvestatd: it applies the multipath configuration, and reports the maps."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable
from pathlib import Path
from typing import Any

from pathfleet.errors import CannotTell, NotRunning
from pathfleet.store import Store
from pathfleet.system.maps.multipathd import Multipathd
from tests.proxmox import sections, status
from tests.proxmox.pvesh import ENTRIES, OVERRIDES, STORAGES, entries_in
from tests.proxmox.sections import Sections
from tests.proxmox.status import Reporter, Seen

_HEADER = "# Managed by Proxmox VE.\n"
PENDING = "pve-multipath.reconfigure-pending"
_USABLE = ("ready", "ghost")


class Pvestatd:
    """The service on the node of `store`, with the multipath files in `directory`.

    It does nothing unless `is_active`. `look` returns more fields of `Seen` for the map of a WWID, such as its size.
    The file `pending` exists from a change of the files until multipathd has accepted `reconfigure`.
    """

    def __init__(
        self,
        store: Store,
        multipathd: Multipathd,
        directory: Path,
        now: Callable[[], float],
        *,
        look: Callable[[str], dict[str, Any]] = lambda _: {},
    ) -> None:
        self._store = store
        self._multipathd = multipathd
        self._directory = directory
        self._seen: dict[str, Any] = {"luns": []}
        self._reporter = Reporter(store, now, lambda: self._seen)
        self._look = look
        self.is_active = True
        self.pending = directory / PENDING

    async def cycle(self) -> None:
        """Apply the configuration if it changed, then report."""
        if not self.is_active:
            return
        entries, storages = entries_in(await self._read(ENTRIES)), sections.read(await self._read(STORAGES))
        self._apply(entries, await self._read(OVERRIDES))
        if self.pending.exists():
            await self._reconfigure()
        self._seen = await self._status(entries, storages)
        await self._reporter.cycle()

    async def run(self, seconds: float = 0.02) -> None:
        """Run cycles until cancelled."""
        while True:
            await self.cycle()
            await asyncio.sleep(seconds)

    async def _read(self, name: str) -> str:
        file = await self._store.read(name)
        return file.content.decode(errors="replace") if file else ""

    def _apply(self, entries: Sections, overrides: str) -> None:
        """Write the drop-ins and add WWIDs. No WWID is ever removed."""
        here = {
            wwid: values
            for wwid, (kind, values) in entries.items()
            if kind == "wwid"
            if not values.get("nodes") or self._store.node in sections.names(values["nodes"])
        }
        wanted = {
            "pve-aliases.conf": _aliases(here),
            "pve-defaults.conf": "defaults {\n\tauto_resize grow_only\n}\n" if here or overrides else "",
            "pve-overrides.conf": overrides,
        }
        (self._directory / "conf.d").mkdir(parents=True, exist_ok=True)
        for name, text in wanted.items():
            self._write(self._directory / "conf.d" / name, text)
        file = self._directory / "wwids"
        listed = file.read_text() if file.exists() else ""
        new = [wwid for wwid in here if f"/{wwid}/\n" not in listed]
        if new:
            file.write_text(listed + "".join(f"/{wwid}/\n" for wwid in new))
            self.pending.touch()

    def _write(self, file: Path, text: str) -> None:
        before = file.read_text() if file.exists() else None
        after = _HEADER + text if text else None
        if after == before:
            return
        self.pending.touch()
        if after is None:
            file.unlink()
        else:
            file.write_text(after)

    async def _reconfigure(self) -> None:
        with contextlib.suppress(NotRunning, CannotTell):
            await self._multipathd.reconfigure()
            self.pending.unlink(missing_ok=True)

    async def _status(self, entries: Sections, storages: Sections) -> dict[str, Any]:
        try:
            maps = await self._multipathd.maps()
        except (NotRunning, CannotTell):
            return {"luns": [], "error": "multipathd is not running or does not respond"}
        seen = []
        for map_ in maps:
            paths = [path for group in map_.path_groups for path in group.paths]
            active = sum(path.dm_st == "active" and path.chk_st in _USABLE for path in paths)
            seen.append(Seen(map_.uuid, len(paths), active, name=map_.alias, **self._look(map_.uuid)))
        return status.luns(self._store.node or "", seen, storages, entries)


def _aliases(entries: dict[str, dict[str, str]]) -> str:
    if not entries:
        return ""
    keywords = {"alias": "alias", "no-path-retry": "no_path_retry"}
    luns = [
        "\tmultipath {\n"
        f"\t\twwid {wwid}\n"
        + "".join(f"\t\t{keywords[key]} {values[key]}\n" for key in keywords if key in values)
        + "\t}\n"
        for wwid, values in entries.items()
    ]
    return f"multipaths {{\n{''.join(luns)}}}\n"
