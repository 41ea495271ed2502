"""Each limit in the OpenAPI document is broken once, and the error must be fit for a form."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from pathfleet.cluster.store.tokens import Role
from pathfleet.core.config import configuration
from tests.api.site import LUN1, LUN2, Speech, site

DOCUMENT = json.loads((Path(__file__).parents[3] / "ui/openapi.json").read_text())
CONFIGURATION = f"wwid: {LUN1}\n\n".encode()
#: A regular expression, a type of Python, an option, or a header.
JARGON = re.compile(r"regex|\^|\[\w-\w|\{\d|Expected|`(str|int|bool)`|(?<![\w-])--[a-z]|Bearer|(?i:x-pathfleet)")
#: For the required fields whose schema does not tell a valid value.
VALID = {
    "code": "luns-failed",
    "digest": configuration.digest(CONFIGURATION),
    "size": "1G",
    "storage": "vms",
    "until": 4_000_000_000,
    "url": "json://localhost",
    "wwid": LUN2,
}

Json = dict[str, Any]


def choices(schema: Json) -> list[Json]:
    if "$ref" in schema:
        return choices(DOCUMENT["components"]["schemas"][schema["$ref"].rpartition("/")[2]])
    if "anyOf" in schema:
        return [choice for part in schema["anyOf"] for choice in choices(part) if choice.get("type") != "null"]
    return [schema]


def valid(name: str, schema: Json) -> Any:
    first = choices(schema)[0]
    if first.get("type") == "array":
        return [valid(name, first["items"])] * first.get("minItems", 1)
    if "enum" in first:
        return first["enum"][0]
    return VALID.get(name, first.get("minimum", 1) if first.get("type") == "integer" else "a")


def invalid(schema: Json) -> Iterator[Any]:
    """Yield a value for each limit. It also fits no other type of a union, unless that takes any text."""
    kinds = choices(schema)
    takes_text = any(kind.get("type") == "string" and not kind.keys() & {"enum", "pattern"} for kind in kinds)
    for kind in kinds:
        if kind.keys() & {"enum", "pattern"} and not takes_text:
            yield " " if kind.get("pattern") == r"\S" else "a b"
        if "minimum" in kind and not takes_text:
            yield kind["minimum"] - 1
        if "maximum" in kind and not takes_text:
            yield kind["maximum"] + 1
        if "maxLength" in kind:
            yield "a" * (kind["maxLength"] + 1)
        if kind.get("maxItems", 1000) < 200:
            yield [valid("", kind["items"])] * (kind["maxItems"] + 1)
        if kind.get("items"):
            yield from ([value] for value in invalid(kind["items"]))


def requests() -> Iterator[tuple[str, str, str, Json]]:
    """Yield the invalid field, the method, the path, and the query and body."""
    for route, operations in DOCUMENT["paths"].items():
        for method, operation in operations.items():
            fields = [(each["in"], each["name"], each["schema"], each["required"]) for each in operation["parameters"]]
            if "requestBody" in operation:
                (body,) = choices(operation["requestBody"]["content"]["application/json"]["schema"])
                fields += [("body", *field, field[0] in body["required"]) for field in body["properties"].items()]
            for place, name, schema, _ in fields:
                for value in invalid(schema):
                    given: dict[str, Json] = {"path": {}, "query": {}, "body": {}}
                    for other_place, other, other_schema, is_required in fields:
                        if is_required:
                            given[other_place][other] = valid(other, other_schema)
                    given["path"]["wwid"] = LUN1  # it is in the configuration, unlike a new one in a body
                    given[place][name] = value
                    yield (
                        name,
                        method,
                        route.format(**given["path"]),
                        {"params": given["query"], "json": given["body"] or None},
                    )


async def test_an_invalid_value_gets_its_field_and_plain_words() -> None:
    faults = []
    cases = list(requests())
    async with site({"a": Speech({LUN1: ("optimal", 2, 2)})}) as here, here.connected(Role.ADMIN) as client:
        await here.store.swap(configuration.FILE, CONFIGURATION, None)
        for name, method, path, more in cases:
            response = await client.request(method, path, **more)
            failure = response.json()
            fields = [field.partition("[")[0] for field in failure.get("errors", ())]
            cause = failure.get("cause", "")
            is_plain = not JARGON.search(cause) and not cause.startswith(f"{name}:")
            # a pattern without words of its own would allow just "a text"
            says_what = not re.search(r"allowed: (a text|another value)$", cause)
            if (fields, failure.get("next-step")) != ([name], "correct") or not is_plain or not says_what:
                faults.append(f"{method} {path} {name}: {response.status_code} {fields} {cause:.200}")
    assert len(cases) > 300
    assert not faults, "\n".join(faults)


async def test_the_cause_of_a_refused_client_names_no_header() -> None:
    async with site() as here, here.connected(None) as client:
        for headers in ({}, {"authorization": "Bearer wrong"}, {"x-pathfleet-proxmox": "1"}):
            failure = (await client.get("/access/session", headers=headers)).json()
            assert "Bearer SECRET" in failure["message"]
            assert not JARGON.search(failure["cause"])
            assert failure["next-step"] == "sign-in"
