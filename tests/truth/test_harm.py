"""Failed I/O is in a message, and the last message about a subject is true of the present."""

import time

from pathfleet.core.alerts.text.length import shortened_to
from pathfleet.core.fabric.answers import edits
from pathfleet.core.report import failed_io, notes
from pathfleet.core.report.users import Users
from pathfleet.lab.fabric.faults import inflict, relieve
from tests.truth.sender import FAILS, QUEUES, RUNS_OUT, Reader, users_on
from tests.truth.site import FC, ISCSI, NVME, in_lab

FAILED = "I/O to 2 LUNs in use failed on pve1, pve2, pve3: VM 101 (web), VM 102 (web) and VM 103 (web)"


@in_lab((FC, FAILS), (ISCSI, FAILS), (FC, RUNS_OUT), (f"{NVME}\nctrl-loss-tmo = 10",))
async def test_an_outage_that_no_sender_saw_is_one_message_with_the_users(site):
    reader = Reader(site)
    await reader.loses("array1", *[6] * 6)
    await site.cluster.after(10, 10, 10)
    await reader.passes(120)
    (message,) = reader.messages("pager")
    assert (message.title, message.severity) == (FAILED, "error")
    assert "Check VM 101 (web) on pve1, VM 102 (web) on pve2, VM 103 (web) on pve3, /srv on 3 nodes." in message.text
    assert reader.problems() == [("io-failed", "error")]
    await reader.passes(900, 30)
    users = "VM 101 (web), VM 102 (web), VM 103 (web), 3 mounts"
    assert reader.titles()[1:] == [f"Downgraded to warning: {users} had I/O errors on pve1, pve2, pve3"]
    assert reader.problems() == [("io-failed", "warning")]
    site.cluster.users = lambda node, luns: users_on(node, luns, "second")
    await reader.passes(150, 30)
    assert [message.event for message in reader.messages()] == ["begin", "begin", "end"]
    assert (reader.problems(), reader.record.alerts) == ([], {})
    assert failed_io.KEY not in await site.store.values("pve1")


@in_lab((FC, QUEUES), (FC, "[defaults]\nno_path_retry = 12"), (NVME,))
async def test_a_short_loss_that_was_queued_is_no_message(site):
    reader = Reader(site)
    await reader.loses("array1", 6, 6)
    await reader.passes(120)
    assert (reader.titles(), reader.problems()) == ([], [])


@in_lab((FC, FAILS))
async def test_luns_without_users_fail_no_io(site):
    reader = Reader(site, lambda *_: Users())
    await reader.loses("array1", 6, 6)
    await reader.passes(120)
    assert (reader.titles(), reader.problems()) == ([], [])


@in_lab((FC, FAILS))
async def test_a_window_and_a_restart_of_the_agent_hide_no_failure(site):
    reader = Reader(site)
    await site.start("fabric:A")
    reader.breaks("switch-a")
    await reader.loses("cable:pve3-hba1", 6, 2)
    await site.cluster.after(10, 10, 10)
    for change in inflict, relieve:
        change(site.cluster.san, "agent", "pve3")
        await site.cluster.after(1)
    await reader.passes(120)
    assert reader.titles() == ["I/O to 2 LUNs in use failed on pve3: VM 103 (web)"]


@in_lab((FC, FAILS))
async def test_failed_io_stays_open_after_a_reported_outage_and_a_further_failure_is_sent(site):
    reader = Reader(site)
    await reader.passes(20)
    reader.breaks("array1")
    await reader.passes(60)
    reader.repairs("array1")
    await reader.passes(150)
    begin, failed, end = reader.messages("pager")
    assert [each.event for each in (begin, failed, end)] == ["begin", "begin", "end"]
    assert (failed.title, end.alerts) == (FAILED, begin.alerts)
    assert ["Check VM 101 (web) on pve1" in each.text for each in (failed, end)] == [True, False]
    assert "Check VM 101 (web) on pve1" in shortened_to(failed.text, lambda form: len(form) <= 400, failed.outline)
    await reader.loses("array1", 6, 2)
    await reader.passes(210, 30)
    assert reader.titles()[3:] == [FAILED]
    assert "I/O failed 2 times" in reader.messages()[3].text


@in_lab((FC, QUEUES))
async def test_the_last_message_about_a_dead_switch_that_came_and_went_is_that_it_is_down(site):
    reader = Reader(site)
    for _ in range(3):
        reader.breaks("switch-a")
        await reader.passes(20)
        reader.repairs("switch-a")
        await reader.passes(40, 20)
    reader.breaks("switch-a")
    await reader.passes(160, 20)
    down = "3 nodes run on half their paths: 3 guests. Switch 1 of fabric A is down"
    flapping = "3 nodes have flapping or slow paths to 2 LUNs: 3 guests. Switch 1 of fabric A is flapping"
    assert reader.titles() == [flapping, down]
    await reader.passes(900, 60)
    assert reader.titles() == [flapping, down]


@in_lab((FC, QUEUES))
async def test_a_subject_has_the_last_path_and_the_controller_that_a_dead_switch_hides(site):
    reader = Reader(site)
    for part in ("switch-a", "array1-ct0"):
        reader.breaks(part)
        await reader.passes(160, 20)
    _, subject = reader.titles()
    assert subject.startswith("3 nodes run on their last path: 3 guests. Target port ")
    assert subject.endswith(" or controller 1 is down")


@in_lab((FC, QUEUES))
async def test_an_error_ends_when_the_luns_have_a_path_again(site):
    reader = Reader(site)
    reader.breaks("switch-a", "cable:pve3-hba1")
    await reader.passes(40)
    assert reader.messages()[0].text.startswith("pve3 has no path to 2 LUNs: VM 103 (web), /srv.\nI/O is queued")
    for subject in (reader.titles()[0], *reader.messages()[0].outline.subjects.values()):
        assert subject.startswith("pve3 has no path to 2 LUNs: VM 103 (web). ")
    reader.repairs("cable:pve3-hba1")
    await reader.passes(140, 20)
    begun, ended = (
        {item.id for each in reader.messages("pager") if each.event == event for item in each.alerts}
        for event in ("begin", "end")
    )
    assert begun == ended
    last = [each for each in reader.messages() if each.alerts[0].id == "switch:A/1"][-1]
    assert (last.event, last.severity) == ("begin", "warning")
    assert last.title == "Downgraded to warning: Switch 1 of fabric A is down"


@in_lab((FC, QUEUES))
async def test_an_error_ends_when_only_maintenance_is_left(site):
    reader = Reader(site)
    await site.start("fabric:A")
    reader.breaks("switch-a", "cable:pve3-hba1")
    await reader.passes(40)
    reader.repairs("cable:pve3-hba1")
    await reader.passes(140, 20)
    assert (reader.messages("pager")[-1].event, reader.record.alerts) == ("end", {})
    assert all("Switch 1 of fabric A works again" not in each.text for each in reader.messages())


@in_lab((FC, QUEUES), (NVME,))
async def test_the_end_of_a_missing_lun_tells_whether_it_is_back(site):
    reader = Reader(site, lambda *_: Users())
    await reader.passes(20)
    for change in inflict, relieve, inflict:
        change(site.cluster.san, "detach", "vm1", "pve3")
        await reader.passes(160, 20)
    await site.cluster.accept("pve3", [site.cluster.san.fabric.lun("vm1").wwid])
    await reader.passes(100, 20)
    back, accepted = (each for each in reader.messages() if each.event == "end")
    assert (back.title.partition(":")[0], accepted.title.partition(":")[0]) == ("Resolved", "No longer expected")
    assert "Resolved" not in accepted.text
    assert "is over" not in accepted.text


@in_lab((FC, QUEUES))
async def test_the_end_of_an_accepted_port_does_not_say_that_it_works(site):
    reader = Reader(site)
    await reader.passes(20)
    reader.breaks("cable:pve3-hba1")
    await reader.passes(900, 60)
    site.cluster.san.nodes["pve3"].kernel.delete(
        [
            path
            for map_ in site.cluster.san.nodes["pve3"].kernel.maps.values()
            for path in map_.paths
            if not path.active
        ]
    )
    await reader.passes(20)
    await site.cluster.accept("pve3", None)
    await reader.passes(100, 20)
    (end,) = (each for each in reader.messages() if each.event == "end")
    assert end.title.startswith("No longer expected: pve3 host2 ")
    assert "works again" not in end.text


@in_lab((FC, QUEUES))
async def test_a_replaced_part_that_comes_and_goes_again_gets_a_new_alert(site):
    reader = Reader(site)

    async def flaps():
        for _ in range(3):
            reader.breaks("switch-a")
            await reader.passes(20)
            reader.repairs("switch-a")
            await reader.passes(40, 20)

    await flaps()
    await reader.passes(240, 60)
    replaced = int(time.time())
    graph = site.live.fabric.graph(site.live.fabric.stored_notes)
    await site.store.swap(notes.FILE, notes.encode(edits.replaced(graph, "switch:A/1", replaced)), None)
    await reader.passes(120, 20)
    reader.began.clear()
    await flaps()
    await reader.passes(120, 60)
    (alert,) = reader.record.alerts.values()
    assert alert.since > replaced
    assert [message.event for message in reader.messages()] == ["begin", "end", "begin"]


@in_lab((FC, FAILS))
async def test_a_node_whose_agent_missed_the_end_of_an_outage_is_to_be_checked(site):
    reader = Reader(site)
    await reader.passes(20)
    reader.breaks("array1")
    await reader.passes(40)
    inflict(site.cluster.san, "agent", "pve3")
    await reader.passes(60, 20)
    reader.repairs("array1")
    await reader.passes(240, 20)
    relieve(site.cluster.san, "agent", "pve3")
    await reader.passes(160, 20)
    texts = [each.text for each in reader.messages("pager")[-2:]]
    assert any("VM 103 (web) on pve3" in each.partition("I/O failed between")[2] for each in texts)
    assert any("I/O may have failed while the state was unknown" in each for each in texts)
    assert any("The last report of pve3" in each and "Check the guests and mounts on" in each for each in texts)
    assert reader.problems() == [("io-failed", "error")]


@in_lab((FC, QUEUES))
async def test_an_error_that_becomes_a_warning_takes_the_errors_that_it_replaced_with_it(site):
    reader = Reader(site)
    for parts in ("switch-b", "cable:pve3-hba0"), ("switch-a",):
        reader.breaks(*parts)
        await reader.passes(60)
    reader.repairs("switch-b")
    await reader.passes(160, 20)
    opened = {}
    for message in reader.messages():
        opened |= {item.id: item.severity if message.event == "begin" else None for item in message.alerts}
    assert [severity for name, severity in opened.items() if name.startswith("host-port:")] == ["warning"]
    assert "error" not in opened.values()
