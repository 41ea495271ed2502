"""The commands that do harm in some states of a node, each with what must come before it."""

from __future__ import annotations

import re
from enum import Enum, auto
from functools import lru_cache
from typing import Final

from msgspec import Struct

from pathfleet.core.text.remedy import step, worded

#: No command ends with a space, so a backtick in a name cannot pair with the one that opens the next command.
_COMMAND_OR_PERIOD: Final = re.compile(r"`([^`]*[^`\s(])`|\. ")


class Hazard(Enum):
    """A state of a LUN on a node."""

    #: Its map queues I/O, and it has no disk left.
    STRANDED = auto()
    #: Its map queues I/O.
    QUEUEING = auto()
    #: A program that reads it waits, because it queues I/O, is stalled or is suspended.
    BLOCKING = auto()
    #: Its I/O stands still on paths that have not failed yet.
    STALLED = auto()
    #: It may be stranded, but multipathd does not run. One that has crashed leaves the queueing on.
    MAYBE_STRANDED = auto()
    FAILED_PATH = auto()
    #: All its working paths share a port.
    LAST_PORT = auto()


class Guard(Struct, frozen=True):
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
GUARDS: Final = (
    # multipathd/main.c, coalesce_maps
    Guard(
        r"multipathd\sreconfigure|multipath\s-r|mpathconf|systemctl\sreload\smultipathd",
        Hazard.STRANDED,
        "First restore a path to {luns}, because a reconfigure can fail the queued I/O.",
        "If a map queues I/O and has no disk left, first restore a path.",
        action="restore a path",
    ),
    # a start runs the same code, and systemd can start a killed daemon at once
    Guard(
        r"systemctl\skill\s-s\sKILL\smultipathd",
        Hazard.STRANDED,
        _BEFORE_START,
        "If a map queues I/O and has no disk left, first reconnect one.",
        action="reconnect a disk",
    ),
    # a daemon that was stopped has ended all queueing, so a mere unknown state does not count
    Guard(r"systemctl\s(start|enable\s--now)\smultipathd", Hazard.STRANDED, _BEFORE_START, action="reconnect a disk"),
    Guard(
        r"systemctl\s(start|enable\s--now)\smultipathd",
        Hazard.MAYBE_STRANDED,
        "If no disk is left of {luns}, first reconnect one, because a start of multipathd can fail queued I/O.",
        action="reconnect lost disks",
    ),
    # libmultipath/structs_vec.c, set_no_path_retry
    Guard(_LIMIT_OF_ALL, Hazard.QUEUEING, _BEFORE_LIMIT, action="restore a path"),
    Guard(_LIMIT_OF_ONE, Hazard.QUEUEING, _BEFORE_LIMIT, action="restore a path", is_for_one_map=True),
    Guard(
        rf"systemctl\s(restart|stop)\smultipathd|{_LIMIT_OF_ALL}|{_LIMIT_OF_ONE}",
        Hazard.STALLED,
        "First restore I/O to {luns}, because stalled I/O needs queueing if its paths fail.",
        action="end the stall",
    ),
    # multipathd/main.c, cleanup_maps
    Guard(
        r"systemctl\s(restart|stop)\smultipathd",
        Hazard.QUEUEING,
        "First restore a path to {luns}, because a stop of multipathd fails the queued I/O.",
        "If a map has no working path, first restore one.",
        action="restore a path",
    ),
    # dm-mpath.c, multipath_presuspend
    Guard(
        r"multipathd\s(reload|resize)\smap",
        Hazard.BLOCKING,
        "First restore I/O to {luns}, because a change of the map can hang or fail the queued I/O.",
        "If the map has no working path, first restore one.",
        action="restore its I/O",
        is_for_one_map=True,
    ),
    Guard(
        r"multipath\s-f|multipathd\sdel\smap",
        Hazard.QUEUEING,
        "Queued I/O keeps a map open. Only if {lun} is gone for good, fail its I/O with "
        "`multipathd disablequeueing map {map}`.",
        is_for_one_map=True,
    ),
    Guard(
        r"(pv|vg|lv)(s|scan|change|extend)|vgimportclone|lvm|zpool\s(import|export)|udevadm\s(trigger|settle)"
        r"|update-initramfs|dracut|update-grub|grub2-mkconfig|proxmox-boot-tool|(systemd-run\s.*\s)?sbd",
        Hazard.BLOCKING,
        "First restore I/O to {luns}, because programs that scan disks can hang there.",
        "If I/O to any LUN of the node is queued or stalled, first restore it.",
        action="restore the node's I/O",
    ),
    Guard(
        r"rescan-scsi-bus\.sh\s(-r|--remove)",
        Hazard.FAILED_PATH,
        "First repair the failed paths of {luns}, because the scan can remove their disks too.",
        "If other LUNs have failed paths, first repair these.",
        action="repair the failed paths",
    ),
    Guard(
        r"ip\slink\sset",
        Hazard.LAST_PORT,
        "If the NIC carries the last path of {luns}, first add or repair another, because the link can reset.",
        "If the NIC carries the last path of a LUN, first repair another.",
        action="restore redundancy",
    ),
    # the overrides have a file of their own, which sets nothing else
    Guard(
        r"pathfleet\s(config\s(set(?!\s--overrides)|lun\sadd|alias)|storage\sadd\slun)",
        None,
        "First run `pathfleet config import`, because a new cluster configuration can otherwise hide or rename maps.",
        action="import the configuration",
    ),
)


def with_conditions(template: str) -> str:
    """Return the remedy of a rule for any node, whose state is therefore unknown."""
    text = worded([step(template)], {})
    for guard, position in reversed(guards_in(text)):
        text = inserted(guard.if_unknown, text, position)
    return text


@lru_cache(maxsize=256)
def guards_in(text: str) -> tuple[tuple[Guard, int], ...]:
    """Return the guards of the commands in a text, each with the start of the first sentence that needs it."""
    positions: dict[Guard, int] = {}
    sentence_start = 0
    for token in _COMMAND_OR_PERIOD.finditer(text):
        command = token[1]
        if command is None:
            sentence_start = token.end()
            continue
        for guard in GUARDS:
            if re.search(rf"(^|&& |; )({guard.commands})( |$)", command):
                positions.setdefault(guard, sentence_start)
    return tuple(positions.items())


def inserted(sentence: str, text: str, position: int) -> str:
    """Return a text with a sentence at a position, unless the sentence is already there."""
    before, after = text[:position], text[position:]
    if not sentence or after.startswith(sentence) or before.endswith(f"{sentence} "):
        return text
    return f"{before}{sentence} {after}"
