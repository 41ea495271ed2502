from __future__ import annotations

import json
import time
from pathlib import Path
from typing import Any

import pytest

from pathfleet.cluster.store.tokens import FILE, Access, Principal, Role
from pathfleet.store.sqlite.engine import SQLiteStore
from tests.cli.commands import Ran, run, run_beside


@pytest.fixture
def place(tmp_path: Path) -> dict[str, Any]:
    return {"node": "n1", "state_directory": str(tmp_path)}


async def verified(place: dict[str, Any], secret: str) -> Principal | None:
    async with SQLiteStore(Path(place["state_directory"]) / "cluster.db") as store:
        return await Access(store).verify(secret)


def rows(place: dict[str, Any]) -> list[dict[str, object]]:
    found: list[dict[str, object]] = json.loads(run("token", "list", "-o", "json", **place).out)
    return found


def add(place: dict[str, Any], *arguments: str) -> Ran:
    return run("token", "add", *arguments, **place)


async def test_the_printed_secret_is_valid_and_not_stored(place: dict[str, Any]) -> None:
    ran = await run_beside("token", "add", "page", "--role", "operator", **place)
    assert ran.code == 0
    secret = ran.out.removesuffix("\n")
    assert await verified(place, secret) == Principal("page", Role.OPERATOR)
    assert secret not in ran.err
    async with SQLiteStore(Path(place["state_directory"]) / "cluster.db") as store:
        file = await store.read(FILE)
    assert file is not None
    assert secret.encode() not in file.content


def test_an_example_is_printed_with_the_secret(place: dict[str, Any]) -> None:
    err = add(place, "page", "--role", "auditor").err
    assert 'curl --header @- http://127.0.0.1:8440/api2/json/cluster/status <<< "Authorization: Bearer $SECRET"' in err
    assert "PVEAPIToken=root@pam!page=$SECRET" in err


def test_the_example_names_the_self_signed_certificate(place: dict[str, Any]) -> None:
    err = add({**place, "api_listen": "192.0.2.7:8440"}, "page", "--role", "auditor").err
    assert f"--cacert {place['state_directory']}/api.crt https://192.0.2.7:8440/api2/json/cluster/status" in err


def test_tokens_are_listed_without_secret_or_hash(place: dict[str, Any]) -> None:
    began = int(time.time())
    add(place, "robot", "--role", "admin", "--expires", "2", "--comment", "nightly\x1b[2J")
    add(place, "page", "--role", "auditor")
    found = rows(place)
    assert [(row["name"], row["role"], row["comment"]) for row in found] == [
        ("page", "auditor", None),
        ("robot", "admin", "nightly\x1b[2J"),
    ]
    created, expires = found[1]["created"], found[1]["expires"]
    assert isinstance(created, int)
    assert isinstance(expires, int)
    assert began + 2 * 86400 <= expires <= created + 2 * 86400
    assert set(found[0]) == {"name", "role", "created", "expires", "expired", "comment"}
    table = run("token", "list", **place).out
    assert "\x1b" not in table
    assert table.splitlines()[0].split() == ["NAME", "ROLE", "CREATED", "EXPIRES", "COMMENT"]


async def test_a_removed_token_is_invalid(place: dict[str, Any]) -> None:
    secret = (await run_beside("token", "add", "page", "--role", "auditor", **place)).out.strip()
    assert (await run_beside("token", "remove", "page", **place)).code == 69
    assert (await run_beside("token", "remove", "page", "--dry-run", **place)).code == 0
    assert await verified(place, secret)
    assert (await run_beside("token", "remove", "page", "--yes", **place)).code == 0
    assert await verified(place, secret) is None


@pytest.mark.parametrize(
    ("arguments", "code", "says"),
    [
        (("add", "page"), 64, "--role"),
        (("add", "page", "--role", "king"), 64, "king"),
        (("add", "page", "--role", "admin", "--expires", "0"), 64, "expires"),
        (("add", "a b", "--role", "admin"), 64, "name: 1 to 64 letters"),
    ],
)
def test_invalid_arguments_are_rejected(
    place: dict[str, Any], arguments: tuple[str, ...], code: int, says: str
) -> None:
    ran = run("token", *arguments, **place)
    assert (ran.code, ran.out) == (code, "")
    assert says in ran.err


def test_a_repeated_change_succeeds_and_prints_no_secret(place):
    same = ("page", "--role", "auditor", "--expires", "2")
    assert add(place, *same).code == 0
    assert (add(place, "other", *same[1:], "--dry-run").code, len(rows(place))) == (0, 1)
    again = add(place, *same)
    assert (again.code, again.out, "secret cannot be shown again" in again.err) == (0, "", True)
    assert add(place, *same[:3]).code == 69
    missed = run("token", "remove", "pagr", **place)
    assert (missed.code, "did you mean page" in missed.err) == (69, True)


@pytest.mark.parametrize("typed", ["PAGE", "page\r"])
def test_a_token_in_another_spelling_does_not_count_as_removed(place: dict[str, Any], typed: str) -> None:
    add(place, "page", "--role", "auditor")
    missed = run("token", "remove", typed, "--yes", **place)
    assert (missed.code, "did you mean page?" in missed.err, len(rows(place))) == (69, True, 1)


def test_token_names_are_unique(place: dict[str, Any]) -> None:
    add(place, "page", "--role", "auditor")
    ran = add(place, "page", "--role", "admin")
    assert (ran.code, ran.out) == (69, "")
    assert rows(place)[0]["role"] == "auditor"


@pytest.mark.parametrize("comment", ["x" * 501, "\udcff"], ids=["long", "not UTF-8"])
def test_an_invalid_comment_adds_no_token(place, comment):
    assert add(place, "first", "--role", "auditor", "--comment", "x" * 500).code == 0
    assert add(place, "second", "--role", "auditor", "--comment", comment).code == 64
    assert len(rows(place)) == 1


def test_the_sign_in_with_proxmox_is_an_entry_among_the_tokens(
    place: dict[str, Any], monkeypatch: pytest.MonkeyPatch
) -> None:
    assert "needs the cluster file system" in run("token", "proxmox", "on", **place).err
    monkeypatch.setattr(SQLiteStore, "is_proxmox", True)
    for state in ("off", "on", "on", "off"):
        assert run("token", "proxmox", state, **place).code == 0
        assert f"is {state}" in run("token", "proxmox", **place).out
        assert [row["name"] for row in rows(place)] == (["@proxmox"] if state == "on" else [])
