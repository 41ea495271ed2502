"""The expected number of paths of each LUN on this node. With fewer paths, a LUN is `below-expected`.

multipathd does not report a path that was removed, for example by a closed session or a changed zone. The number rises
automatically with new paths. It falls if an administrator accepts fewer, or removes replaced ones.
"""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path

from pathfleet.core.maps.health import Verdict, has_two_luns
from pathfleet.core.maps.ports import Port
from pathfleet.system.process.state_file import StateFile

Counts = dict[str, int]


def counts(verdicts: tuple[Verdict, ...], ports: Mapping[str, Port]) -> Counts:
    """Return the number of paths by WWID. A map with the paths of two LUNs is left out."""
    with_paths = (verdict for verdict in verdicts if verdict.map.uuid and verdict.total)
    return {verdict.map.uuid: verdict.total for verdict in with_paths if not has_two_luns(verdict.map, ports)}


class _CountsFile(StateFile[Counts]):
    """Decodes only a new text, because the agent reads the file in each cycle."""

    _last: tuple[bytes, Counts] | None = None

    def _decode(self, text: bytes) -> Counts:
        last = self._last  # several threads read
        if last is None or text != last[0]:
            last = self._last = text, super()._decode(text)
        return last[1].copy()


class Baseline:
    """The accepted numbers in `baseline.json` in the state directory. All methods raise SettingsError."""

    def __init__(self, state_directory: Path) -> None:
        self.directory = state_directory
        self._file = _CountsFile(state_directory, "baseline.json", Counts)

    def read(self) -> Counts:
        """Return the accepted number of paths by WWID."""
        return self._file.read() or {}

    def raise_to(self, seen: Mapping[str, int]) -> None:
        """Raise the accepted numbers to the current ones."""
        accepted = self.read()
        if any(number > accepted.get(wwid, 0) for wwid, number in seen.items()):
            self._file.change(lambda known: _highest(known or {}, seen))

    def accept(self, seen: Mapping[str, int], *, forget_others: bool) -> None:
        """Set the accepted numbers; 0 removes a LUN. Other LUNs keep theirs unless `forget_others`."""
        if forget_others:
            self._file.replace(_without_zeros(seen))
        else:
            self._file.change(lambda known: _without_zeros({**(known or {}), **seen}))


def _highest(known: Counts, seen: Mapping[str, int]) -> Counts:
    return {**known, **{wwid: max(number, known.get(wwid, 0)) for wwid, number in seen.items()}}


def _without_zeros(counts: Mapping[str, int]) -> Counts:
    return {wwid: number for wwid, number in counts.items() if number}
