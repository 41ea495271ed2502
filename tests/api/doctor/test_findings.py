from __future__ import annotations

import asyncio
import time
from typing import Any

import pytest

from pathfleet.cluster.store.tokens import Role
from pathfleet.core.doctor import mutes
from pathfleet.core.facts.node_facts import NodeFacts
from pathfleet.core.maps.maps import Daemon
from pathfleet.core.matrix import column
from pathfleet.store import File
from tests.api.site import LUN1, Speech, info, site
from tests.core.examined import facts, map_
from tests.fakes import Memory
from tests.patience import until

HEALTHY = {LUN1: ("optimal", 2, 2)}
MUTES = "/cluster/multipath/doctor/mutes"
EVIL = "x\x1b[2J`id`"


def sick(name: str) -> NodeFacts:
    return NodeFacts(
        name,
        int(time.time()),
        Daemon.RUNNING,
        version="0.9.4",
        maps=(map_(EVIL, EVIL, paths_active=1, paths_total=1),),
    )


async def test_a_node_reports_its_findings_and_facts() -> None:
    async with site({"a": Speech(HEALTHY)}, name="a", facts=sick("a")) as a:
        said = await a.data("/nodes/a/doctor")
    assert isinstance(said, dict)
    assert [finding["code"] for finding in said["findings"]] == ["single-path"]
    assert said["facts"]["node"] == "a"


async def test_the_cluster_is_examined_on_each_node() -> None:
    memory = Memory()
    async with site(name="b", memory=memory, facts=sick("b"), secret="b's") as b:
        await Speech(HEALTHY, info(api=f"http://{b.endpoint}", secret="b's")).say(memory, "b")
        await Speech(HEALTHY).say(memory, "a")
        healthy = NodeFacts("a", int(time.time()), Daemon.RUNNING, version="0.9.4", maps=())
        async with site(name="a", memory=memory, facts=healthy, secret="a's") as a:
            await Speech(HEALTHY, info(secret="a's")).say(memory, "a")
            said = await a.data("/cluster/multipath/doctor")
            forwarded = await a.data("/nodes/b/doctor")
    assert isinstance(said, dict)
    assert isinstance(forwarded, dict)
    assert said["examined"] == ["a", "b"], said["unexamined"]
    assert [(finding["code"], finding["nodes"]) for finding in said["findings"]] == [
        ("no-notification-target", []),
        ("single-path", ["b"]),
    ]
    assert EVIL not in said["findings"][1]["remedy"]
    assert forwarded["facts"]["maps"][0]["wwid"] == EVIL


async def test_nodes_send_facts_and_one_node_evaluates_them(monkeypatch: pytest.MonkeyPatch) -> None:
    """Otherwise each node would read the reports of all others."""
    read: list[str] = []
    original = column.read

    def counted(*given: Any) -> column.Published:
        read.append("")
        return original(*given)

    memory = Memory()
    async with site(name="b", memory=memory, facts=sick("b"), secret="b's") as b:
        await Speech(HEALTHY, info(api=f"http://{b.endpoint}", secret="b's")).say(memory, "b")
        async with site(name="a", memory=memory, facts=facts("a"), secret="a's") as a:
            await Speech(HEALTHY, info(secret="a's")).say(memory, "a")
            await until(lambda: all("a" in each.live.columns and "b" in each.live.columns for each in (a, b)))
            await until(lambda: a.live.columns["b"].published.info and a.live.columns["a"].published.info)
            await until(lambda: b.live.columns["a"].published.info)
            monkeypatch.setattr(column, "read", counted)
            said = await a.data("/cluster/multipath/doctor")
    assert isinstance(said, dict)
    assert (said["examined"], read) == (["a", "b"], [])


async def test_a_node_has_the_time_limit_of_an_examination() -> None:
    """With a sick multipathd, it takes much longer than other requests."""
    memory = Memory()
    async with site(name="b", memory=memory, facts=sick("b"), secret="b's", examine_seconds=0.5) as b:
        await Speech(HEALTHY, info(api=f"http://{b.endpoint}", secret="b's")).say(memory, "b")
        async with site(name="a", memory=memory, facts=facts("a"), secret="a's", deadline_seconds=0.2) as a:
            await Speech(HEALTHY, info(secret="a's")).say(memory, "a")
            said = await a.data("/cluster/multipath/doctor")
    assert isinstance(said, dict)
    assert said["examined"] == ["a", "b"], said["unexamined"]


async def test_an_unavailable_store_comes_first_and_the_node_is_still_examined() -> None:
    async with site({"a": Speech(HEALTHY)}, name="a", facts=sick("a")) as a, a.local() as root:
        a.memory.lost = True
        await until(lambda: a.live.trouble)
        for path in ("/cluster/multipath/doctor", "/nodes/a/doctor"):
            said = (await root.get(path)).json()["data"]
            assert said["findings"][0]["code"] == "store-unavailable"
            assert said["examined"] == ["a"]
        a.memory.regain()


async def test_a_node_without_an_api_is_unexamined() -> None:
    memory = Memory()
    await Speech(HEALTHY).say(memory, "b")
    await Speech(HEALTHY).say(memory, "a")
    async with site(name="a", memory=memory, facts=facts("a")) as a:
        said = await a.data("/cluster/multipath/doctor")
    assert isinstance(said, dict)
    assert [each["node"] for each in said["unexamined"]] == ["b"]


async def test_findings_need_a_token() -> None:
    async with site(name="a", facts=facts("a")) as a:
        assert (await a.get("/nodes/a/doctor", authorization="")).status_code == 401


def new_mute(**more: object) -> dict[str, object]:
    return {"code": "single-path", "until": int(time.time()) + 3600, "reason": "one cable", **more}


async def test_an_operator_mutes_and_unmutes_a_finding() -> None:
    async with (
        site({"a": Speech(HEALTHY)}, name="a", facts=sick("a")) as a,
        a.connected(Role.OPERATOR) as operator,
    ):
        given = new_mute(subject=EVIL)
        answer = await operator.post(MUTES, json=given)
        assert answer.status_code == 200, answer.text
        kept = {**given, "affected": [], "author": "operator-a", "accepted": None, "evidence": [], "origins": []}
        assert await a.data(MUTES) == [{**kept, "title": "The LUN has only one path"}]
        said = await a.data("/nodes/a/doctor")
        assert isinstance(said, dict)
        assert said["findings"] == []
        assert [each["mute"] for each in said["muted"]] == [kept]
        answer = await operator.delete(f"{MUTES}/single-path", params={"subject": EVIL})
        assert answer.status_code == 200, answer.text
        assert await a.data(MUTES) == []


async def test_a_mute_of_the_same_code_and_subject_replaces_the_one_before() -> None:
    async with site(name="a") as a, a.connected(Role.OPERATOR) as operator:
        for given in (new_mute(), new_mute(subject="a"), new_mute(reason="another cable")):
            assert (await operator.post(MUTES, data=given)).status_code == 200
        said = await a.data(MUTES)
    assert isinstance(said, list)
    assert [(each["subject"], each["reason"]) for each in said] == [(None, "another cable"), ("a", "one cable")]


async def test_unmuting_removes_only_the_mute_of_its_subject() -> None:
    async with site(name="a") as a, a.connected(Role.OPERATOR) as operator:
        assert (await operator.post(MUTES, json=new_mute(subject="a"))).status_code == 200
        answer = await operator.delete(f"{MUTES}/single-path")
        assert "is not muted" in answer.json()["plan"]["no-change"]
        assert len(a.memory.files[mutes.FILE].content) > 0
        assert (await operator.delete(f"{MUTES}/single-path?subject=a")).status_code == 200
        assert (await operator.get(MUTES)).json()["data"] == []


async def test_simultaneous_mutes_are_all_kept() -> None:
    async with site(name="a") as a, a.connected(Role.OPERATOR) as operator:
        answers = await asyncio.gather(
            *(operator.post(MUTES, json=new_mute(subject=subject)) for subject in ("a", "b", "c"))
        )
        assert [answer.status_code for answer in answers] == [200, 200, 200]
        said = await a.data(MUTES)
    assert isinstance(said, list)
    assert [each["subject"] for each in said] == ["a", "b", "c"]


@pytest.mark.parametrize(
    ("wrong", "about"),
    [
        ({"code": "nonsense"}, "code"),
        ({"until": 1 << 40}, "until"),
        ({"until": "soon"}, "until"),
        ({"reason": ""}, "reason"),
        ({"reason": "  "}, "reason"),
        ({"reason": "x" * 401}, "reason"),
        ({"subject": ""}, "subject"),
        ({"subject": "x" * 257}, "subject"),
        ({"days": 3}, "days"),
    ],
)
async def test_an_invalid_mute_is_rejected_with_the_name_of_the_parameter(
    wrong: dict[str, object], about: str
) -> None:
    async with site(name="a") as a, a.connected(Role.OPERATOR) as operator:
        answer = await operator.post(MUTES, json=new_mute(**wrong))
        assert (answer.status_code, [*answer.json()["errors"]]) == (400, [about])
        assert mutes.FILE not in a.memory.files


async def test_a_mute_that_ends_in_the_past_is_rejected() -> None:
    async with site(name="a") as a, a.connected(Role.OPERATOR) as operator:
        answer = await operator.post(MUTES, json=new_mute(until=1))
        assert (answer.status_code, answer.json()["code"]) == (409, "unfit")
        assert answer.json()["errors"] == {"until": "this time has passed"}


async def test_an_auditor_reads_mutes_but_cannot_change_them() -> None:
    async with site(name="a") as a:
        assert await a.data(MUTES) == []
        assert (await a.client.post(MUTES, json=new_mute())).status_code == 403
        assert (await a.client.delete(f"{MUTES}/single-path")).status_code == 403
        assert (await a.get(MUTES, authorization="")).status_code == 401


async def test_an_invalid_file_of_mutes_is_an_error_and_not_overwritten() -> None:
    async with site(name="a") as a, a.connected(Role.OPERATOR) as operator:
        a.memory.files[mutes.FILE] = File(b"garbage", "1")
        assert (await a.get(MUTES)).status_code >= 500
        assert (await operator.post(MUTES, json=new_mute())).status_code >= 500
        assert a.memory.files[mutes.FILE].content == b"garbage"


async def test_a_mute_of_an_unknown_subject_has_a_warning():
    async with site({"a": Speech(HEALTHY)}, name="a") as a, a.connected(Role.OPERATOR) as operator:
        assert "warnings" not in (await operator.post(MUTES, json=new_mute(subject="a"))).json()
        (warning,) = (await operator.post(MUTES, json=new_mute(subject="nosuch"))).json()["warnings"]
        assert "no node, LUN, storage or cause 'nosuch'" in warning
