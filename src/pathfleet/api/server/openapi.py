"""The OpenAPI 3.1 document, generated from the same objects as the routes."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Any, Final

import msgspec
from starlette.responses import Response

from pathfleet.__about__ import __version__
from pathfleet.api.server.envelope import Failure
from pathfleet.api.server.operation import PLAN_DIGEST, Operation
from pathfleet.api.server.parameters import FORM, JSON, fits_form
from pathfleet.core.text.plan import ChangePlan

PREFIX: Final = "/api2/json"

#: If two types have one name, msgspec names their schemas after their modules. Those names must outlast a move.
_PUBLIC_NAMES = {
    "pathfleet.api.config.reading.Entry": "pathfleet.api.config.Entry",
    "pathfleet.core.facts.node_facts.Holder": "pathfleet.core.facts.Holder",
    "pathfleet.features.history.core.document.Change": "pathfleet.core.history.Change",
    "pathfleet.features.history.core.document.Entry": "pathfleet.core.history.Entry",
}
_REF: Final = "#/components/schemas/{name}"
_FAILURE: Final = {"$ref": _REF.format(name=Failure.__name__)}
_ABOUT: Final = """\
Multipath health and configuration of a cluster. A response is `{"data": …}`. An error is `{"data": null, "errors": \
{parameter: reason}, "message": …, "code": …}`. Booleans in requests can be `1` and `0`. A body can be JSON or a form.\
"""
_SECURITY: Final = {
    "token": {"type": "http", "scheme": "bearer", "description": "A token of `pathfleet token add`."},
    "proxmox": {
        "type": "apiKey",
        "in": "header",
        "name": "Authorization",
        "description": "The same token in the format of Proxmox VE: `PVEAPIToken=USER@REALM!NAME=SECRET`.",
    },
}
#: The errors of all operations, and of those that require a role.
_ERRORS: Final = {
    400: "Invalid parameters; `errors` has the reasons.",
    404: "The object does not exist.",
    409: "Conflict with the current state; `code` has the reason.",
    413: "The request or a value is too large.",
    500: "A defect or an invalid setting on this node.",
    502: "Invalid data from another node.",
    503: "The cluster store, multipathd or another node does not respond.",
}
_ERRORS_WITH_ROLE: Final = {
    401: "Authentication required.",
    403: "The client's role does not allow it.",
    429: "Too many wrong secrets.",
}
_CONFIRMATION: Final = {
    "name": PLAN_DIGEST,
    "in": "query",
    "required": False,
    "description": "The `plan-digest` of a dry run. If the change has another plan by now: 409, `plan-changed`.",
    "schema": {"type": "string"},
}

Json = dict[str, Any]


def document(operations: Sequence[Operation]) -> Json:
    """Return the document. Raises ValueError if two operations have the same name."""
    names = [operation.name for operation in operations]
    if len({*names}) != len(names):
        raise ValueError(f"two operations have the same name: {sorted(names)}")
    schemas, components = msgspec.json.schema_components(_types(operations), ref_template=_REF)
    of_type = dict(zip(map(id, _types(operations)), schemas, strict=True))
    _number_booleans(components, [of_type[id(each.returns)] for each in operations if id(each.returns) in of_type])
    for operation in operations:
        if operation.query is not None:
            components.pop(operation.query.__name__, None)  # its fields become parameters
        if operation.body is not None:
            _allow_numbers(components[operation.body.__name__])
        if flags := getattr(operation.body, "exclusive_flags", ()):
            all_set = {"required": flags, "properties": {flag: {"enum": [True, 1]} for flag in flags}}
            components[operation.body.__name__]["not"] = all_set
    paths: dict[str, Json] = {}
    for operation in operations:
        paths.setdefault(operation.path, {})[operation.method.lower()] = _operation(operation, of_type)
    whole = {
        "openapi": "3.1.0",
        "info": {"title": "pathfleet", "version": __version__, "description": _ABOUT},
        "servers": [{"url": PREFIX}],
        "paths": paths,
        "components": {"schemas": components, "securitySchemes": _SECURITY},
    }
    return _with_public_names(whole)


def _with_public_names(whole: Json) -> Json:
    """Give schemas the names that generated clients use, wherever their types are defined."""
    text = msgspec.json.encode(whole).decode()
    for name, public_name in _PUBLIC_NAMES.items():
        text = text.replace(f'{name}"', f'{public_name}"')
    return dict(msgspec.json.decode(text))


def _number_booleans(components: Json, answers: Iterable[Json]) -> None:
    """Change booleans to 1 and 0 in the components of responses, but not in those of requests."""
    waiting: list[Any] = [*answers]
    seen: set[str] = set()
    while waiting:
        part = waiting.pop()
        if isinstance(part, list):
            waiting += part
        elif isinstance(part, dict):
            name = part.get("$ref", "").removeprefix(_REF.format(name=""))
            if name and name not in seen:
                seen.add(name)
                waiting.append(components[name])
            if part.get("type") == "boolean":
                part |= {"type": "integer", "enum": [0, 1]}
                if "default" in part:
                    part["default"] = int(part["default"])
            waiting += part.values()


def _allow_numbers(body: Json) -> None:
    """Add 1 and 0 to the booleans of a request's body."""
    for field in body["properties"].values():
        if field.get("type") == "boolean":
            field["anyOf"] = [{"type": field.pop("type")}, {"type": "integer", "enum": [0, 1]}]


def _types(operations: Iterable[Operation]) -> list[Any]:
    """Return all types that need a schema, in a fixed order."""
    types: list[Any] = [Failure]
    for operation in operations:
        types += operation.path_types.values()
        types += [type_ for type_ in (operation.query, operation.body) if type_ is not None]
        if not _is_response(operation.returns):
            types.append(operation.returns)
    return types


def _is_response(type_: Any) -> bool:  # noqa: ANN401 - any type
    return isinstance(type_, type) and issubclass(type_, Response)


def _operation(operation: Operation, of_type: dict[int, Json]) -> Json:
    parameters = [
        {"name": name, "in": "path", "required": True, "schema": of_type[id(type_)]}
        for name, type_ in operation.path_types.items()
    ]
    found: Json = {
        "operationId": operation.name,
        "tags": [operation.tag],
        "summary": operation.summary,
        "security": [] if operation.needs is None else [{name: []} for name in _SECURITY],
        "parameters": parameters + _query(operation.query),
        "responses": _responses(operation, of_type),
    }
    if operation.has_plan:
        found["parameters"].append(_CONFIRMATION)
    if operation.needs is not None:
        found["x-role"] = operation.needs.value
    if operation.description:
        found["description"] = " ".join(operation.description.split())
    if operation.body is not None:
        content = {"schema": of_type[id(operation.body)]}
        required = any(field.required for field in msgspec.structs.fields(operation.body))
        media = (JSON, FORM) if fits_form(operation.body) else (JSON,)
        found["requestBody"] = {"required": required, "content": dict.fromkeys(media, content)}
    return found


def _query(type_: Any) -> list[Json]:  # noqa: ANN401 - a Struct's type, or None
    """Return one parameter for each field of a query's Struct."""
    if type_ is None:
        return []
    (_,), components = msgspec.json.schema_components([type_], ref_template=_REF)
    properties = components[type_.__name__]["properties"]
    return [
        {
            "name": field.encode_name,
            "in": "query",
            "required": field.required,
            "schema": _readable(properties[field.encode_name]),
        }
        for field in msgspec.structs.fields(type_)
    ]


def _readable(schema: Json) -> Json:
    """Return the schema of a query parameter, where booleans can be 1 or 0, and null is an absent parameter."""
    found = dict(schema)
    choices = [choice for choice in found.pop("anyOf", []) if choice != {"type": "null"}]
    if len(choices) == 1:
        found |= choices[0]
    elif choices:
        found["anyOf"] = choices
    if found.get("default", 0) is None:
        del found["default"]
    if found.get("type") == "boolean":
        del found["type"]
        found["enum"] = [True, False, 1, 0]
    return found


def _answer(operation: Operation, media: str, of_type: dict[int, Json]) -> Json:
    if _is_response(operation.returns):
        return {} if media == JSON else {"type": "string"}
    properties = {"data": of_type[id(operation.returns)]}
    if operation.method == "POST":
        properties["warnings"] = {"type": "array", "items": {"type": "string"}}
    if operation.has_plan:
        properties["plan"] = {"$ref": _REF.format(name=ChangePlan.__name__)}
        properties[PLAN_DIGEST] = {"type": "string"}
    return {"type": "object", "properties": properties, "required": ["data"]}


def _responses(operation: Operation, of_type: dict[int, Json]) -> Json:
    content = {media: {"schema": _answer(operation, media, of_type)} for media in operation.media}
    found: Json = {"200": {"description": "Done.", "content": content}}
    if operation.method == "GET":
        found["304"] = {"description": "Unchanged since the version in `If-None-Match`."}
    errors = _ERRORS if operation.needs is None else _ERRORS | _ERRORS_WITH_ROLE
    for status, description in sorted(errors.items()):
        found[str(status)] = {"description": description, "content": {JSON: {"schema": _FAILURE}}}
    return found
