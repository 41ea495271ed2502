"""What the agent publishes of connections while multipathd stops, maps go, and the agent restarts."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from pathfleet.agent.fabric.connections import NodeConnections
from pathfleet.core.fabric.measured import Measured
from pathfleet.core.fabric.observation import Session
from pathfleet.core.maps import maps
from pathfleet.core.maps.health import Facts, Verdict, judge
from pathfleet.core.maps.ports import Port
from pathfleet.core.report.fabric import DOWN, UNNAMED, UP, Initiator, Omission, Target
from pathfleet.core.report.report import MapReport
from pathfleet.errors import SettingsError
from pathfleet.system.fabric.connections import Connections
from pathfleet.system.maps.sysfs import Sysfs
from tests.replies import group, map_, path, reply
from tests.system.san import write

WWID = "3600a098038314c6c6e3f4b6f4c6c5a30"
PORTS = {"sda": Port("fc", "0x1", "0x8"), "sdb": Port("fc", "0x2", "0x9")}
BOTH, FIRST = Facts(ports=PORTS, baseline={WWID: 2}), Facts(ports={"sda": PORTS["sda"]}, baseline={WWID: 2})
GONE = {WWID: MapReport("optimal", 2, 2, since=1)}


def seen(*devices: str, failed: str = "") -> tuple[Verdict, ...]:
    paths = [*map(path, devices), *(path(device, "failed", "faulty") for device in failed.split())]
    (found,) = maps.decode(reply(map_(WWID, group(*paths))))
    return (judge(found, BOTH),)


class Reader:
    """Two Fibre Channel connections of which a test sets the states; each target has a port group."""

    def __init__(self) -> None:
        self.states = {"sda": UP, "sdb": UP}
        self.links = {"sda": UP, "sdb": UP}

    def read(self) -> tuple[Session, ...]:
        return tuple(
            Session(
                Initiator(PORTS[name].initiator or "", "fc", self.links[name]), Target(PORTS[name].target or ""), state
            )
            for name, state in self.states.items()
        )

    def forget(self) -> None:
        return

    def port_group(self, device: str) -> int | None:
        return {"sda": 1, "sdb": 2}[device]


@pytest.fixture
def reader() -> Reader:
    return Reader()


def published(
    connections: NodeConnections, verdicts: tuple[Verdict, ...] | None, facts: Facts, **gone: MapReport
) -> Any:
    connections.look()
    content = connections.content(verdicts, facts, gone)
    return [each[2] for each in content["nexuses"]], content["profiles"]  # type: ignore[attr-defined]


def test_links_and_sessions_are_news_once(reader: Reader) -> None:
    connections = NodeConnections(reader)
    assert [connections.look(), connections.look()] == [True, False]
    reader.states["sdb"] = DOWN
    assert [connections.look(), connections.look()] == [True, False]
    content = connections.content(seen("sda", "sdb"), BOTH, {})
    assert [target.group for target in content["targets"]] == [1, 2]  # type: ignore[attr-defined]
    assert connections.content(seen("sda", "sdb"), BOTH, {}) == content


@pytest.mark.parametrize("lost", ["session", "link", "port"])
def test_a_connection_that_was_lost_is_returning_until_its_paths_had_time_to_return(reader: Reader, lost: str) -> None:
    now = 1000.0
    connections = NodeConnections(reader, clock=lambda: now)
    degraded = seen("sda", failed="sdb")

    def profiles() -> object:
        connections.look(degraded)
        return connections.content(degraded, BOTH, {})["profiles"]

    assert profiles() == ["ud"]  # the agent has just started: the path may have failed for a long time
    if lost == "port":
        del reader.states["sdb"]
    else:
        reader.states["sdb"], reader.links["sdb"] = (DOWN, UP) if lost == "session" else (UP, DOWN)
    assert profiles() == ["ud"]
    reader.states["sdb"] = reader.links["sdb"] = UP
    assert profiles() == ["ur"]
    now += 30
    assert profiles() == ["ud"]


def test_a_lun_that_was_not_served_is_returning_until_its_paths_had_time_to_return(reader: Reader) -> None:
    now = 1000.0
    connections = NodeConnections(reader, clock=lambda: now)

    def profiles(verdicts: tuple[Verdict, ...]) -> object:
        connections.look(verdicts)
        return connections.content(verdicts, BOTH, {})["profiles"]

    assert profiles(seen("sda", failed="sdb")) == ["ud"]
    assert profiles(seen(failed="sda sdb")) == ["dd"]
    assert profiles(seen("sda", failed="sdb")) == ["ur"]
    assert profiles(seen("sda", "sdb")) == ["uu"]
    now += 30
    assert profiles(seen("sda", failed="sdb")) == ["ud"]


async def test_a_connection_that_vanished_is_gone_over_a_restart(reader: Reader, tmp_path: Path) -> None:
    connections = NodeConnections(reader, tmp_path)
    assert published(connections, seen("sda", "sdb"), BOTH) == ([UP, UP], ["uu"])
    await connections.keep()
    del reader.states["sdb"]
    again = NodeConnections(reader, tmp_path)
    assert published(again, seen("sda"), FIRST) == ([UP, "gone"], ["ug"])


def test_a_lun_without_a_map_keeps_its_connections_while_multipathd_is_stopped(reader: Reader) -> None:
    connections = NodeConnections(reader)
    published(connections, seen("sda", "sdb"), BOTH)
    reader.states.clear()
    assert published(connections, None, Facts()) == (["gone", "gone"], [])
    assert published(connections, (), Facts(), **GONE) == (["gone", "gone"], ["gg"])


async def test_a_file_that_cannot_be_read_is_left_as_it_is(reader: Reader, tmp_path: Path) -> None:
    (tmp_path / "connections.json").write_text("garbage")
    connections = NodeConnections(reader, tmp_path)
    assert published(connections, seen("sda", "sdb"), BOTH) == ([UP, UP], ["uu"])
    await connections.keep()
    assert (tmp_path / "connections.json").read_text() == "garbage"


async def test_a_directory_that_cannot_be_written_is_named(reader: Reader, tmp_path: Path) -> None:
    connections = NodeConnections(reader, tmp_path / "none")
    published(connections, seen("sda", "sdb"), BOTH)
    with pytest.raises(SettingsError, match="state-directory"):
        await connections.keep()


def test_a_usable_path_whose_ports_have_no_name_is_counted(reader: Reader) -> None:
    connections = NodeConnections(reader)
    assert connections.content(seen("sda", "sdb"), FIRST, {})["omitted"] == [Omission(UNNAMED, 1)]
    assert "omitted" not in connections.content(seen("sda", failed="sdb"), FIRST, {})


@pytest.mark.parametrize(("failed", "seconds"), [(2, 1), (400, 7)])
def test_a_new_alua_state_of_a_failed_path_is_news(failed: int, seconds: int, tmp_path: Path) -> None:
    now = 0
    connections = NodeConnections(Connections(Sysfs(tmp_path)), clock=lambda: now)
    verdicts = seen(failed=" ".join(f"sd{number}" for number in range(failed)))
    write(tmp_path, "block/sd0/device/state", "running")
    assert [connections.look(verdicts), connections.look(verdicts)] == [True, False]
    write(tmp_path, "block/sd0/device/access_state", "standby")
    now += seconds
    assert connections.look(verdicts)


SECOND = "0x2", "0x9"


@pytest.mark.parametrize(
    ("measured", "session", "stalls"),
    [
        (Measured(silent=frozenset([SECOND])), UP, [(1,)]),
        (Measured(stalled={SECOND: frozenset([WWID])}), UP, [(1,)]),
        (Measured(stalled={SECOND: frozenset([WWID])}), DOWN, []),
        (Measured(stalled={SECOND: frozenset([WWID])}, stuck={WWID: frozenset([SECOND])}), UP, []),
    ],
)
def test_a_past_stall_is_published_unless_an_outage_or_its_lun_explains_it(measured, session, stalls) -> None:
    reader, verdicts = Reader(), seen("sda", "sdb")
    connections = NodeConnections(reader)
    connections.look(verdicts)
    assert "stalls" not in connections.content(verdicts, BOTH, {}, measured=measured)
    reader.states["sdb"] = session
    connections.look(verdicts)
    assert [stall.over for stall in connections.content(verdicts, BOTH, {}).get("stalls", ())] == stalls
