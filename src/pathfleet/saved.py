"""Read files as editors and terminals save them, up to a limit."""

from __future__ import annotations

import codecs
import re
import sys
import tomllib
from pathlib import Path
from typing import Any, Final

from pathfleet.errors import SettingsError

#: tomllib needs quadratic memory for the parts of a key, and up to 1 KB for each table.
KEY_PARTS_LIMIT: Final = 16
TABLES_LIMIT: Final = 200_000
#: A token or URL on the standard input, in bytes.
LINE_LIMIT: Final = 64 * 1024

#: The mark of UTF-32 LE starts with that of UTF-16 LE.
_MARKS: Final = {
    (codecs.BOM_UTF32_LE, codecs.BOM_UTF32_BE): "UTF-32",
    (codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE): "UTF-16",
}
#: The end of a string is optional, which keeps the search linear.
_STRING_OR_COMMENT: Final = re.compile(
    r'"""(?:[^"\\]++|\\.|"(?!""))*+"{0,5}'
    r"|'''(?:[^']++|'(?!''))*+'{0,5}"
    r'|"(?:[^"\\\n]++|\\.)*+"?'
    r"|'[^'\n]*+'?|#[^\n]*+",
    re.DOTALL,
)
_LONG_KEY: Final = re.compile(rf"(?:\.[^.,=\n]*+){{{KEY_PARTS_LIMIT}}}")


class Unreadable(SettingsError):
    """A file cannot be read, exceeds its limit, or is not text."""


class NoSuchFile(Unreadable):
    """A file does not exist."""


class TooLong(Unreadable):
    """A file exceeds its limit. `start` has its first bytes, one more than the limit."""

    def __init__(self, file: Path | str, start: bytes) -> None:
        super().__init__(f"cannot read {file}: it has more than {len(start) - 1} bytes, which is the limit")
        self.start = start


def read_bytes(file: Path | str, limit: int, *, dash: bool = False) -> bytes:
    """Return a file of up to `limit` bytes. With `dash`, `-` is standard input. Raises Unreadable."""
    try:
        if dash and str(file) == "-":
            content = sys.stdin.buffer.read(limit + 1)
        else:
            with Path(file).open("rb") as stream:
                content = stream.read(limit + 1)
    except FileNotFoundError:
        raise NoSuchFile(f"cannot read {file}: no such file") from None
    except PermissionError as error:
        raise Unreadable(f"cannot read {file}: permission denied; run this as root") from error
    except OSError as error:
        raise Unreadable(f"cannot read {file}: {error.strerror}") from error
    if len(content) > limit:
        raise TooLong(file, content)
    return content


def read_text(file: Path | str, limit: int, *, dash: bool = False, errors: str = "strict") -> str:
    """Return the `decoded` text of a file of up to `limit` bytes. Raises Unreadable."""
    return decoded(read_bytes(file, limit, dash=dash), str(file), errors=errors)


def read_line() -> str:
    """Return the first line of the standard input, without surrounding blanks. Raises Unreadable."""
    line = sys.stdin.buffer.readline(LINE_LIMIT + 1)
    if len(line) > LINE_LIMIT:
        raise TooLong("the line on the standard input", line)
    # in UTF-16 LE, the line feed ends in a zero byte that was not read
    rest = b"\0" * (len(line) % 2) if encoding_of(line) != "UTF-8" else b""
    return decoded(line + rest, "standard input").strip()


def decoded(content: bytes, name: str, *, errors: str = "strict") -> str:
    """Return UTF-8, UTF-16 or UTF-32 as text with line feeds and without a byte order mark. Raises Unreadable."""
    encoding = encoding_of(content)
    try:
        text = content.decode(encoding, errors)
    except UnicodeDecodeError as error:
        line = content[: error.start].decode(encoding, "replace").count("\n") + 1
        raise Unreadable(f"{name}, line {line}: invalid {encoding}; save the file as UTF-8") from error
    text = text.lstrip("\ufeff").replace("\r\r\n", "\n").replace("\r\n", "\n")
    return text if "\n" in text else text.replace("\r", "\n")


def encoding_of(content: bytes) -> str:
    """Return the encoding by the byte order mark, or by the zero bytes of ASCII in UTF-16."""
    for marks, encoding in _MARKS.items():
        if content.startswith(marks):
            return encoding
    zeros = "".join("x" if byte else "0" for byte in content[:4])
    return {"x0x0": "UTF-16LE", "0x0x": "UTF-16BE"}.get(zeros, "UTF-8")


def toml(text: str) -> dict[str, Any]:
    """Return a TOML document, in time and memory proportional to its size. Raises Unreadable, without a file name."""
    bare = _STRING_OR_COMMENT.sub("", text)
    if _LONG_KEY.search(bare):
        raise Unreadable(f"not TOML that pathfleet reads: a key has more than {KEY_PARTS_LIMIT} parts")
    if sum(map(bare.replace("[[", "[").count, "[{.")) > TABLES_LIMIT:
        raise Unreadable(f"not TOML that pathfleet reads: it has more than {TABLES_LIMIT} tables, arrays and dots")
    try:
        return tomllib.loads(text)
    except tomllib.TOMLDecodeError as error:
        raise Unreadable(f"not TOML: {error}{_pasted(bare)}") from error
    except RecursionError:
        raise Unreadable("not TOML that pathfleet reads: values are nested too deeply") from None
    except ValueError:
        raise Unreadable("not TOML that pathfleet reads: a number has too many digits") from None


def _pasted(bare: str) -> str:
    """Name a character from a web page or word processor, which looks right in an editor."""
    found = re.search("[\xa0\u200b\u2018\u2019\u201c\u201d\u201e\ufeff]", bare)
    return f"; replace the typographic quote or space U+{ord(found[0]):04X} with a plain one" if found else ""
