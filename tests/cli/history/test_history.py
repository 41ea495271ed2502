"""`pathfleet history`, and the API that it reads from."""

from __future__ import annotations

import asyncio
import csv
import io
import json
import time
from collections.abc import AsyncIterator

import msgspec
import pytest

from pathfleet.cli.history import history
from pathfleet.cluster.config import config_files
from pathfleet.cluster.config.author import written_by
from pathfleet.core.config import configuration, record
from pathfleet.core.text import quantities
from pathfleet.features.history.core.faults import of_episode
from pathfleet.features.history.core.incidents.summary import incidents_of
from tests.agent import outages
from tests.api.site import LUN1, LUN2, Site, Speech, site
from tests.cli.api import answering
from tests.cli.commands import Ran, run_beside


async def speak(found: Site, state: str, active: int) -> None:
    speech = Speech({LUN1: (state, active, 4), LUN2: (state, active, 4)})
    await speech.say(found.memory, "b")


async def ask(found: Site, *arguments: str) -> Ran:
    return await run_beside("history", *arguments, api_socket=str(found.settings.api_socket_file))


@pytest.fixture
async def cluster() -> AsyncIterator[Site]:
    """Return an API that has recorded that two LUNs on node b lost paths twice."""
    async with site({"b": Speech({LUN1: ("optimal", 4, 4), LUN2: ("optimal", 4, 4)})}) as found:
        entries: list[dict[str, object]] = []

        async def recorded(count: int) -> None:
            while len(entries) < count:
                document = (await found.client.get("/cluster/multipath/history?each=1")).json()
                entries[:] = [each for each in (document["data"] or {}).get("entries", ()) if each["kind"] != "node"]

        await recorded(1)
        for number, (state, active) in enumerate((("degraded", 2), ("optimal", 4), ("degraded", 2)), 2):
            await speak(found, state, active)
            await recorded(number)
        yield found


async def test_a_repeated_change_is_one_line_with_its_number(cluster: Site) -> None:
    lines = [line for line in (await ask(cluster, "--changes")).out.splitlines() if line.split()[3] != "problem"]
    assert "recording starts" in lines[-3]
    assert "2 LUNs on b  degraded -> optimal  4 of 4 paths" in lines[-2]
    assert "2 LUNs on b  optimal -> degraded  2 of 4 paths  (2 times since " in lines[-1]
    assert len((await ask(cluster, "--each")).out.splitlines()) == len(lines) + 1


async def test_a_change_of_the_configuration_is_in_the_history_of_the_cluster(cluster: Site) -> None:
    with written_by("ann", comment="less queueing"):
        planned = await config_files.plan(
            cluster.store, lambda text: configuration.set_defaults(text, {"no-path-retry": "5"})
        )
        await config_files.write(cluster.store, planned)
    assert "configuration  changed by ann: less queueing  (on a)" in (await ask(cluster)).out
    assert "less queueing" not in (await ask(cluster, "--node", "b")).out


async def test_an_unreadable_record_of_the_configuration_is_reported(cluster: Site) -> None:
    await cluster.store.swap(record.FILE, b"damaged", None)
    assert "changes of the configuration are missing" in (await ask(cluster)).err


async def test_the_changes_are_listed_even_if_the_faults_cannot_be_read(tmp_path) -> None:
    entry = {"kind": "gap", "text": "recording starts", "time": 1, "first": 1}
    body = json.dumps({"data": {"entries": [entry], "since": 1}}).encode()
    async with answering(tmp_path / "api", body, lacks="/outages"):
        ran = await run_beside("history", "--changes", api_socket=str(tmp_path / "api"))
    assert "recording starts" in ran.out, ran.err
    assert "warning: problems, their impact and alerts are not in this list" in ran.err


@pytest.mark.parametrize(
    ("since", "until", "hours"),
    [("22:00", "06:00", (-10, -2)), ("22:00", "23:00", (-10, -9)), ("7:00", "9:00", (-1, 1))],
)
def test_a_time_of_day_is_its_latest_occurrence_that_gives_a_range(since, until, hours) -> None:
    now = quantities.moment("2026-12-24 08:00", 0)
    start = quantities.start(since, now)
    end = quantities.past_moment(until, now, not_before=start)
    assert ((start - now) / 3600, (end - now) / 3600) == hours


async def test_a_start_in_the_future_is_refused_only_on_a_terminal(cluster: Site, monkeypatch) -> None:
    with monkeypatch.context() as patch:
        patch.setattr("click.testing._NamedTextIOWrapper.isatty", lambda _: True, raising=False)
        refused = await ask(cluster, "--since", "tomorrow 12:00")
    assert (refused.code, "not in the future" in " ".join(refused.err.split())) == (64, True)
    piped = await ask(cluster, "--since", "tomorrow 12:00")
    assert (piped.code, piped.err.splitlines()[0]) == (0, "warning: --since is in the future")
    reply = await cluster.client.get("/cluster/multipath/history?since=2999-01-01")
    assert (reply.status_code, reply.json()["data"]["entries"]) == (200, [])
    soon = time.strftime("%H:%M", time.localtime(time.time() + 600))
    assert "2 LUNs on b" in (await ask(cluster, "--changes", "--since", soon)).out


async def test_csv_and_json_have_the_same_changes(cluster: Site) -> None:
    rows = [*csv.DictReader(io.StringIO((await ask(cluster, "--lun", LUN1, "-o", "csv")).out))]
    entries = json.loads((await ask(cluster, "--lun", LUN1, "-o", "json")).out)["entries"]
    assert [row["text"] for row in rows] == [entry["text"] for entry in reversed(entries)]
    assert (rows[-1]["luns"], rows[-1]["times"], rows[-1]["after"]) == (LUN1, "2", "degraded")
    assert [entry["kind"] for entry in entries] == ["lun", "lun", "gap"]


async def test_csv_has_the_whole_range_unless_a_limit_cuts_it(cluster, monkeypatch):
    for count, (state, active) in enumerate((("optimal", 4), ("degraded", 2), ("optimal", 4)), 4):
        await asyncio.sleep(1.1)  # parts end at whole seconds
        await speak(cluster, state, active)
        while (await ask(cluster, "--each", "-o", "csv")).out.count(",lun,") < count:
            pass
    whole = await ask(cluster, "--lun", LUN1, "--each", "-o", "csv")
    monkeypatch.setattr(history, "_MOST_CHANGES", 5)
    in_parts = await ask(cluster, "--lun", LUN1, "--each", "-o", "csv")
    assert (in_parts.out, in_parts.err) == (whole.out, whole.err)
    assert "warning: changes before " in (await ask(cluster, "--limit", "2", "-o", "csv")).err


async def test_changes_before_the_recording_are_not_called_none(cluster: Site) -> None:
    found = (await ask(cluster, "--changes", "--since", "7d", "--node", "b")).out.splitlines()
    assert found[0].startswith("changes before ")
    refused = await ask(cluster, "--since", "soon")
    assert (refused.code, "write 30m, 12h" in refused.err) == (64, True)


async def test_other_spellings_find_the_same_changes_and_unknown_names_are_errors(cluster):
    exact = await ask(cluster, "--changes", "--lun", LUN1, "--node", "b")
    other = await ask(
        cluster, "--changes", "--lun", f"naa.{LUN1[1:].upper()}", "--node", "B.example.org", "--since", "90min"
    )
    assert "optimal -> degraded" in exact.out
    assert other.out == exact.out
    for option, name, words in (
        ("--lun", LUN1 + "x", f"did you mean {LUN1}?"),
        ("--node", "bb", "no node 'bb' (did you mean b?)"),
        ("--cause", "switch:Z/1", "no cause or port 'switch:Z/1'"),
    ):
        ran = await ask(cluster, option, name)
        assert (ran.code, words in ran.err) == (69, True)
    assert (await ask(cluster, "--cause", "daemon:b")).code == 0
    found = (await cluster.client.get("/cluster/multipath/history?node=bb&since=2020-01-01T00:00Z")).json()
    assert [*found["data"]["unknown"]] == ["node"]


async def test_a_wwid_is_no_formula_in_csv(cluster):
    await Speech({"=2+5": ("optimal", 4, 4)}).say(cluster.memory, "b")
    while "=2+5" not in (text := (await ask(cluster, "-o", "csv")).out):
        pass
    assert "'=2+5" in [row["luns"] for row in csv.DictReader(io.StringIO(text))]


async def test_without_an_agent_the_command_says_how_to_start_it(tmp_path: object) -> None:
    ran = await run_beside("history", api_socket=f"{tmp_path}/none")
    assert (ran.code, "systemctl start pathfleet-agent" in ran.err) == (69, True)


async def test_an_argument_that_is_not_text_is_a_usage_error(cluster):
    ran = await ask(cluster, "--lun", "a\udcff")
    assert (ran.code, "'a\\xff' is not valid UTF-8" in ran.err) == (64, True)


async def test_a_filter_or_a_range_does_not_hide_the_failed_io_of_an_incident(tmp_path):
    now = int(time.time())
    with outages.opened(tmp_path) as file:
        file.write(lambda db: outages.night(db, now - 7200, now))
    port = now - 7200 - 720
    async with site(directory=tmp_path) as served:
        for options in (f"--cause host-port:1 --since @{port}", f"--since @{port} --until @{port + 5}"):
            lines = (await ask(served, "--outages", *options.split())).out.splitlines()
            rows = [line for line in lines if "not recorded for" not in line]  # the agent can start a second later
            assert "; failed I/O on pve3: VM 103 (wiki); no path for 540 s on pve3: VM 103" in rows[-1]


async def test_a_main_fault_that_began_later_than_its_incident_has_its_own_time(tmp_path):
    episodes = ("a", "Port a is down", 100), ("b", "Port b is down", 3700)
    faults = [of_episode(outages.episode(*each, 3761, harm="no-path")) for each in episodes]
    incidents = incidents_of(faults, (), 10, 9000)
    body = msgspec.json.encode({"data": {"since": 1, "until": 9000, "outages": faults, "incidents": incidents}})
    async with answering(tmp_path / "api", body):
        ran = await run_beside("history", "--outages", api_socket=str(tmp_path / "api"))
    assert f"Port b is down at {time.strftime('%T', time.localtime(3700))}, for 61 s" in ran.out
    assert "for 61 s in an incident of 61 min" in ran.out
    assert f"{time.strftime('%T %Z', time.localtime(100))}  {incidents[0].incident_id}  " in ran.out
