from __future__ import annotations

from pathfleet.cluster.config import record
from pathfleet.cluster.store.tokens import Role
from pathfleet.core.report.node_luns import ExpectedLun
from tests.api.site import LUN1, LUN2, Had, Speech, info, site
from tests.fakes import Memory

MISSING = ExpectedLun(LUN1, "vm-prod", 1_751_546_766, 4, 0)
FEWER = ExpectedLun(LUN2, None, None, 4, 2)
SAID = {"wwid": LUN1, "name": "vm-prod", "missing-since": 1_751_546_766, "paths-expected": 4, "paths-total": 0}


async def test_expected_luns_are_shown_and_accepted_from_any_node() -> None:
    memory, had = Memory(), Had([MISSING, FEWER])
    async with site(name="b", memory=memory, had=had, secret="b's") as b:
        await Speech({}, info(api=f"http://{b.endpoint}", secret="b's")).say(memory, "b")
        async with site(name="a", memory=memory, secret="a's") as a:
            await Speech({}, info(secret="a's")).say(memory, "a")
            assert await a.data("/nodes/a/multipath/expected") == []
            found = await a.data("/nodes/b/multipath/expected")
            assert isinstance(found, list)
            assert found[0] == SAID
            path = "/nodes/b/multipath/expected/accept"
            assert (await a.client.post(path, json={"wwids": [LUN1]})).status_code == 403
            async with a.connected(Role.OPERATOR) as operator:
                accepted = await operator.post(path, json={"wwids": [LUN1]})
                assert (accepted.status_code, accepted.json()["data"]) == (200, [SAID])
                assert "warnings" not in accepted.json()
                again = (await operator.post(path, json={"wwids": [LUN1]})).json()
                assert again["data"] == []
                assert again["warnings"] == [f"not accepted, because node b has no such LUN: {LUN1}"]
            (change,) = (await record.read(a.store)).changes
            assert (change.author, change.comment) == ("operator-a", "accepted the paths of vm-prod on b")
    assert had.luns == [FEWER]
