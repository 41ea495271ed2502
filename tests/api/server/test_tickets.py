"""Sign in with Proxmox VE."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import AsyncIterator
from functools import partial
from pathlib import Path

import pytest

from pathfleet.api.server import tickets
from pathfleet.api.view import events
from pathfleet.cluster.store import tokens
from pathfleet.store.common.pveproxy import Pveproxy
from tests.api.beside_proxmox import beside
from tests.api.site import Site
from tests.patience import BUSY_SECONDS, until
from tests.proxmox.pveproxy import ADMINISTRATOR, AUDITOR, LIFE_SECONDS, Proxy

PATH = "/access/session"
OTHER = b"-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"


@pytest.fixture
async def proxy(tmp_path: Path) -> AsyncIterator[Proxy]:
    async with Proxy(rejection_seconds=0).running(tmp_path) as found:
        yield found


@pytest.fixture
async def here(proxy: Proxy) -> AsyncIterator[Site]:
    async with beside(proxy) as found:
        yield found


@pytest.fixture
def uncached(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(tickets, "_FRESH_SECONDS", 0)
    monkeypatch.setattr(tickets, "_RETRY_SECONDS", 0)
    monkeypatch.setattr(tokens, "FRESH_SECONDS", 0)


def headers(cookie: str) -> dict[str, str]:
    return {"cookie": f"other=private; PVEAuthCookie={cookie}", tickets.TICKET_HEADER: "1"}


async def outcome(here: Site, cookie: str) -> str:
    """Return the role, or the status and code of the error."""
    response = await here.client.get(PATH, headers=headers(cookie))
    found = response.json()
    return str(found["data"]["role"]) if response.is_success else f"{response.status_code} {found['code']}"


async def test_each_privilege_is_needed(here: Site, proxy: Proxy) -> None:
    assert await outcome(here, proxy.cookie("admin@pve")) == "admin"
    for lacking in ADMINISTRATOR:
        proxy.users["u@pve"] = {"/": {name: 1 for name in ADMINISTRATOR if name != lacking}}
        expected = "401 proxmox-rejected" if lacking in AUDITOR else "auditor"
        assert await outcome(here, proxy.cookie("u@pve")) == expected


async def test_privileges_count_on_their_paths(here: Site, proxy: Proxy) -> None:
    flat = dict.fromkeys(ADMINISTRATOR, 0)
    for acls, expected in (
        ({"/": flat, "/vms": AUDITOR, "/storage": ADMINISTRATOR, "/mapping/notifications": flat}, "admin"),
        ({"/": ADMINISTRATOR, "/mapping": {}}, "auditor"),
        ({"/": flat, "/vms": flat, "/storage": AUDITOR}, "401 proxmox-rejected"),
        ({"/": flat, "/vms": AUDITOR, "/storage": flat}, "401 proxmox-rejected"),
        ({"/vms/100": ADMINISTRATOR}, "401 proxmox-rejected"),
    ):
        proxy.users["u@pve"] = acls
        assert await outcome(here, proxy.cookie("u@pve")) == expected


async def test_invalid_tickets_are_rejected(here: Site, proxy: Proxy) -> None:
    valid = proxy.cookie("auditor@pve")
    for cookie in ("", "x", "%ff", f"{valid}%0d%0aX:y", f"{valid}%20PVEAuthCookie={valid}"):
        assert await outcome(here, cookie) == "401 proxmox-rejected"
    assert proxy.received == []
    for cookie in (valid.replace("auditor", "admin"), proxy.cookie("admin@pve", LIFE_SECONDS), proxy.cookie("x@pve")):
        assert await outcome(here, cookie) == "401 proxmox-rejected"


async def test_a_change_has_the_name_of_the_user_who_is_never_root_or_a_node(here: Site, proxy: Proxy) -> None:
    for user in ("admin@pve", "uid-0@pve", "node-b@pve", "jörg@pve"):
        proxy.users[user] = {"/": ADMINISTRATOR}
        assert (await here.client.post("/change", headers=headers(proxy.cookie(user)))).json()["data"] == [user, 0]


async def test_another_origin_cannot_use_the_cookie(here: Site, proxy: Proxy) -> None:
    sent = headers(proxy.cookie("admin@pve"))
    for method, path in (("GET", PATH), ("POST", "/change")):
        assert (await here.client.request(method, path, headers={"cookie": sent["cookie"]})).status_code == 401
    assert (await here.client.post("/change", headers=sent | {"sec-fetch-site": "same-site"})).status_code == 403
    assert (await here.client.options("/change", headers={"origin": "http://127.0.0.1"})).status_code == 405
    assert proxy.received == []


@pytest.mark.usefixtures("uncached")
async def test_no_ticket_is_sent_while_it_is_off(here: Site, proxy: Proxy) -> None:
    await here.service.access.remove(tokens.PROXMOX)
    assert await outcome(here, proxy.cookie("admin@pve")) == "401 unauthorized"
    assert proxy.received == []


@pytest.mark.usefixtures("uncached")
async def test_another_program_on_the_port_gets_no_ticket(here: Site, proxy: Proxy) -> None:
    real, cookie = proxy.found, proxy.cookie("admin@pve")
    for certificates in ((OTHER,), (), (b"\xff",)):
        proxy.found = Pveproxy(certificates, real.port)
        assert await outcome(here, cookie) == "503 proxmox-unverified"
    assert proxy.received == []
    proxy.found = Pveproxy((OTHER, b"damaged", *real.certificates), real.port)
    assert await outcome(here, cookie) == "admin"


@pytest.mark.usefixtures("uncached")
async def test_without_pveproxy_the_role_is_unknown_and_tokens_work(
    here: Site, proxy: Proxy, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.DEBUG)
    cookie = proxy.cookie("admin@pve")
    assert await outcome(here, cookie) == "admin"
    proxy.has_pmxcfs = False
    assert await outcome(here, cookie) == "503 proxmox-unverified"
    proxy.server.close()
    assert await outcome(here, cookie) == "503 proxmox-unverified"
    assert (await here.client.get(PATH, headers=headers(cookie) | here.headers())).is_success
    assert caplog.text.count("ticket-unverified") == 1
    assert "PVE%3A" not in caplog.text
    assert "PVE:" not in caplog.text


async def test_pveproxy_is_also_found_at_the_address_of_the_api(tmp_path: Path) -> None:
    async with Proxy().running(tmp_path, "127.0.0.2") as proxy, beside(proxy, api_listen="127.0.0.2:0") as here:
        assert await outcome(here, proxy.cookie("admin@pve")) == "admin"


async def test_requests_share_one_check_which_has_no_other_cookie(here: Site, proxy: Proxy) -> None:
    cookie = proxy.cookie("auditor@pve")
    assert await asyncio.gather(*(outcome(here, cookie) for _ in range(10))) == ["auditor"] * 10
    assert await outcome(here, cookie) == "auditor"
    assert [b"private" in request for request in proxy.received] == [False] * 4


@pytest.mark.system
@pytest.mark.usefixtures("uncached")
async def test_invented_tickets_are_limited_and_do_not_block_a_known_one(here: Site, proxy: Proxy) -> None:
    cookie = proxy.cookie("admin@pve")
    await outcome(here, cookie)
    proxy.received.clear()
    proxy.rejection_seconds = 3
    invented = asyncio.gather(*(outcome(here, proxy.cookie("x@pve")) for _ in range(6)))
    await until(lambda: len(proxy.received) >= 4)
    assert await outcome(here, cookie) == "admin"
    assert sorted(await invented) == ["401 proxmox-rejected"] * 4 + ["429 too-many"] * 2


def test_the_intervals_add_up_to_less_than_a_minute() -> None:
    assert tickets._FRESH_SECONDS + events.CHECK_SECONDS + tickets._DEADLINE_SECONDS < 60


@pytest.mark.usefixtures("uncached")
async def test_a_stream_ends_with_the_privileges(here: Site, proxy: Proxy, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(events, "follow", partial(events.follow, check_seconds=0.05))
    sent = headers(proxy.cookie("auditor@pve"))
    async with (
        asyncio.timeout(BUSY_SECONDS),
        here.client.stream("GET", "/cluster/multipath/events", headers=sent) as stream,
    ):
        await until(lambda: len(proxy.received) > 8)
        proxy.users["auditor@pve"] = {}
        assert b"event: reset" in await stream.aread()
