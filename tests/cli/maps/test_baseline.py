from __future__ import annotations

import json
import re
from collections.abc import AsyncIterator, Awaitable, Callable
from pathlib import Path

import pytest

from pathfleet.core.report.node_luns import ExpectedLun
from tests.api.site import LUN1, LUN2, Had, site
from tests.cli.commands import Ran, offered, run, run_beside
from tests.patience import until

LUN3 = "3600a098038314c6c6e3f4b6f4c6c5a32"
MISSING = ExpectedLun(LUN1, "vm-prod", 1_751_546_766, 4, 0)
FEWER = ExpectedLun(LUN2, None, None, 4, 2)
WHOLE = ExpectedLun(LUN3, "db", None, 4, 4)

Ask = Callable[..., Awaitable[Ran]]


@pytest.fixture
async def had() -> Had:
    return Had([MISSING, FEWER, WHOLE])


@pytest.fixture
async def ask(had: Had) -> AsyncIterator[Ask]:
    async with site(name="a", had=had) as agent:

        async def ask(*arguments: str) -> Ran:
            return await run_beside("baseline", *arguments, node="a", api_socket=str(agent.settings.api_socket_file))

        yield ask


def rows(ran: Ran) -> list[list[str]]:
    return [re.split(r"\s{2,}", line.strip()) for line in ran.out.splitlines()]


async def test_what_is_accepted_is_shown_first(had: Had, ask: Ask) -> None:
    ran = await ask("accept", "vm-prod", LUN2, "--yes")
    heading, missing, fewer, end = rows(ran)
    assert heading == ["WWID", "NAME", "MISSING SINCE", "PATHS EXPECTED", "PATHS NOW"]
    assert (missing[:2], missing[2][:8], missing[3:]) == ([LUN1, "vm-prod"], "2025-07-", ["4", "0"])
    assert (fewer, end) == ([LUN2, "-", "-", "4", "2"], ["accepted: 2 LUNs"])
    assert had.luns == [WHOLE]


async def test_without_a_lun_it_lists_what_could_be_accepted_and_changes_nothing(had: Had, ask: Ask) -> None:
    ran = await ask("accept")
    assert (ran.code, [row[0] for row in rows(ran)[1:]]) == (0, [LUN1, LUN2])
    assert "nothing changed; to accept LUNs, name them or use --all" in ran.err
    assert had.luns == [MISSING, FEWER, WHOLE]


async def test_all_can_be_accepted_at_once(had: Had, ask: Ask) -> None:
    assert rows(await ask("accept", "--all", "--yes"))[-1] == ["accepted: 2 LUNs"]
    assert had.luns == []
    ran = await ask("accept")
    assert (ran.code, ran.out) == (0, "")
    assert "nothing to accept" in ran.err


async def test_json_output_has_the_same_luns(had: Had, ask: Ask) -> None:
    said = json.loads((await ask("accept", LUN1, "-o", "json", "--yes")).out)
    row = {"wwid": LUN1, "name": "vm-prod", "missing-since": 1_751_546_766, "paths-expected": 4, "paths-total": 0}
    assert said == {"accepted": True, "luns": [row]}
    assert had.luns == [FEWER, WHOLE]


async def test_a_lun_that_the_node_never_had_is_refused_and_nothing_changes(had: Had, ask: Ask) -> None:
    ran = await ask("accept", LUN1, "3600nothing")
    assert (ran.code, ran.out) == (69, "")
    assert "not expected on this node: LUN 3600nothing; nothing changed" in ran.err
    assert had.luns == [MISSING, FEWER, WHOLE]


async def test_missing_luns_are_completed(had: Had, tmp_path: Path) -> None:
    async with site(name="a", had=had) as agent:
        socket = str(agent.settings.api_socket_file)
        variables = {"PATHFLEET_NODE": "a", "PATHFLEET_API_SOCKET": socket}
        # on a busy machine, completion gives up and offers nothing
        assert await until(lambda: offered("pathfleet baseline accept vm", tmp_path, **variables)) == ["vm-prod"]


async def test_luns_and_all_exclude_each_other(ask: Ask) -> None:
    ran = await ask("accept", "--all", LUN1)
    assert (ran.code, "not both" in ran.err) == (64, True)


async def test_expected_luns_are_shown(ask: Ask) -> None:
    assert [row[0] for row in rows(await ask("show"))] == ["WWID", LUN1, LUN2, LUN3]
    assert [lun["wwid"] for lun in json.loads((await ask("show", "-o", "json")).out)["luns"]] == [LUN1, LUN2, LUN3]


@pytest.mark.parametrize("arguments", [["show"], ["accept", "--all"]])
def test_without_an_agent_nothing_of_another_node_is_shown_or_accepted(arguments: list[str]) -> None:
    ran = run("baseline", *arguments, "--node", "other", api_socket="/nonexistent/api.sock")
    assert (ran.code, ran.out) == (69, "")
    assert "cannot reach the agent" in ran.err
