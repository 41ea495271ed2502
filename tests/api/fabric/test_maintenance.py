"""Maintenance windows through the API."""

from pathfleet.cluster.store.tokens import Role
from tests.api.site import site
from tests.core.fabric.san import stored

PATH = "/cluster/multipath/maintenance"


async def test_a_window_names_its_ports_and_waits_for_its_outage():
    async with site(name="pve1", memory=await stored()) as served, served.connected(Role.OPERATOR) as operator:
        body = {"components": ["switch:A/1"], "seconds": 60, "reason": "firmware"}
        planned = (await operator.post(PATH, json={**body, "dry-run": True})).json()["data"]
        assert (await operator.get(PATH)).json()["data"] == []
        started = (await operator.post(PATH, json={**body, "no-guests": True})).json()["data"]
        assert (planned["id"], started["id"]) == (0, 1)
        assert planned["ports"] == started["ports"] != []
        early = await operator.post(f"{PATH}/end", json={"id": 1})
        assert (early.status_code, "has not been down yet" in early.text) == (409, True)
        ended = (await operator.post(f"{PATH}/end", json={"id": 1, "no-outage": True})).json()["data"]
        assert (ended["state"], ended["never-down"]) == ("ended", ["switch:A/1"])


async def test_a_dry_run_returns_the_dangers_that_refuse_the_request():
    async with site(name="pve1", memory=await stored()) as served, served.connected(Role.OPERATOR) as operator:
        body = {"components": ["fabric:A", "fabric:B"], "seconds": 60, "reason": "firmware"}
        plan = (await operator.post(PATH, json={**body, "dry-run": True})).json()["plan"]
        assert plan["dangers"] == ["LUNs would lose their last path"]
        assert (await operator.post(PATH, json=body)).status_code == 409
        assert (await operator.post(PATH, json={**body, "force": True})).json()["data"]["forced"]
        plan = (await operator.post(f"{PATH}/end", json={"id": 1, "dry-run": True})).json()["plan"]
        assert "has not been down yet" in plan["dangers"][0]
        assert len((await operator.get(PATH)).json()["data"]) == 1


async def test_an_extension_never_shortens_a_window_and_a_repetition_changes_nothing():
    async with site(name="pve1", memory=await stored()) as served, served.connected(Role.OPERATOR) as operator:

        async def posted(path, body):
            response = (await operator.post(f"{PATH}{path}", json=body)).raise_for_status().json()
            return response["data"]["until"], bool(response["plan"]["no-change"])

        body = {"components": ["fabric:A"], "seconds": 8 * 3600, "reason": "firmware"}
        until, _ = await posted("", body)
        assert await posted("", body) == (until, True)
        assert await posted("/extend", {"id": 1, "seconds": 3600}) == (until, True)
        assert await posted("/extend", {"id": 1, "seconds": 9 * 3600, "dry-run": True}) == (until, False)
        later, _ = await posted("/extend", {"id": 1, "seconds": 9 * 3600})
        assert later >= until + 3600
        assert await posted("/end", {"id": 1, "no-outage": True}) == (later, False)
        assert await posted("/end", {"id": 1, "no-outage": True}) == (later, True)
