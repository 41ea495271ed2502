"""Print results: tables for people, JSON and YAML for programs.

A terminal and a pipe get the same page. In a pipe it has no colors, and no line is wrapped.
All output goes through `put`, which prints `?` for a character that the encoding of the output lacks.
"""

from __future__ import annotations

import json
import re
import sys
import textwrap
import time
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from itertools import chain, groupby, zip_longest
from typing import Any, TypeVar

import click
import msgspec
from click.shell_completion import CompletionItem

from pathfleet.core.text import quantities

F = TypeVar("F", bound=Callable[..., object])

_PLAIN_WORD = re.compile(r"[A-Za-z0-9_][A-Za-z0-9._:+=@-]*")
#: What some reader of YAML may take for a number or a boolean.
_NO_PLAIN_STRING = re.compile(r"[-+.]*[0-9]|[yYnN]$")

#: A command that users copy: in backticks, or at the end after `run: `. It is never wrapped.
_COMMAND = re.compile(r"`[^`]+`|(?<=: )(?:pathfleet cluster|systemctl) .*")
#: Stands for its blanks meanwhile. `clean` leaves no such character.
_GLUE = "\0"

FORMATS = ("table", "json", "yaml")

#: Texts with their styles. They may contain control characters of a device or another node; see `clean`.
Line = Sequence[tuple[str, str]]

#: The columns between two cells of a table, and the length of a text that is not wrapped.
_GAP = 2
_SHORT = 20
#: Of the cells below a row.
_INDENT = 4
#: The heads of columns that are aligned to the right, and of those that are the last to move below their rows.
_RIGHT = ("SIZE", "AGE", "PRI", "MAPS", "IOPS", "READ MB/S", "WRITE MB/S", "MS")
_NAMING = (
    "NODE",
    "LUN",
    "ALIAS",
    "PATH",
    "PATHS",
    "STATE",
    "TIME",
    "CHANGE",
    "MS",
    "REL LATENCY",
    "ONE PATH DROPS",
    "ALL PATHS DROP",
)

#: The color of each word.
STYLES = {
    "optimal": "green",
    "degraded": "yellow",
    "failed": "bold red",
    "unknown": "magenta",
    "missing": "bold red",
    "usable": "green",
    "standby": "cyan",
    "down": "bold red",
    "running": "green",
    "not-running": "yellow",
    "not-installed": "yellow",
    "no-maps": "green",
    "not-responding": "magenta",
    "online": "green",
    "offline": "bold red",
    "ok": "green",
}


#: Replacements for the signs of tables where the output has no Unicode.
_ASCII = str.maketrans({"✗": "x", "—": "-", "·": ".", "…": "~"})


def moment(seconds: int) -> str:
    """Return a time in the local time zone."""
    return time.strftime("%Y-%m-%d %H:%M", time.localtime(seconds))


def output_option(*more: str) -> Callable[[F], F]:
    """Add the option `--output`, with `more` formats."""
    return click.option(
        "-o",
        "--output",
        type=click.Choice((*FORMATS, *more)),
        default="table",
        show_default=True,
        help="Set the output format.",
    )


def show(document: object, output: str, table: Callable[[], None] = lambda: None) -> None:
    """Print a document as JSON or YAML, or call `table`."""
    if output == "table":
        table()
        return
    plain = json.loads(msgspec.json.encode(document))
    put(json_text(plain) if output == "json" else yaml_text(plain))


def put(text: str) -> None:
    """Print a line."""
    click.echo(text if is_unicode() else text.encode(_encoding(), "replace").decode(_encoding()))


def is_unicode() -> bool:
    """Return whether the output takes every character."""
    return _encoding().lower().replace("-", "").startswith("utf")


def _encoding() -> str:
    return sys.stdout.encoding or "ascii"


def json_text(plain: object, indent: int | None = 2) -> str:
    """Return a value as readable JSON without control characters. Without `indent`, it has one line."""
    lines = json.dumps(plain, indent=indent, ensure_ascii=not is_unicode()).split("\n")
    return "\n".join(line if line.isprintable() else _escaped_where_needed(line) for line in lines)


def _escaped_where_needed(line: str) -> str:
    return "".join(char if char.isprintable() else json.dumps(char)[1:-1] for char in line)


def print_table(columns: Sequence[str], rows: Iterable[Sequence[str]], *, title: str | None = None) -> None:
    """Print a table. Only on a terminal, it has colors and is fitted to the width."""
    cells = [[(cell, STYLES.get(cell.partition(" ")[0], "")) for cell in row] for row in rows]
    if title is not None:
        print_paragraph(title, "italic")
    print_lines(table(columns, cells, terminal_width()))


def table(heads: Sequence[str], rows: Iterable[Line], width: int | None) -> list[Line]:
    """Return the lines of a table that fits the width. Without one, each row is one line.

    Long texts wrap. If that is not enough, the widest columns move below their rows, where empty and dim cells are
    left out. Words are never cut or folded, because a cut name may be ambiguous.
    """
    cells = [[(head, "bold") for head in heads], *([(clean(text), style) for text, style in row] for row in rows)]
    right = [place for place, head in enumerate(heads) if head in _RIGHT]
    lines = columns(cells, right)
    if width is None or sum(width_of(text) for text, _ in lines[0]) <= width:
        return lines
    return _narrowed(heads, cells, right, width)


def _narrowed(heads: Sequence[str], cells: Sequence[Line], right: Collection[int], width: int) -> list[Line]:
    """Return the lines of a table that is too wide. The first row of `cells` has the heads."""
    widths = _widths([[text for text, _ in column] for column in zip(*cells, strict=True)], width)
    head_row, *rows = cells
    moved = [place for place in range(len(heads)) if place not in widths]
    # what all rows have in common stands once, at the end
    common = [place for place in moved if len(rows) > 1 and len({row[place] for row in rows}) == 1]
    below_each_row = [place for place in moved if place not in common]
    lines = [*_row(head_row, widths, right)]
    for row in rows:
        lines += _row(row, widths, right)
        lines += _below(" " * _INDENT, ((heads[place], row[place]) for place in below_each_row), width)
    return [*lines, *_below("all rows: ", ((heads[place], rows[0][place]) for place in common), width)]


def _widths(texts: Sequence[Sequence[str]], room: int) -> dict[int, int]:
    """Return the width of each column that fits into the room, by its place. A column begins with its head."""

    def spare(widths: Mapping[int, int]) -> int:
        return room - sum(widths.values()) - _GAP * (len(widths) - 1)

    least = dict(enumerate(map(_narrowest, texts)))
    if spare(least) < 0:  # a very long name at the start of a row gets a line of its own
        texts = [[texts[0][0], *(text for text in texts[0][1:] if _least_width(text) < room // 2)], *texts[1:]]
        least[0] = _narrowest(texts[0])
    while spare(least) < 0 and len(least) > 1:
        del least[max([*least][1:], key=lambda place: (texts[place][0] not in _NAMING, least[place], place))]
    widths = {place: max(map(width_of, texts[place])) for place in least}
    while spare(widths) < 0 and widths != least:
        widths[max((place for place in least if widths[place] > least[place]), key=widths.__getitem__)] -= 1
    return widths


def _narrowest(column: Sequence[str]) -> int:
    return max([*map(width_of, column[0].split()), *map(_least_width, column[1:])], default=0)


def _least_width(cell: str) -> int:
    """Return the width below which a cell is hard to read: that of a short text, or of the longest word."""
    return width_of(cell) if len(cell) <= _SHORT else max(_SHORT, *map(width_of, _words(cell)), 0)


def _row(row: Line, widths: Mapping[int, int], right: Collection[int]) -> Iterator[Line]:
    """Yield the lines of the cells that have a width."""
    parts = {place: _folded(row[place][0], width) for place, width in widths.items()}
    if any(width_of(text) > widths[0] for text in parts[0]):
        yield from ([(text, row[0][1])] for text in _folded(row[0][0], sum(widths.values())))
        parts[0] = []
    for texts in zip_longest(*parts.values(), fillvalue=""):
        cells = (
            _padded((text, row[place][1]), width, is_right=place in right)
            for text, (place, width) in zip(texts, widths.items(), strict=True)
        )
        yield [each for cell in cells for each in cell][:-1]


def _below(start: str, cells: Iterable[tuple[str, tuple[str, str]]], width: int) -> list[Line]:
    """Return cells with their heads, as many in a line as fit."""
    lines: list[list[tuple[str, str]]] = []
    end = width
    for head, (text, style) in cells:
        if text in ("", "-") or style == "dim":
            continue
        label = f"{head.lower()}: "
        if end + _GAP + len(label) + width_of(text) <= width:
            lines[-1] += [(" " * _GAP + label, "dim"), (text, style)]
        else:
            label = (" " * len(start) if lines else start) + label
            parts, indent = _folded(text, width - len(label)), len(label)
            if (room := width - max(map(width_of, parts), default=0)) < indent:  # a word needs the whole line
                lines.append([(label, "dim")])
                label, indent = "", min(room, _INDENT + _GAP)
            lines += ([(("" if row else label).ljust(indent), "dim"), (part, style)] for row, part in enumerate(parts))
        end = sum(width_of(part) for part, _ in lines[-1])
    return [*lines]


def _folded(text: str, room: int) -> list[str]:
    """Return text in lines of this width. Only a single word or command can be wider."""
    if width_of(text) <= room:
        return [text]
    lines: list[str] = []
    for word in _words(text):
        if lines and width_of(f"{lines[-1]} {word}") <= room:
            lines[-1] += f" {word}"
        else:
            lines.append(word)
    return lines


def _glued(text: str) -> str:
    return _COMMAND.sub(lambda command: command[0].replace(" ", _GLUE), text)


def _words(text: str) -> list[str]:
    return [word.replace(_GLUE, " ") for word in _glued(text).split()]


def _wrap(text: str, room: int, hanging: int = 0) -> list[str]:
    lines = textwrap.wrap(
        _glued(text), max(room, 30), subsequent_indent=" " * hanging, break_on_hyphens=False, break_long_words=False
    )
    return [line.replace(_GLUE, " ") for line in lines] or [""]


def wrapped(text: str, width: int | None, indent: int) -> list[str]:
    """Return text as lines that fit beside an indent, except for a long word or command. Without a width, one line."""
    return [clean(text)] if width is None else _wrap(clean(text), width - indent)


def paragraph(text: str, style: str, width: int | None, lead: Line = ()) -> Iterator[Line]:
    """Yield a text that wraps beside its `lead`, such as a label or an indent."""
    indent = sum(len(word) for word, _ in lead)
    first, *rest = wrapped(text, width, indent)
    yield [*lead, (first, style)]
    for line in rest:
        yield [(" " * indent + line, style)]


def hanging(line: Line, width: int | None, indent: int) -> Iterator[Line]:
    """Yield a line in parts that fit the width and keep their styles. All but the first have an indent."""
    whole = clean("".join(text for text, _ in line))
    if width is None or len(whole) <= width:
        yield line
        return
    styles, end = [style for text, style in line for _ in text], 0
    for part in _wrap(whole, width, indent):
        text = part.lstrip(" ")
        start = whole.index(text, end)
        end = start + len(text)
        yield [(part.removesuffix(text), ""), *zip(text, styles[start:end], strict=True)]


def say(*sentences: str, err: bool = False) -> None:
    """Print sentences without control characters. Only on a terminal, they wrap."""
    width = terminal_width(err=err)
    for text in map(clean, sentences):
        indent = len(text) - len(text.lstrip(" "))
        for line in [text] if width is None else _wrap(text, width, indent + _GAP):
            if err:
                click.echo(line, err=True)
            else:
                put(line)


def warn(*texts: str) -> None:
    """Print warnings on the error output."""
    say(*(f"warning: {text}" for text in texts), err=True)


def tell(*sentences: str) -> None:
    """Print progress or remarks on the error output, which leaves the standard output to the result."""
    say(*sentences, err=True)


def print_paragraph(text: str, style: str = "") -> None:
    """Print a `paragraph`."""
    print_lines(paragraph(text, style, terminal_width()))


def print_line(text: str) -> None:
    """Print one line of text without control characters."""
    put(clean(text))


def print_text(lines: Iterable[str]) -> None:
    """Print lines of a file with their tabs, but without terminal control characters."""
    for line in lines:
        click.echo("\t".join(map(clean, line.split("\t"))))


def print_lines(lines: Iterable[Line]) -> None:
    """Print lines, with their styles on a terminal."""
    if not sys.stdout.isatty():
        texts = [clean("".join([text for text, _ in line]).rstrip()) for line in lines]
        if texts:
            put("\n".join(texts))
        return
    console = _console()
    with console.capture() as drawn:
        for line in lines:
            console.print(text_of(line), soft_wrap=True)
    for text in drawn.get().splitlines():
        put(text.rstrip())


def text_of(line: Line) -> Any:  # noqa: ANN401 - rich.text.Text, imported late
    """Return a line as rich's Text. Neighbors of one style are joined, because a wide matrix has very many texts."""
    from rich.text import Text  # noqa: PLC0415 - likewise

    joined = [
        (clean("".join(text for text, _ in run)), style) for style, run in groupby(line, key=lambda word: word[1])
    ]
    return Text.assemble(*joined)


def terminal_width(*, err: bool = False) -> int | None:
    """Return the width of the terminal, None if the output, or with `err` the error output, is not a terminal."""
    if not (stream := sys.stderr if err else sys.stdout) or not stream.isatty():
        return None
    import shutil  # noqa: PLC0415 - it loads three kinds of compression

    return shutil.get_terminal_size().columns


def terminal_height() -> int:
    """Return the number of lines of the terminal."""
    import shutil  # noqa: PLC0415 - likewise

    return shutil.get_terminal_size().lines


def width_of(text: str) -> int:
    """Return the width of text on a terminal."""
    if text.isascii() or (text.isprintable() and text.translate(_ASCII).isascii()):
        return len(text)
    from rich.cells import cell_len  # noqa: PLC0415 - most texts need no table of widths

    return cell_len(clean(text))


def cut(text: str, room: int) -> str:
    """Return text in at most `room` columns of a terminal, with `…` if it was cut."""
    text = clean(text)
    if width_of(text) <= room:
        return text
    text = text[:room]
    while width_of(text) >= room:
        text = text[:-1]
    return f"{text}…"


def columns(rows: Sequence[Line], right: Collection[int] = ()) -> list[Line]:
    """Return rows with aligned columns. `right` has the numbers of the columns that are aligned to the right."""
    aligned = []
    for place, column in enumerate(zip(*rows, strict=True)):
        distinct = set(column)  # most cells of a long table repeat
        width = max(width_of(text) for text, _ in distinct)
        padded = {cell: _padded(cell, width, is_right=place in right) for cell in distinct}
        aligned.append([padded[cell] for cell in column])
    return [[*chain.from_iterable(cells)][:-1] for cells in zip(*aligned, strict=True)]


def _padded(cell: tuple[str, str], width: int, *, is_right: bool) -> Line:
    """Return a cell with its blanks and the gap after it."""
    blanks, gap = (" " * (width - width_of(cell[0])), ""), (" " * _GAP, "")
    return (blanks, cell, gap) if is_right else (cell, blanks, gap)


def _console() -> Any:  # noqa: ANN401 - rich.console.Console, imported late
    from rich.console import Console  # noqa: PLC0415 - likewise

    return Console(highlight=False)


def clean(text: str) -> str:
    """Return text without control characters, because devices and other nodes choose some of it."""
    if not text.isprintable():
        text = "".join(character if character.isprintable() else "\N{REPLACEMENT CHARACTER}" for character in text)
    return text if text.isascii() or is_unicode() else text.translate(_ASCII)


def completions(names: Mapping[str, str | None], incomplete: str) -> list[CompletionItem]:
    """Return the names that start with the typed text, each with its help.

    Names that a shell would expand or run are left out, because it inserts them without quotes.
    """
    return [
        CompletionItem(name, help=told)
        for name, told in names.items()
        if name.startswith(incomplete) and _PLAIN_WORD.fullmatch(name)
    ]


size = quantities.size_text


def yaml_text(plain: object) -> str:
    """Return a value as YAML without control characters, with quotes where a string could be read as another type."""
    import yaml  # noqa: PLC0415 - few commands print it

    class Dumper(yaml.SafeDumper):
        """PyYAML quotes by YAML 1.1, but version 1.2 reads a WWID of digits and one `e` as a number."""

    Dumper.add_implicit_resolver("!quoted", _NO_PLAIN_STRING, None)
    is_readable = is_unicode() and json.dumps(plain, ensure_ascii=False).isprintable()
    return yaml.dump(plain, Dumper=Dumper, allow_unicode=is_readable, sort_keys=False, width=sys.maxsize).rstrip("\n")
