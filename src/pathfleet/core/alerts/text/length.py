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
    """Yield the text, then ever shorter forms of it: without its last details, and then only its main lines."""
    yield text
    paragraphs = text.strip("\n").split("\n\n")
    has_link = len(paragraphs) > 1 and paragraphs[-1].startswith(("http://", "https://"))
    link = [paragraphs.pop()] if has_link else []
    if outline.summary:  # drop the details from the end, and then keep only the summary
        for count in range(len(paragraphs) - 1, outline.summary + 1, -1):
            yield "\n\n".join((*_with_checks(paragraphs[:count], outline), "\n".join((_SHORTENED, *link))))
        lines = "\n".join(paragraphs[: outline.summary]).split("\n")
    elif len(paragraphs) > 1:  # keep the first line of each paragraph
        lines = [paragraph.partition("\n")[0] for paragraph in paragraphs]
    else:
        lines = paragraphs[0].split("\n")
    yield from _forms_of_lines(_with_checks(lines, outline), link, len(text))


def _with_checks(parts: list[str], outline: Outline) -> list[str]:
    """Return the parts of a shortened text, with the sentences that name the users of failed I/O put back.

    The admin must check these users, so shortening must not drop them. They go after the first part.
    """
    missing = (check for check in dict.fromkeys(outline.checks) if not any(check in part for part in parts))
    return [*parts[:1], *(f"I/O failed. {check}" for check in missing), *parts[1:]]


def _forms_of_lines(lines: list[str], link: list[str], full_width: int) -> Iterator[str]:
    """Yield ever shorter texts from the main lines of a message, until one fits the limit of its receiver.

    First all lines are cut, then the last ones are dropped. At the end only the link is left, or the start of the
    harm.
    """
    for width in (full_width, *_WIDTHS):
        yield "\n".join((*(cut(line, width) for line in lines), _SHORTENED, *link))
    # the lines of causes are indented, and both kinds have the worst first
    harm = [cut(line, _WIDTHS[-1]) for line in lines if not line.startswith(" ")]
    causes = [cut(line, _WIDTHS[-1]) for line in lines if line.startswith(" ")]
    while len(harm) > 1 or len(causes) > 1:
        longer_list = max(causes, harm, key=len)
        longer_list.pop()
        yield "\n".join((*harm, *causes, _SHORTENED, *link))
    for width in range(_WIDTHS[-1], 19, -10):
        yield "\n".join((*(cut(line, width) for line in (*harm, *causes)), *link))
    yield from link
    yield from (cut(line, width) for line in harm for width in range(_WIDTHS[-1], 0, -10))
