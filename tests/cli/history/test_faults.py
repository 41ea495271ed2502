"""The words of `pathfleet history` for who was told about an incident."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from pathfleet.cli.history.faults import alerts_text, clock
from pathfleet.core.alerts.deliveries import Delivery
from pathfleet.features.history.core.document import Outage, Outages


def test_an_incident_shows_its_first_notification_even_if_its_main_fault_came_later() -> None:
    earlier = Outage("a", "cause", "a is down", 1000, 1100, ("n",), "a", 1100, deliveries=(1,))
    main = replace(earlier, id="b", start=1300, end=1400, deliveries=(0,))
    sent = tuple(Delivery(time, time, "hook", "no path", "begin", "error", "sent") for time in (1320, 1020))
    past = Outages(0, 2000, outages=(earlier, main), deliveries=sent)
    assert alerts_text(main, [main, earlier], past) == f"notified hook at {clock(1020, 1300)}"


@pytest.mark.parametrize(
    ("fault", "messages", "text"),
    [
        ("error", ["warning", "error", "error"], "notified hook at {0} (warning), notified hook at {1}"),
        ("error", ["error", "warning", "error"], "notified hook at {0}"),
        ("error", ["warning", "warning"], "notified hook at {0} (warning)"),
        ("warning", ["warning", "warning"], "notified hook at {0}"),
    ],
)
def test_an_earlier_warning_does_not_pass_for_the_page(fault, messages, text) -> None:
    times = 1020, 1320, 1380
    sent = tuple(
        Delivery(time, time, "hook", "a is down", "begin", severity, "sent")
        for time, severity in zip(times, messages, strict=False)
    )
    outage = Outage("a", "cause", "a is down", 1000, 1400, ("n",), "a", 1400, severity=fault)
    outage = replace(outage, deliveries=tuple(range(len(sent))))
    past = Outages(0, 2000, outages=(outage,), deliveries=sent)
    assert alerts_text(outage, [outage], past) == text.format(*(clock(time, 1000) for time in times))
