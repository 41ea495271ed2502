"""Say what must come before a command that is harmful now.

Only the command in its backticks and the state of its nodes decide that, so rules need no code for it.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator
from functools import lru_cache
from typing import TYPE_CHECKING, Final

from msgspec import Struct

from pathfleet.core._problems.hazards import Hazard
from pathfleet.core._problems.remedy import is_plain, step, worded
from pathfleet.core._text.words import first_few

if TYPE_CHECKING:
    from pathfleet.core._problems.examined import Examined

_NAMED: Final = 3
#: No command ends with a space, so a backtick in a name cannot pair with the one that opens the next command.
_COMMAND_OR_PERIOD: Final = re.compile(r"`([^`]*[^`\s(])`|\. ")


class _Guard(Struct, frozen=True):
    """The precondition of some `commands`. Without a `hazard`, it is that the cluster has a configuration.

    `sentence` can name the {luns} with the hazard, or the first {lun} and its {map}. `if_unknown` replaces it for a
    node in an unknown state. `is_for_one_map`: the command leaves the other LUNs of its node alone.
    """

    commands: str
    hazard: Hazard | None
    sentence: str
    if_unknown: str = ""
    action: str = ""
    is_for_one_map: bool = False


_BEFORE_START: Final = "First reconnect a disk of {luns}, because a start of multipathd can fail the queued I/O."
_BEFORE_LIMIT: Final = "First restore a path to {luns}, because a limit also fails the I/O that is queued now."
_LIMIT_OF_ALL: Final = r"(pathfleet\sconfig\sset\s.*no-path-retry=|no_path_retry\s)(\d+|fail)"
_LIMIT_OF_ONE: Final = r"pathfleet\sconfig\slun\sset\s.*no-path-retry=(\d+|fail)"
_GUARDS: Final = (
    # multipathd/main.c, coalesce_maps
    _Guard(
        r"multipathd\sreconfigure|multipath\s-r|mpathconf|systemctl\sreload\smultipathd",
        Hazard.STRANDED,
        "First restore a path to {luns}, because a reconfigure can fail the queued I/O.",
        "If a map queues I/O and has no disk left, first restore a path.",
        action="restore a path",
    ),
    # a start runs the same code, and systemd can start a killed daemon at once
    _Guard(
        r"systemctl\skill\s-s\sKILL\smultipathd",
        Hazard.STRANDED,
        _BEFORE_START,
        "If a map queues I/O and has no disk left, first reconnect one.",
        action="reconnect a disk",
    ),
    # a daemon that was stopped has ended all queueing, so a mere unknown state does not count
    _Guard(r"systemctl\s(start|enable\s--now)\smultipathd", Hazard.STRANDED, _BEFORE_START, action="reconnect a disk"),
    _Guard(
        r"systemctl\s(start|enable\s--now)\smultipathd",
        Hazard.MAYBE_STRANDED,
        "If no disk is left of {luns}, first reconnect one, because a start of multipathd can fail queued I/O.",
        action="reconnect lost disks",
    ),
    # libmultipath/structs_vec.c, set_no_path_retry
    _Guard(_LIMIT_OF_ALL, Hazard.QUEUEING, _BEFORE_LIMIT, action="restore a path"),
    _Guard(_LIMIT_OF_ONE, Hazard.QUEUEING, _BEFORE_LIMIT, action="restore a path", is_for_one_map=True),
    _Guard(
        rf"systemctl\s(restart|stop)\smultipathd|{_LIMIT_OF_ALL}|{_LIMIT_OF_ONE}",
        Hazard.STALLED,
        "First restore I/O to {luns}, because stalled I/O needs queueing if its paths fail.",
        action="end the stall",
    ),
    # multipathd/main.c, cleanup_maps
    _Guard(
        r"systemctl\s(restart|stop)\smultipathd",
        Hazard.QUEUEING,
        "First restore a path to {luns}, because a stop of multipathd fails the queued I/O.",
        "If a map has no working path, first restore one.",
        action="restore a path",
    ),
    # dm-mpath.c, multipath_presuspend
    _Guard(
        r"multipathd\s(reload|resize)\smap",
        Hazard.BLOCKING,
        "First restore I/O to {luns}, because a change of the map can hang or fail the queued I/O.",
        "If the map has no working path, first restore one.",
        action="restore its I/O",
        is_for_one_map=True,
    ),
    _Guard(
        r"multipath\s-f|multipathd\sdel\smap",
        Hazard.QUEUEING,
        "Queued I/O keeps a map open. Only if {lun} is gone for good, fail its I/O with "
        "`multipathd disablequeueing map {map}`.",
        is_for_one_map=True,
    ),
    _Guard(
        r"(pv|vg|lv)(s|scan|change)|vgimportclone|lvm|zpool\s(import|export)|udevadm\s(trigger|settle)"
        r"|update-initramfs|dracut|update-grub|grub2-mkconfig|proxmox-boot-tool|(systemd-run\s.*\s)?sbd",
        Hazard.BLOCKING,
        "First restore I/O to {luns}, because programs that scan disks can hang there.",
        "If I/O to any LUN of the node is queued or stalled, first restore it.",
        action="restore the node's I/O",
    ),
    _Guard(
        r"rescan-scsi-bus\.sh\s(-r|--remove)",
        Hazard.FAILED_PATH,
        "First repair the failed paths of {luns}, because the scan can remove their disks too.",
        "If other LUNs have failed paths, first repair these.",
        action="repair the failed paths",
    ),
    _Guard(
        r"ip\slink\sset",
        Hazard.LAST_PORT,
        "If the NIC carries the last path of {luns}, first add or repair another, because the link can reset.",
        "If the NIC carries the last path of a LUN, first repair another.",
        action="restore redundancy",
    ),
    # the overrides have a file of their own, which sets nothing else
    _Guard(
        r"pathfleet\s(config\s(set(?!\s--overrides)|lun\sadd|alias)|storage\sadd\slun)",
        None,
        "First run `pathfleet config import`, because a new cluster configuration can otherwise hide or rename maps.",
        action="import the configuration",
    ),
)


class Scope(Struct, frozen=True):
    """The nodes on which a remedy runs, and its LUNs. If either is empty, it can be any."""

    examined: Examined
    nodes: Collection[str] = ()
    luns: Collection[str] = ()

    def remedy(self, text: str) -> str:
        """Return a remedy with each unmet precondition before the sentence that has its command."""
        for guard, position in reversed(_guards_in(text)):
            text = _inserted(self._precondition(guard), text, position)
        return text

    def preconditions(self, text: str) -> list[str]:
        """Return what must come before the commands of a text. A precondition that is met is empty."""
        return [self._precondition(guard) for guard, _ in _guards_in(text)]

    def action(self, action: str, remedy: str) -> str:
        """Return the short form of a remedy, with what is known to come first."""
        for guard, _ in _guards_in(action):
            if guard.action and self._is_unmet(guard):
                return f"{guard.action}, then {action}"
        # the action can be more urgent than the command, such as to stop writes to a wrong LUN
        for guard, _ in _guards_in(remedy):
            if action and guard.action and guard.hazard and self._is_unmet(guard):
                return f"{action}; {guard.action} before any command"
        return action

    def _is_unmet(self, guard: _Guard) -> bool:
        if guard.hazard is None:
            return self.examined.configuration.empty and self.examined.digest != ""
        return any(self._endangered(guard))

    def _precondition(self, guard: _Guard) -> str:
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

    def _endangered(self, guard: _Guard) -> Iterator[tuple[str, Collection[str]]]:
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


def with_conditions(template: str) -> str:
    """Return the remedy of a rule for any node, whose state is therefore unknown."""
    text = worded([step(template)], {})
    for guard, position in reversed(_guards_in(text)):
        text = _inserted(guard.if_unknown, text, position)
    return text


@lru_cache(maxsize=256)
def _guards_in(text: str) -> tuple[tuple[_Guard, int], ...]:
    """Return the guards of the commands in a text, each with the start of the first sentence that needs it."""
    positions: dict[_Guard, int] = {}
    sentence_start = 0
    for token in _COMMAND_OR_PERIOD.finditer(text):
        command = token[1]
        if command is None:
            sentence_start = token.end()
            continue
        for guard in _GUARDS:
            if re.search(rf"(^|&& |; )({guard.commands})( |$)", command):
                positions.setdefault(guard, sentence_start)
    return tuple(positions.items())


def _inserted(sentence: str, text: str, position: int) -> str:
    before, after = text[:position], text[position:]
    if not sentence or after.startswith(sentence) or before.endswith(f"{sentence} "):
        return text
    return f"{before}{sentence} {after}"


def _as_words(names: str) -> str:
    """Return text from users or nodes so that no part of it looks like a command."""
    return names.replace("`", "'")
