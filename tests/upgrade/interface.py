"""What a release offers to programs, as lines `SUBJECT: WORD WORD…`, and what a later one has lost of it."""

import inspect
import json
import re
from collections import defaultdict

import click
import msgspec

from pathfleet import cli, errors
from pathfleet.api.server import openapi
from pathfleet.routes import OPERATIONS
from pathfleet.settings import Settings

#: Marks what a caller must supply. Such a word may go, but no subject may gain one.
REQUIRED = "!"


def grouped(pairs):
    """Return the words of each subject."""
    found = defaultdict(set)
    for subject, word in pairs:
        found[subject].add(word.replace(" ", "_"))
    return dict(found)


def to_text(facts):
    return "".join(f"{subject}: {' '.join(sorted(words))}\n" for subject, words in sorted(facts.items()))


def from_text(text):
    lines = [line.rpartition(": ") for line in text.splitlines() if line and not line.startswith("#")]
    return grouped((subject, word) for subject, _, words in lines for word in words.split())


def lost(released, current):
    """Yield the words that are gone, and those that are newly required."""
    for subject, words in released.items():
        now = current.get(subject, set())
        yield from ((subject, word) for word in words - now if not word.startswith(REQUIRED))
        yield from ((subject, word) for word in now - words if word.startswith(REQUIRED))


def declared():
    """Return commands, routes, settings and codes of errors."""
    settings = [("settings", field.encode_name) for field in msgspec.structs.fields(Settings)]
    kinds = [each for each in vars(errors).values() if inspect.isclass(each) and hasattr(each, "code")]
    codes = [("errors", f"{kind.code}={kind.status}") for kind in kinds]
    return grouped([*_commands("pathfleet", cli.pathfleet), *_routes(), *settings, *codes])


def _commands(path, command):
    yield path, "--help"
    arguments = [each for each in command.params if isinstance(each, click.Argument)]
    for each in command.params:
        names = [f"${arguments.index(each) + 1}"] if each in arguments else [*each.opts, *each.secondary_opts]
        value = "" if each in arguments or each.is_flag else "="
        yield from ((path, name + value) for name in names)
        if value and each.flag_value == "":  # the value is optional
            yield from ((path, name) for name in names)
        yield from ((path, f"{max(names, key=len)}={choice}") for choice in getattr(each.type, "choices", ()))
        if each.multiple or each.nargs == -1:
            yield path, f"{names[0]}..."
        if each.required:
            yield path, REQUIRED + names[0]
    if isinstance(command, click.Group):
        context = click.Context(command)
        for name in command.list_commands(context):
            yield from _commands(f"{path} {name}", command.get_command(context, name))


def _routes():
    document = json.loads(msgspec.json.encode(openapi.document(OPERATIONS)))
    schemas = document["components"]["schemas"]

    for path, methods in document["paths"].items():
        for method, operation in methods.items():
            route = f"{method.upper()} {re.sub(r'{[^}]*}', '{}', path)} "
            roles = ["anyone", "auditor", "operator", "admin"]
            needs = operation.get("x-role", "anyone")
            yield from (
                (route, f"role={role}") for role in (roles[roles.index(needs) :] if needs in roles else [needs])
            )
            for each in operation["parameters"]:
                yield from _fields(
                    schemas, route, ("?" if each["in"] == "query" else "/") + each["name"], each["schema"]
                )
                if each["required"] and each["in"] == "query":
                    yield route, f"{REQUIRED}?{each['name']}"
            for media, content in operation.get("requestBody", {}).get("content", {}).items():
                yield route, f"<{media.rpartition('/')[2]}"
                yield from _fields(schemas, route, "body", content["schema"])
            for media, content in operation["responses"]["200"]["content"].items():
                yield route, f">{media.rpartition('/')[2]}"
                yield from _fields(schemas, route, "data", content["schema"].get("properties", {}).get("data", {}))


def _fields(schemas, subject, name, schema, seen=()):
    if (reference := schema.get("$ref")) and reference not in seen:
        yield from _fields(schemas, subject, name, schemas[reference.rpartition("/")[2]], (*seen, reference))
    for each in schema.get("anyOf", ()):
        yield from _fields(schemas, subject, name, each, seen)
    words = [each for each in schema.get("enum", ()) if isinstance(each, str)]
    yield from ((f"{subject}.{name}", f"={word}") for word in words)
    if schema.get("type", "null") != "null":
        yield subject, f"{name}:{schema['type'][:3]}"
    elif "$ref" not in schema and "anyOf" not in schema and "type" not in schema:
        yield subject, f"{name}:str" if words else name
    for key, mark in (("items", "[]"), ("additionalProperties", "{}")):
        if isinstance(schema.get(key), dict):
            yield from _fields(schemas, subject, name + mark, schema[key], seen)
    for key, each in schema.get("properties", {}).items():
        yield from _fields(schemas, f"{subject}.{name}", key, each, seen)
    if " .body" in f"{subject}.{name}":
        yield from ((f"{subject}.{name}", REQUIRED + key) for key in schema.get("required", ()))
