"""Read multipath.conf as multipathd does (process_stream in libmpathutil/parser.c), whatever its author meant."""

from __future__ import annotations

import re
from collections.abc import Iterator

from pathfleet.core.config.language.keywords import KEYWORDS, Place
from pathfleet.core.config.language.syntax import Assignment, Diagnostic, Section, Severity, Tree
from pathfleet.core.config.language.tokens import LINE_LIMIT, Token, tokens

#: These sections start only if something follows their name. All others need no brace.
_NEED_BRACE = ("overrides", "protocol")
_LINE = re.compile(r"\r*[^\r\0]*")
#: The audit's script prints no indentation.
_LIST = re.compile(r"^blacklist(?:_exceptions)? \{\n(?:(?!\}\n(?:(?!device )\w+ \{|\Z)).*\n)*", re.MULTILINE)
_LISTED_DEVICE = re.compile(
    r"^(?:\t?device \{\n)?(\t*vendor .*\n(?:\t*product .*\n)?|\t*product .*\n)(?:\t?\}\n)?", re.MULTILINE
)
#: multipathd prints this list without quotes (snprint_uid_attrs).
_UID_ATTRS = re.compile(r'^([ \t]*uid_attrs )([^"\r\n]+)$', re.MULTILINE)


def of_file(text: str) -> Tree:
    """Return what multipathd reads from a file. The tree includes unknown keywords, but only known sections."""
    return _Reader(text).tree()


def of_output(text: str) -> Tree:
    """Return the output of `show config`, where a blacklist's device lacks a brace if it lacks vendor or product."""
    text = _UID_ATTRS.sub(r'\1"\2"', text)
    return of_file(_LIST.sub(lambda found: _LISTED_DEVICE.sub(r"\tdevice {\n\1\t}\n", found[0]), text))


class _Reader:
    def __init__(self, text: str) -> None:
        self._problems: list[Diagnostic] = []
        self._line = 0
        self._statements = self._split(text)

    def tree(self) -> Tree:
        sections = self._section((), 0).sections
        return Tree(sections, tuple(sorted(self._problems, key=lambda each: (each.line, each.column))))

    def _split(self, text: str) -> Iterator[list[Token]]:
        for number, line in enumerate(text.split("\n"), start=1):
            self._line = number
            for piece in self._pieces(line):
                end = found.end() if (found := _LINE.match(piece)) else 0
                if piece[end:].strip():
                    message = (
                        f"multipathd ignores the text after {piece[end]!r}; save the file as UTF-8 with line feeds"
                    )
                    self._complain(end + 1, "control-character", message)
                if statement := tokens(piece[:end], self._complain, as_read=True):
                    yield [*statement]

    def _pieces(self, line: str) -> list[str]:
        if len(line) * 4 <= LINE_LIMIT or len(raw := line.encode(errors="replace")) <= LINE_LIMIT:
            return [line]
        self._complain(1, "line-too-long", f"multipathd starts another line after {LINE_LIMIT} bytes; shorten it")
        return [raw[at : at + LINE_LIMIT].decode(errors="surrogateescape") for at in range(0, len(raw), LINE_LIMIT)]

    def _section(self, place: Place, column: int) -> Section:
        name, line = place[-1] if place else "", self._line
        entries: list[Assignment | Section] = []
        for first, *rest in self._statements:
            if first.kind == "close" and place:
                self._ignore(rest, "text-after-brace", "write it on a new line")
                break
            if (entry := self._entry(place, first, rest)) is not None:
                entries.append(entry)
        else:
            if place:
                message = f"the section {name!r} has no end, so all next lines are its part; add a line with }}"
                self._problems.append(Diagnostic("unclosed-section", "error", line, column, message))
        return Section(name, tuple(entries), line, column)

    def _entry(self, place: Place, first: Token, rest: list[Token]) -> Assignment | Section | None:
        inner, whole = (*place, first.text), [first, *rest]
        has_brace = bool(rest) and rest[0].kind == "open"
        if first.kind == "quoted":
            self._ignore(whole, "quoted-keyword", "write the keyword without quotes")
        elif first.kind != "word":
            self._ignore(whole, "stray-brace", "check the braces", "error" if rest else "warning")
        elif inner in KEYWORDS and (rest or first.text not in _NEED_BRACE):
            self._ignore(rest[has_brace:], "text-after-brace", "write it on a new line")
            return self._section(inner, first.column)
        elif has_brace and first.text not in KEYWORDS.get(place, ()):
            self._ignore(whole, "unknown-section", "there is no such section here, so check the name and the braces")
        elif not rest:
            self._ignore(whole, "missing-value", "write its value or its { on the same line")
        elif not place:
            self._ignore(whole, "outside-section", "move it into a section")
        else:
            value, *more = rest
            if value.kind == "quoted":
                self._ignore(more, "extra-words", "the value ends at its closing quote", "warning")
            else:
                self._ignore(more, "extra-words", "a value of several words needs double quotes")
            return Assignment(first.text, value.text, self._line, first.column, value.kind == "quoted")
        return None

    def _ignore(self, ignored: list[Token], code: str, hint: str, severity: Severity = "error") -> None:
        if ignored:
            text = " ".join(token.text for token in ignored)
            self._complain(ignored[0].column, code, f"multipathd ignores {text[:80]!r}; {hint}", severity)

    def _complain(self, column: int, code: str, message: str, severity: Severity = "error") -> None:
        self._problems.append(Diagnostic(code, severity, self._line, column, message))
