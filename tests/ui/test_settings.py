"""The forms for mail and webhooks. Apprise reads the URLs that they build, and real servers get the messages."""

import asyncio
from base64 import b64encode
from contextlib import closing, suppress
from urllib.parse import parse_qsl, urlsplit

import pytest
from aiosmtpd.smtp import SMTP, AuthResult
from playwright.async_api import expect

from pathfleet.cluster.store.tokens import Role
from pathfleet.core.alerts import routes
from tests.system import receivers
from tests.ui.pages import accessible, fits, picture, plan, signed_in

USER = "ann+san@example.com"
PASSWORD = " s3cret:/?#@&=+;%41%\\'ü "


@pytest.fixture
def tls(tmp_path, monkeypatch):
    for variable in ("SSL_CERT_FILE", "REQUESTS_CA_BUNDLE"):
        monkeypatch.setenv(variable, str(tmp_path / "ca.pem"))
    return receivers.server_tls(tmp_path)


@pytest.fixture
async def form(page, here):
    await signed_in(page, here, "#/settings", token=here.tokens[Role.ADMIN])
    await page.get_by_role("button", name="Add target…").press("Enter")
    await page.get_by_label("Name").fill("ops")
    return page.get_by_role("dialog")


async def enter(form, fields):
    for label, text in fields.items():
        await form.get_by_label(label, exact=True).fill(text)
    await form.page.keyboard.press("Enter")


async def deliver_by_new_route(page, site):
    await expect(page.get_by_role("button", name="Test ops")).to_be_visible()
    assert "s3cret" not in await page.content()
    route = routes.decode((await site.store.read(routes.FILE)).content)["ops"]
    assert await receivers.here(route.url) is None


async def test_a_phone_shows_the_buttons_of_a_target(form):
    await form.page.set_viewport_size({"width": 375, "height": 667})
    await form.get_by_label("Webhook").check()
    await enter(form, {"URL": "http://127.0.0.1:9/alerts"})
    await expect(form.page.get_by_role("button", name="Remove… ops")).to_be_in_viewport(ratio=1)


@pytest.mark.filterwarnings("ignore:Session.login_data")
@pytest.mark.parametrize(
    ("encryption", "login"), [("STARTTLS", (USER, PASSWORD)), ("TLS", (USER, "%2F")), ("None", ())]
)
async def test_a_mail_reaches_all_recipients(here, form, tls, encryption, login):
    mailbox, received_login = receivers.Server(), []

    def authenticate(*arguments):
        received_login.extend(field.decode() for field in arguments[-1])
        return AuthResult(success=True)

    def session():
        starttls = {"tls_context": tls, "require_starttls": True} if encryption == "STARTTLS" else {}
        return SMTP(mailbox, hostname="localhost", authenticator=authenticate, auth_require_tls=False, **starttls)

    loop = asyncio.get_running_loop()
    async with await loop.create_server(session, "127.0.0.1", 0, ssl=tls if encryption == "TLS" else None) as server:
        await form.get_by_label("Encryption").select_option(label=encryption)
        fields = {"SMTP server": "127.0.0.1", "Port": str(server.sockets[0].getsockname()[1])}
        fields |= {"Sender": "san+prod@example.com", "Recipients": "a+b@example.com, on.call@example.org"}
        await enter(form, fields | dict(zip(("User", "Password"), login, strict=False)))
        await deliver_by_new_route(form.page, here)
    assert tuple(received_login) == login
    assert mailbox.receivers == ["a+b@example.com", "on.call@example.org"]
    assert mailbox.mails[0]["from"] == "pathfleet <san+prod@example.com>"


@pytest.mark.parametrize(
    ("start", "target", "header", "expected"),
    [
        ("https://", "/s3cret/a%2Fb@c/?Sig=a%2B%2541%26+b&method=get&port=1", "Bearer a+%41=", "Bearer a+%41="),
        ("https://ann:s3cret%40:@", "/", "", f"Basic {b64encode(b'ann:s3cret@:').decode()}"),
    ],
)
async def test_a_webhook_gets_the_request_as_entered(here, form, tls, *, start, target, header, expected):
    lines = []

    async def accept(reader, writer):
        with closing(writer):
            lines.extend((await reader.readuntil(b"}")).decode().splitlines())
            writer.write(b"HTTP/1.0 200 OK\r\nContent-Length: 0\r\n\r\n")
        with suppress(ConnectionError):
            await writer.wait_closed()

    async with await asyncio.start_server(accept, "127.0.0.1", 0, ssl=tls) as server:
        await form.get_by_label("Mail").press("ArrowRight")
        url = f"{start}127.0.0.1:{server.sockets[0].getsockname()[1]}{target}"
        await enter(form, {"URL": url, "Authorization header": header})
        await deliver_by_new_route(form.page, here)
    method, requested, _ = lines[0].split()
    assert (method, urlsplit(requested).path) == ("POST", urlsplit(target).path)
    assert parse_qsl(urlsplit(requested).query) == parse_qsl(urlsplit(target).query)
    assert f"Authorization: {expected}" in lines


async def test_a_webhook_can_accept_a_redirect_as_advised(here, form):
    async def redirect(reader, writer):
        with closing(writer):
            is_message = (await reader.readuntil(b"\r\n\r\n")).startswith(b"POST")
            if is_message:
                await reader.readuntil(b"}")
            writer.write(b"HTTP/1.0 %d X\r\nLocation: /done\r\n\r\n" % (302 if is_message else 200))

    async with await asyncio.start_server(redirect, "127.0.0.1", 0) as server:
        await form.get_by_label("Webhook").check()
        await enter(form, {"URL": f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}/?accept-redirect=yes"})
        await deliver_by_new_route(form.page, here)


async def test_the_forms_explain_what_they_cannot_send(here, form):
    await form.page.set_viewport_size({"width": 390, "height": 800})
    await enter(form, {"SMTP server": "localhost:25", "Sender": USER, "Recipients": USER})
    await expect(form.get_by_role("alert")).to_contain_text("The port has its own field")
    await form.get_by_label("Encryption").select_option(label="None")
    await enter(form, {"SMTP server": "localhost", "User": USER, "Password": "s3cret"})
    await expect(form.get_by_role("alert")).to_contain_text("A password needs STARTTLS or TLS.")
    await form.get_by_label("Encryption").select_option(label="STARTTLS")
    await enter(form, {"Recipients": f"{USER},root@mail"})
    await expect(plan(form.page, "Warnings")).to_contain_text("drops or changes recipient 2")
    await expect(form).to_contain_text("Add notification target ops anyway?")
    await accessible(form.page)
    await fits(form.page)
    await picture(form.page, "phone-mail")
    await form.get_by_label("Webhook").check()
    for url, reason in (
        ("json://localhost", "must start with"),
        ("http://localhost/?a=1&a=2", "repeats a parameter"),
        ("http://ann:s3cret@localhost/", "needs https://"),
        ("http://localhost/?token=s3cret", "travels without TLS; write https://"),
    ):
        await enter(form, {"URL": url})
        await expect(form.get_by_role("alert")).to_contain_text(reason)
    await accessible(form.page)
    assert await here.store.read(routes.FILE) is None
