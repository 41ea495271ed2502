"""Cut a text at the lines that head its parts, and limit how many parts it has."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from typing import Final

from pathfleet.errors import CannotTell
from pathfleet.features.audit.bundle.model import LINES_LIMIT, SIZE_LIMIT, Output

COMMANDS_LIMIT: Final = 20_000
_ANSWERS_LIMIT: Final = 100_000
#: Most lines are inside a listing or a reply, and head nothing.
_INSIDE: Final = r' *+["}|`]|size='


def lines_like(form: str) -> re.Pattern[str]:
    """Return a pattern for the start of a line, in a text with a newline before it. That is faster than `^`."""
    return re.compile(rf"\n(?!{_INSIDE})(?:{form})", re.MULTILINE)


def pieces(
    output: Output, heads: re.Pattern[str] | Iterable[re.Match[str]]
) -> Iterator[tuple[re.Match[str] | None, Output]]:
    """Yield the text before the first match of `lines_like`, and each match with the text from its end to the next."""
    text = f"\n{output.text}"
    last, start, line = None, 1, output.line
    for head in heads.finditer(text) if isinstance(heads, re.Pattern) else heads:
        yield last, Output(text[start : head.start() + 1], output.file, line)
        last, start, line = head, head.end(), line + text.count("\n", start, head.end())
    yield last, Output(text[start:], output.file, line) if last else output


class Budget:
    """What is left for one text. A range of hosts stands for many copies of its lines."""

    def __init__(self) -> None:
        self._answers = self._lines = self._size = 0

    def spend(self, text: str = "", answers: int = 1, copies: int = 1) -> None:
        """Count answers of hosts, and copies of a text. Raises CannotTell."""
        self._answers += answers
        self._lines += text.count("\n") * copies
        self._size += len(text) * copies
        if self._answers > _ANSWERS_LIMIT:
            raise CannotTell(f"it has more than {_ANSWERS_LIMIT} headings and answers of hosts, which is the limit")
        if self._lines > LINES_LIMIT or self._size > SIZE_LIMIT:
            limits = f"{SIZE_LIMIT} bytes or {LINES_LIMIT} lines, which are the limits"
            raise CannotTell(f"written out for each host, it has more than {limits}")
