"""Alerts in the API: what they say, and who can change their routes."""

from __future__ import annotations

import time
from typing import Any

import pytest

from pathfleet.cluster.config import config_files
from pathfleet.cluster.store.tokens import Role
from pathfleet.core.alerts import record, routes
from pathfleet.core.alerts.decision import follow
from pathfleet.core.alerts.situation import Now
from pathfleet.core.config.configuration import FILE
from pathfleet.core.wire import wire
from pathfleet.errors import StoreError
from pathfleet.store import aside_name, change_file
from tests.api.site import LUN1, Site, Speech, site
from tests.cluster.senders import Alerts
from tests.patience import until

ROUTES = "/cluster/multipath/alerts/routes"
NEW = {"name": "ops", "url": "json://hooks.example.com/s3cret", "only-errors": True}


async def shown(here: Site) -> Any:
    await here.service.alerts.step()
    return await here.data("/cluster/multipath/alerts")


async def test_a_failed_lun_is_an_alert_that_waits_for_its_delay() -> None:
    async with site({"a": Speech({LUN1: ("failed", 0, 2)})}) as here:
        (alert,) = (await shown(here))["alerts"]
        assert (alert["id"], alert["state"], alert["severity"]) == (f"luns-failed:{LUN1}", "waiting", "error")


@pytest.mark.system
async def test_an_admin_adds_tests_and_removes_a_route_whose_secret_is_never_shown() -> None:
    async with site() as here, here.connected(Role.ADMIN) as admin:
        assert (await admin.post(ROUTES, json=NEW)).status_code == 200
        assert (await admin.post(ROUTES, json=NEW)).json()["plan"]["no-change"]
        again = await admin.post(ROUTES, json=NEW | {"only-errors": False})
        assert (again.status_code, "already exists" in again.text) == (409, True)
        (route,) = (await shown(here))["routes"]
        assert (route["name"], route["target"], route["only-errors"]) == ("ops", "json://hooks.example.com…", True)
        tested = await admin.post(f"{ROUTES}/ops/test")
        assert tested.json()["data"]["message"].startswith("<")
        assert "s3cret" not in again.text + tested.text + str(route)
        (step,) = (await admin.delete(f"{ROUTES}/ops?dry-run=1")).json()["data"]
        assert step["what"] == f"stop sending alerts to {route['target']}"
        assert (await admin.delete(f"{ROUTES}/ops")).status_code == 200
        assert (await shown(here))["routes"] == []
        assert (await admin.post(f"{ROUTES}/ops/test")).status_code == 404


@pytest.mark.parametrize("change", [{"name": "-"}, {"url": "refuse://s3cret"}, {"url": "x" * 3000}])
async def test_an_invalid_route_is_rejected(change: dict[str, str]) -> None:
    async with site() as here, here.connected(Role.ADMIN) as admin:
        refused = await admin.post(ROUTES, json=NEW | change)
        assert (refused.status_code, "s3cret" in refused.text) == (400, False)


async def test_an_operator_cannot_change_routes() -> None:
    async with site() as here, here.connected(Role.OPERATOR) as operator:
        assert (await operator.post(ROUTES, json=NEW)).status_code == 403
        assert (await operator.delete(f"{ROUTES}/ops")).status_code == 403
        assert (await operator.post(f"{ROUTES}/ops/test")).status_code == 403


async def test_alerts_wait_longer_while_nodes_apply_a_new_configuration() -> None:
    async with site({"a": Speech({LUN1: ("failed", 0, 2)})}) as here:

        async def delays(configuration: bytes, applied: bytes) -> set[int]:
            file = await here.store.read(FILE)
            await here.store.swap(FILE, configuration, file.revision if file else None)
            digest = (await config_files.read(here.store)).wanted_digest if applied == configuration else "old"
            await here.store.put("multipath-apply", wire.stamp({"digest": digest, "error": None}, int(time.time())))
            conditions = here.service.alerts.conditions
            await here.live.refresh()
            await until(lambda: (said := here.live.columns["a"].published.applied) and said.digest == digest)
            return {each.delay for each in conditions.current() if each.kind == "luns-failed"}

        first, second = b"wwid: 3600a\n\talias a\n\n", b"wwid: 3600a\n\talias b\n\n"
        assert await delays(first, first) == {60}
        assert await delays(second, first) == {180}
        assert await delays(second, second) == {60}


async def test_routes_are_shown_before_the_first_step() -> None:
    async with site() as here, here.connected(Role.ADMIN) as admin:
        await admin.post(ROUTES, json=NEW)
        assert [each["name"] for each in (await here.data("/cluster/multipath/alerts"))["routes"]] == ["ops"]


async def test_a_store_that_only_rejects_writes_is_an_error_everywhere() -> None:
    async with site() as here, here.connected(Role.ADMIN) as admin:
        here.live.heartbeat(StoreError("database or disk is full"))
        for path, key in (("status", "problems"), ("doctor", "findings"), ("alerts", "alerts")):
            worst = (await here.data(f"/cluster/multipath/{path}"))[key][0]
            assert (worst["severity"], "disk is full" in str(worst)) == ("error", True)
        metrics = (await admin.get("/metrics")).text
        assert "pathfleet_store_up 0.0" in metrics
        assert 'pathfleet_problems{code="store-unavailable",muted="0",severity="error"} 1.0' in metrics


@pytest.mark.system
async def test_a_node_that_does_not_know_a_problem_neither_delays_nor_ends_its_alert() -> None:
    async with site({"a": Speech({LUN1: ("failed", 0, 2)})}) as here, here.connected(Role.ADMIN) as admin:
        await admin.post(ROUTES, json=NEW)
        now, sent = time.time(), []

        async def deliver(_, message) -> None:
            sent.append(message.event)

        def by_the_other(content: bytes | None) -> bytes:
            return record.encode(follow(record.decode(content), Now(int(now), (), alerts.routes)))

        alerts = Alerts(here.store, here.live, deliver, wall_clock=lambda: now)
        for _ in range(8):
            await alerts.step()
            now += 20
            await change_file(here.store, record.FILE, by_the_other)
            here.live.file_changes += 1
        assert sent == ["begin"]


@pytest.mark.system
async def test_damaged_routes_are_an_alert_for_the_last_known_routes(monkeypatch):
    monkeypatch.setattr("pathfleet.cluster.view.live._DAMAGE_SECONDS", 0.01)
    async with site() as here, here.connected(Role.ADMIN) as admin:
        alerts, name = here.service.alerts, "priv/pathfleet-alert-routes.json"
        await admin.post(ROUTES, json=NEW)
        await alerts.step()
        whole = await here.store.read(name)
        revision = await here.store.swap(name, whole.content[:-5], whole.revision)
        await until(lambda: "store-file-damaged" in {each.kind for each in alerts.conditions.current()})
        await alerts.step()
        assert ([*alerts.routes], "store-file-damaged:cluster" in alerts.record.alerts) == (["ops"], True)
        await here.store.swap(name, whole.content, revision)
        await until(lambda: "store-file-damaged" not in {each.kind for each in alerts.conditions.current()})


@pytest.mark.parametrize("content", [b"", b'{"alerts', b'{"alerts": 7}', b'{"version": 99}'])
async def test_a_record_that_cannot_be_read_is_kept_and_silences_no_alert(content: bytes) -> None:
    async with site({"a": Speech({LUN1: ("failed", 0, 2)})}) as here:
        await here.store.swap(routes.FILE, routes.encode({"ops": routes.Route("json://x")}), None)
        await here.store.swap(record.FILE, content, None)
        now, sent = time.time(), []

        async def deliver(_, message) -> None:
            sent.extend(each.id for each in message.alerts)

        alerts = Alerts(here.store, here.live, deliver, wall_clock=lambda: now)
        for _ in range(8):
            await alerts.step()
            now += 20
            here.live.file_changes += 1
        kept = await here.store.read(record.FILE if b"version" in content else aside_name(record.FILE, content))
        assert (sent.count(f"luns-failed:{LUN1}"), kept.content) == (1, content)


async def test_the_route_of_proxmox_ve_needs_its_store_and_exists_once(monkeypatch: pytest.MonkeyPatch) -> None:
    new = {"name": "pve", "url": routes.PROXMOX}
    async with site({"a": Speech()}) as here, here.connected(Role.ADMIN) as admin:
        assert "not that of Proxmox VE" in (await admin.post(ROUTES, json=new)).text
        assert not (await shown(here)).get("suggested")
        monkeypatch.setattr(here.store, "is_proxmox", True)
        assert [route["target"] for route in (await shown(here))["routes"]] == [routes.PROXMOX]
        (await admin.delete(f"{ROUTES}/pve")).raise_for_status()
        assert (await shown(here))["suggested"] == routes.PROXMOX
        assert "write exactly" in (await admin.post(ROUTES, json=new | {"url": "Proxmox://pager"})).text
        assert (await admin.post(ROUTES, json=new)).status_code == 200
        assert (await admin.post(ROUTES, json=new | {"name": "again"})).status_code == 409
        assert not (await shown(here)).get("suggested")
