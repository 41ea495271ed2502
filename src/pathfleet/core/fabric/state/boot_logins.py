"""Tell whether a node opens a session at boot. The session need not exist now.

The rules are those of open-iscsi's `login_by_startup` (usr/iscsiadm.c) and nvme-cli's `nvmf_discover` (fabrics.c).
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from pathfleet.core.facts.boot import units
from pathfleet.core.facts.boot.facts import (
    ENTRIES,
    ISCSI,
    NETWORKS,
    NVME_FC,
    RECORDS,
    SCANS,
    WIRED,
    BootFacts,
    Login,
    Owner,
    Session,
    ip_of,
)
from pathfleet.core.facts.boot.outlook import ISCSID_CONF, Fate, Fault
from pathfleet.core.storage.storagecfg import KINDS, Storage, Storages

_RETURNS: Final = Fate(True)
_DISCOVERY_PORT: Final = "8009"
#: The model of the kernel's target, whose discovery log lists only the port that was asked (nvme/target/discovery.c).
_LINUX: Final = "Linux"


class Logins:
    """The logins of a node at boot. `storages` are those of Proxmox VE, which logs in by itself."""

    def __init__(self, boot: BootFacts, node: str = "", storages: Storages | None = None) -> None:
        self._boot = boot
        every = storages.storages.values() if storages else ()
        active = [storage for storage in every if storage.serves(node)]
        self._stored = [storage for storage in active if storage.kind in (ISCSI, "nvmeof")]
        # each login to a storage begins with a discovery, which also finds the array's other targets
        self._record_source = ISCSID_CONF if any(storage.kind == ISCSI for storage in active) else ""
        plugins = (Owner(f"the plug-in of storage {each.id}") for each in active if each.is_plugin)
        # pathfleet's own file has only its own types
        has_theirs = any(each.kind not in KINDS for each in every)
        self._owners = (*(each for each in boot.owners if each != units.PROXMOX or not has_theirs), *plugins)
        self._records = defaultdict[str, list[Login]](list)
        for each in boot.logins:
            self._records[each.to.target].append(each)

    def fate(self, session: Session) -> Fate:
        """Return whether the node opens a session. It needs transport, target, address and port."""
        if session.transport == WIRED:
            return _RETURNS
        if any(_opens(storage, session) for storage in self._stored):
            return self._of_storage(session)
        if session.transport == NVME_FC:
            return units.nvme_fc(self._boot)
        if session.transport not in NETWORKS or not session.address:
            return Fate(None, doubt="it is not known how the node connects")
        return self._by_own_units(session)

    def _by_own_units(self, session: Session) -> Fate:
        """Return whether the units of open-iscsi or nvme-cli open a session, with a doubt if another program may."""
        is_iscsi = session.transport == ISCSI
        by_files = self._of_record(session) if is_iscsi else self._of_entry(session)
        by_unit = units.iscsi(self._boot) if is_iscsi else units.nvme(self._boot)
        if by_files.returns and by_unit.returns:
            return _RETURNS
        if owner := self._possible_owner(session, by_files):
            return Fate(None, doubt=f"{owner.name} may connect it")
        are_files_unread = (RECORDS if is_iscsi else ENTRIES) in self._boot.unread
        if by_files.returns is None and not (are_files_unread and by_unit.faults):  # a unit that is off reads no files
            return by_files
        faults = (*by_files.faults, *by_unit.faults)
        return Fate(False, faults) if faults else by_unit

    def _possible_owner(self, session: Session, by_files: Fate) -> Owner | None:
        """Return the program that may open a session for which the node's own units do not suffice."""
        owner = next((owner for owner in self._owners if owner.may_open(session)), None)
        if owner is None or owner.early or owner == units.PROXMOX:
            return owner
        if by_files.faults and session.transport == ISCSI:
            # a program treats all portals of a target alike, so a mix of records is not its work
            is_mixed = any(record.startup == "automatic" for record in self._records[session.target])
            return None if is_mixed else owner
        return owner

    def paths(self, session: Session) -> Fate:
        """Return whether the node opens a session and finds its LUNs. Proxmox VE rescans those of its storages."""
        login, records = self.fate(session), self._matching(session)
        if self._boot.renamed and session.transport == ISCSI:
            login &= Fate(None, doubt="the sessions have another name than /etc/iscsi/initiatorname.iscsi")
        if all(record.scans for record in records) or any(_opens(storage, session) for storage in self._stored):
            return login
        scanners = [owner.name for owner in self._owners if owner.may_open(session) or SCANS in owner.transports]
        if scanners or login.returns is None or any(record.scans for record in records):
            return login & Fate(None, doubt=f"node.session.scan is manual, but {(*scanners, 'a login')[0]} may scan")
        return login & Fate(False, (self._fault("manual-scan", records[0]),))

    def are_all_late(self, sessions: Sequence[Session]) -> bool:
        """Return whether there are sessions, and each of them appears only after the network is up."""
        is_late = (session.transport in NETWORKS and not self.is_early(session) for session in sessions)
        return bool(sessions) and all(is_late)

    def is_early(self, session: Session) -> bool:
        """Return whether a session may exist before the root file system is mounted."""
        is_onboot = any(each.startup == "onboot" for each in self._matching(session))
        return is_onboot or any(each.early and each.may_open(session) for each in self._owners)

    def _matching(self, session: Session) -> list[Login]:
        return [
            each
            for each in self._records.get(session.target, ())
            if _is_at(each.to, session) and session.iface in ("", each.to.iface)
        ]

    def _of_storage(self, session: Session) -> Fate:
        """Unless open-iscsi is first, Proxmox VE resets the node record to iscsid.conf and logs in (`iscsi_login`)."""
        records = self._matching(session)
        if len(records) != 1:
            return _RETURNS
        record = records[0]
        if record.startup != "manual" and not record.leading and units.iscsi(self._boot).returns is not False:
            faults = self._too_few_sessions(record, session)
            return Fate(not faults, faults)
        if record.has_only_chap:
            return Fate(False, (Fault("reset-chap", session=record.to),))
        if session.iface and session.rank >= (record.default_count or record.count):
            faults = self._too_few_sessions(record, session)
            return Fate(False, faults or (Fault("reset-sessions", session=record.to),))
        if record.has_other_chap:
            return Fate(None, doubt=f"Proxmox VE uses the CHAP credentials in {ISCSID_CONF}, and a record has others")
        return _RETURNS

    def _of_record(self, session: Session) -> Fate:
        if RECORDS in self._boot.unread:
            return Fate(None, doubt=f"{RECORDS} were not examined")
        fates = [self._by_record(each, session) for each in self._matching(session)]
        if not fates:
            return Fate(None, doubt="a session has no node record, so it is not known what opens it")
        if len({each.returns for each in fates}) > 1:  # in /etc and /var/lib, or of several ifaces
            return Fate(None, doubt="the node records of a portal contradict each other")
        return fates[0]

    def _by_record(self, record: Login, session: Session) -> Fate:
        if record.startup not in ("automatic", "manual"):
            why = "node.startup is onboot, so it depends on the initramfs"
            return Fate(None, doubt=why if record.startup else f"the node record {record.file} is not understood")
        faults = [self._fault("manual", record)] if record.startup == "manual" else []
        # which of the portals gets the one session depends on the order of the directory
        started = (each for each in self._records[session.target] if each.startup == "automatic")
        first = min(started, key=lambda each: (each.leading, each.file), default=record)
        if record.leading and first.to != record.to:
            faults.append(self._fault("leading", record))
        faults += self._too_few_sessions(record, session)
        return Fate(not faults, tuple(faults))

    def _too_few_sessions(self, record: Login, session: Session) -> tuple[Fault, ...]:
        if not session.iface or session.rank < record.count:
            return ()
        equal = sum(replace(other, rank=session.rank) == session for other in self._boot.sessions)
        needed = max(equal, session.rank + 1)  # after a boot, the session itself is missing
        return (self._fault("sessions", record, str(needed)),)

    def _fault(self, kind: str, record: Login, value: str = "") -> Fault:
        return Fault(kind, session=record.to, value=value, source=self._record_source)

    def _of_entry(self, session: Session) -> Fate:
        entries = [each.to for each in self._records[""] if each.to.transport == session.transport]
        direct = [each for each in entries if _is_at(each, session) or _is_at(each, session, _DISCOVERY_PORT)]
        if self._is_served(session, [each for each in direct if self._can_bind(each, session)]):
            return _RETURNS
        if ENTRIES in self._boot.unread:
            return Fate(None, doubt=f"{ENTRIES} were not examined ({self._boot.unread[ENTRIES]})")
        if self._is_served(session, direct):
            why = "has a host address or interface that no controller uses"
            return Fate(None, doubt=f"the entry for {session.portal} in /etc/nvme {why}")
        if any(self._may_list(each, session) for each in entries if each not in direct):
            return Fate(None, doubt="/etc/nvme/discovery.conf lacks a port, but the array may announce it at another")
        return Fate(False, (Fault("unlisted", session=replace(session, target="", model="", rank=0)),))

    def _can_bind(self, entry: Session, session: Session) -> bool:
        """Return whether the host is known to have the interface and the address that an entry names."""
        known = (Session(), session, *self._boot.sessions, *self._boot.unused)
        return any(entry.iface == of.iface for of in known) and any(entry.source == of.source for of in known)

    def _is_served(self, session: Session, entries: Sequence[Session]) -> bool:
        """An entry makes one controller for each subsystem: the one with its binding, or else any other."""
        bindings = {(each.iface, each.source) for each in entries}
        peers = (each for each in self._boot.sessions if each.target == session.target and _is_at(each, session))
        bound, own = {(each.iface, each.source) for each in peers}, (session.iface, session.source)
        spare = len(bindings - bound)
        return own in bindings or sorted({*bound, own} - bindings).index(own) < spare

    def _may_list(self, entry: Session, session: Session) -> bool:
        """Most arrays list all their ports in the discovery log of each."""
        known = self._boot.sessions
        model = session.model or next((each.model for each in known if each.target == session.target), "")
        if not ip_of(entry.address):
            return True
        there = {each.model for each in known if _is_at(entry, each) or _is_at(entry, each, _DISCOVERY_PORT)}
        if not there:
            return model != _LINUX or entry.port == _DISCOVERY_PORT
        return any(each != _LINUX and (not each or model in ("", each)) for each in there)


def _opens(storage: Storage, session: Session) -> bool:
    """Proxmox VE logs in to all portals of an iSCSI target, and connects to the listed ones of a subsystem."""
    if storage.kind == ISCSI:
        return session.transport == ISCSI and storage.properties.get("target") == session.target
    portals = {*re.split(r"[,;\s]+", storage.properties.get("portals", ""))}
    is_listed = session.portal in portals or session.portal.removesuffix(":4420") in portals
    return is_listed and storage.properties.get("subsysnqn") == session.target


def _is_at(login: Session, session: Session, port: str = "") -> bool:
    addresses = {ip_of(each.address) or each.address.lower() for each in (login, session)}
    return login.transport == session.transport and login.port == (port or session.port) and len(addresses) == 1
