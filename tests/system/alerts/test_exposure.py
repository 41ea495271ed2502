"""No password or token of a notification target travels without TLS, unless its URL declares that."""

from __future__ import annotations

import asyncio
import time
from contextlib import asynccontextmanager

import pytest
from aiosmtpd.smtp import SMTP, AuthResult
from msgspec.structs import replace

from pathfleet.cluster.alerts import routes
from pathfleet.cluster.change.consent import Consent
from pathfleet.cluster.doctor import diagnosis
from pathfleet.cluster.view import live
from pathfleet.core.alerts.routes import FILE, Route, encode
from pathfleet.errors import BadRequest
from tests.fakes import MemoryStore
from tests.system.receivers import MESSAGE, Server, here, server_tls

pytestmark = pytest.mark.filterwarnings("ignore:Session.login_data", "ignore::DeprecationWarning")


@pytest.mark.parametrize(
    ("url", "is_exposed"),
    [
        ("json://me:s3cret@127.0.0.1", True),
        ("json://localhost?user=me&pass=s3cret", True),
        ("json://localhost?+Authorization=s3cret", True),
        ("json://localhost?+X-Hook=s3cret-4f1c-9a0e-77b2", True),
        ("json://me:s3cret@localhost?:site=Berlin%20DC", True),
        ("json://localhost?+Content-Type=application/json&:site=Berlin%20DC&:host=pve1.example.org", False),
        ("gotify://localhost/s3cret", True),
        ("ntfy://tk_s3cret@localhost/topic", True),
        ("mailto://me:s3cret@example.org", True),
        ("mailtos://me:s3cret@example.org?mode=insecure", True),
        ("json://me:s3cret@localhost?insecure=0", True),
        ("json://me:s3cret@localhost?insecure=1", False),
        ("jsons://me:s3cret@localhost", False),
        ("json://me@localhost/hook", False),
        ("ntfy://topic", False),
        ("notica://s3cret", False),
        ("slack://T1JJ3T3L2/A1BRTD4JD/TIiajkdnlazkcOXrIdevi7FQ", False),
        ("mailto://me:s3cret@gmail.com", False),
        ("mailto://me@example.org", False),
    ],
)
def test_a_url_exposes_its_secret(url, is_exposed):
    from pathfleet.system.alerts.exposure import exposure
    from pathfleet.system.alerts.services import instantiate

    found = exposure(url, instantiate(url))
    assert (bool(found), "s3cret" in str(found)) == (is_exposed, False)


@asynccontextmanager
async def mail_server(kind, directory, monkeypatch):
    """Give a URL with a password, the mails, and for each login whether it had TLS."""
    server, logins = Server(), []
    tls = None if kind == "plain" else server_tls(directory)
    monkeypatch.setenv("SSL_CERT_FILE", str(directory / ("ca.pem" if kind == "trusted" else "other.pem")))

    def log_in(_, session, *__):
        logins.append(session.ssl is not None)
        return AuthResult(success=True)

    async with await asyncio.get_running_loop().create_server(
        lambda: SMTP(server, authenticator=log_in, auth_require_tls=False, tls_context=tls), "127.0.0.1", 0
    ) as listening:
        server.port = listening.sockets[0].getsockname()[1]
        yield server.route.url.replace("://", "://me:s3cret@"), server.mails, logins


@pytest.mark.parametrize(
    ("kind", "error"), [("trusted", "None"), ("unknown", "certificate verify failed"), ("plain", "another port")]
)
async def test_a_new_mail_target_sends_its_password_only_with_verified_tls(kind, error, tmp_path, monkeypatch):
    async with mail_server(kind, tmp_path, monkeypatch) as (url, _, logins), MemoryStore() as store:
        assert await routes.add(store, "ops", Route(url), Consent())
        assert error in str(await here((await routes.named(store, "ops")).url))
        assert logins == ([True] if kind == "trusted" else [])
        if kind == "trusted":
            assert not await routes.add(store, "ops", Route(url), Consent())


@pytest.mark.parametrize("kind", ["trusted", "unknown", "plain"])
async def test_an_earlier_mail_target_keeps_delivering_and_uses_tls_if_it_can(kind, tmp_path, monkeypatch):
    async with mail_server(kind, tmp_path, monkeypatch) as (url, mails, logins):
        assert await here(url, replace(MESSAGE, event="test")) is None
    assert logins == [kind != "plain"]
    assert "Warning: the password travels without TLS" in mails[0].get_content()


async def test_an_exposed_secret_is_refused_unless_its_target_exists():
    route, consent = Route("json://me:s3cret@127.0.0.1"), Consent(force=True)
    async with MemoryStore() as store:
        with pytest.raises(BadRequest, match="write jsons://"):
            await routes.add(store, "ops", route, consent)
        await store.swap(FILE, encode({"ops": route}), None)
        assert not await routes.add(store, "ops", route, consent)
    assert "without TLS" in consent.plan.warnings[0]


async def test_the_doctor_warns_of_an_earlier_target_that_exposes_its_secret():
    urls = {"old": "json://me:s3cret@127.0.0.1", "declared": "json://me:s3cret@127.0.0.1?insecure=1"}
    async with MemoryStore() as store:
        await store.swap(FILE, encode({name: Route(url) for name, url in urls.items()}), None)
        found = await diagnosis.of_cluster(store, None, time.time, await live.look(store))
    assert [each.subject for each in found.findings if each.code == "alert-route-without-tls"] == ["route-old"]
    assert "s3cret" not in str(found)
