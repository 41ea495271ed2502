"""Check the defaults and LUNs of a `Description` as commands check typed ones. Each function raises BadLine.

A value that the cluster already has is valid, so that every export can be loaded.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from pathfleet.core.config import configuration, properties, proxmox, reservations
from pathfleet.core.config.configuration import Configuration
from pathfleet.core.text.placed_yaml import BadLine, at, line_of

NO_KEYS: Final = "the file must not have a reservation key, because the cluster keeps its own"

_Values = Mapping[str, str]


def defaults(given: _Values, old: _Values) -> dict[str, str]:
    """Return the defaults that replace the `old` ones."""
    values = _values(given, old, wwid=None)
    changed = {name for name, _ in values.items() ^ old.items()}
    for key in given:
        with at(key):
            properties.check_together(values, changed & {key.replace("_", "-")})
    return values


def luns(given: Mapping[str, _Values], old: Mapping[str, _Values], *, for_proxmox: bool) -> dict[str, dict[str, str]]:
    """Return the LUNs that replace the `old` ones."""
    new = {str(wwid): _values(values, old.get(wwid, {}), wwid=wwid) for wwid, values in given.items()}
    changed = [wwid for wwid in given if new[wwid] != old.get(wwid)]
    owners = {wwid: wwid for wwid in new}
    owners |= {values["alias"]: wwid for wwid, values in new.items() if "alias" in values and values == old.get(wwid)}
    for wwid in changed:
        alias = new[wwid].get("alias")
        if alias is not None and owners.setdefault(alias, wwid) != wwid:
            raise BadLine(line_of(wwid), f"the alias {alias!r} is also the name of LUN {owners[alias]}")
        with at(wwid):
            configuration.add_wwid("", wwid, dict(new[wwid].items() - old.get(wwid, {}).items()))
            if for_proxmox:
                had = {wwid: dict(old[wwid])} if wwid in old else {}
                proxmox.refuse_unsupported(Configuration(wwids={wwid: new[wwid]}), Configuration(wwids=had))
    return new


def without_key(values: _Values) -> dict[str, str]:
    """Return properties without a reservation key."""
    return {name: value for name, value in values.items() if not _is_key(name, value)}


def _is_key(name: str, value: str) -> bool:
    return reservations.is_key(name.replace("-", "_"), value)


def _values(given: _Values, old: _Values, *, wwid: str | None) -> dict[str, str]:
    """Return the given properties, with the old reservation key unless they replace it."""
    values: dict[str, str] = {}
    for key, value in given.items():
        name = key.replace("_", "-")
        if _is_key(name, value):
            raise BadLine(line_of(key), f"{NO_KEYS}; remove this line")
        if name in values:
            raise BadLine(line_of(key), f"{name} is given twice")
        with at(key):
            values[name] = str(value if value == old.get(name) else properties.check_typed(name, value, wwid=wwid))
    return {name: value for name, value in old.items() if _is_key(name, value)} | values
