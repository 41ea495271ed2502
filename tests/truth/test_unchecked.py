"""Outputs name the guests whose I/O failed earlier, and those of silent nodes that an outage probably hits."""

import time

from msgspec.structs import replace

from pathfleet.core.alerts.decision import follow
from pathfleet.core.alerts.routes import Route
from pathfleet.core.report.users import GUEST, RESUMED, User, Users
from pathfleet.core.view.guest_status import find_guests
from pathfleet.core.view.guest_table import GuestFilter, guest_table
from pathfleet.features.history.core.following import Episodes
from pathfleet.lab.fabric.faults import inflict
from tests.truth.sender import FAILS, QUEUES, Reader, now
from tests.truth.site import FC, in_lab

WEB, WIKI = "VM 101 (web)", "VM 103 (wiki)"


class Guests(dict):
    """By node, the instance of each guest."""

    def __init__(self):
        super().__init__(pve1={WEB: "first"}, pve2={}, pve3={WIKI: "first"})

    def users(self, node, luns):
        return Users(users=tuple(User(GUEST, name, frozenset(luns), run) for name, run in self[node].items()))


async def cut_off(reader, node):
    reader.breaks(f"cable:{node}-hba0")
    await reader.loses(f"cable:{node}-hba1", 6, 2)
    reader.repairs(f"cable:{node}-hba0")
    await reader.site.cluster.after(10, 10, 10)
    await reader.passes(60, 20)


def guest(site, name):
    return find_guests(site.live.view, name, time.time()).guests[0]


def harm(site, kind):
    return [(line.severity, *line.guests) for line in site.live.document().harm if line.kind == kind]


@in_lab((FC, FAILS))
async def test_the_warning_follows_a_migrated_guest_until_it_boots(site):
    guests = Guests()
    reader = Reader(site, guests.users)
    await cut_off(reader, "pve3")
    assert reader.titles() == [f"I/O to 2 LUNs in use failed on pve3: {WIKI}"]
    assert harm(site, "io-failed") == [("error", WIKI)]
    assert guest(site, "wiki").title.startswith(f"{WIKI} is started on pve3: had I/O errors ")

    guests.update(pve2={WIKI: RESUMED}, pve3={"VM 109 (new)": "first"})
    await reader.passes(960, 60)
    assert harm(site, "io-failed") == [("warning", WIKI)]
    assert guest(site, "wiki").title.startswith(f"{WIKI} is started on pve2: had I/O errors ")
    assert [problem.code for problem in guest(site, "wiki").problems] == ["io-failed"]
    assert (guest(site, "109").io_failed, guest(site, "109").problems) == (False, ())
    rows = guest_table(site.live.view, GuestFilter(), time.time()).guests
    assert [(row.node, row.errors) for row in rows] == [("pve2", "open"), ("pve1", "none"), ("pve3", "none")]
    assert rows[0].last_error < time.time() - 900

    inflict(site.cluster.san, "agent", "pve3")
    await reader.passes(60, 30)
    assert harm(site, "io-failed") == [("warning", WIKI)]
    guests["pve2"] = {WIKI: "second"}
    await reader.passes(20)
    assert harm(site, "io-failed") == []


@in_lab((FC, FAILS))
async def test_a_new_failure_pages_beside_the_warning(site):
    reader = Reader(site, Guests().users)
    await cut_off(reader, "pve3")
    await reader.passes(960, 60)
    await cut_off(reader, "pve1")
    assert [message.event for message in reader.messages("pager")] == ["begin", "end", "begin"]
    assert reader.titles("pager")[-1] == f"I/O to 2 LUNs in use failed on pve1: {WEB}"
    assert harm(site, "io-failed") == [("error", WEB), ("warning", WIKI)]


@in_lab((FC, FAILS))
async def test_the_warning_sends_no_reminder(site):
    reader = Reader(site, Guests().users)
    await cut_off(reader, "pve3")
    await reader.passes(960, 60)
    assert "It stays a warning" in reader.messages("pager")[-1].text
    routes = {"mail": Route("mailto://mail.example.com", remind_hours=1)}
    later = follow(reader.record, replace(now(site), time=int(time.time()) + 7200, routes=routes))
    assert ([*later.alerts], later.messages) == (["io-failed:cluster"], reader.record.messages)


async def with_silent_node(site, guests):
    reader = Reader(site, guests.users)
    await reader.passes(20)
    inflict(site.cluster.san, "agent", "pve3")
    await reader.passes(30)
    return reader


@in_lab((FC, QUEUES))
async def test_an_outage_of_all_other_nodes_names_the_last_known_guests(site):
    guests = Guests()
    reader = await with_silent_node(site, guests)
    inflict(site.cluster.san, "unmap", "vm1")
    await reader.passes(60)
    message = reader.messages("pager")[0]
    assert f"{WEB}, and probably {WIKI} on pve3." in message.title
    assert f"last known guests of nodes in an unknown state: {WIKI} on pve3." in message.text
    assert harm(site, "probably-hit") == [("error", WIKI)]
    episodes, view = Episodes(), site.live.view
    episodes.look(view.problems(time.time()), view.examined(time.time()), int(time.time()))
    (outage,) = (episode for episode in episodes.current.values() if "no-path" in episode.hits)
    assert outage.hits["probably-hit"].guests == {(WIKI, "pve3")}
    (wiki,) = find_guests(view, "wiki", time.time()).guests
    assert "lun-not-served" in {problem.code for problem in wiki.problems}

    guests["pve2"] = {WIKI: "second"}
    await reader.passes(20)
    assert harm(site, "probably-hit") == []


@in_lab((FC, QUEUES))
async def test_faults_of_other_nodes_do_not_hit_a_silent_one(site):
    reader = await with_silent_node(site, Guests())
    reader.breaks("switch-a", "cable:pve1-hba1")
    await reader.passes(40)
    assert (harm(site, "no-path"), harm(site, "probably-hit")) == ([("error", WEB)], [])
    reader.repairs("switch-a", "cable:pve1-hba1")
    reader.breaks("array1")
    await reader.passes(60)
    assert harm(site, "probably-hit") == [("error", WIKI)]


@in_lab((FC, QUEUES))
async def test_a_node_that_falls_silent_in_its_own_outage_keeps_its_guests(site):
    reader = Reader(site, Guests().users)
    reader.breaks("cable:pve3-hba0", "cable:pve3-hba1")
    await reader.passes(40)
    inflict(site.cluster.san, "agent", "pve3")
    await reader.passes(40)
    assert harm(site, "probably-hit") == [("error", WIKI)]
