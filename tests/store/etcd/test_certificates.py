"""Certificates that expire and are renewed while a store is open."""

import subprocess
import time
from contextlib import closing

import pytest

from pathfleet.cluster.store import check
from pathfleet.errors import StoreUnavailable
from pathfleet.features.etcd_setup.checks import ETCD_CHECKS
from pathfleet.store import Change, open_store
from tests.patience import until
from tests.store.etcd_servers import EtcdServers
from tests.store.needs import require_etcd

pytestmark = pytest.mark.system

DAY = 86_400
CURVE = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes")
SETTINGS = """[ca]
default_ca = it
[it]
database = index
serial = serial
new_certs_dir = .
default_md = sha256
unique_subject = no
policy = all
x509_extensions = more
[all]
commonName = supplied
[more]
subjectAltName = IP:127.0.0.1
extendedKeyUsage = serverAuth,clientAuth
"""


class Site:
    """An etcd with the certificate `etcd`, whose client has `us`. It trusts the authorities `old` and `new`."""

    def __init__(self, directory):
        self.directory = directory
        for name, text in (("settings", SETTINGS), ("index", ""), ("serial", "01\n")):
            (directory / name).write_text(text)
        for name in ("old", "new"):
            self._openssl(
                "req", "-x509", *CURVE, "-keyout", f"{name}.key", "-out", f"{name}.pem", "-subj", f"/CN={name}"
            )
        self.put("both.pem", "old.pem", "new.pem")
        self.put("ca.pem", "old.pem")
        self.issue("etcd")
        self.issue("us")
        options = [f"--cert-file={directory}/etcd.pem", f"--key-file={directory}/etcd.key", "--client-cert-auth"]
        options.append(f"--trusted-ca-file={directory}/both.pem")
        self.servers = EtcdServers(directory / "etcd", 1, options=options, tls=True)
        files = f"ca={directory}/ca.pem&cert={directory}/us.pem&key={directory}/us.key"
        self.url = f"etcd://{self.servers.endpoints[0]}/x?{files}"

    def issue(self, name, *, start=-DAY, end=DAY, by="old"):
        """Write a key, and a certificate that is valid between these seconds from now."""
        self._openssl("req", *CURVE, "-keyout", f"{name}.key", "-out", "request", "-subj", f"/CN={name}")
        first, last = (time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + each)) for each in (start, end))
        signer = ("-config", "settings", "-cert", f"{by}.pem", "-keyfile", f"{by}.key")
        self._openssl(
            "ca", "-batch", *signer, "-startdate", first, "-enddate", last, "-in", "request", "-out", f"{name}.pem"
        )

    def put(self, name, *sources):
        (self.directory / name).write_text("".join((self.directory / each).read_text() for each in sources))

    def restart(self):
        """End all connections."""
        self.servers.kill()
        self.servers.start()

    def _openssl(self, *arguments):
        subprocess.run(["openssl", *arguments], cwd=self.directory, check=True, capture_output=True)


@pytest.fixture
async def site(tmp_path):
    require_etcd()
    made = Site(tmp_path)

    async def opens():
        async with open_store(made.url):
            return True

    with closing(made.servers):
        await until(opens, ignoring=StoreUnavailable)
        yield made


async def works(store):
    await until(lambda: store.put("key", b"x"), lambda _: True, ignoring=StoreUnavailable)


async def connects(store):
    """Open a new connection: a stream takes the idle one."""
    changes = store.changes()
    await anext(changes)
    await store.put("key", b"x")
    assert await anext(changes) == Change(frozenset({"a"}))


async def test_an_expired_certificate_is_named_and_its_renewal_needs_no_restart(site):
    site.issue("us", end=3)

    async def error():
        site.restart()
        try:
            await store.values("a")
        except StoreUnavailable as found:
            return str(found)
        return ""

    store = open_store(site.url, node="a")
    store._gateway.open()
    try:
        assert (await until(error, lambda text: "the client certificate expired at" in text)).endswith("/us.pem")
        site.issue("next", end=40 * 365 * DAY)  # from 2050, a certificate has another form of times
        site.put("us.pem", "next.pem")
        await until(error, lambda text: "its renewal failed: cannot use cert and key" in text)
        site.put("us.key", "next.key")
        await works(store)
        assert store._gateway._tls._used.end == pytest.approx(time.time() + 40 * 365 * DAY, abs=DAY)
    finally:
        await store.__aexit__(None, None, None)


async def test_files_that_cannot_be_used_yet_do_not_replace_those_that_work(site):
    async with open_store(site.url, node="a") as store:
        site.issue("next")
        for change in (
            lambda: site.put("us.key", "next.key"),
            lambda: (site.directory / "us.pem").write_text((site.directory / "next.pem").read_text()[:-200]),
            (site.directory / "us.pem").unlink,
            lambda: site.issue("us", start=DAY, end=2 * DAY),
            lambda: site.put("ca.pem"),
        ):
            change()
            await connects(store)
        site.restart()
        await works(store)


async def test_the_check_warns_of_a_certificate_that_expires_soon(site):
    for days, said in ((22, []), (5, [f"{site.directory}/us.pem expires in 5 days"])):
        site.issue("us", end=days * DAY + 3600)
        steps = await check.check(open_store(site.url), ETCD_CHECKS)
        assert [each.says.partition(";")[0] for each in steps if each.outcome == "warning"] == said


async def test_a_new_authority_needs_no_restart(site):
    async with open_store(site.url, node="a") as store:
        site.issue("etcd", by="new")
        site.put("ca.pem", "new.pem")
        site.restart()
        await works(store)


@pytest.mark.parametrize(
    ("start", "why", "remedy"),
    [
        (-2 * DAY, "certificate has expired", "renew etcd's own certificate"),
        (DAY, "certificate is not yet valid", "synchronize the clocks"),
    ],
)
async def test_a_certificate_of_etcd_that_is_not_valid_now_is_named(site, start, why, remedy):
    site.issue("etcd", start=start, end=start + DAY)
    site.restart()

    async def error():
        with pytest.raises(StoreUnavailable) as raised:
            await open_store(site.url).__aenter__()
        return str(raised.value)

    await until(error, lambda text: why in text and remedy in text)
