"""The times in the lines of a log. Most forms lack the year, the zone or both."""

from __future__ import annotations

import re
from calendar import timegm
from collections.abc import Iterable
from datetime import UTC, datetime
from enum import IntEnum
from functools import lru_cache
from typing import Final, NamedTuple

from pathfleet.core.report.log_events import FIRST_DATE, Event

_DAY: Final = 86400
#: Times that cannot be dated are put into these years. They end before FIRST_DATE, and no uptime reaches them.
_STAND_IN_YEARS: Final = range(1989, 1998)
_FIRST_STAND_IN: Final = timegm((_STAND_IN_YEARS[0], 1, 1, 0, 0, 0))
_LEAP_YEAR: Final = 1992
#: Files of a log may come newest first. A longer step back is a step into the next year.
_LONGEST_STEP_BACK: Final = 120 * _DAY
#: How the months begin in some locales. Others stay undated, but Croatian has `lip` and `lis` a month earlier.
_MONTHS: Final = (
    "jan jän ene gen sty янв",
    "feb fév fev lut фев",
    "mar mär mrz mrt maa мар",
    "apr avr abr kwi апр",
    "may mai mag mei maj май мая",
    "jun juin giu cze июн",
    "jul juil lug lip июл",
    "aug aoû aou ago sie авг",
    "sep set wrz сен",
    "oct okt ott out paź окт",
    "nov lis marras ноя",
    "dec dez déc dic des gru дек",
)
_DATES: Final = (
    re.compile(r"(?P<year>20[0-9]{2})[-/](?P<month>[0-9]{2})[-/](?P<day>[0-9]{2})[T ]$"),
    re.compile(
        r"(?P<month>[^\W\d]{3,9}|[0-9]{1,2}(?=[月월]))[.月월]? *(?P<day>[0-9]{1,2}) +(?:(?P<year>20[0-9]{2}) )?$"
    ),
)
_DATE_OUTPUT: Final = re.compile(
    r"\w{3}, (?P<day>\d\d) (?P<month>\w{3}) (?P<year>20\d\d) (?P<clock>\d\d:\d\d:\d\d) (?P<zone>[+-]\d{4})", re.ASCII
)
_OFFSET: Final = re.compile(r"([+-])([0-9]{2}):?([0-9]{2})?")


class Date(NamedTuple):
    """The date of a line."""

    year: int | None
    month: int
    day: int

    def midnight(self, year: int) -> int:
        """Return the start of this day in a year, as if the zone were UTC."""
        return timegm((year, self.month, self.day, 0, 0, 0))


@lru_cache(maxsize=64)
def date_at_end(text: str) -> Date | None:
    """Return the date with which a text ends, None if its form or language is unknown."""
    for form in _DATES:
        if (match := form.search(text)) and 1 <= (month := _month(match["month"])) <= 12:
            return Date(int(match["year"]) if match["year"] else None, month, int(match["day"]))
    return None


def _utc(seconds: int) -> datetime:
    return datetime.fromtimestamp(min(seconds, 1 << 36), UTC)  # a damaged time can exceed the year 9999


def _month(word: str) -> int:
    if word.isdecimal():
        return int(word)
    for number, starts in reversed([*enumerate(_MONTHS, 1)]):  # the Finnish November begins like March
        if word.lower().startswith(tuple(starts.split())):
            return number
    return 0


def offset_of(zone: str) -> int | None:
    """Return the seconds by which a zone is ahead of UTC. Names such as CST are ambiguous."""
    if match := _OFFSET.fullmatch(zone):
        seconds = int(match[2]) * 3600 + int(match[3] or 0) * 60
        return seconds if match[1] == "+" else -seconds
    return 0 if zone in ("Z", "UTC", "GMT") else None


class Clock:
    """The clock of a log that was taken at `now`. Without that, only a time with its year and zone is dated."""

    def __init__(self, now: int | None, utc_offset: int) -> None:
        self._now, self._utc_offset = now, utc_offset
        self._day: tuple[Date, str] | None = None
        self._start_of_day = 0
        self._stand_in: int | None = None

    def start_of(self, date: Date, zone: str) -> int:
        """Return when the day of the next line began."""
        if (date, zone) != self._day:
            self._day = date, zone
            self._start_of_day = max(self._midnight(date, offset_of(zone)), 0)
        return self._start_of_day

    def dated(self, seconds: int | None, booted: int | None) -> int | None:
        """Return a time that was read without a clock, in epoch seconds if possible."""
        if seconds is None or seconds >= FIRST_DATE:
            return seconds
        if seconds < _FIRST_STAND_IN:
            return (booted or 0) + seconds
        stand_in = _utc(seconds)
        return self.start_of(Date(None, stand_in.month, stand_in.day), "") + seconds % _DAY

    def _midnight(self, date: Date, offset: int | None) -> int:
        if date.year and offset is not None:
            return date.midnight(date.year) - offset
        if self._now is None:
            self._stand_in = self._next_stand_in(date)
            return self._stand_in
        latest = self._now + 2 * _DAY  # the zone may be wrong, and a log may be taken after `date`
        year = date.year or _utc(latest).year
        if not date.year and date.midnight(year) > latest:
            year -= 1
        return date.midnight(year) - self._utc_offset

    def _next_stand_in(self, date: Date) -> int:
        if self._stand_in is not None:
            for midnight in map(date.midnight, _STAND_IN_YEARS):
                if midnight >= self._stand_in - _LONGEST_STEP_BACK:
                    return midnight
        return date.midnight(_LEAP_YEAR)


class Scale(IntEnum):
    """What a time counts. Only times of one scale can be compared, and a greater scale tells more."""

    NONE = 0
    UPTIME = 1
    STAND_IN = 2
    EPOCH = 3


def scale_of(seconds: int | None) -> Scale:
    """Return the scale of a time."""
    if seconds is None:
        return Scale.NONE
    if seconds >= FIRST_DATE:
        return Scale.EPOCH
    return Scale.STAND_IN if seconds >= _FIRST_STAND_IN else Scale.UPTIME


class Moment(NamedTuple):
    """A time in epoch seconds, with the zone of its host."""

    seconds: int
    utc_offset: int


def moment_of(line: str) -> Moment | None:
    """Return the time in the output of `date -R`, None for any other line."""
    match = _DATE_OUTPUT.fullmatch(line)
    if match is None or not (month := _month(match["month"])):
        return None
    offset = offset_of(match["zone"]) or 0
    local = timegm((int(match["year"]), month, int(match["day"]), *map(int, match["clock"].split(":"))))
    return Moment(local - offset, offset)


def period_text(first: int, last: int) -> str:
    """Return two times with as much as their log tells."""
    scale = scale_of(last)
    times = [last] if first == last or scale_of(first) != scale else [first, last]
    if scale == Scale.UPTIME:
        return f"{' to '.join(map(str, times))} s after the boot"
    day, zone = ("%Y-%m-%d ", " UTC") if scale == Scale.EPOCH else ("%b %d ", "")
    days = day, "" if first // _DAY == last // _DAY else day
    texts = (_utc(seconds).strftime(f"{days[place]}%H:%M:%S") for place, seconds in enumerate(times))
    return " to ".join(texts) + zone


def undated_period(events: Iterable[Event]) -> str | None:
    """Return the times that lack a year or zone, such as `at Dec 31 06:40:01`. None if there are none."""
    undated = (event for event in events if not event.is_dated)
    times = [time for event in undated for time in (event.first, event.last) if time is not None]
    if not times:
        return None
    last = max(times)
    first = min(time for time in times if scale_of(time) == scale_of(last))
    return f"{'at' if first == last else 'from'} {period_text(first, last)}"
