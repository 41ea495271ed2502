"""The files that make this node a member of an etcd cluster, and the record of its membership."""

from __future__ import annotations

import os
import pwd
import shutil
import zlib
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from urllib.parse import quote

import msgspec
from msgspec import Struct

from pathfleet.atomic_files import replace_file
from pathfleet.errors import StoreError
from pathfleet.features.etcd_setup.etcd_service import EtcdService, Files, endpoint, set_aside
from pathfleet.features.etcd_setup.join_token import CLIENT
from pathfleet.features.etcd_setup.members import Cluster, Member, at
from pathfleet.store.etcd.url import PREFIX, Address, parse
from pathfleet.system.process.certificates import Authority, Pair


class Record(Struct, frozen=True):
    """This node's membership. `endpoints` are those of all known members, its own first."""

    node: str
    address: str
    ident: str
    endpoints: tuple[str, ...]
    data: str

    @property
    def is_client(self) -> bool:
        """Whether the node has no etcd of its own."""
        return self.ident == CLIENT

    def free_bytes(self) -> int:
        """Return the free space for the data of this member. Raises StoreError."""
        with file_errors():
            try:
                return shutil.disk_usage(self.data).free
            except PermissionError:  # only etcd's user can enter /var/lib/etcd
                return shutil.disk_usage(Path(self.data).parent).free


class Machine(Struct, frozen=True):
    """The paths and users of this node. Each of the two users has its own copy of the key."""

    directory: Path = Path("/etc/pathfleet/etcd")
    service: EtcdService = EtcdService()
    pve: Path = Path("/etc/pve")
    etcd_user: str = "etcd"
    agent_user: str = "pathfleet"

    @property
    def authority(self) -> Authority:
        """The cluster's certificate authority. Only nodes that create tokens have its key."""
        return Authority(self.directory / "ca.crt", self.directory / "ca.key")

    @property
    def address(self) -> Address:
        """The certificates for a connection to the cluster, without an endpoint."""
        pair = self.directory / "node.crt", self.directory / "store.key"
        return Address((), tls=True, ca=self.authority.certificate, cert=pair[0], key=pair[1])

    @property
    def first_data(self) -> Path:
        """The data directory of the member that creates the cluster."""
        return self.service.data_root / f"pathfleet-{self.authority.identity}"

    def prepare(self) -> None:
        """Create the directory. Secret files in it have their own mode."""
        for directory in (self.directory.parent, self.directory):
            if not directory.exists():
                directory.mkdir(parents=True)
                # Independent of the umask, because etcd and the agent are not root.
                directory.chmod(0o755)

    def check_no_proxmox(self) -> None:
        """Raise StoreError on Proxmox VE."""
        if self.pve.is_dir():
            raise StoreError("Proxmox VE has its own cluster store, which pathfleet uses without a setting")

    def record(self) -> Record | None:
        """Return the record, or None if this node is not a member. Raises StoreError."""
        try:
            return msgspec.json.decode((self.directory / "node.json").read_bytes(), type=Record)
        except FileNotFoundError:
            return None
        except (OSError, msgspec.DecodeError) as error:
            raise StoreError(f"cannot read {self.directory / 'node.json'}: {error}; run as root") from error

    def member(self) -> Record:
        """Return the record. Raises StoreError if this node is not a member."""
        self.check_no_proxmox()
        record = self.record()
        if record is None:
            raise StoreError(
                f"this node is not a member of an etcd cluster of pathfleet (no {self.directory / 'node.json'}); run"
                " `pathfleet cluster init` or `pathfleet cluster join`"
            )
        return record

    def cluster(self, record: Record) -> Cluster:
        """Return the cluster of this node."""
        return Cluster(at(self.address, record.endpoints))

    def remember(self, record: Record, members: tuple[Member, ...] = ()) -> Record:
        """Write the record with the endpoints of `members`, and return it. This makes the node a member."""
        others = [member.endpoint for member in members if member.endpoint is not None]
        own, known = endpoint(record.address), others or record.endpoints
        if record.is_client:  # each starts with another member, which spreads the load
            known = sorted({*known} - {own})
            first = zlib.crc32(record.node.encode()) % max(len(known), 1)
            endpoints = (*known[first:], *known[:first])
        else:
            endpoints = tuple(dict.fromkeys([own, *known]))
        record = msgspec.structs.replace(record, endpoints=endpoints)
        replace_file(self.directory / "node.json", msgspec.json.encode(record) + b"\n")
        return record

    def install(self, authority: str, pair: Pair) -> None:
        """Write this node's certificates for etcd and the agent."""
        ours = self.authority.certificate
        if ours.exists() and ours.read_text("ascii") != authority:
            # The key belongs to an authority that an earlier `init` created, and that this cluster does not accept.
            set_aside(self.authority.key)
        replace_file(ours, authority.encode())
        replace_file(self.directory / "node.crt", pair.certificate.encode())
        for file, user in (("node.key", self.etcd_user), ("store.key", self.agent_user)):
            replace_file(self.directory / file, pair.key.encode(), mode=0o600)
            with suppress(KeyError):  # without this user, root runs the program
                os.chown(self.directory / file, pwd.getpwnam(user).pw_uid, -1)

    def files(self) -> Files:
        """Return the certificates for etcd's configuration."""
        return Files(self.authority.certificate, self.directory / "node.crt", self.directory / "node.key")

    def store_url(self, endpoints: tuple[str, ...]) -> str:
        """Return the URL for this node's setting `store`. Raises SettingsError."""
        files = {"ca": self.address.ca, "cert": self.address.cert, "key": self.address.key}
        query = "&".join(f"{name}={quote(str(file))}" for name, file in files.items())
        found = f"etcd://{','.join(endpoints)}/{PREFIX}?{query}"
        parse(found)
        return found


@contextmanager
def file_errors() -> Iterator[None]:
    """Replace an OSError of a file by a StoreError with its name."""
    try:
        yield
    except OSError as error:
        if error.filename is None:
            raise
        remedy = "; run as root" if isinstance(error, PermissionError) else ""
        raise StoreError(f"{error.filename}: {error.strerror}{remedy}") from error
