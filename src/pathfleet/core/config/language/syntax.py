"""Parse and render the text of multipath.conf, and find what multipathd reads differently (libmpathutil/parser.c).

The tree has what the author means. `core.config.language.reading` has what multipathd reads.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator
from typing import Literal

from msgspec import Struct

from pathfleet.core.config.language.tokens import Token, tokens

#: multipath.conf(5) has two levels of sections. The tree leaves out sections that are deeper than this.
_DEPTH_LIMIT = 4
_BARE_LEFT_OUT = frozenset('"#!{}')


Severity = Literal["error", "warning"]


class Diagnostic(Struct, frozen=True, rename="kebab"):
    """An error or warning in a text. An error rejects the text, a warning does not.

    `code` never changes. Lines and columns count characters from 1. The message has the effect and the correction.
    `keyword`: the one that has a `bad-value`.
    """

    code: str
    severity: Severity
    line: int
    column: int
    message: str
    keyword: str | None = None


class Assignment(Struct, frozen=True):
    """A keyword and its value, which is `quoted` if it has double quotes. Line and column are those of the keyword."""

    keyword: str
    value: str
    line: int = 0
    column: int = 0
    quoted: bool = False


class Section(Struct, frozen=True):
    """A named block in braces. Line and column are those of the name, which is "" if it is missing."""

    name: str
    entries: tuple[Assignment | Section, ...] = ()
    line: int = 0
    column: int = 0

    @property
    def assignments(self) -> tuple[Assignment, ...]:
        """Its own keywords in order."""
        return tuple(entry for entry in self.entries if isinstance(entry, Assignment))

    @property
    def sections(self) -> tuple[Section, ...]:
        """Its subsections in order."""
        return tuple(entry for entry in self.entries if isinstance(entry, Section))

    def value(self, keyword: str) -> str | None:
        """Return the last value of a keyword, which multipathd uses. None without the keyword."""
        values = [entry.value for entry in self.assignments if entry.keyword == keyword]
        return values[-1] if values else None


def error(entry: Assignment | Section, code: str, message: str) -> Diagnostic:
    """Return an error at the place of an entry."""
    return Diagnostic(code, "error", entry.line, entry.column, message)


def warning(entry: Assignment | Section, code: str, message: str) -> Diagnostic:
    """Return a warning at the place of an entry."""
    return Diagnostic(code, "warning", entry.line, entry.column, message)


class Tree(Struct, frozen=True):
    """A whole text. `problems` are the places that multipathd reads differently."""

    sections: tuple[Section, ...] = ()
    problems: tuple[Diagnostic, ...] = ()


def parse(text: str) -> Tree:
    """Return the tree of any text."""
    reader = _Reader()
    for number, line in enumerate(text.split("\n"), start=1):
        reader.take(number, line)
    return Tree(reader.end(), tuple(sorted(reader.problems, key=lambda problem: (problem.line, problem.column))))


def render(tree: Tree) -> str:
    """Return the text of a tree without problems."""
    return "".join(f"{line}\n" for section in tree.sections for line in _lines(section, ""))


def quoted(value: str) -> str:
    """Return a value in double quotes. multipathd reads `""` in it as one quote, and nothing else is special."""
    return '"' + value.replace('"', '""') + '"'


def _lines(section: Section, indent: str) -> Iterator[str]:
    yield f"{indent}{section.name} {{"
    for entry in section.entries:
        if isinstance(entry, Section):
            yield from _lines(entry, indent + "\t")
        else:
            value = entry.value if _may_be_bare(entry) else quoted(entry.value)
            yield f"{indent}\t{entry.keyword} {value}"
    yield f"{indent}}}"


def _may_be_bare(entry: Assignment) -> bool:
    graphic = entry.value.isascii() and entry.value.isprintable() and entry.value and " " not in entry.value
    return not entry.quoted and bool(graphic) and not _BARE_LEFT_OUT & set(entry.value)


class _Open(Struct):
    """A section without its closing brace so far."""

    name: str
    line: int
    column: int
    entries: list[Assignment | Section]


class _Reader:
    """Reads the lines and keeps the open sections."""

    def __init__(self) -> None:
        self.problems: list[Diagnostic] = []
        self._open = [_Open("", 0, 0, [])]
        self._too_deep = 0
        #: The only word of its line. It names a section if the next line starts with a brace.
        self._alone: tuple[int, Token] | None = None
        self._line = 0

    def take(self, number: int, line: str) -> None:
        """Read one line."""
        self._line = number
        waiting = tokens(line, self._complain)
        while waiting:
            self._statement(waiting)

    def end(self) -> tuple[Section, ...]:
        """Close all open sections and return the outermost ones."""
        self._give_up_waiting()
        while len(self._open) > 1:
            self._line = self._open[-1].line
            self._complain(
                self._open[-1].column,
                "unclosed-section",
                f"the section {self._open[-1].name!r} has no end, so multipathd reads all next lines as its part; "
                "add a line with }",
            )
            self._close()
        return tuple(entry for entry in self._open[0].entries if isinstance(entry, Section))

    def _complain(self, column: int, code: str, message: str) -> None:
        self.problems.append(Diagnostic(code, "error", self._line, column, message))

    def _statement(self, waiting: deque[Token]) -> None:
        first = waiting.popleft()
        if first.kind == "open":
            self._brace_without_name(first)
        else:
            self._give_up_waiting()
            if first.kind == "quoted":
                self._complain(
                    first.column,
                    "quoted-keyword",
                    "multipathd accepts no keyword in double quotes; remove them",
                )
            if first.kind == "close":
                self._closed(first)
            elif waiting and waiting[0].kind == "open":
                waiting.popleft()
                self._opened(first, self._line)
            else:
                self._assignment(first, waiting)
                return
        if waiting:
            self._complain(
                waiting[0].column,
                "text-after-brace",
                "multipathd ignores the text after a brace; write it on a new line",
            )

    def _assignment(self, keyword: Token, waiting: deque[Token]) -> None:
        values: list[Token] = []
        while waiting and waiting[0].kind in ("word", "quoted"):
            values.append(waiting.popleft())
        if len(values) > 1:
            self._complain(
                values[1].column,
                "extra-words",
                f"multipathd reads one word or one quoted value after {keyword.text!r} and ignores the rest; "
                "write the value in double quotes",
            )
        if waiting:
            self._complain(
                waiting[0].column,
                "brace-after-value",
                f"multipathd ignores this {waiting[0].text}; write NAME {{ and }} of a section on separate lines",
            )
        if waiting and waiting[0].kind == "open":
            waiting.popleft()
            self._opened(keyword, self._line)
        elif values:
            value = " ".join(token.text for token in values)
            self._enter(Assignment(keyword.text, value, self._line, keyword.column, values[0].kind == "quoted"))
        else:
            self._alone = (self._line, keyword)

    def _brace_without_name(self, brace: Token) -> None:
        if self._alone is None:
            self._complain(
                brace.column, "stray-brace", "this { has no section name; write the name, or remove the brace"
            )
            self._opened(Token("word", "", brace.column), self._line)
            return
        (line, name), self._alone = self._alone, None
        self._complain(
            brace.column,
            "brace-on-next-line",
            f"multipathd expects the brace on the line of the name; write {name.text} {{ on line {line}",
        )
        self._opened(name, line)

    def _give_up_waiting(self) -> None:
        """Report a single word that no brace follows as a keyword without a value."""
        if self._alone is None:
            return
        (line, keyword), self._alone = self._alone, None
        message = (
            f"{keyword.text!r} has no value, so multipathd ignores it; write a value (in double quotes if it starts "
            "with # or !)"
        )
        self.problems.append(Diagnostic("missing-value", "error", line, keyword.column, message))

    def _enter(self, entry: Assignment) -> None:
        if self._too_deep:
            return
        if len(self._open) > 1:
            self._open[-1].entries.append(entry)
            return
        self._complain(
            entry.column,
            "outside-section",
            f"{entry.keyword!r} is outside of all sections, so multipathd ignores it; move it into a section",
        )

    def _opened(self, name: Token, line: int) -> None:
        if self._too_deep or len(self._open) > _DEPTH_LIMIT:
            if not self._too_deep:
                self._complain(name.column, "too-deep", "multipath.conf does not have sections this deep; remove it")
            self._too_deep += 1
            return
        self._open.append(_Open(name.text, line, name.column, []))

    def _closed(self, brace: Token) -> None:
        if self._too_deep:
            self._too_deep -= 1
        elif len(self._open) > 1:
            self._close()
        else:
            self._complain(brace.column, "stray-brace", "this } closes no section; remove it, or add the missing {")

    def _close(self) -> None:
        done = self._open.pop()
        self._open[-1].entries.append(Section(done.name, tuple(done.entries), done.line, done.column))
