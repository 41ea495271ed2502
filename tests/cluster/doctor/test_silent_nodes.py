"""Nodes that fall silent together share one line and one message, and keep their ids and mutes."""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterable

import pytest

from pathfleet.cli.doctor.diagnosis import _lines
from pathfleet.cli.fabric import causes
from pathfleet.cli.terminal.render import Line
from pathfleet.cli.view import one_line
from pathfleet.cli.view.overview import Choice, overview
from pathfleet.cluster.alerts.conditions import Conditions
from pathfleet.cluster.change.consent import Consent
from pathfleet.cluster.doctor import diagnosis
from pathfleet.core.doctor.diagnosis import named
from pathfleet.core.doctor.mutes import Mute
from tests.cluster.many_nodes import ManyNodes
from tests.core.alerts.story import Story

RACK = [f"n{number}" for number in range(11, 31)]


@pytest.fixture
async def site() -> AsyncIterator[ManyNodes]:
    """The nodes of the rack have written their last reports within a minute."""
    made = ManyNodes(40)
    async with made.store:
        await made.publish(*made.names)
        for place, name in enumerate(RACK):
            await made.publish(name, behind=3 * place)
        await made.live.read()
        await goes_on(made, 200, without=RACK)
        yield made


async def goes_on(site: ManyNodes, seconds: int, *, without: Iterable[str]) -> None:
    for _ in range(seconds // 50):
        site.now += 50
        await site.publish(*{*site.names}.difference(without))
        await site.live.read()


def silent(lines: Iterable[Line]) -> list[str]:
    return [text for line in lines if " not report" in (text := "".join(part for part, _ in line))]


async def test_they_share_a_line_in_every_command(site: ManyNodes) -> None:
    status, found = site.live.document(), await site.diagnosis("n1")
    first = f"20 nodes do not report: n11 ({named('report:n11', status.problems).short_id}), n12 ("
    for lines in (
        overview(status, Choice(), None),
        overview(status, Choice(details=True), None),
        causes.lines(status.causes, None),
        _lines(found),
    ):
        (line,) = silent(lines)
        assert first in line
    assert len([*_lines(found)]) < 12
    verdict = one_line.verdict(status)
    assert verdict.line.startswith("PATHFLEET UNKNOWN - 20 nodes do not report: n11, n12, n13 and 17 more since ")
    assert ";" not in verdict.line.partition("|")[0]


async def test_each_keeps_its_problem_and_its_id(site: ManyNodes) -> None:
    status = site.live.document()
    for problems in (status.problems, (await site.diagnosis("n1")).problems):
        assert {each.id for each in problems} == {f"report:{name}" for name in RACK}
        assert all(named(each.short_id, problems).nodes == each.nodes for each in status.problems)
    assert len(silent(overview(status, Choice(problems=True), None))) == 20


async def test_a_muted_node_is_not_in_the_line(site: ManyNodes) -> None:
    await diagnosis.mute(site.store, Mute("report-stale", site.now + 900, "known", "n11"), site.now, Consent())
    found, status = await site.diagnosis("n1"), site.live.document()
    together, muted = silent(overview(status, Choice(), None))
    assert "19 nodes do not report: n12 " in together
    assert "n11 does not report" in muted
    assert "19 nodes do not report: n12 " in silent(_lines(found))[0]
    assert "19 nodes do not report: n12, " in one_line.verdict(status, skip_known=True).line


async def test_a_node_that_falls_silent_later_has_its_own_line(site: ManyNodes) -> None:
    await goes_on(site, 400, without=[*RACK, "n2"])
    found = silent(overview(site.live.document(), Choice(), None))
    assert sorted("n2 does not report" in each for each in found) == [False, True]


async def test_they_share_a_message_and_only_the_one_that_returns_is_resolved(site: ManyNodes) -> None:
    story, conditions = Story(), Conditions(site.live, wall_clock=lambda: site.now)
    story.time = site.now
    for without in (RACK, RACK[1:]):
        for _ in range(6):
            await goes_on(site, 50, without=without)
            story.at(50, *conditions.current())
    begin, end = story.messages
    assert (len(begin.alerts), [each.id for each in end.alerts]) == (20, ["report:n11"])
    assert end.title == "Resolved: n11 does not report"
    assert "19 nodes do not report: n12 " in silent(overview(site.live.document(), Choice(), None))[0]
