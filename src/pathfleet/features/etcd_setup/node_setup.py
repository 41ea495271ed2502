"""Change this node's place in an etcd cluster, and make its settings and services follow."""

from __future__ import annotations

import asyncio
import json
import re
import shlex
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from pathfleet import saved
from pathfleet.atomic_files import replace_file
from pathfleet.cluster.change.consent import Consent
from pathfleet.cluster.config import record as config_record
from pathfleet.cluster.store import copies, store_files
from pathfleet.core.text.plan import ChangePlan
from pathfleet.errors import SettingsError, StoreError
from pathfleet.features.etcd_setup import join, leave
from pathfleet.features.etcd_setup.etcd_service import endpoint, set_aside
from pathfleet.features.etcd_setup.join import Progress
from pathfleet.features.etcd_setup.join_token import CLIENT, Token
from pathfleet.features.etcd_setup.member_files import Machine, Record, file_errors
from pathfleet.settings import API_PORT, SIZE_LIMIT, Endpoint, Settings
from pathfleet.store import Store, open_store

#: All services that use the store.
_SERVICES: Final = ("pathfleet-agent", "pathfleet-executor")
_TELL_OTHERS: Final = "run `pathfleet cluster settings` on the other nodes, which use only the members that they know"
_RECORD_SECONDS: Final = 5.0


@dataclass(frozen=True, kw_only=True)
class NodeSetup:
    """This node with its `current` settings from `file`. Methods raise Refused, Dangerous, StoreError, SettingsError.

    If there is a `printer`, it gets the new settings, and the file and the services stay as they are.
    """

    machine: Machine
    current: Settings
    file: Path
    consent: Consent
    progress: Progress
    printer: Callable[[str], None] | None = None

    async def init(self, address: str) -> None:
        """Create a cluster with this node as its first member."""
        record = self.machine.record()
        is_here = record and (record.node, record.address) == (self.current.node, address)
        if record and is_here and self._has_created(record):
            await self._complete(record, "this node has created its cluster already")
        elif record := await join.init(self.machine, self.current.node, address, self.progress, self.consent):
            await self._configure(record)

    async def token(self, node: str, address: str, show: Callable[[Token], None], *, client: bool | None) -> None:
        """Create and `show` the token of another node. This node then also uses the etcd of a new member."""
        token = await join.token(self.machine, node, address, self.progress, self.consent, client=client)
        if token is None:
            return
        show(token)
        if token.ident == CLIENT:
            self.progress(f"{node} joins as a client, without an etcd of its own")
        elif self._uses_etcd:
            endpoints = dict.fromkeys((*token.endpoints, endpoint(token.address)))
            await self._write({"store": self.machine.store_url(tuple(endpoints))})

    async def join(self, token: Token) -> None:
        """Join the cluster that issued a token."""
        record = self.machine.record()
        with file_errors():
            has_joined = record and self.machine.files().certificate.read_text() == token.certificate
        if record and has_joined:
            await self._complete(record, "this node has joined with this token already")
        elif record := await join.join(self.machine, self.current.node, token, self.progress, self.consent):
            await self._configure(record)

    async def promote(self) -> None:
        """Make this client a voting member."""
        record = self.machine.member()
        if not record.is_client:
            await self._complete(record, f"{record.node} is already a member")
        elif promoted := await join.promote(self.machine, self.progress, self.consent):
            await self._configure(promoted)
            self.progress(_TELL_OTHERS)

    async def demote(self) -> None:
        """Make this member a client."""
        record = leave.membership(self.machine)
        if record.is_client:
            await self._complete(record, f"{record.node} is already a client")
        elif demoted := await leave.demote(self.machine, self.progress, self.consent):
            await self._configure(demoted)
            self.progress(_TELL_OTHERS)

    async def leave(self, member: str | None) -> None:
        """Remove another member, or this node."""
        if member is not None:
            await leave.expel(self.machine, member, self.progress, self.consent, self._note)
            return
        kept = await leave.leave(self.machine, self.progress, self.consent, self._note)
        if kept is None:
            return
        with file_errors():
            copies.drop(Path(self.current.state_directory))
        for path in kept:
            self.progress(f"kept: {path}")
            if (key := path / "ca.key").exists():
                self.progress(f"new tokens need {key}; move it to {self.machine.directory} on another member, if any")
        services = " ".join(_SERVICES)
        self.progress(f"delete `store` from {self.file}, or set another URL, then run: systemctl restart {services}")
        self.progress(f"then, on a node that stays, run `pathfleet store forget {shlex.quote(self.current.node)}`")

    async def renew(self) -> None:
        """Write the setting `store` with all current members, and update the files of etcd's service."""
        self.machine.member()
        if not await self._use_members() or self.printer:
            return
        service = self.machine.service
        with file_errors():
            if service.keep_up():
                self.progress(f"wrote {service.drop_in}")
                await service.reload()
            if service.update():
                self.progress(f"updated {service.environment}; run on one member at a time: systemctl restart etcd")

    @property
    def _uses_etcd(self) -> bool:
        return self.current.store_url.startswith("etcd:")

    def _has_created(self, record: Record) -> bool:
        with file_errors():
            return record.data == str(self.machine.first_data)

    async def _complete(self, record: Record, done: str) -> None:
        """End a repeated command. An earlier run can have stopped before it wrote the settings."""
        is_own_etcd_listed = endpoint(record.address) in re.split(r"[/,]", self.current.store_url)
        if self._uses_etcd and is_own_etcd_listed != record.is_client and not self.printer:
            self.consent.allows(ChangePlan(no_change=done))
        else:
            await self._use_members()

    async def _use_members(self) -> bool:
        if not self.consent.allows(ChangePlan(changes=(join.USE_IT,))):
            return False
        await self._configure(await join.refresh(self.machine))
        return True

    async def _note(self, text: str) -> None:
        """Record a change of the members if the store works, because a node must be able to leave a broken cluster."""
        if not self._uses_etcd:
            return
        try:
            async with (
                asyncio.timeout(_RECORD_SECONDS),
                open_store(self.current.store_url, node=self.current.node) as store,
            ):
                await config_record.note(store, text)
        except (StoreError, SettingsError, TimeoutError) as error:
            why = str(error) or "the cluster store does not respond"
            self.progress(f"warning: this change is not recorded: {why}")

    async def _configure(self, record: Record) -> None:
        """Write the settings of a new member and restart the services, or print the settings."""
        changes = {"store": self.machine.store_url(record.endpoints)}
        own = _own_store(self.current)
        if own:
            is_alone = self._has_created(record) and len(record.endpoints) == 1
            await self._leave_own_store(changes["store"] if is_alone else None)
        if self.current.api_listen is None:
            changes["api-listen"] = str(Endpoint(record.address, API_PORT))
        elif self.current.api_public is None:
            listen = self.current.api_listen
            self.progress(f"other nodes cannot reach the API of this one, because api-listen = {listen!r}")
        if self.printer:
            self.printer("".join(_lines(changes)))
            return
        if await self._write(changes) and own:
            # If this node leaves the cluster, it must not apply its old configuration again.
            for file in (Path(f"{own}{end}") for end in ("", "-wal", "-shm")):
                if kept := set_aside(file):
                    self.progress(f"kept: {kept}")

    async def _write(self, changes: dict[str, str]) -> bool:
        """Write settings and restart the services. Return whether the services use them now."""
        write_settings(self.file, changes)
        self.progress(f"wrote {' and '.join(changes)} to {self.file}")
        try:
            for service in _SERVICES:
                await self.machine.service.run("systemctl", "try-restart", service)
        except StoreError:
            self.progress(f"cannot restart the services; run: systemctl restart {' '.join(_SERVICES)}")
            return False
        if stopped := [service for service in _SERVICES if not await self._runs(service)]:
            self.progress(f"warning: not running: {', '.join(stopped)}; run: systemctl start {' '.join(stopped)}")
        return True

    async def _runs(self, service: str) -> bool:
        try:
            await self.machine.service.run("systemctl", "is-active", "--quiet", service)
        except StoreError:
            return False
        return True

    async def _leave_own_store(self, new: str | None) -> None:
        """Copy what an admin set in this node's own store to a new one, or say that it no longer applies."""
        try:
            async with open_store(self.current.store_url) as own:
                subjects = await _configured_subjects(own)
        except StoreError as error:  # the node is already a member, so the command continues
            self.progress(f"cannot read this node's own configuration: {error}")
            return
        copied = await self._copy(new) if new else set()
        for text, is_copied in (("copied from this node", True), ("replaced by those of the cluster", False)):
            if named := [subject for subject in subjects if (subject in copied) == is_copied]:
                self.progress(f"{text}: {', '.join(named)}")

    async def _copy(self, new: str) -> set[str]:
        """Copy this node's own store to a new one, and return the subjects that are the same in both."""
        try:
            async with (
                open_store(self.current.store_url) as own,
                open_store(new, node=self.current.node, waits=self.progress) as fresh,
            ):
                await _copy_files(own, fresh)
                ours, theirs = await store_files.read(own), await store_files.read(fresh)
        except StoreError as error:
            raise StoreError(
                f"cannot copy this node's configuration to etcd: {error}; the node still uses its own store, so run"
                " the command again"
            ) from error
        same = {name for name in ours.keys() & theirs.keys() if ours[name].content == theirs[name].content}
        return {subject for name, subject in store_files.SUBJECTS.items() if name in same}


def _own_store(current: Settings) -> Path | None:
    """Return the file of an embedded store that the agent of this node has created."""
    file = Path(current.store_url.removeprefix("sqlite://"))
    return file if file.is_file() else None


def write_settings(file: Path, changes: dict[str, str]) -> None:
    """Change settings in a file, and keep its other lines. Raises SettingsError, StoreError."""
    lines = "".join(_lines(changes))
    try:
        text = saved.read_text(file, SIZE_LIMIT) if file.exists() else ""
        fresh = text
        for name, line in reversed([*zip(changes, _lines(changes), strict=True)]):
            found = re.search(rf"^[ \t]*{name}[ \t]*=.*\n?", fresh, re.MULTILINE)
            fresh = fresh[: found.start()] + line + fresh[found.end() :] if found else line + fresh
        if saved.toml(fresh) != saved.toml(text) | changes:
            raise SettingsError(f"cannot change {file} automatically; write these settings yourself:\n{lines}")
        replace_file(file, fresh.encode(), mode=file.stat().st_mode & 0o777 if file.exists() else 0o644)
    except OSError as error:
        raise StoreError(f"cannot write {file}: {error.strerror}; add these settings yourself:\n{lines}") from error
    except saved.Unreadable as error:
        raise SettingsError(
            f"{file} is unreadable or not valid TOML; correct it and add these settings:\n{lines}"
        ) from error


def _lines(settings: dict[str, str]) -> list[str]:
    return [f"{name} = {json.dumps(value)}\n" for name, value in settings.items()]


async def _configured_subjects(store: Store) -> tuple[str, ...]:
    """Return the subjects that an admin has configured in a store. Raises StoreError."""
    files = await store_files.read(store, tuple(store_files.SUBJECTS))
    filled = {name for name, file in files.items() if store_files.has_entries(name, file.content)}
    return tuple(subject for name, subject in store_files.SUBJECTS.items() if name in filled)


async def _copy_files(old: Store, new: Store) -> None:
    """Copy the files that a new store lacks, so that another run completes the copy. Raises StoreError."""
    present = await store_files.read(new)
    for name, file in (await store_files.read(old)).items():
        if name not in present:
            await new.swap(name, file.content, None)
