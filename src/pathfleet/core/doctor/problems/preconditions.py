"""Say what must come before a command that is harmful now.

Only the command in its backticks and the state of its nodes decide that, so rules need no code for it.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from typing import TYPE_CHECKING, Final

from msgspec import Struct

from pathfleet.core.fabric.guards import Guard, Hazard, guards_in, inserted
from pathfleet.core.text.remedy import is_plain
from pathfleet.core.text.words import first_few

if TYPE_CHECKING:
    from pathfleet.core.doctor.problems.examined import Examined

_NAMED: Final = 3


class Scope(Struct, frozen=True):
    """The nodes on which a remedy runs, and its LUNs. If either is empty, it can be any."""

    examined: Examined
    nodes: Collection[str] = ()
    luns: Collection[str] = ()

    def remedy(self, text: str) -> str:
        """Return a remedy with each unmet precondition before the sentence that has its command."""
        for guard, position in reversed(guards_in(text)):
            text = inserted(self._precondition(guard), text, position)
        return text

    def preconditions(self, text: str) -> list[str]:
        """Return what must come before the commands of a text. A precondition that is met is empty."""
        return [self._precondition(guard) for guard, _ in guards_in(text)]

    def action(self, action: str, remedy: str) -> str:
        """Return the short form of a remedy, with what is known to come first."""
        for guard, _ in guards_in(action):
            if guard.action and self._is_unmet(guard):
                return f"{guard.action}, then {action}"
        # the action can be more urgent than the command, such as to stop writes to a wrong LUN
        for guard, _ in guards_in(remedy):
            if action and guard.action and guard.hazard and self._is_unmet(guard):
                return f"{action}; {guard.action} before any command"
        return action

    def _is_unmet(self, guard: Guard) -> bool:
        if guard.hazard is None:
            return self.examined.configuration.empty and self.examined.digest != ""
        return any(self._endangered(guard))

    def _precondition(self, guard: Guard) -> str:
        examined = self.examined
        if guard.hazard is None:
            return guard.sentence if self._is_unmet(guard) else ""
        endangered = dict(self._endangered(guard))
        if not endangered:
            is_unknown = any(self._is_unknown(guard.hazard, node) for node in self.nodes or examined.nodes)
            return guard.if_unknown if is_unknown else ""
        node = next(iter(endangered))
        wwid = min(endangered[node])
        lun = f"LUN {examined.label(wwid)} on {node}"
        luns = lun
        if len(endangered) > 1 or len(endangered[node]) > 1:
            luns = f"all affected LUNs on {first_few(endangered, _NAMED)}, such as {examined.label(wwid)}"
        name = examined.map_name(node, wwid)
        return guard.sentence.format(lun=_as_words(lun), luns=_as_words(luns), map=name if is_plain(name) else "MAP")

    def _is_unknown(self, hazard: Hazard, node: str) -> bool:
        hazards = self.examined.hazards(node)
        if hazards is None:
            return True
        capture = (self.examined.captures or {}).get(node)
        if capture is None:
            return False
        # a listing also has the paths whose disks are gone
        return bool(capture.trouble) or (hazard is Hazard.STRANDED and Hazard.QUEUEING in hazards)

    def _endangered(self, guard: Guard) -> Iterator[tuple[str, Collection[str]]]:
        """Yield each node on which the command is harmful, with the LUNs that make it so."""
        for node in self.nodes or self.examined.nodes:
            hazards = self.examined.hazards(node)
            if not hazards or guard.hazard is None or guard.hazard not in hazards:
                continue
            luns = hazards[guard.hazard]
            if guard.is_for_one_map and self.luns:
                luns = [wwid for wwid in self.luns if wwid in luns]
            if luns:
                yield node, luns


def _as_words(names: str) -> str:
    """Return text from users or nodes so that no part of it looks like a command."""
    return names.replace("`", "'")
