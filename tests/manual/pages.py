"""The commands in the pages of the manual, and the output that the pages show."""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).parents[2]
PAGES = [ROOT / "README.md", *sorted(ROOT.glob("docs/*.md"))]
BLOCK = re.compile(r"^ *```(console|sh)\n(.*?)^ *```", re.MULTILINE | re.DOTALL)
#: Quoted text, a comment, a redirection, an operator, or any other character.
PIECE = re.compile(r"""'[^']*'|"(?:\\.|[^"\\])*"|\\.|(?<!\S)#.*|(?:(?<!\S)\d)?[<>]+&? *[^\s;|]+|[|&;()]|.""")
SUBSTITUTION = re.compile(r"\$\(([^()]*)\)")
#: The program, and what can stand before it.
PROGRAM = re.compile(
    r"\s*(?:(?:\w+=\S*|if|then|else|while|until|do|!|\{|time|watch|uv run|sudo(?: -u \S+)?|ssh(?: -\w)* \S+) +)*"
    r"(?:\S*bin/)?pathfleet(?!\S)"
)
#: What differs between two runs: times, zones, ages, digests, the ids of incidents, ports, and the rates of `top`.
VARYING = re.compile(
    r"\d{4}-\d\d-\d\d|\b\d\d:\d\d(:\d\d)?|((?<=, )|(?<=for )|(?<=  ))\d+ (s|min)\b|\b[\d.]+ ms\b"
    r"|\b[0-9a-f]{40}\b|(?<=127\.0\.0\.1:)\d+|(?<=  )\d+( +\d+\.\d+){3,4}|\d+ %, [\d,]+ IOPS, \d+(?=\sMB/s)"
    r"|(?<=:\d\d )[A-Z]{3,4}(?=  )|(?<=\d[a-z]-)[0-9a-f]{8}\b"
)


class Step(NamedTuple):
    """A call of pathfleet. `shown` is its output in a `console` block, and None in an `sh` block."""

    arguments: tuple[str, ...]
    shown: str | None


def steps(text: str) -> list[Step]:
    """Return the calls of pathfleet in the blocks of a page."""
    return [Step(arguments, shown) for line, shown in lines(text) for arguments in calls(line)]


def lines(text: str) -> Iterator[tuple[str, str | None]]:
    """Yield each line of the shell in the blocks of a page, with its output."""
    for kind, block in BLOCK.findall(text):
        joined = block.replace("\\\n", " ")
        if kind == "sh":
            yield from ((line, None) for line in re.findall(r"^ *([^#\s].*)", joined, re.MULTILINE))
            continue
        for part in re.split(r"^ *[#$] ", joined, flags=re.MULTILINE)[1:]:
            line, _, shown = part.partition("\n")
            yield line, shown


def calls(line: str) -> Iterator[tuple[str, ...]]:
    """Yield the arguments of each call of pathfleet in a line of the shell."""
    for inner in SUBSTITUTION.findall(line):
        yield from calls(inner)
    simple = [""]
    for piece in PIECE.findall(SUBSTITUTION.sub("$OUTPUT", line)):
        if piece in "|&;()":
            simple.append("")
        elif not re.match(r"#.|#$|\d?[<>]", piece):
            simple[-1] += piece
    for command in simple:
        if program := PROGRAM.match(command):
            yield tuple(shlex.split(command[program.end() :]))
        elif command.split()[:1] == ["ssh"]:
            yield from calls(shlex.split(command)[-1] if command.rstrip()[-1] in "'\"" else "")


def matches(shown: str, printed: str) -> bool:
    """Return whether a page shows this output. `…` stands for any text, and the width of gaps does not count."""
    first, *others = (_stable(piece) for piece in shown.split("…"))
    rest = _stable(printed)
    if not others:
        return rest == first
    if not rest.startswith(first):
        return False
    for piece in (first, *others[:-1]):
        if piece not in rest:
            return False
        rest = rest[rest.index(piece) + len(piece) :]
    return rest.endswith(others[-1])


def _stable(text: str) -> str:
    return " ".join(VARYING.sub("#", text).split())
