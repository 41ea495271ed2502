r"""Parse POSIX extended regular expressions like multipathd, which uses regcomp(3) of glibc in the C locale.

The parser rejects what glibc rejects. It also rejects patterns that glibc reads differently than they look, or that
can take very long: back references, huge repetitions, `\d`, a `)` without its `(`.
"""

from __future__ import annotations

import re
import string
from typing import Literal

from msgspec import Struct

#: The size of a pattern with its repetitions written out. The memory of glibc grows with it.
SIZE_LIMIT = 2000
_DEPTH_LIMIT = 20
_REPEATS_LIMIT = 3

_DIGITS, _LETTERS = frozenset(string.digits), frozenset(string.ascii_letters)
_SPACES = frozenset(" \t\n\v\f\r")
_CLASSES = {
    "alpha": _LETTERS,
    "digit": _DIGITS,
    "alnum": _LETTERS | _DIGITS,
    "upper": frozenset(string.ascii_uppercase),
    "lower": frozenset(string.ascii_lowercase),
    "space": _SPACES,
    "blank": frozenset(" \t"),
    "punct": frozenset(string.punctuation),
    "print": frozenset(map(chr, range(0x20, 0x7F))),
    "graph": frozenset(map(chr, range(0x21, 0x7F))),
    "cntrl": frozenset(map(chr, [*range(0x20), 0x7F])),
    "xdigit": frozenset(string.hexdigits),
}
_WORD = _LETTERS | _DIGITS | {"_"}
_INTERVAL = re.compile(r"\{(?:([0-9]{1,5})(?:(,)([0-9]{0,5}))?|(,)([0-9]{1,5}))\}")
_REPEATS = {"*": (0, None), "+": (1, None), "?": (0, 1)}


class BadPatternError(ValueError):
    """The pattern is invalid or unsafe. The message has the reason."""


class _InvalidError(BadPatternError):
    """A pattern that regcomp(3) rejects too."""


class Characters(Struct, frozen=True):
    """One of `those` characters, or one of all `others`."""

    those: frozenset[str]
    others: bool = False

    def take(self, character: str) -> bool:
        """Return whether this matches a character."""
        return (character in self.those) != self.others


class Anchor(Struct, frozen=True):
    """The start or end of the text, or the edge of a word."""

    at: Literal["start", "end", "word"]


class Sequence(Struct, frozen=True):
    """All parts in order."""

    parts: tuple[Node, ...]


class Choice(Struct, frozen=True):
    """One of the options."""

    options: tuple[Node, ...]


class Repeat(Struct, frozen=True):
    """A repeated part. Without a limit, `most` is None."""

    part: Node
    least: int
    most: int | None


Node = Characters | Anchor | Sequence | Choice | Repeat


def parse(pattern: str) -> Node:
    """Return the tree of a pattern. Raises BadPatternError."""
    if not pattern.isascii() or "\0" in pattern:
        raise BadPatternError("only ASCII characters are safe")
    parser = _Parser(pattern)
    node = parser.choice(0)
    if parser.at < len(pattern):
        raise BadPatternError("a ) without its (; write \\) for the character")
    size = _size(node)
    if size > SIZE_LIMIT:
        raise BadPatternError(f"with all repetitions, its size is {size}, more than {SIZE_LIMIT}")
    return node


def why_refused(pattern: str) -> str | None:
    """Return why a pattern is invalid or unsafe, None if it is neither."""
    try:
        parse(pattern)
    except BadPatternError as error:
        return str(error)
    return None


def is_invalid(pattern: str) -> bool:
    """Return whether regcomp(3) is sure to reject a pattern. It accepts many of those that are only unsafe."""
    try:
        parse(pattern)
    except BadPatternError as error:
        return isinstance(error, _InvalidError)
    return False


def _size(node: Node) -> int:
    match node:
        case Sequence(parts) | Choice(parts):
            return 1 + sum(map(_size, parts))
        case Repeat(part, least, most):
            return 1 + _size(part) * max(least + 1 if most is None else most, 1)
        case _:
            return 1


class _Parser:
    def __init__(self, pattern: str) -> None:
        self._pattern = pattern
        self.at = 0

    def _next(self) -> str:
        return self._pattern[self.at : self.at + 1]

    def choice(self, depth: int) -> Node:
        if depth > _DEPTH_LIMIT:
            raise BadPatternError(f"groups are nested more than {_DEPTH_LIMIT} deep")
        options = [self._sequence(depth)]
        while self._next() == "|":
            self.at += 1
            options.append(self._sequence(depth))
        return options[0] if len(options) == 1 else Choice(tuple(options))

    def _sequence(self, depth: int) -> Node:
        parts: list[Node] = []
        while self._next() not in ("", "|", ")"):
            part = self._atom(depth)
            repeats = 0
            while self._next() in ("*", "+", "?", "{"):
                if isinstance(part, Anchor):
                    raise _InvalidError(f"there is nothing to repeat before the {self._next()}")
                part = self._repeat(part)
                repeats += 1
                if repeats > _REPEATS_LIMIT:
                    raise BadPatternError(f"more than {_REPEATS_LIMIT} repetitions of the same thing in a row")
            parts.append(part)
        return parts[0] if len(parts) == 1 else Sequence(tuple(parts))

    def _repeat(self, part: Node) -> Node:
        character = self._next()
        if character in _REPEATS:
            self.at += 1
            least, most = _REPEATS[character]
            return Repeat(part, least, most)
        interval = _INTERVAL.match(self._pattern, self.at)
        if not interval:
            raise BadPatternError("a { without a repetition such as {2,3}; write \\{ for the character")
        self.at = interval.end()
        exactly, comma, up_to, _, only_up_to = interval.groups()
        low = int(exactly or 0)
        high = int(only_up_to) if only_up_to else int(up_to) if up_to else None if comma else low
        if high is not None and high < low:
            raise _InvalidError(f"the repetition {interval[0]} has its limits in the wrong order")
        return Repeat(part, low, high)

    def _atom(self, depth: int) -> Node:
        character = self._next()
        self.at += 1
        match character:
            case "(":
                return self._group(depth)
            case "[":
                return self._brackets()
            case "\\":
                return self._escaped()
            case ".":
                return Characters(frozenset(), others=True)
            case "^" | "$":
                return Anchor("start" if character == "^" else "end")
            case "*" | "+" | "?" | "{":
                raise _InvalidError(f"there is nothing to repeat before the {character} (.* matches any text)")
            case _:
                return Characters(frozenset(character))

    def _group(self, depth: int) -> Node:
        node = self.choice(depth + 1)
        if self._next() != ")":
            raise _InvalidError("a ( without its )")
        self.at += 1
        # `(^)*` is allowed where `^*` is not
        return Sequence((node,)) if isinstance(node, Anchor) else node

    def _escaped(self) -> Node:
        character = self._next()
        self.at += 1
        match character:
            case "":
                raise _InvalidError("it ends with a backslash")
            case "w" | "W":
                return Characters(_WORD, others=character == "W")
            case "s" | "S":
                return Characters(_SPACES, others=character == "S")
            case "b" | "B" | "<" | ">":
                return Anchor("word")
            case "`" | "'":
                return Anchor("start" if character == "`" else "end")
            case _ if character.isdigit():
                raise BadPatternError(f"the back reference \\{character} can take very long; repeat the text instead")
            case _ if character.isalpha():
                raise BadPatternError(
                    f"\\{character} matches the letter {character}; write [0-9] for a digit, [[:space:]] for a space"
                )
        return Characters(frozenset(character))

    def _brackets(self) -> Node:
        others = self._next() == "^"
        self.at += others
        those: set[str] = set()
        first = True
        while first or self._next() != "]":
            if self._next() == "":
                raise _InvalidError("a [ without its ]")
            those |= self._element(first=first)
            first = False
        self.at += 1
        return Characters(frozenset(those), others)

    def _element(self, *, first: bool) -> frozenset[str]:
        """Return the characters of one member of a bracket expression."""
        if self._pattern.startswith("[:", self.at):
            return self._class()
        low = self._member()
        following = self._pattern[self.at + 1 : self.at + 2]
        if low == "-" and not first and self._next() != "]":
            raise BadPatternError("a - in [ ] must be first, last, or between two characters")
        if self._next() != "-" or following in ("]", ""):
            return frozenset(low)
        self.at += 1
        high = self._member()
        if high < low:
            raise _InvalidError(f"the range {low}-{high} has its ends in the wrong order")
        return frozenset(map(chr, range(ord(low), ord(high) + 1)))

    def _member(self) -> str:
        if self._pattern[self.at : self.at + 2] in ("[.", "[=", "[:"):
            raise BadPatternError("a range cannot start or end with a collating symbol or a class")
        member = self._next()
        self.at += 1
        return member

    def _class(self) -> frozenset[str]:
        end = self._pattern.find(":]", self.at)
        name = self._pattern[self.at + 2 : end] if end >= 0 else self._pattern[self.at + 2 :]
        if end < 0 or name not in _CLASSES:
            raise _InvalidError(f"there is no character class [:{name[:20]}:]")
        self.at = end + 2
        if self._next() == "-" and self._pattern[self.at + 1 : self.at + 2] not in ("]", ""):
            raise BadPatternError(f"a range cannot start with the class [:{name}:]")
        return _CLASSES[name]
