"""Which automatic node records without a session are a lack of paths, and which may be unused on purpose."""

from msgspec.structs import replace

from pathfleet.core.facts.boot.facts import BootFacts, Login, Owner, Session
from pathfleet.core.facts.boot.units import PROXMOX
from pathfleet.core.facts.logins import Pathless, pathless
from tests.core.tables import table

NETWORKS = {
    "10.1.0.9": "10.1.0.0/24",
    "10.2.0.9": "10.2.0.0/24",
    "192.168.0.9": "192.168.0.0/24",
    "172.17.0.1": "172.17.0.0/16",
    "fd00::9": "fd00::/64",
}
KUBERNETES = Owner("Kubernetes")


def at(address, target="iqn.x"):
    return Session("iscsi", target, address, "3260", "default")


A, B = at("10.1.0.1"), at("10.2.0.1")
MANAGEMENT = at("192.168.0.1")


def judged(sessions, records, *, startup="automatic", diskless=(), **more):
    logins = tuple(Login(record, "file", startup) for record in records)
    return pathless(BootFacts(tuple(sessions), logins=logins, **more), diskless, NETWORKS) or Pathless()


@table(
    ("sessions", "record", "kind"),
    {
        "it has its session": ([A, B], B, None),
        "the second portal of a target": ([A], B, "lacking"),
        "a further portal in a storage network": ([A, B], at("10.2.0.2"), "lacking"),
        "a third network beside two storage networks": ([A, B], MANAGEMENT, "stale"),
        "a target without any session": ([A], at("10.1.0.7", "iqn.old"), "stale"),
        "the IPv6 address of a portal in use": ([A], at("fd00::1"), "stale"),
        "the session has a host name, which may be this portal": ([at("san.example")], B, "stale"),
        "a portal behind a router": ([A], at("10.9.0.1"), None),
        "a host name": ([A], at("san.example"), None),
        "the array announces an address of the node": ([A], at("172.17.0.1"), None),
    },
)
def test_what_a_record_without_a_session_means(sessions, record, kind):
    assert judged(sessions, [*sessions, record]) == (Pathless(**{kind: (record,)}) if kind else Pathless())


def test_a_manual_record_needs_no_session():
    assert judged([A], [A, B], startup="manual") == Pathless()


@table(
    ("owner", "lacking"),
    {
        "Kubernetes attaches volumes": (KUBERNETES, ()),
        "Proxmox VE logs in to all portals": (PROXMOX, (B,)),
        "a program for NVMe": (Owner("nvme-stas", ("tcp", "rdma")), (B,)),
    },
)
def test_a_program_that_opens_sessions_leaves_records_and_idle_sessions_behind(owner, lacking):
    result = judged([A], [A, B], owners=(owner,), diskless=[B])
    assert (result.lacking, result.diskless) == (lacking, lacking)


@table(
    ("sessions", "records", "owners", "unopened"),
    {
        "no login has succeeded": ([], [A, B], (), (A, B)),
        "even behind a router": ([], [at("10.9.0.1")], (), (at("10.9.0.1"),)),
        "one has": ([A], [A, B], (), ()),
        "only NVMe is connected": ([replace(A, transport="tcp")], [A], (), (A,)),
        "Kubernetes has no volume here": ([], [A, B], (KUBERNETES,), ()),
    },
)
def test_a_node_without_any_session_names_all_its_records(sessions, records, owners, unopened):
    assert judged(sessions, records, owners=owners).unopened == unopened
