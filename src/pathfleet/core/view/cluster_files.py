"""What the files of a cluster say: where LUNs are expected, which configuration nodes must apply, what is muted."""

from __future__ import annotations

import itertools
import operator
from collections.abc import Iterable, Mapping
from typing import Final

from pathfleet.core.config import configuration
from pathfleet.core.doctor import mutes
from pathfleet.core.fabric import windows
from pathfleet.core.matrix.column import Column, reported_luns
from pathfleet.core.matrix.expectation import Expectations, expectations
from pathfleet.core.report import notes, proxmox
from pathfleet.core.storage import lun_file as storage_luns
from pathfleet.core.storage import storagecfg, unfinished_work
from pathfleet.core.use.guests import last_known
from pathfleet.core.view import forgotten
from pathfleet.core.view.luns import learning
from pathfleet.errors import Malformed

FILES: Final = (
    storagecfg.FILE,
    configuration.FILE,
    configuration.OVERRIDES_FILE,
    mutes.FILE,
    notes.FILE,
    windows.FILE,
    forgotten.FILE,
    unfinished_work.FILE,
    last_known.FILE,
    storage_luns.FILE,
)
_PROBLEMS_SHOWN = 10


class ClusterFiles:
    """The last files, and the LUNs that nodes report below storages. `problems` are those of storage.cfg.

    `digest`: what nodes must apply, None without a configuration, "" before the first files.
    """

    def __init__(self) -> None:
        #: The files as they were taken, None before the first ones.
        self.contents: Mapping[str, bytes] | None = None
        self.problems: tuple[str, ...] = ()
        self.storages = storagecfg.Storages({})
        self.configuration = configuration.Configuration()
        self.overrides = ""
        self.digest: str | None = ""
        self.mutes: tuple[mutes.Mute, ...] = ()
        self.mutes_trouble: str | None = None
        self.defect: str | None = None
        self.forgotten: forgotten.Forgotten = {}
        self.runs: tuple[unfinished_work.Run, ...] = ()
        self.last_users: Mapping[str, tuple[str, ...]] = {}
        #: The LUNs of shared storages as the store has them, and as the current reports correct them.
        self.stored_luns: storage_luns.Learned = {}
        self.storage_luns: storage_luns.Learned = {}
        self._columns: list[Column] = []
        self._basis: list[object] = []
        self._proxmox_configures = False
        self._reported: tuple[tuple[proxmox.Lun, ...], ...] = ()

    def take(self, files: Mapping[str, bytes]) -> Expectations:
        """Take all of FILES that exist. Return where LUNs are expected."""
        self.contents = files
        self.forgotten = forgotten.salvage(files.get(forgotten.FILE))
        kept = last_known.salvage(files.get(last_known.FILE))
        self.last_users = {node: tuple(map(last_known.title, last.users)) for node, last in kept.items()}
        self.stored_luns = storage_luns.salvage(files.get(storage_luns.FILE))
        self.runs = unfinished_work.salvage(files.get(unfinished_work.FILE))
        try:
            self.mutes, self.mutes_trouble = mutes.decode(files.get(mutes.FILE)), None
        except Malformed as error:
            self.mutes, self.mutes_trouble = (), str(error)
        content, overrides = files.get(configuration.FILE, b""), files.get(configuration.OVERRIDES_FILE, b"")
        try:
            self.storages = storagecfg.parse(files.get(storagecfg.FILE, b"").decode(errors="replace"))
            self.configuration = configuration.parse(content.decode(errors="replace"))
            self._learn()
            found = self._expected()
        except Exception as error:  # noqa: BLE001 - a defect here must affect only the expectations
            self.storages, self.configuration = storagecfg.Storages({}), configuration.Configuration()
            self.defect = f"cannot read {' or '.join(FILES[:2])}, so missing LUNs may not be shown: {error!r}"
            self.problems = (self.defect,)
            return {}
        self.overrides, self.defect = overrides.decode(errors="replace"), None
        is_empty = self.configuration.empty and not self.overrides.strip()
        self.digest = None if is_empty else configuration.combined_digest(content, overrides)
        shown = self.storages.problems[:_PROBLEMS_SHOWN]
        self.problems = tuple(f"{storagecfg.FILE}, line {each.line}: {each.message}" for each in shown)
        return found

    def follow(self, columns: Iterable[Column]) -> Expectations | None:
        """Return where LUNs are expected if nodes report other LUNs below storages than before, else None."""
        columns = self._columns = [*columns]
        learned_before = self.storage_luns
        basis_before, self._basis = self._basis, [*map(learning.basis, columns)] if self.storages.storages else []
        if self._basis != basis_before:
            self._learn()
        configured_before, self._proxmox_configures = (
            self._proxmox_configures,
            any(each.published.proxmox for each in columns),
        )
        before, self._reported = self._reported, reported_luns(columns)
        # a report with the same LUNs has the same object
        is_same = len(before) == len(self._reported) and all(map(operator.is_, before, self._reported))
        if is_same and configured_before == self._proxmox_configures and learned_before == self.storage_luns:
            return None
        return self._expected()

    def _learn(self) -> None:
        self.storage_luns = learning.learn(self.stored_luns, self.storages.storages, self._columns)

    def _expected(self) -> Expectations:
        return expectations(
            self.storages,
            self.configuration,
            itertools.chain(*self._reported),
            proxmox_configures=self._proxmox_configures,
            learned=self.storage_luns,
        )
