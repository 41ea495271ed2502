"""The table of guests has the worst first, and never takes a silent node for a healthy one."""

import time

from pathfleet.cluster.view.known_node import last_ports
from pathfleet.core.report.users import GUEST, User, Users
from pathfleet.core.view.guest_table import GuestFilter, guest_table
from pathfleet.lab.fabric.faults import inflict
from tests.truth.sender import QUEUES, Reader
from tests.truth.site import FC, in_lab


def one_guest(node, luns):
    return Users(
        users=(User(GUEST, f"VM 10{node[-1]} (web)", frozenset(luns)),), unseen="hidepid" if node == "pve1" else None
    )


@in_lab((FC,))
async def test_a_guest_whose_io_fails_now_has_an_error_before_a_path_returns(site):
    reader = Reader(site, one_guest)
    reader.breaks("array1")
    await reader.passes(180, 30)
    (row,) = guest_table(site.live.view, GuestFilter(node="pve2"), time.time()).guests
    assert (row.io, row.errors, row.may_be_ongoing) == ("failing", "open", True)


@in_lab((FC, QUEUES))
async def test_the_table_follows_faults_and_a_silent_node(site):
    def table(**wanted):
        return guest_table(site.live.view, GuestFilter(**wanted), time.time())

    def rows(**wanted):
        return [(row.node, row.health, row.paths_active, row.io, row.errors) for row in table(**wanted).guests]

    reader = Reader(site, one_guest)
    for cable in ("pve2-hba0", "pve3-hba0", "pve3-hba1"):
        reader.breaks(f"cable:{cable}")
    await site.cluster.after(10, 10)
    await reader.passes(20)
    failed, optimal = ("pve3", "failed", 0, "queued", "none"), ("pve1", "optimal", 4, None, "none")
    assert rows() == [failed, ("pve2", "degraded", 2, None, "none"), optimal]
    assert (rows(limit=1), table(limit=1).total) == ([failed], 3)
    assert rows(text="WEB 101") == rows(node="pve1") == [optimal]
    assert [(port.state, port.fabrics) for port in last_ports(site.live, "pve2")] == [("down", ("A",)), ("up", ("B",))]

    inflict(site.cluster.san, "agent", "pve2")
    await reader.passes(240, 60)
    assert rows() == [failed, ("pve2", "unknown", None, None, "unknown"), optimal]
    nothing = table(text="mail")
    assert (nothing.total, nothing.silent, nothing.partial) == (0, ("pve2",), ("pve1",))
    assert [port.state for port in last_ports(site.live, "pve2")] == ["unknown", "unknown"]
