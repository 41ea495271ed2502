"""Take the output of a command from a result of Ansible, which is JSON or YAML."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from itertools import pairwise
from typing import Final

from pathfleet.features.audit.sources.inputs import shows_luns

_DEPTH_LIMIT: Final = 6
_KEY: Final = re.compile(r"([^\s'\"-][^\n:]{0,200}+|'[^'\n]{1,200}+'):(?: |$)")
#: These repeat the output, or are none.
_OTHER: Final = ("item", "invocation", "cmd", "stderr", "stderr_lines")


def value_of(text: str) -> object:
    """Return the result at the start of a text, or None if it is cut off or damaged."""
    if not text.lstrip().startswith("{"):
        return _yaml(text.split("\n"), 0)
    try:
        return json.JSONDecoder(strict=False).raw_decode(text.lstrip())[0]
    except (ValueError, RecursionError):
        return None


def with_host(text: str, name: str) -> str:
    """Return a file of `ansible --tree` as Ansible prints that result, and any other text as it is."""
    try:  # several results in one file name no hosts
        value = json.loads(text) if re.match(r'\{\s*+"(?:ansible_facts|changed)":', text) else None
    except (ValueError, RecursionError):
        return text
    if not isinstance(value, dict):
        return text
    state = "FAILED" if any(map(value.get, ("failed", "unreachable", "rc"))) else "CHANGED"
    return re.sub(r"[^\w.:-]", "_", name) + f" | {state} => {text}"


def printed(value: object, depth: int = 0) -> str:
    """Return what the commands in a result printed. Tasks such as `debug` have it under any key."""
    if isinstance(value, str):
        return value.encode(errors="replace").decode()
    if depth > _DEPTH_LIMIT or not isinstance(value, list | dict):
        return ""
    if isinstance(value, list):
        return "\n".join(printed(each, depth + 1) for each in value)
    if "stdout" in value or "stdout_lines" in value:
        both = (value.get("stderr"), value.get("stdout", value.get("stdout_lines")))
        return "\n".join(filter(None, (printed(each, depth + 1) for each in both)))
    texts = dict.fromkeys(printed(each, depth + 1) for key, each in value.items() if key not in _OTHER)
    return "\n".join([*filter(shows_luns, texts)] or filter(None, texts))


def command_of(value: object) -> str:
    """Return the command line of a result, if it has one."""
    command = value.get("cmd", "") if isinstance(value, dict) else ""
    return " ".join(map(str, command)) if isinstance(command, list) else str(command)


def failure_of(value: object) -> str:
    """Return the words of a result that has failed."""
    told = value if isinstance(value, dict) else {}
    return printed(told.get("stderr") or told.get("msg"))


def tasks_of(value: object) -> Iterator[dict[str, object]]:
    """Yield the results by host of each task in the document of the JSON callback, and then those of its summary."""
    for play in _items(value, "plays"):
        for task in _items(play, "tasks"):
            if isinstance(task, dict) and isinstance(task.get("hosts"), dict):
                yield task["hosts"]
    if isinstance(value, dict) and isinstance(value.get("stats"), dict):
        yield dict.fromkeys(value["stats"], "")


def _items(value: object, key: str) -> list[object]:
    found = value.get(key) if isinstance(value, dict) else None
    return found if isinstance(found, list) else []


def _yaml(lines: list[str], depth: int) -> object:
    """Return the value of the block style that Ansible writes. The first line is what follows a key or a dash."""
    first, rest = lines[0].strip(), lines[1:]
    indent = next((len(line) - len(line.lstrip()) for line in rest if line.strip()), 0)
    end = next((place for place, line in enumerate(rest) if line[:indent].strip()), len(rest))
    rest = [line[indent:] for line in rest[:end]]
    if first.startswith(("|", ">")):
        return "\n".join(rest)
    if first or depth > _DEPTH_LIMIT:
        return _scalar("\n".join([first, *rest]).strip())
    is_list = next(filter(None, rest), "").startswith("-")
    starts = [place for place, line in enumerate(rest) if (line.startswith("-") if is_list else _KEY.match(line))]
    entries = [rest[start:stop] for start, stop in pairwise((*starts, len(rest)))]
    if is_list:
        return [_yaml(_item(entry), depth + 1) for entry in entries]
    keyed = ((key, entry) for entry in entries if (key := _KEY.match(entry[0])))
    return {key[1]: _yaml([entry[0][key.end() :], *entry[1:]], depth + 1) for key, entry in keyed}


def _item(entry: list[str]) -> list[str]:
    first = entry[0][1:].strip()
    return ["", f" {entry[0][1:]}", *entry[1:]] if _KEY.match(first) else [first, *entry[1:]]


def _scalar(text: str) -> object:
    if text in ("[]", "<omitted>"):
        return []
    text = re.sub(r"\\\n *+\\?", "", text) if text.startswith('"') else text
    text = re.sub(r"\n\s*+", lambda found: "\n" * (found[0].count("\n") - 1) or " ", text)
    if text.startswith("'"):
        return text[1:].removesuffix("'").replace("''", "'")
    return value_of(f'{{"": {text}}}') if text.startswith('"') else text
