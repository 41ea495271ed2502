"""`pathfleet alerts`, with the API of a node."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import click.testing
import msgspec
import pytest

from pathfleet.core.alerts import routes
from pathfleet.core.alerts.document import AlertEntry, Overview, RouteEntry
from pathfleet.core.alerts.routes import Route
from pathfleet.store.sqlite.engine import SQLiteStore
from tests.api.site import site
from tests.cli.api import answering
from tests.cli.commands import Ran, run, run_beside, spawn

MANUAL = (Path(__file__).parents[3] / "docs/reference/alerts.md").read_text()
DOWN = AlertEntry(
    "switch:A/1", "reported", "warning", "Switch 1 is down", "Half the paths.", "Check it.", 1_800_000_000
)
FAILING = RouteEntry("ops", "json://x.example.com…", only_errors=False, failing=1_800_000_000, error="gone", waiting=2)


async def told(directory: Path, data: object, *arguments: str) -> Ran:
    body = msgspec.json.encode({"data": data})
    async with answering(directory / "api.sock", body):
        return await run_beside("alerts", *arguments, api_socket=f"{directory}/api.sock")


@pytest.mark.parametrize(
    ("delivery", "remark"),
    [
        ("sent", "reported"),
        ("handed-over", "handed over to Proxmox VE"),
        ("no-target", "no notification target takes it"),
        ("unconfirmed", "delivery not confirmed"),
    ],
)
async def test_an_alert_is_listed_with_what_became_of_it(tmp_path, delivery, remark):
    ran = await told(tmp_path, Overview((msgspec.structs.replace(DOWN, delivery=delivery),), ()), "list")
    assert f"warning  1 problem\n  -    Switch 1 is down ({remark}), " in ran.out


async def test_alerts_are_listed_with_routes_that_fail(tmp_path: Path) -> None:
    ran = await told(tmp_path, Overview((DOWN,), (FAILING,)), "list")
    assert ran.code == 1
    assert "failing  notification target ops, failing since 2027-01-" in ran.out


@pytest.mark.parametrize(
    ("found", "code", "says"),
    [
        (Overview((), ()), 0, "no notification targets"),
        (Overview((msgspec.structs.replace(DOWN, severity="error"),), ()), 2, "error"),
        (Overview((msgspec.structs.replace(DOWN, state="muted"),), (FAILING,)), 0, "muted"),
        (Overview((), (FAILING,), "no quorum"), 3, "not sent  no quorum"),
    ],
)
async def test_the_exit_code_is_that_of_the_worst_alert(tmp_path: Path, found: Overview, code: int, says: str) -> None:
    ran = await told(tmp_path, found, "list")
    assert (ran.code, says in ran.out) == (code, True)


async def test_routes_are_shown_without_secrets(tmp_path: Path) -> None:
    ran = await told(tmp_path, Overview((), (FAILING,)), "routes")
    assert "ops   json://x.example.com…  all    failing since" in ran.out
    ran = await told(tmp_path, Overview((), (FAILING,)), "routes", "-o", "json")
    assert json.loads(ran.out)[0]["name"] == "ops"


async def test_a_test_message_is_sent_by_the_agent(tmp_path: Path) -> None:
    async with site(directory=tmp_path) as here:
        place: dict[str, Any] = {"api_socket": str(here.settings.api_socket_file)}
        ran = await run_beside("alerts", "test", **place)
        assert (ran.code, "there are no notification targets" in ran.err) == (69, True)
        both = {"good": Route("json://x"), "bad": Route("refuse://x")}
        revision = await here.store.swap(routes.FILE, routes.encode(both), None)
        await here.service.alerts.step()
        ran = await run_beside("alerts", "test", **place)
        assert (ran.code, ran.out, ran.err) == (69, "good: accepted\n", "bad: the service refused it\n")
        _, bad, good = (await run_beside("alerts", "routes", **place)).out.splitlines()
        assert ("failing since" in bad, "the service refused it" in bad, "accepted a message at" in good) == (
            True,
        ) * 3
        await here.store.swap(routes.FILE, routes.encode({"bad": both["good"]}), revision)
        assert (await run_beside("alerts", "test", **place)).code == 0
        assert "accepted a message at" in (await run_beside("alerts", "routes", **place)).out


@pytest.mark.parametrize("command", ["test", "routes remove", "routes add"])
async def test_a_url_in_place_of_a_name_is_refused_without_its_password(tmp_path: Path, command: str) -> None:
    async with site(directory=tmp_path) as here:
        place: dict[str, Any] = {"api_socket": str(here.settings.api_socket_file), "state_directory": str(tmp_path)}
        ran = await run_beside("alerts", *command.split(), "jsons://ops:s3cret@localhost", stdin=b"x\n", **place)
    assert "s3cret" not in ran.out + ran.err
    assert (ran.code, "not a URL" in ran.err) == (64, True)


async def test_a_test_of_mail_to_root_on_proxmox_names_the_matcher(tmp_path: Path) -> None:
    async with site(directory=tmp_path) as here:
        place: dict[str, Any] = {"api_socket": str(here.settings.api_socket_file)}
        on_proxmox = {"PATHFLEET_API_SOCKET": place["api_socket"], "PATHFLEET_STORE": f"pmxcfs://{tmp_path}"}
        both = {"root": Route(routes.LOCAL_ROOT), "hook": Route("json://x")}
        await here.store.swap(routes.FILE, routes.encode(both), None)
        await here.service.alerts.step()
        ran = await spawn("alerts", "test", "root", **on_proxmox)
        assert (ran.code, ran.out) == (0, "root: accepted\n"), ran.err
        assert f"{ran.err.splitlines()[-1].strip()}\n" in MANUAL
        assert "--match-field exact:type=system-mail,multipath" in ran.err
        assert (await spawn("alerts", "test", "hook", **on_proxmox)).err == ""
        assert (await run_beside("alerts", "test", "root", **place)).err == ""


@pytest.mark.parametrize(("name", "code", "asks"), [("mailto:root", 64, False), ("ops", 69, True)])
def test_a_terminal_asks_for_the_url_only_after_a_valid_name_and_enter_cancels(
    tmp_path, monkeypatch, name, code, asks
):
    monkeypatch.setattr(click.testing._NamedTextIOWrapper, "isatty", lambda _: True, raising=False)
    ran = run("alerts", "routes", "add", name, stdin=b"\nmailto:root\n", node="n1", state_directory=str(tmp_path))
    assert (ran.code, "Enter cancels" in ran.both) == (code, asks)


@pytest.mark.system
async def test_the_url_of_a_new_route_comes_from_the_standard_input(tmp_path: Path) -> None:
    place: dict[str, Any] = {"node": "n1", "state_directory": str(tmp_path)}
    ran = await run_beside("alerts", "routes", "add", "root", stdin=b"mailto:root\n", **place)
    assert ran.code == 0, ran.err
    async with SQLiteStore(tmp_path / "cluster.db") as store:
        file = await store.read(routes.FILE)
    assert [each.url for each in routes.decode(file.content if file else None).values()] == ["mailto:root"]
    for arguments, code, says in (
        ("add root mailto:root", 0, "no change"),
        ("add root mailto:root --only-errors", 69, "other values"),
        ("remove root", 69, "the last notification target"),
        ("remove root --yes", 0, ""),
        ("remove root", 0, "no change"),
    ):
        ran = await run_beside("alerts", "routes", *arguments.split(), **place)
        assert (ran.code, says in ran.err) == (code, True), arguments


@pytest.mark.system
def test_a_route_that_ignores_an_option_needs_an_answer(tmp_path: Path) -> None:
    place: dict[str, Any] = {"node": "n1", "state_directory": str(tmp_path)}
    url = "mailto://localhost?from=a@example.com&to=b@example.com&pgp=encrypt"
    for answer, code in (((), 69), (("--yes",), 0)):
        ran = run("alerts", "routes", "add", "ops", url, *answer, **place)
        assert (ran.code, "does not use PGP" in ran.err) == (code, True)


@pytest.mark.parametrize("content", [b"", b'{"routes', b'{"version": 99}'])
async def test_routes_that_cannot_be_read_are_not_missing(tmp_path: Path, content: bytes) -> None:
    async with site(directory=tmp_path) as here:
        await here.store.swap(routes.FILE, content, None)
        for command, code in (("routes", 69), ("list", 1), ("test", 69)):  # the site has a warning
            ran = await run_beside("alerts", command, api_socket=str(here.settings.api_socket_file))
            assert (ran.code, routes.FILE in ran.out + ran.err) == (code, True), command


async def test_a_test_that_is_accepted_tells_of_messages_that_still_wait(tmp_path: Path) -> None:
    both = msgspec.to_builtins(Overview((), (FAILING,))) | {"message": "<1@x>"}
    ran = await told(tmp_path, both, "test", "ops")
    assert (ran.code, ran.out) == (0, "ops: accepted\n")
    assert "earlier messages that still wait: 2" in ran.err


@pytest.mark.parametrize(("targets", "says"), [(["mail", "pager"], "notified mail, pager"), ([], "named no target")])
async def test_a_test_names_the_targets_of_proxmox_ve(tmp_path: Path, targets: list[str], says: str) -> None:
    ran = await told(tmp_path, {"message": "<1@x>", "targets": targets}, "test", "pve")
    assert (ran.code, f"pve: handed over to Proxmox VE, which {says}" in ran.out) == (0, True)


async def test_two_routes_to_proxmox_ve_are_a_warning(tmp_path: Path) -> None:
    both = (
        RouteEntry("pve", routes.PROXMOX, only_errors=False),
        RouteEntry("root", routes.LOCAL_ROOT, only_errors=False),
    )
    assert "remove the notification target root" in (await told(tmp_path, Overview((), both), "routes")).err
    assert (await told(tmp_path, Overview((), both[:1]), "routes")).err == ""
