"""Read files as editors and terminals save them, up to a limit, and write files whole or not at all."""

from __future__ import annotations

import json
import os
import stat
import sys
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

import tomli

from pathfleet.atomic_files import replace_file
from pathfleet.errors import PathfleetError, SettingsError

#: A token or URL on the standard input, in bytes.
LINE_LIMIT: Final = 64 * 1024
#: Quotes and spaces from a web page or word processor, which look right in an editor.
_TYPOGRAPHIC: Final = frozenset("\xa0\u200b\u2018\u2019\u201c\u201d\u201e\ufeff")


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


def read_text(file: Path | str, limit: int, *, dash: bool = False) -> str:
    """Return the `decoded` text of a file of up to `limit` bytes. Raises Unreadable."""
    return decoded(read_bytes(file, limit, dash=dash), str(file))


def write(file: Path, content: bytes, *, private: bool = False, new: bool = False) -> None:
    """Write a file that the user has named. After an error, an earlier one is unchanged. Raises PathfleetError.

    An earlier file keeps its owner and mode, and can be a symbolic link, a device or a FIFO. A `private` one is
    replaced instead, with the mode 0600. A `new` one is private, and must not exist.
    """
    exists = os.path.lexists(file)
    if new and exists:
        raise PathfleetError(f"cannot write {file}: File exists")
    try:
        if private or new:
            replace_file(file, content, mode=0o600)
        elif descriptor := _output_at(file):
            with os.fdopen(descriptor, "wb", closefd=False) as stream:
                stream.write(content)
        elif exists:
            _write_over(file, content)
        else:
            replace_file(file, content, mode=None)
    except OSError as error:
        raise PathfleetError(f"cannot write {file}: {error.strerror}") from error


def _output_at(file: Path) -> int | None:
    """Return standard output or standard error if a path leads there. A script's log must not be replaced."""
    for descriptor in (1, 2):
        with suppress(OSError):
            if os.path.samestat(file.stat(), os.fstat(descriptor)):
                return descriptor
    return None


def _write_over(file: Path, content: bytes) -> None:
    """Replace the regular file to which a path leads, or write into anything else. Raises OSError."""
    # the kernel decides whether this user can follow the link and write the file
    with os.fdopen(os.open(file, os.O_WRONLY | os.O_CREAT, 0o666), "wb") as stream:
        opened = os.fstat(stream.fileno())
        target = file.resolve()
        if stat.S_ISREG(opened.st_mode) and target.exists() and os.path.samestat(opened, target.lstat()):
            replace_file(target, content, like=opened)
        else:
            stream.write(content)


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
    """Return the encoding by the byte order mark, or by the zero bytes of ASCII in UTF-16 and UTF-32."""
    if content.startswith(bytes(4)):  # a log that logrotate has truncated under its writer
        return "UTF-8"
    return json.detect_encoding(content).removesuffix("-sig").upper()


def toml(text: str) -> dict[str, Any]:
    """Return a TOML document. Raises Unreadable, without a file name."""
    try:
        return tomli.loads(text)
    except tomli.TOMLDecodeError as error:
        character = text[error.pos : error.pos + 1]
        hint = ""
        if character in _TYPOGRAPHIC:
            hint = f"; replace the typographic quote or space U+{ord(character):04X} with a plain one"
        raise Unreadable(f"not TOML: {error}{hint}") from error
    except RecursionError:
        raise Unreadable("not TOML that pathfleet reads: keys or values are nested too deeply") from None
    except ValueError:
        raise Unreadable("not TOML that pathfleet reads: a number has too many digits") from None
