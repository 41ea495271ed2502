"""`pathfleet report`, and the API that it reads from."""

from __future__ import annotations

import json

import pytest

from tests.api.site import Site, site
from tests.cli.api import answering
from tests.cli.commands import Ran, run_beside
from tests.core.fabric.san import Fault, stored


async def ask(here: Site, *arguments: str) -> Ran:
    return await run_beside("report", *arguments, api_socket=str(here.settings.api_socket_file))


async def test_a_failed_switch_leaves_the_other_fabric_as_the_only_way() -> None:
    async with site(name="pve1", memory=await stored(Fault("break", "switch-a"))) as here:
        text = (await ask(here)).out
        review = json.loads((await ask(here, "-o", "json")).out)
        answers = (await here.data("/cluster/multipath/fabric?answers=1"))["answers"]
    assert "only way to 12 LUNs" in text
    assert "Switch 1 of fabric A is down" in text
    assert review["until"] - review["since"] == 30 * 86400
    points = review["redundancy"]["weak-points"]
    assert [point["id"] for point in points if point["answer"] == "no"] == ["fabric:B"]
    reported = {part: point["answer"] for point in points for part in (point["id"], *point["includes"])}
    reported |= {part: answers[part] for part in review["redundancy"]["can-fail"]}
    assert reported == {part: answer for part, answer in answers.items() if not part.startswith(("array:", "node:"))}


@pytest.mark.parametrize(
    ("arguments", "code", "message"),
    [
        (("nothing",), 69, "nothing"),
        (("--since", "2999-01-01"), 64, "--since must be in the past"),
        (("--since", "1d", "--until", "2d"), 64, "before --until"),
        (("--since", "soon"), 64, "YYYY-MM-DD"),
    ],
)
async def test_a_wrong_question_is_refused(arguments, code, message) -> None:
    async with site(name="pve1", memory=await stored()) as here:
        ran = await ask(here, *arguments)
    assert (ran.code, ran.out) == (code, "")
    assert message in ran.err


async def test_an_older_agent_is_named_as_the_reason(tmp_path) -> None:
    async with answering(tmp_path / "api", b"", lacks="/report"):
        ran = await run_beside("report", api_socket=str(tmp_path / "api"))
    assert ran.code == 69
    assert "upgrade pathfleet" in ran.err
