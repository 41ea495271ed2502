"""A real etcd with TLS, and for each node the files that `pathfleet cluster` would have written."""

from contextlib import asynccontextmanager, closing

from pathfleet.errors import StoreError
from pathfleet.features.etcd_setup.join_token import CLIENT
from pathfleet.features.etcd_setup.member_files import Machine, Record
from pathfleet.store.etcd.admin import Admin
from pathfleet.store.etcd.url import parse
from tests.patience import until
from tests.store.etcd_servers import EtcdServers


class OwnEtcd:
    """`servers` are the members m0, m1, …, whose `idents` are in the same order."""

    def __init__(self, directory, first, servers):
        self.servers, self.idents = servers, []
        self._directory, self._first = directory, first

    def url(self, member=None, *, is_own=True):
        """Return the setting `store` for the node of a member, for a client, or for a site's own etcd."""
        machine = Machine(self._directory / f"node-{member}-{is_own}")
        if not machine.directory.exists():
            machine.prepare()
            for name in ("ca.crt", "node.crt", "store.key"):
                (machine.directory / name).symlink_to(self._first.directory / name)
            if is_own:
                ident = CLIENT if member is None else self.idents[member]
                data = "" if member is None else str(self.servers.directory / f"{member}.etcd")
                machine.remember(Record(f"m{member}", "127.0.0.1", ident, (), data))
        return machine.store_url(tuple(self.servers.endpoints))

    async def state(self):
        """Return the members by name."""
        async with Admin(parse(self.url())) as admin:
            return {each.name: each for each in await admin.servers()}

    async def ready(self):
        """Wait until all members have a leader, and return them."""
        return await until(
            self.state, lambda found: {each.state for each in found.values()} == {"up"}, ignoring=StoreError
        )


@asynccontextmanager
async def own_etcd(directory, count, *options):
    """Run `count` members with further `options` of etcd."""
    first = Machine(directory / "first")
    first.prepare()
    await first.authority.make()
    pair = await first.authority.sign("m", "127.0.0.1")
    for name, text in (("node.crt", pair.certificate), ("store.key", pair.key)):
        (first.directory / name).write_text(text)
    files = first.address
    tls = (
        f"--cert-file={files.cert}",
        f"--key-file={files.key}",
        f"--trusted-ca-file={files.ca}",
        "--client-cert-auth",
    )
    with closing(EtcdServers(directory / "etcd", count, options=[*tls, *options], tls=True)) as servers:
        found = OwnEtcd(directory, first, servers)
        members = await found.ready()
        found.idents = [members[f"m{number}"].ident for number in range(count)]
        yield found
