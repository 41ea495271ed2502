"""The logs in a report of sos or supportconfig.

An archive is read once, and the date can come after a log. So each log becomes an excerpt at once, and is dated later.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from typing import Final

import msgspec
from msgspec.structs import replace

from pathfleet.core.logs.clock import Clock
from pathfleet.core.logs.kinds import kind_of
from pathfleet.core.logs.lines import LineReader
from pathfleet.core.logs.tally import Tally
from pathfleet.core.report.log_events import Event
from pathfleet.features.audit.bundle.model import BySubject, Output
from pathfleet.features.audit.logs.overlap import Excerpt, HostLog, Origin, best_first, joined

#: The subject of an output with an excerpt as JSON.
EXCERPT: Final = "excerpt"
#: sos moves the end of a large log to `sos_strings`.
SOS_FILES: Final = (
    r"(?:sos_(?:commands|strings)/\w+/(?:dmesg|journalctl(?:_--(?:no-pager|catalog|all))*_--(?:this-)?boot"
    r"(?:_--no-pager)?)|(?:sos_strings/\w+/)?var[./]log[./](?:messages|syslog))(?:\.tailed)?"
)
SUPPORTCONFIG_TITLE: Final = re.compile(
    r"# (?:\S*journalctl(?: --(?:no-pager|boot(?:[= ]0)?|output=short-iso|lines \d+))*(?: \| tail [-n \d]+)?"
    r"|\S*dmesg(?: -T)?|/var/log/messages(?: - Last \d+ Lines)?)\s*"
)
_EVENTS_LIMIT: Final = 2000
_LINE_LIMIT: Final = 1024
_UPTIME: Final = re.compile(r" up +(?:(\d{1,5}) days?,? +)?(?:(\d\d?):)?(\d\d?)(?: min)?,")
_TIME_OF_DAY: Final = re.compile(r"(\d\d?):(\d\d):\d\d(?: ([AP])M)?")
_HOUR, _DAY = 3600, 86400


class Excerpter:
    """Takes the lines of a log of any size. `name` is that of its file or command."""

    def __init__(self, name: str) -> None:
        self._origin: Origin = "syslog"
        if "journalctl" in name:
            self._origin = "journal"
        elif "dmesg" in name:
            self._origin = "dmesg"
        self._reader, self._tally = LineReader(), Tally()
        self._has_kernel = self._has_boot = False
        self._last_line = ""

    def read(self, line: str) -> None:
        """Take the next line."""
        if line[:1].isspace():  # the further lines of a message can have any text
            return
        self._last_line = line = line[:_LINE_LIMIT]
        message = self._reader.prefixed(line) if self._may_count(line) else None
        if message is None:
            return
        self._tally.read(message)
        if message.source == "kernel":
            self._has_kernel = True
            self._has_boot |= message.text.startswith("Linux version ")

    def _may_count(self, line: str) -> bool:
        """Return False for the lines of firewalls and other programs. This is much quicker than reading them."""
        if " OUT=" in line:
            return False
        is_of_storage = "kernel" in line or "multipath" in line or "iscsi" in line
        return is_of_storage or self._origin == "dmesg" or line.startswith("-- ")

    def outputs(self) -> list[tuple[str, Output]]:
        """Return the excerpt with its subject. A file with only the error of its command has none."""
        events = [event for event in self._tally.events() if not event.is_former]
        if not (events or self._has_kernel):
            return []
        kept = _within_limit(events)
        last = self._reader.prefixed(self._last_line)
        excerpt = Excerpt(self._origin, kept, self._has_boot and len(kept) == len(events), last.time if last else None)
        return [(EXCERPT, Output(msgspec.json.encode(excerpt).decode()))]


def excerpted(file: str, lines: Iterable[str]) -> list[tuple[str, Output]]:
    """Return the outputs for a file that has only a log."""
    log = Excerpter(file)
    for line in lines:
        log.read(line)
    return log.outputs()


def _within_limit(events: Sequence[Event]) -> tuple[Event, ...]:
    """Return the newest events. Harm, other faults and marks each have their own room."""
    kept = set[Event]()
    for roles in (("harm",), ("answer", "reason"), ("symptom",), ("mark",)):
        kept.update([event for event in events if kind_of(event).role in roles][-_EVENTS_LIMIT:])
    return tuple(event for event in events if event in kept)


def read(outputs: BySubject, now: int | None) -> HostLog | None:
    """Return the log of a report that was made at `now`, None if it has none."""
    excerpts = best_first(msgspec.json.decode(output.text, type=Excerpt) for output in outputs.get(EXCERPT, ()))
    if not excerpts:
        return None
    if now is None:  # nothing relates the clocks of the logs
        best = excerpts[0]
        return joined([best], _uptime(outputs) if best.origin == "dmesg" else best.end, None)
    clock, booted = Clock(now, _utc_offset(outputs, now)), _booted(outputs, now)
    dated = [_dated(excerpt, clock, booted) for excerpt in excerpts]
    # a report takes minutes, and the logs come late
    as_of = max(now, min(dated[0].end or 0, now + _HOUR))
    return joined(dated, as_of, booted)


def _dated(excerpt: Excerpt, clock: Clock, booted: int | None) -> Excerpt:
    events = (
        replace(event, first=clock.dated(event.first, booted), last=clock.dated(event.last, booted))
        for event in excerpt.events
    )
    return replace(excerpt, events=tuple(events), end=clock.dated(excerpt.end, booted))


def _booted(outputs: BySubject, now: int) -> int | None:
    for output in outputs.get("uptime", ()):
        if match := re.search(r"^btime (\d{1,10})$", output.text, re.MULTILINE):
            return int(match[1])
    uptime = _uptime(outputs)
    return None if uptime is None else max(now - uptime, 0)


def _uptime(outputs: BySubject) -> int | None:
    for output in outputs.get("uptime", ()):
        if match := _UPTIME.search(output.text[:_LINE_LIMIT]):
            days, hours, minutes = map(int, match.groups("0"))
            return days * _DAY + hours * _HOUR + minutes * 60
    return None


def _utc_offset(outputs: BySubject, now: int) -> int:
    """Return the host's zone, to half an hour. Its name is ambiguous, but the local time of day tells it."""
    for output in (*outputs.get("date", ()), *outputs.get("uptime", ())):
        match = _TIME_OF_DAY.search(output.text[:_LINE_LIMIT])
        if match is None or " UTC" in output.text:
            continue
        hours = int(match[1])
        if match[3]:
            hours = hours % 12 + (12 if match[3] == "P" else 0)
        ahead = round((hours * _HOUR + int(match[2]) * 60 - now) / 1800) * 1800 % _DAY
        return ahead if ahead <= 13 * _HOUR else ahead - _DAY
    return 0
