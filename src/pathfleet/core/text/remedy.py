"""A remedy is a list of steps. It becomes a text last, when the names for its placeholders are known."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from functools import lru_cache
from typing import Final

from msgspec import Struct

#: Names that are safe to paste into a root shell.
_PLAIN: Final = re.compile(r"[A-Za-z0-9_][A-Za-z0-9._:+-]{0,127}")
_PLACEHOLDER: Final = re.compile(r"\b[A-Z][A-Z0-9]*\b")
_PLACEHOLDER_IN_WORDS: Final = re.compile(r"\{[A-Z]+\}|" + _PLACEHOLDER.pattern)
#: Placeholders that are also words. Outside of commands, they stand for a name only in braces.
_TERMS: Final = ("WWID",)

#: A name for each placeholder, such as `{"NODE": "pve1"}`.
Names = Mapping[str, str]


class Command(Struct, frozen=True):
    """What an admin types. `needs_agent`: it works only on a host with pathfleet."""

    line: str
    needs_agent: bool


class Step(Struct, frozen=True):
    """Words and commands in their order. Make one with `step`, or with `verbatim` if it has its names already."""

    parts: tuple[str | Command, ...]
    has_placeholders: bool = True

    @property
    def needs_agent(self) -> bool:
        """Whether one of its commands does."""
        return any(isinstance(part, Command) and part.needs_agent for part in self.parts)


Steps = tuple[Step, ...]


@lru_cache(maxsize=1024)
def step(template: str) -> Step:
    """Return a step from the form in which rules write it: commands in backticks, and placeholders in capitals."""
    pieces = enumerate(re.split(r"`([^`]*)`", template))
    return Step(tuple(Command(text, text.split()[:1] == ["pathfleet"]) if n % 2 else text for n, text in pieces))


def verbatim(text: str) -> Step:
    """Return a step in which nothing is replaced, because a node or a mount point can be called `NODE`."""
    return Step((text,), has_placeholders=False)


def worded(
    steps: Iterable[Step], names: Names, *, in_words: Mapping[str, str] = {}, for_agent: Mapping[str, str] = {}
) -> str:
    """Return the text of a remedy. A placeholder without a plain name stays.

    `in_words` replaces further ones outside of commands, and `for_agent` in the commands that need an agent.
    """
    plain = _plain(names)

    def text(part: str | Command) -> str:
        if isinstance(part, str):
            return _filled_in_words(part, plain, in_words)
        return f"`{_filled(part.line, _plain(for_agent) | plain if part.needs_agent else plain)}`"

    texts = ("".join(map(text if one.has_placeholders else str, one.parts)) for one in steps)
    return " ".join(filter(None, texts))


def asked(steps: Iterable[Step], *, by_agent: bool = False) -> set[str]:
    """Return the placeholders of the commands that need an agent, or of the others."""
    commands = (part for one in steps for part in one.parts if isinstance(part, Command))
    return {
        word for command in commands if command.needs_agent == by_agent for word in _PLACEHOLDER.findall(command.line)
    }


def is_plain(name: str) -> bool:
    """Return whether a name is safe to paste into a root shell."""
    return _PLAIN.fullmatch(name) is not None


def _plain(names: Names) -> dict[str, str]:
    return {placeholder: name for placeholder, name in names.items() if is_plain(name)}


def _filled(text: str, names: Names) -> str:
    return _PLACEHOLDER.sub(lambda word: names.get(word[0], word[0]), text) if names else text


def _filled_in_words(text: str, names: Names, in_words: Names) -> str:
    def name_for(word: re.Match[str]) -> str:
        placeholder = word[0].strip("{}")
        default = in_words.get(placeholder, placeholder)
        return default if word[0] in _TERMS else names.get(placeholder, default)

    return _PLACEHOLDER_IN_WORDS.sub(name_for, text)
