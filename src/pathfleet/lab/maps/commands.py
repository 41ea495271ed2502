"""The commands that a simulated multipathd obeys on its socket: those that pathfleet and its tests send."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping

from pathfleet.lab.host.devices import Map, Path
from pathfleet.lab.maps.daemon import Daemon
from pathfleet.lab.maps.effective import config_text
from pathfleet.lab.maps.replies import Replies

_SYNONYMS = {"show": "list", "multipaths": "maps", "multipath": "map", "del": "remove"}
_WORD = re.compile(r'"([^"]*)"|(\S+)')
#: multipathd replies to these while its maps are locked.
_LOCK_FREE = frozenset(("list daemon", "reconfigure", "shutdown"))
_OK = b"ok\n"
_NO_DEVICE = "device not found\n"


class Commands:
    """The replies of one daemon."""

    def __init__(self, daemon: Daemon) -> None:
        self._daemon = daemon
        self._replies = Replies(daemon)
        self._general: Mapping[str, Callable[[], list[bytes]]] = {
            "list daemon": self._show_daemon,
            "list maps json": self._replies.maps_json,
            "list topology": lambda: ["".join(self._replies.topology()).encode(errors="surrogateescape") or _OK],
            "list config": lambda: [config_text(daemon, local=False)],
            "list config local": lambda: [config_text(daemon, local=True)],
            "reconfigure": lambda: _done(daemon.reconfigure),
            "shutdown": lambda: _done(daemon.stop),
            "disablequeueing maps": lambda: self._each(daemon.queueing.disable),
            "restorequeueing maps": lambda: self._each(daemon.queueing.enable),
        }

    def needs_lock(self, line: str) -> bool:
        """Whether a command waits until the maps are unlocked."""
        verb, _ = _parsed(line)
        return verb not in _LOCK_FREE and self._is_known(verb)

    def answer(self, line: str, *, uid: int) -> list[bytes]:
        """Obey a command and return the reply in pieces, without the closing NUL."""
        verb, name = _parsed(line)
        if uid and self._daemon.dialect.denies_before_parsing and not line.startswith(("show", "list")):
            return [self._daemon.dialect.denied()]
        if not self._is_known(verb):
            return [self._daemon.dialect.unknown_command(line)]
        if uid and not verb.startswith("list"):
            return [self._daemon.dialect.denied()]
        if verb in self._general:
            return self._general[verb]()
        if verb in _PATH_COMMANDS:
            return [self._on_path(verb, name)]
        map_ = self._daemon.find_map(name)
        if verb == "list map json" and map_:
            return self._replies.map_json(map_)
        return [self._on_map(verb, map_) if map_ else self._add_map(verb, name)]

    def _is_known(self, verb: str) -> bool:
        return verb in self._general or verb in _MAP_COMMANDS or verb in _PATH_COMMANDS

    def _show_daemon(self) -> list[bytes]:
        daemon = self._daemon
        pending = " (pending reconfigure)" if daemon.pending and daemon.dialect.shows_pending_reconfigure else ""
        return [f"pid {daemon.pid} {daemon.state}{pending}\n".encode()]

    def _each(self, change: Callable[[Map], None]) -> list[bytes]:
        for map_ in self._daemon.maps:
            change(map_)
        return [_OK]

    def _on_map(self, verb: str, map_: Map) -> bytes:
        if verb == "remove map" and map_.open:
            return self._daemon.dialect.failure("map or partition in use\n")
        _MAP_COMMANDS[verb](self._daemon, map_)
        return _OK

    def _add_map(self, verb: str, wwid: str) -> bytes:
        paths = self._daemon.kernel.by_wwid.get(wwid)
        if verb != "add map" or not paths:
            return self._daemon.dialect.failure(_NO_DEVICE)
        if not self._daemon.configuration.is_blacklisted(wwid, [path.name for path in paths]):
            self._daemon.make_map(wwid)
        return _OK

    def _on_path(self, verb: str, name: str) -> bytes:
        daemon = self._daemon
        path = daemon.find_path(name)
        if path is None:
            return daemon.dialect.failure(_NO_DEVICE)
        if verb == "add path" and daemon.configuration.is_blacklisted(path.lun.wwid, [path.name]):
            return b"blacklisted\n"
        _PATH_COMMANDS[verb](daemon, path)
        return _OK


def _parsed(line: str) -> tuple[str, str]:
    """Return a command's keywords in their first spelling, and the name after `map` or `path`."""
    keywords: list[str] = []
    name = ""
    for match in _WORD.finditer(line):
        word = match[1] if match[1] is not None else match[2]
        if not name and keywords and keywords[-1] in ("map", "path"):
            name = word
        else:
            keywords.append(_SYNONYMS.get(word, word))
    return " ".join(keywords), name


def _done(change: Callable[[], None]) -> list[bytes]:
    change()
    return [_OK]


def _resize(daemon: Daemon, map_: Map) -> None:
    if map_.lun is not None and map_.lun.size != map_.size:
        daemon.kernel.resize(map_, map_.lun.size)


_MAP_COMMANDS: Mapping[str, Callable[[Daemon, Map], None]] = {
    "list map json": lambda _, __: None,
    "add map": lambda _, __: None,
    "remove map": lambda daemon, map_: daemon.kernel.remove(map_),
    "reload map": lambda daemon, map_: daemon.assembly.regroup(map_),
    "resize map": _resize,
    "disablequeueing map": lambda daemon, map_: daemon.queueing.disable(map_),
    "restorequeueing map": lambda daemon, map_: daemon.queueing.enable(map_),
}
_PATH_COMMANDS: Mapping[str, Callable[[Daemon, Path], None]] = {
    "add path": lambda daemon, path: daemon.assembly.assemble_one(path.lun.wwid, daemon.kernel.by_wwid[path.lun.wwid]),
    "remove path": lambda daemon, path: daemon.drop(path),
    "fail path": lambda daemon, path: daemon.pin(path, failed=True),
    "reinstate path": lambda daemon, path: daemon.pin(path, failed=False),
    "setmarginal path": lambda daemon, path: daemon.set_marginal(path, marginal=True),
    "unsetmarginal path": lambda daemon, path: daemon.set_marginal(path, marginal=False),
}
