"""Shorten the text of a message. Its details go first, so that the harm, the causes and the link stay."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Final

from msgspec import Struct

_SHORTENED: Final = "Shortened; see `pathfleet status`."
#: Lines are cut to these lengths before any is left out.
_WIDTHS: Final = (400, 200, 140, 100)


class Outline(Struct, frozen=True, omit_defaults=True):
    """The form of a text. `summary`: the number of paragraphs before the heading of its details, 0 without one.

    `checks`: the sentences with the users of failed I/O. They are harm, although they are among the details.
    `places`: by the key of each alert, the number of its paragraph. `subjects`: by key, those of several alerts.
    """

    summary: int = 0
    checks: tuple[str, ...] = ()
    places: dict[str, int] = {}
    subjects: dict[str, str] = {}


def cut(line: str, length: int) -> str:
    """Return a line with at most this many characters."""
    return line if len(line) <= length else line[: max(length - 1, 0)].rstrip() + "…"


def shortened_to(text: str, fits: Callable[[str], bool], outline: Outline | None = None) -> str:
    """Return the longest form of a text that `fits`, or else the shortest one."""
    return next(filter(fits, _forms(text, outline or Outline())), "…")


def _forms(text: str, outline: Outline) -> Iterator[str]:
    """Yield the text, then ever shorter forms of it."""
    yield text
    paragraphs = text.strip("\n").split("\n\n")
    link = [paragraphs.pop()] if paragraphs[1:] and paragraphs[-1].startswith(("http://", "https://")) else []
    end = "\n".join((_SHORTENED, *link))
    checks = dict.fromkeys(outline.checks)

    def with_users(parts: list[str]) -> list[str]:
        lost = [f"I/O failed. {each}" for each in checks if not any(each in part for part in parts)]
        return [*parts[:1], *lost, *parts[1:]]

    if first := outline.summary:
        for count in range(len(paragraphs) - 1, first + 1, -1):
            yield "\n\n".join((*with_users(paragraphs[:count]), end))
        lines = "\n".join(paragraphs[:first]).split("\n")
    else:
        lines = [each.partition("\n")[0] for each in paragraphs] if paragraphs[1:] else paragraphs[0].split("\n")
    lines = with_users(lines)
    for width in (len(text), *_WIDTHS):
        yield "\n".join((*(cut(each, width) for each in lines), end))
    # the lines of causes are indented, and both kinds have the worst first
    harm = [cut(each, _WIDTHS[-1]) for each in lines if not each.startswith(" ")]
    causes = [cut(each, _WIDTHS[-1]) for each in lines if each.startswith(" ")]
    while harm[1:] or causes[1:]:
        max(causes, harm, key=len).pop()
        yield "\n".join((*harm, *causes, end))
    for width in range(_WIDTHS[-1], 19, -10):
        yield "\n".join((*(cut(each, width) for each in (*harm, *causes)), *link))
    yield from (*link, *(cut(each, width) for each in harm for width in range(_WIDTHS[-1], 0, -10)))
