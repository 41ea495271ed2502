"""The default view of `pathfleet history`."""

import msgspec
import pytest
from msgspec.structs import replace

from pathfleet.cli.terminal import render
from pathfleet.core.doctor.actions import AdminAction
from pathfleet.features.history.core.document import ACTION, Entry, Outages
from pathfleet.features.history.core.incidents.summary import incidents_of
from tests.agent.outages import LUNS
from tests.cli.api import answering
from tests.cli.commands import run_beside
from tests.features.history.core.incidents.faults import failed_io, fault

FAULTS = (
    fault("old", 10, None, nodes=("pve1",), title="An old warning"),
    fault("switch", 2010, 2040, severity="info", title="Maintenance: Switch san-a is down"),
    fault("port", 5000, 5061, "no-path", title="Port hba1 is down"),
    failed_io(5030, 5061),
)
EVENTS = (
    Entry("configuration", "changed by ann: added token ci", tag=ACTION, time=3000, first=3000),
    Entry("maintenance", "switch san-a: firmware", time=2000, first=2000, seconds=60),
)


@pytest.fixture
def history(tmp_path, monkeypatch):
    monkeypatch.setattr(render, "terminal_width", lambda **_: 80)

    async def lines(*options, faults=FAULTS, actions=()):
        labels = {wwid: f"lun{number}" for number, wwid in enumerate(LUNS)}
        incidents = incidents_of(faults, (), 100, 9000, labels=labels, actions=actions)
        past = Outages(1000, 9000, faults, EVENTS, incidents=incidents)
        async with answering(tmp_path / "api", msgspec.json.encode({"data": past})):
            return (await run_beside("history", *options, api_socket=str(tmp_path / "api"))).out.splitlines()

    return lines


async def test_an_incident_has_two_lines_and_the_rest_is_in_the_totals(history):
    window, head, impact, old, *rest = await history()
    totals = " ".join(line.strip() for line in rest)
    assert window.endswith("maintenance  switch san-a: firmware, for 60 s")
    assert head.endswith("Port hba1 is down")
    assert impact == "  failed I/O: VM 102 (mail); also no path for 61 s"
    assert old.startswith("1 older warning lasted all this time: ")
    assert totals.startswith("1 incident since ")
    assert totals.endswith(": 1 error; outages hit VM 102 (mail)")


async def test_a_wide_outage_with_a_second_fault_fits_two_lines(history):
    title = "Controller 1 of array flash-01 (fabric A) is down"
    faults = (
        fault("a", 2000, 2101, "no-path", ["pve1"], title=title),
        fault("b", 2040, 2101, "no-path", ["pve2", "pve1"]),
    )
    _, impact, *rest = [line for line in await history(faults=faults) if "maintenance" not in line]
    assert impact == "  no path for 61 s to 101 s: VM 101 (web) and 1 more"
    assert rest[0].startswith("1 incident since ")


async def test_an_old_error_is_listed_and_so_is_an_old_warning_under_a_filter(history):
    assert "An old warning, ongoing" in (await history("--node", "pve1"))[0]
    assert "An old warning, ongoing" in (await history(faults=(replace(FAULTS[0], severity="error"),)))[0]


async def test_each_guest_has_its_own_time(history):
    faults = fault("array", 2000, 2040, "no-path", ["pve1"]), fault("array", 2100, 2161, "no-path", ["pve1", "pve2"])
    text = "no path for 61 s to 101 s on pve1 and pve2: VM 101 (web) for 101 s, VM 102 (mail) for 61 s"
    assert text in " ".join(" ".join(await history("--outages", faults=faults)).split())


async def test_the_long_rows_have_tokens_and_each_view_has_who_acknowledged(history):
    assert "added token ci" in "".join(await history("--outages"))
    action = AdminAction(5020, "acknowledged", "port", "ann", "ticket 4711")
    for options in ((), ("--outages",), ("-v",)):
        assert "acknowledged by ann: ticket 4711" in "".join(await history(*options, actions=[action]))
