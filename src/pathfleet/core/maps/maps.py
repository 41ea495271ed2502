"""Maps, path groups and paths from multipathd's reply to `show maps json`.

Reads every version since 0.6.2. Fields have multipathd's names. A field that an old version does not send gets a
default that does not change the health. Unused fields are skipped, because each string costs decoding time.
"""

from __future__ import annotations

import re
import sys
from collections.abc import Collection, Iterator
from contextlib import suppress
from enum import StrEnum
from itertools import islice
from operator import attrgetter
from typing import TYPE_CHECKING, Any, Generic, Literal, TypeVar, cast

import msgspec
from msgspec import Struct

from pathfleet.errors import CannotTell, CutShort

#: What multipathd prints for an unknown value.
UNKNOWN_WORDS = frozenset(("", "[undef]", "[unknown]", "(null)", "undef", "unknown"))

# A string that many maps have. msgspec decodes a `Literal` to one shared object, so `Replies` puts the words of a node
# here. Maps then need a third of the objects, and each pass over them takes half of the time.
if TYPE_CHECKING:
    _Word = str

    class _Worded: ...

else:
    _Word = TypeVar("_Word", bound=str)
    _Worded = Generic[_Word]


class Daemon(StrEnum):
    """The state of multipathd on a node."""

    RUNNING = "running"
    NOT_RUNNING = "not-running"
    NOT_INSTALLED = "not-installed"
    NOT_RESPONDING = "not-responding"


class Path(Struct, _Worded, frozen=True, gc=False):
    """A device of a map, with its states in device-mapper, in the path checker and in the SCSI layer."""

    dev: str
    dm_st: _Word = "undef"
    dev_st: _Word = "unknown"
    chk_st: _Word = "undef"
    pri: int = -1
    host_wwpn: _Word = ""
    target_wwpn: _Word = ""
    host_adapter: _Word = ""
    marginal_st: _Word = "normal"


class PathGroup(Struct, _Worded, frozen=True, gc=False):
    """A path group. The one that carries the I/O has `dm_st` "active"."""

    pri: int = -1
    dm_st: _Word = "undef"
    paths: tuple[Path[_Word], ...] = ()  # type: ignore[type-arg]


class _Revised(Struct, frozen=True, gc=False, kw_only=True):
    """A field by keyword, so that those of subclasses keep their positions."""

    rev: str = ""


class Map(_Revised, _Worded, frozen=True, gc=False):
    """The multipath device of a LUN on this node. `uuid` is the WWID, `sysfs` is `dm-N`."""

    name: str = ""
    uuid: str = ""
    sysfs: str = ""
    queueing: str = "-"
    dm_st: _Word = "undef"
    features: _Word = ""
    vend: _Word = ""
    prod: _Word = ""
    path_groups: tuple[PathGroup[_Word], ...] = ()  # type: ignore[type-arg]
    write_prot: _Word = "rw"

    @property
    def alias(self) -> str | None:
        """The name, None if it is the WWID."""
        return self.name if self.name != self.uuid else None

    @property
    def vendor(self) -> str | None:
        """The vendor of the LUN, None if unknown."""
        return _word(self.vend)

    @property
    def product(self) -> str | None:
        """The product name of the LUN, None if unknown."""
        return _word(self.prod)

    @property
    def revision(self) -> str | None:
        """The revision of the LUN, None if unknown."""
        return _word(self.rev)


def device_names(maps: Collection[Map]) -> frozenset[str]:
    """Return the block devices of these maps and of their paths."""
    paths = [path.dev for map_ in maps for group in map_.path_groups for path in group.paths]
    return frozenset({*paths, *(map_.sysfs for map_ in maps)})  # the copy of a set has less spare room


def _word(padded: str) -> str | None:
    # multipathd prints `##` for a map without paths
    return None if padded.strip() in ("", "##") else padded.strip()


class _ManyMaps(Struct, _Worded, frozen=True, gc=False):
    maps: tuple[Map[_Word], ...]  # type: ignore[type-arg]


class _OneMap(Struct, frozen=True, gc=False):
    map: Map


_many_maps = msgspec.json.Decoder(_ManyMaps)
_one_map = msgspec.json.Decoder(_OneMap)
_UNDECODABLE = (msgspec.DecodeError, UnicodeDecodeError, RecursionError)


def decode(reply: bytes) -> tuple[Map, ...]:
    """Return the maps of a reply to `show maps json` or `show map WWID json`.

    Raises CannotTell for anything else. multipathd does not escape strings, so a quote in one can damage that string.
    """
    try:
        # a backslash is always a literal one, even if it looks like a JSON escape
        return _many_maps.decode(_escaped(reply) if b"\\" in reply else reply).maps
    except _UNDECODABLE as error:
        return _decode_odd(reply.rstrip(b"\0 \r\n\t"), error)


#: The text between two maps of a reply. Every version prints it so.
_NEXT_MAP = b'},{\n      "name"'
#: States that a failure brings. Any other word is learned when it appears.
_STATES = frozenset(
    ("failed", "faulty", "ghost", "enabled", "blocked", "offline", "transport-offline", *UNKNOWN_WORDS)
)
#: Words are shared for at least this many maps, and up to this many words.
_MANY_MAPS, _WORDS_LIMIT = 100, 256
#: If so many of the first maps changed, most others did too.
_SAMPLE = 32


class Replies:
    """Decodes one reply after the other. A map whose text did not change is the same object as before."""

    def __init__(self) -> None:
        #: The last valid reply, and the length of each map's text in it, once that was needed.
        self.last = b""
        self._lengths: list[int] = []
        self._maps: tuple[Map, ...] = ()
        self._words = _STATES
        self._of_words: object = None

    def decode(self, reply: bytes) -> tuple[Map, ...]:
        """Return the maps, as the same tuple if the reply is the same. Raises CannotTell."""
        if reply and reply == self.last:
            return self._maps
        changed, lengths = self._changed(reply)
        if changed and (maps := self._with(changed)):
            self._maps, self._lengths = maps, lengths
        else:
            self._maps, self._lengths = self._whole(reply), []
        self.last = reply
        return self._maps

    def _whole(self, reply: bytes) -> tuple[Map, ...]:
        """Return the maps of a reply, with one object for each known word."""
        if not self.last:  # these maps stay as long as nothing changes
            with suppress(*_UNDECODABLE):
                self._learn(_first_maps(reply))
        if self._of_words and b"\\" not in reply:
            with suppress(*_UNDECODABLE):
                return cast("_ManyMaps", msgspec.json.decode(reply, type=self._of_words)).maps
        maps, self._of_words = decode(reply), None
        self._learn(maps)
        return maps

    def _learn(self, maps: tuple[Map, ...]) -> None:
        if len(maps) >= _MANY_MAPS and len(self._words) <= _WORDS_LIMIT:
            self._words |= {*map(sys.intern, _words_of(maps))}  # the same objects as in the code compare faster
            if len(self._words) <= _WORDS_LIMIT:
                self._of_words = cast("Any", _ManyMaps)[cast("Any", Literal)[*sorted(self._words)]]

    def _changed(self, reply: bytes) -> tuple[dict[int, bytes], list[int]]:
        """Return the new texts by their place, and all lengths. Nothing if many are new: `_whole` is faster then."""
        changed, lengths, start, last = dict[int, bytes](), list[int](), 0, len(self._maps) - 1
        old, old_start = memoryview(self.last), 0
        for number, length in enumerate(self._lengths or _lengths(self.last)):
            end, old_end = start + length, old_start + length + len(_NEXT_MAP)
            if not reply.startswith(old[old_start:old_end], start) or (number == last and end != len(reply)):
                end = reply.find(_NEXT_MAP, start) if number < last else len(reply)
                changed[number] = reply[start:end]
                if end < 0 or len(changed) * 2 > min(last + 1, number + _SAMPLE):
                    return {}, []
            lengths.append(end - start)
            start, old_start = end + len(_NEXT_MAP), old_end
        return (changed, lengths) if len(lengths) == len(self._maps) else ({}, [])

    def _with(self, changed: dict[int, bytes]) -> tuple[Map, ...]:
        """Return the maps with these new texts, nothing unless each text is one map."""
        maps = list(self._maps)
        for number, text in changed.items():
            head = b'{"maps": [{\n"name"' if number else b""
            tail = b"}]}" if number < len(maps) - 1 else b""
            try:
                (maps[number],) = decode(head + text + tail)
            except (CannotTell, ValueError):
                return ()
        return tuple(maps)


class Model(Struct, frozen=True):
    """What `device` entries match in a LUN. None is unknown."""

    vendor: str | None = None
    product: str | None = None
    revision: str | None = None


def _words_of(maps: tuple[Map, ...]) -> set[str]:
    groups = [group for map_ in maps for group in map_.path_groups]
    kinds = {
        *map(attrgetter("dm_st", "features", "vend", "prod", "write_prot"), maps),
        *map(
            attrgetter("dm_st", "dev_st", "chk_st", "host_wwpn", "target_wwpn", "host_adapter", "marginal_st"),
            [path for group in groups for path in group.paths],
        ),
    }
    return {group.dm_st for group in groups}.union(*kinds)


def _first_maps(reply: bytes) -> tuple[Map, ...]:
    """Return enough maps to learn the words of a large reply, and none of a small one."""
    lengths = [*islice(_lengths(reply), _MANY_MAPS + 1)][:-1]
    if len(lengths) < _MANY_MAPS:
        return ()
    return _many_maps.decode(reply[: sum(lengths) + len(_NEXT_MAP) * (_MANY_MAPS - 1)] + b"}]}").maps


def _lengths(reply: bytes) -> Iterator[int]:
    start = 0
    while (end := reply.find(_NEXT_MAP, start)) >= 0:
        yield end - start
        start = end + len(_NEXT_MAP)
    yield len(reply) - start


def _decode_odd(text: bytes, error: Exception) -> tuple[Map, ...]:
    if not text.lstrip().startswith(b"{"):
        raise refusal(text)
    escaped = _escaped(text)
    for decoder in (_many_maps, _one_map):
        try:
            document = decoder.decode(escaped)
        except _UNDECODABLE:
            continue
        return document.maps if isinstance(document, _ManyMaps) else (document.map,)
    raise _broken(text, error)


# Each field has its own line (print.c of multipath-tools, every version), so a raw string ends at the last quote of
# its line. The next line must be a field or the end of the object, else the string contains the line break. The limit
# of 1,024 characters, far above any real string, keeps the search linear.
_STRING_FIELD = re.compile(
    r'^([ \t]*"\w+" : ")(.{0,1024}?)("(?:,[ \t]*(?=\r?\n[ \t]*")|(?=\r?\n[ \t]*\})))', re.MULTILINE | re.DOTALL
)


def _escaped(text: bytes) -> bytes:
    """Escape all strings. Bytes that are not UTF-8 become U+FFFD."""

    def escape(field: re.Match[str]) -> str:
        head, raw, tail = field.groups()
        return head + msgspec.json.encode(raw).decode()[1:-1] + tail

    return _STRING_FIELD.sub(escape, text.decode("utf-8", "replace")).encode()


_PROMPT = b"multipathd>"


def refusal(text: bytes) -> CannotTell:
    """Return the error for a reply that is not JSON."""
    first = text.split(b"\n", 1)[0].decode("utf-8", "replace").strip()[:120]
    words = text[:200].split()
    if not words:
        return CannotTell("multipathd sent an empty reply; try again, or see `journalctl -u multipathd`")
    if _PROMPT in text:
        return CannotTell(
            "this is an interactive session with multipathd's prompt; "
            "use only the output of `multipathd show maps json`",
            passing=False,
        )
    if b"timeout" in words[:2]:
        return CannotTell(
            "multipathd answered `timeout` because it was too busy to list its maps; "
            "if this persists, raise uxsock_timeout in multipath.conf"
        )
    if b"permission" in words[:2]:
        return CannotTell("multipathd answered `permission deny`; run this as root", passing=False)
    if b"CLI commands reference" in text or b"multipath-tools v" in text:
        return CannotTell(
            "multipathd answered with its help text because it does not have the command; "
            "maps in JSON need multipath-tools 0.6.2 or newer",
            passing=False,
        )
    if words[0] == b"fail":
        return CannotTell(
            "multipathd answered `fail`: a map was removed while it was listed, or multipathd is stopping; "
            "if this persists, see `journalctl -u multipathd`"
        )
    if words == [b"ok"]:
        return CannotTell(
            "multipathd answered `ok`, which lists no maps; use the output of `multipathd show maps json`",
            passing=False,
        )
    return CannotTell(f"not a JSON reply of multipathd; it starts with {first!r}", passing=False)


def _broken(text: bytes, error: Exception) -> CannotTell:
    if _PROMPT in text:
        return refusal(text)
    if not text.endswith(b"}") or text.count(b"{") > text.count(b"}"):
        return CutShort(
            f"the reply of multipathd is cut short after {len(text)} bytes; try again "
            "(multipath-tools 0.8.8 to 0.9.1 do this when they are slow)"
        )
    return CannotTell(f"the reply of multipathd is invalid JSON: {error}")


_VERSION = re.compile(rb"multipath-tools v(\d+(?:\.\d+)+)")


def version_in(help_text: bytes) -> str | None:
    """Return the version in multipathd's help text, which every version sends for an unknown command."""
    found = _VERSION.search(help_text)
    return found[1].decode() if found else None


def known(word: str) -> str | None:
    """Return a value of multipathd, None if it means unknown."""
    return None if word in UNKNOWN_WORDS else word


def model_of(map_: Map) -> Model:
    """Return the model of the LUN of a map."""
    return Model(map_.vendor, map_.product, map_.revision)
