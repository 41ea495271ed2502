"""What a release offers to programs, as lines `SUBJECT: WORD WORD…`, and what a later one has lost of it.

This module runs with every release, so it uses only what all of them have.
"""

import ast
import enum
import inspect
import json
import pkgutil
import re
from collections import defaultdict
from importlib import import_module

import click
import msgspec

import pathfleet
from pathfleet import cli, errors
from pathfleet.api.server import openapi
from pathfleet.api.server.server import OPERATIONS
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


def python_names(*, only_exported=False):
    """Return the public names of modules and classes with their parameters. `only_exported`: those in `__all__`."""
    return grouped(_python_names(only_exported))


def _public_modules():
    """Return the modules in their released places, and the old names of those that moved."""
    names = [found.name for found in pkgutil.walk_packages(pathfleet.__path__, "pathfleet.")]
    moved = getattr(getattr(pathfleet, "_released", None), "MODULES", ())
    return [name for name in (*names, *(f"pathfleet.{old}" for old in moved)) if "._" not in name]


def _python_names(only_exported):
    for public in _public_modules():
        module = import_module(public)
        body = ast.parse(inspect.getsource(module)).body if hasattr(module, "__file__") else []
        for name in vars(module).get("__all__", () if only_exported else [*_defined(body), *_moved(module)]):
            yield public, name + _form(module, name)
        for node in () if only_exported else body:
            if isinstance(node, ast.ClassDef) and not node.name.startswith("_"):
                owner = getattr(module, node.name)
                parameters = re.findall(r"\w+", _form(module, node.name))
                names = [name for name in _defined(node.body) if hasattr(owner, name) and name not in parameters]
                yield from ((f"{public}:{node.name}", name + _form(owner, name)) for name in names)


def _moved(module):
    """Return the names that a module answers to, but does not hold."""
    return [name for name in getattr(module, "__all__", ()) if name not in vars(module)]


def _defined(body):
    names = []
    for node in body:
        targets = getattr(node, "targets", [node.target] if isinstance(node, ast.AnnAssign) else [])
        if not ast.unparse(getattr(getattr(node, "value", None), "func", ast.Name(""))).endswith(_LOCAL):
            names += [each.id for target in targets for each in ast.walk(target) if isinstance(each, ast.Name)]
        names += [node.name] if hasattr(node, "name") else []
        if isinstance(node, ast.ImportFrom):  # `import x as x` offers a name of a private module
            names += [alias.name for alias in node.names if alias.asname == alias.name]
    return [name for name in names if not name.startswith("_")]


#: What these calls create serves only its own module.
_LOCAL = ("TypeVar", "ParamSpec", "getLogger")


def _form(owner, name):
    """Return `=WORD` for a member of an enum, and `(a,b=,*,c)` for a function or class. `~` marks a coroutine."""
    value = getattr(owner, name)
    if isinstance(value, enum.StrEnum):
        return f"={value}".replace(" ", "_")
    is_function = inspect.isroutine(value) and callable(value)
    if not (is_function or inspect.isclass(value)) or isinstance(value, enum.EnumType):
        return ""
    if not (getattr(value, "__module__", None) or "").startswith("pathfleet") or getattr(value, "_is_protocol", False):
        return ""
    try:
        signature = inspect.signature(value)
    except ValueError:  # an exception without its own constructor
        return ""
    bare = [
        each.replace(annotation=each.empty, default=each.empty if each.default is each.empty else ...)
        for each in signature.parameters.values()
        if each.name != "self"
    ]
    text = str(inspect.Signature(bare)).replace("Ellipsis", "").replace(" ", "")
    return text + "~" * inspect.iscoroutinefunction(value)
