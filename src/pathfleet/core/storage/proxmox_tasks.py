"""The tasks with which a node's executor changes Proxmox VE's configuration, tries settings, and notifies.

The executor calls `pvesh`, which checks, locks and writes the files. It accepts only the changes that this module
lists, because the agent's user can request them.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Annotated, Final, Literal

import msgspec
from msgspec import Meta, Struct

from pathfleet.core.config.proxmox_rules import TEXT_LIMIT
from pathfleet.core.storage.storagecfg import meaning
from pathfleet.core.storage.tasks import Done, Task
from pathfleet.core.storage.volumes import Wwid

#: The characters of a notification.
TITLE_LIMIT: Final = 200
BODY_LIMIT: Final = 16_000
#: The API path of each kind of object, and the parameters that pathfleet sets.
PATHS: Final[Mapping[str, str]] = {
    "wwid": "/cluster/multipath/wwid",
    "overrides": "/cluster/multipath/overrides",
    "storage": "/storage",
}
SETTABLE: Final[Mapping[str, frozenset[str]]] = {
    "wwid": frozenset(("alias", "nodes", "no-path-retry", "paths-expected")),
    "overrides": frozenset(("overrides",)),
    "storage": frozenset(("type", "vgname", "content", "nodes", "shared", "saferemove", "disable")),
}

Kind = Literal["wwid", "overrides", "storage"]
_ID = Annotated[str, Meta(pattern=r"^([a-zA-Z0-9][a-zA-Z0-9._:-]{0,127})?$(?!\n)")]
_Digest = Annotated[str, Meta(pattern=r"^[0-9a-f]{40,64}$(?!\n)")]
Text = Annotated[str, Meta(max_length=TEXT_LIMIT)]


class ChangeProxmox(Task[Done], frozen=True, tag="change-proxmox"):
    """Create, set or delete one object of Proxmox VE. `digest`: fail if its file has another one."""

    deadline_seconds = 45.0
    kind: Kind
    action: Literal["create", "set", "delete"]
    id: _ID = ""
    values: dict[str, Text] = msgspec.field(default_factory=dict)
    delete: tuple[str, ...] = ()
    digest: _Digest | None = None

    @property
    def takes_digest(self) -> bool:
        """Whether Proxmox VE has the parameter `digest`. It rejects one for adding or removing a storage."""
        return self.kind != "storage" or self.action == "set"

    def __str__(self) -> str:
        return f"ChangeProxmox({self.action} {self.kind} {self.id})"


class TrySettings(Task[Done], frozen=True, tag="try-settings"):
    """Add settings to the files of this node, and remove them if anything gets worse.

    Callers hold no lock of the store. `EndTrial` ends the trial; else the executor ends it after some minutes.
    `renames`: maps that get another name, by WWID, besides those with an alias in the text.
    """

    deadline_seconds = 70.0
    text: Text
    renames: dict[Wwid, str] = msgspec.field(default_factory=dict)

    def __str__(self) -> str:
        return f"TrySettings({len(self.text)} characters)"


class Ended(Struct, frozen=True, rename="kebab"):
    """The end of a trial. `applied`: Proxmox VE has applied the same settings on the node."""

    applied: bool


class EndTrial(Task[Ended], frozen=True, tag="end-trial"):
    """Remove the text of `TrySettings`. With `waits`, first wait until Proxmox VE has applied the same settings."""

    deadline_seconds = 110.0
    waits: bool = False


class Unlist(Task[Done], frozen=True, tag="unlist"):
    """Wait until Proxmox VE no longer configures a LUN on this node. With `forget`, remove it from the allowlist.

    Proxmox VE adds LUNs to /etc/multipath/wwids but never removes them. Callers hold no lock of the store.
    """

    deadline_seconds = 70.0
    wwid: Wwid
    forget: bool = False


class HandOver(Task[Done], frozen=True, tag="hand-over"):
    """Remove the drop-ins of pathfleet, unless a map or its name depends on them. The allowlist stays.

    `renames`: maps that get another name, by WWID. Callers hold no lock of the store.
    """

    deadline_seconds = 70.0
    renames: dict[Wwid, str] = msgspec.field(default_factory=dict)


class Notified(Struct, frozen=True):
    """The `targets` that accepted a message, and the `errors` without secrets. Proxmox VE may report neither."""

    targets: tuple[str, ...] = ()
    errors: tuple[str, ...] = ()


class Notify(Task[Notified], frozen=True, tag="notify"):
    """Hand a message to the notifications of Proxmox VE. The executor chooses the template and the fields."""

    deadline_seconds = 25.0
    event: Literal["begin", "end", "reminder", "test"]
    severity: Literal["error", "warning", "info"]
    title: Annotated[str, Meta(max_length=TITLE_LIMIT)]
    text: Annotated[str, Meta(max_length=BODY_LIMIT)]

    def __str__(self) -> str:
        return f"Notify({self.event})"


AnyProxmoxTask = ChangeProxmox | TrySettings | EndTrial | Unlist | HandOver | Notify


def changes(
    kind: Kind, before: Mapping[str, Mapping[str, str]], after: Mapping[str, Mapping[str, str]]
) -> Iterator[ChangeProxmox]:
    """Yield the changes that turn some objects into others. Removals come first, because they free aliases."""
    for name in sorted(before.keys() - after.keys()):
        yield ChangeProxmox(kind, "delete", name)
    for name, values in after.items():
        old = before.get(name)
        if old is None:
            yield ChangeProxmox(kind, "create", name, dict(values))
        elif old != values and (kind != "storage" or _of_storage(old) != _of_storage(values)):
            new = {key: value for key, value in values.items() if old.get(key) != value}
            yield ChangeProxmox(kind, "set", name, new, tuple(sorted(old.keys() - values.keys())))


def _of_storage(values: Mapping[str, str]) -> object:
    return meaning(values.get("type", ""), values)
