"""The rule about transport errors that keep coming, which only the logs of nodes show."""

from __future__ import annotations

from collections.abc import Iterator

from pathfleet.core._doctor.findings import TOGETHER, Examined, Match, rule


@rule(
    "transport-errors",
    "warning",
    "The kernel keeps logging damaged frames, lost links, timeouts, resets or failed paths at a port. "
    "I/O pauses each time, although all paths can be up.",
    "For damaged frames or a lost link, check the cable, the SFP and the error counters of the switch. For timeouts "
    "or resets, check the load and the log of the array first. The warning ends 15 minutes after the last error.",
    action="check the port and the array",
    delay=120,
    groups=(TOGETHER,),
)
def transport_errors(examined: Examined) -> Iterator[Match]:
    if examined.logs:
        from pathfleet.core._doctor import transport_errors  # noqa: PLC0415 - `status` loads the rules only to print

        yield from transport_errors.matches(examined)
