"""Look up any name for a command, and print what it stands for.

The answer of an agent needs neither the store nor a collector, so they are imported late.
"""
# ruff: noqa: PLC0415

from __future__ import annotations

import asyncio
import os
import re
import shlex
from collections.abc import Iterator
from typing import TYPE_CHECKING, Final

from pathfleet.api.client.ask import Asker
from pathfleet.cli.terminal import render
from pathfleet.cli.terminal.cells import io_marks
from pathfleet.core.matrix.matrix import State
from pathfleet.core.text.quantities import size_text
from pathfleet.core.text.words import count, listed
from pathfleet.core.view.luns.answer import StorageHealth
from pathfleet.errors import NotFound, Unreachable
from pathfleet.features.lookup.core.answer import (
    UNKNOWN_VOLUME,
    Inventory,
    MatchUser,
    NameMatch,
    NameMatches,
    NodeDevice,
)
from pathfleet.features.lookup.core.names import kernel_name, read_name
from pathfleet.settings import Settings

if TYPE_CHECKING:
    from pathfleet.cluster.view.live import Live
    from pathfleet.store import Store

#: The agent waits almost this long for another node.
_PEER_SECONDS: Final = 6.0
_INDENT: Final = len("  target port  ")


class Lookup:
    """One typed name. The kernel's names mean this node, unless the text or `node` has another."""

    def __init__(self, current: Settings, text: str, node: str | None = None, asker: Asker | None = None) -> None:
        self._current = current
        self._asker = asker or Asker(current)
        self._node = node
        is_own_link = text.startswith("/dev/disk/") and node in (None, current.node)
        self._text = os.path.realpath(text) if is_own_link else text

    def of_agent(self) -> NameMatches | None:
        """Return the matches, None unless the agent has an answer."""
        query = {"name": self._text, "here": "1"} | ({"node": self._node} if self._node else {})
        return self._asker.of_agent("lookup", NameMatches, query, more_seconds=_PEER_SECONDS)

    async def in_view(self, view: Live) -> NameMatches:
        """Return the matches without an agent. Raises NotFound, BadRequest."""
        from pathfleet.features.lookup.search import look_up

        return await look_up(view, self._text, self._devices, node=self._node, here=self._current.node)

    def matches(self) -> NameMatches:
        """Return the matches, from the agent or else from the store. Raises StoreError, NotFound, BadRequest."""

        async def of_store(store: Store) -> NameMatches:
            return await self.in_view(await self._asker.view(store))

        return self.of_agent() or self._asker.of_store(of_store)

    def own_name(self) -> str | None:
        """Return the name of the device, None if the text can name another node."""
        if not re.fullmatch(r"(sd |dev )?\[?[^\s\[(]+", self._text.strip()):
            return None
        try:
            return read_name(self._text, [self._current.node], self._node).device
        except NotFound:
            return None

    def own_lun(self) -> str | None:
        """Return the WWID of the only LUN below a device of this node. It needs neither an agent nor the store."""
        name = self.own_name()
        devices = asyncio.run(self._devices(self._current.node, name)) if name else []
        wwids = {wwid for device in devices for wwid in device.luns}
        return wwids.pop() if len(wwids) == 1 else None

    async def _devices(self, node: str, name: str) -> list[NodeDevice]:
        from pathfleet.agent.maps import own_maps
        from pathfleet.features.lookup.device_names import DeviceNames

        if node != self._current.node:
            raise Unreachable(f"cannot query {node} without the agent of this node; run the command on {node}")
        collector = own_maps.collector(self._current)
        names = DeviceNames(collector)
        names.see(await collector.collect())
        return await names.look_up(name)

    def why_not_found(self, answer: NameMatches) -> str | None:
        """Return the error for a device without a match, None for a name of another kind."""
        device = kernel_name(self._text) or kernel_name(self._text.partition("/")[2])
        if not (device or self._node):
            return None
        name = device or self._text[:127]
        if answer.silent:
            return f"cannot look up {name!r}: {'; '.join(answer.silent.values())}"
        why = f"{self._text[:127]!r} belongs to no LUN on {listed(answer.asked) or 'this node'}"
        if answer.asked and self._current.node not in answer.asked:
            return why
        return f"{why}; the kernel's names differ between nodes, so write NODE/{name} for another node"


def show(answer: NameMatches, output: str) -> None:
    """Print the object with a name. Raises NotFound for an unknown volume, or with several candidates."""
    if _is_ambiguous(answer):
        candidates = "; ".join(f"{shlex.quote(match.name)} ({match.title})" for match in answer.matches)
        raise NotFound(f"several objects have this name; use one of {candidates}{'; …' * answer.more}")
    for node_name, reason in answer.silent.items():
        render.warn(f"no answer from {node_name}: {reason}")
    for match in answer.matches:
        if match.kind == UNKNOWN_VOLUME:
            raise NotFound(". ".join((match.title, *match.notes)))
    render.show(answer, output, lambda: _print(answer))


def _is_ambiguous(answer: NameMatches) -> bool:
    """Return whether the admin must choose. Devices that had one name in turn are shown together."""
    present = [match for match in answer.matches if not match.removed]
    if answer.storage:
        return False
    if all(match.kind == "volume" for match in present):  # several nodes or storages can have a guest's disk-0
        return False
    return len({match.name for match in present}) > 1


def print_storage(storage: StorageHealth) -> None:
    """Print whether a storage is usable."""
    render.print_lines(render.hanging([(storage.text, "bold")], render.terminal_width(), 2))


def _print(answer: NameMatches) -> None:
    if answer.storage:
        print_storage(answer.storage)
    for match in answer.matches:
        if match.kind != "storage":
            print_match(match)
        elif match.luns:
            print_match(match, with_title=False)


def print_match(match: NameMatch, *, with_title: bool = True) -> None:
    """Print an object with its LUNs, users, ports and problems."""
    if with_title:
        render.print_lines(render.hanging([(match.title, "bold")], render.terminal_width(), 2))
    for term, text in _facts(match):
        print_fact(term, text)
    if match.inventory and match.inventory.luns:
        _print_luns(match.inventory)


def _print_luns(inventory: Inventory) -> None:
    rows = [
        (
            lun.label,
            lun.state.value,
            ",".join(map(str, lun.numbers)) or "?",
            size_text(lun.size),
            lun.wwid,
            ", ".join(lun.storages) or "-",
            ", ".join(lun.volumes) or "-",
            ", ".join(map(_user_text, lun.users)) or "-",
        )
        for lun in inventory.luns
    ]
    render.put("")
    render.print_table(("LUN", "STATE", "NUMBER", "SIZE", "WWID", "STORAGE", "ACTIVE VOLUMES", "USED BY"), rows)
    if inventory.volumes_unknown:
        render.say(f"The volumes on {listed(inventory.volumes_unknown)} may be incomplete or out of date.")


def _user_text(user: MatchUser) -> str:
    return f"{'stopped ' if user.kind == 'stopped-guest' else ''}{user.name} on {user.node}"


def print_fact(term: str, text: str) -> None:
    """Print one line about an object."""
    line = [(f"  {term}".ljust(_INDENT), "dim"), (text, "")]
    render.print_lines(render.hanging(line, render.terminal_width(), _INDENT))


def _facts(match: NameMatch) -> Iterator[tuple[str, str]]:
    """Yield the lines about an object, each as a label and a text."""
    if match.inventory:
        yield from _inventory_facts(match.inventory)
    else:
        yield from _luns_and_users(match)
    for port in match.ports:
        yield port.role, f"{', '.join(filter(None, (port.label, port.address)))} ({port.state_text})"
    yield from (("problem", title) for title in match.problems)
    yield from (("note", note) for note in match.notes)
    yield from _next_commands(match)


def _inventory_facts(inventory: Inventory) -> Iterator[tuple[str, str]]:
    yield "model", ", ".join(inventory.models) or "unknown"
    luns = count(len(inventory.luns), "LUN")
    sizes = [lun.size for lun in inventory.luns if lun.size is not None]
    is_total_known = 0 < len(sizes) == len(inventory.luns)
    yield "has", f"{luns}, {size_text(sum(sizes))}" if is_total_known else luns


def _luns_and_users(match: NameMatch) -> Iterator[tuple[str, str]]:
    if match.luns:
        luns = [f"{lun.label} ({', '.join((*io_marks(lun), lun.state.value))})" for lun in match.luns]
        yield "LUNs" if len(luns) > 1 else "LUN", _joined(luns, match.more_luns)
    if match.kind != "guest":
        users = [user.name if match.node else f"{user.name} on {user.node}" for user in match.users]
        yield "used by", _joined(users, match.more_users) or f"no known guest or mount on {match.node or 'any node'}"


def _next_commands(match: NameMatch) -> Iterator[tuple[str, str]]:
    """Yield the commands that show more about an object."""
    short_ids = {port.id: port.short_id or port.id for port in match.ports}
    if match.kind in ("path", "disk", "connection", "problem") and match.ports:
        yield "latency", f"run `pathfleet status {shlex.quote(short_ids[match.ports[0].id])}`"
    if match.kind == "component":
        yield "see also", f"`pathfleet impact {shlex.quote(short_ids.get(match.name, match.name))}`"
    elif len(match.luns) == 1 and match.kind != "problem" and not _may_be_retired(match):
        yield "see also", f"`pathfleet status {shlex.quote(match.luns[0].wwid)}`"


def _may_be_retired(match: NameMatch) -> bool:
    return match.removed and match.luns[0].state is State.UNKNOWN


def _joined(names: list[str], more: int) -> str:
    return ", ".join(names) + (f" and {more} more" if more else "")
