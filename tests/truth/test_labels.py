"""The labels of LUNs that have no name, and the names of ports."""

import asyncio
import json

import pytest

from pathfleet.agent.fabric.fabric_value import _number
from pathfleet.cluster.alerts.conditions import Conditions
from pathfleet.cluster.config import config_files
from pathfleet.cluster.storage import lun_names
from pathfleet.core.doctor.mute_subjects import meant
from pathfleet.core.doctor.problems.assembly import with_port_names
from pathfleet.core.maps.maps import Map, Path, PathGroup
from pathfleet.core.maps.ports import Port
from pathfleet.core.matrix import change
from pathfleet.core.matrix.labels import Clues, clues_of, labels
from pathfleet.core.matrix.matrix import LunHead, State
from pathfleet.core.report import node, users
from pathfleet.core.report.fabric import FabricReport, numbers_of, numbers_text
from pathfleet.core.report.notes import NO_NOTES, port_name
from pathfleet.errors import BadRequest, NotFound
from pathfleet.lab.fabric import san_file
from pathfleet.lab.fabric.faults import inflict
from tests.fakes import MemoryStore
from tests.truth import admin as rehearsal
from tests.truth import timelapse
from tests.truth.site import FC, ISCSI, NVME, Site, in_lab, named
from tests.truth.stepped import stepped

ONE, TWO = "3600a0001", "3600a0002"


def clues(use="", *numbers, whole=False):
    return Clues(use, whole, "PURE", frozenset(numbers))


@pytest.mark.parametrize(
    ("aliases", "known", "expected"),
    [
        (("db", None), (clues("vg", 1), clues("vg", 2)), ["db", "vg#2"]),
        (("mpatha", "mpathb"), (clues("vg", 1, whole=True), clues("", 2)), ["vg", "mpathb"]),
        ((None, None), (clues("", 0), clues()), ["PURE#0", TWO]),
        ((None, None), (clues("", 1), clues("", 1)), ["PURE#1~0001", "PURE#1~0002"]),
        ((None, None), (clues("vg", 1, 2), clues("", 3, 4)), ["vg~0001", TWO]),
        (("VG", None), (clues(), clues("vg", whole=True)), ["VG", "vg~0002"]),
    ],
)
def test_a_label_stands_for_one_lun(aliases, known, expected):
    heads = [LunHead(wwid, alias, State.OPTIMAL) for wwid, alias in zip((ONE, TWO), aliases, strict=True)]
    assert [*labels(heads, dict(zip((ONE, TWO), known, strict=True))).values()] == expected


def test_the_storage_with_the_fewest_luns_counts():
    heads = [
        LunHead(ONE, None, State.OPTIMAL, storages=("all", "vm")),
        LunHead(TWO, None, State.OPTIMAL, storages=("all",)),
    ]
    assert labels(heads, clues_of(heads, (), NO_NOTES, {})) == {ONE: "vm", TWO: "all~0002"}


def test_numbers_are_published_as_runs():
    assert numbers_text(dict(zip("abcdefg", (0, 1, 2, None, 7, 7, None), strict=True))) == "0-2,,7,7"
    report = FabricReport(0, numbers="0-1,,x,5-9999999999")
    assert dict(numbers_of(report, "abcdef")) == {"a": 0, "b": 1, "e": 5, "f": 6}


async def used(site, *found):
    start = node.decode((await site.store.values("pve1"))[node.KEY]).start
    told = [users.User(kind, name, frozenset(wwids)) for kind, name, *wwids in found]
    await site.store.put(users.KEY, users.encode(told, start))
    await site.live.read()


@in_lab((FC,), (ISCSI,), (NVME,))
async def test_a_label_follows_the_use_and_outlasts_an_outage(site):
    first, second = site.cluster.san.topology.luns
    lun = await site.live.lun_status(first.wwid)
    number = first.number + lun.transport.startswith("nvme")
    assert (lun.number, lun.label) == (number, f"{lun.array.split()[0]}#{number}")
    (array,) = site.live.fabric.named(lun.array.lower())
    await named(site, array.id, "blue")
    assert (await site.live.lun_status(f"BLUE#{number}")).wwid == first.wwid
    guest = users.GUEST, "VM 104 (erp)", first.wwid
    await used(site, guest, (users.GROUP, "vg", first.wwid, second.wwid))
    assert {*site.live.labels.values()} == {f"vg#{number}", f"vg#{number + 1}"}
    await used(site, guest, (users.GROUP, "erp", second.wwid))
    before = site.live.labels
    assert before == {first.wwid: f"erp#{number}", second.wwid: "erp"}
    with pytest.raises(NotFound, match="erp is a guest"):
        await site.live.lun_status("erp")
    for host in "pve1", "pve2", "pve3":
        inflict(site.cluster.san, "break", f"{host}-hba0")
        inflict(site.cluster.san, "break", f"{host}-hba1")
    await site.passes(35, 35, 35)
    await used(site)
    assert site.live.labels == before


@in_lab()
async def test_a_lun_without_a_published_vendor_has_that_of_the_luns_at_its_ports(site):
    first, second = site.live.document().luns
    found = clues_of([first, LunHead(second.wwid, None, State.OPTIMAL)], site.live.columns.values(), NO_NOTES, {})
    assert found[second.wwid].array == first.array.split()[0]


@in_lab()
async def test_a_change_refuses_a_label_and_names_the_wwid(site):
    lun = site.live.document().luns[0]
    hint = f"does not work for changes; did you mean {lun.wwid}"
    assert await lun_names.wwid_of(site.store, lun.label) != lun.wwid
    assert hint in await lun_names.hint(site.store, lun.label)
    with pytest.raises(NotFound, match=hint):
        await config_files.plan_removal(site.store, lun.label)
    with pytest.raises(NotFound, match=hint):
        await named(site, lun.label, "fast")
    with pytest.raises(BadRequest, match=hint):
        meant(lun.label, "luns-failed", site.live.view.examined(0))


@in_lab()
async def test_a_new_label_changes_only_the_words_of_an_alert(site):
    lun = site.cluster.san.topology.luns[0]
    inflict(site.cluster.san, "unmap", lun.name, "pve2")
    await site.passes()
    (before,) = Conditions(site.live).current()
    await used(site, (users.GROUP, "vgdata", lun.wwid))
    (after,) = Conditions(site.live).current()
    assert "LUN vgdata " in after.title != before.title
    assert (after.id, after.remedy, after.marks) == (before.id, before.remedy, before.marks)


SHIFTED_NAMES = """
name = "site"
defaults = { user_friendly_names = "yes" }
switches = [{ name = "switch-a", fabric = "a" }, { name = "switch-b", fabric = "b" }]
hosts = [{ name = "pve", count = 3 }]
arrays = [{ name = "array1" }]
luns = [
  { name = "first", size = "1G" },
  { name = "solo", size = "1G", hosts = ["pve2"] },
  { name = "vm", size = "1G" },
  { name = "last", size = "1G" },
]
"""


def test_no_lun_is_called_by_a_name_that_another_one_has_on_some_node(tmp_path):
    async def work():
        async with (
            stepped(san_file.load(SHIFTED_NAMES), tmp_path) as cluster,
            MemoryStore("pve1", cluster.store.memory) as store,
        ):
            site = Site(cluster, store)
            await site.passes(1, 35)
            first, solo, vm, last = (lun.wwid for lun in cluster.san.topology.luns)
            aliases = {lun.wwid: lun.alias for lun in site.live.document().luns}
            assert aliases == {first: "mpatha", solo: "mpathb", vm: "mpathb", last: "mpathc"}
            expected = {wwid: f"{alias}~{wwid[-4:]}" for wwid, alias in aliases.items()} | {first: "mpatha"}
            assert site.live.labels == expected
            assert (await site.live.lun_status(expected[last])).wwid == last
            inflict(cluster.san, "unmap", "last")
            await site.passes()
            titles = [alert.title for alert in Conditions(site.live).current()]
            assert f"LUN {expected[last]} is not presented to any node" in titles

    timelapse.run(work())


@in_lab()
async def test_a_broken_cable_has_the_given_names_and_needs_no_new_labels(site):
    await named(site, "switch:A/1", "top `one`")
    await named(site, "fabric:A", "left")
    port = site.cluster.san.fabric.nexuses["pve2"][0].initiator.address
    with pytest.MonkeyPatch.context() as patch:
        patch.delattr(change, "clues_of")
        inflict(site.cluster.san, "break", "pve2-hba0")
        await site.passes(35, 35)
    (alert,) = Conditions(site.live).current()
    assert alert.title == "pve2 host1 (fabric left): link is down"
    assert f"The WWPN of pve2 host1 is {port_name(port)}." in alert.remedy
    assert port_name(port).split(":") == [port[place : place + 2] for place in range(2, 18, 2)]
    assert "Its cable leads to switch top 'one' of fabric left (" in alert.remedy
    assert [part.id for part in site.live.fabric.named(port_name(port))] == [alert.id] == [f"host-port:pve2/{port}"]


@pytest.mark.parametrize(("kernel", "array"), [(7, 7), (300, 300), (16384, 0), (16684, 300), (0x40014010, 0x40014010)])
def test_a_flat_address_has_the_number_that_the_array_shows(kernel, array):
    map_ = Map(path_groups=(PathGroup(paths=(Path(dev="sda"),)),))
    assert _number(map_, {"sda": Port(hctl=f"1:0:0:{kernel}")}, None) == array


TWINS = """
    name = "site"
    switches = [{name = "switch-a", fabric = "a"}, {name = "switch-b", fabric = "b"}]
    arrays = [
        {name = "big", transport = "fc", controllers = 2, ports = 2},
        {name = "old", transport = "fc", controllers = 2, ports = 2},
    ]
    hosts = [{name = "pve", count = 2}]
    luns = [{name = "d1", array = "big", size = "9G"}, {name = "spare", array = "old", size = "9G", in-use = false}]
"""


def test_a_spare_lun_on_an_equal_array_is_not_taken_for_the_one_in_use():
    async def work(admin):
        spare, warning = admin.wwid("spare"), f"d1 is also a storage on another LUN: {admin.wwid('d1')} (optimal)"
        shown = [json.loads((await admin.types(f"status {lun} -o json")).out) for lun in (spare, "d1")]
        assert shown[0]["array-name"] != shown[1]["array-name"]
        assert [lun["namesakes"] for lun in shown] == [None, None]
        controller = shown[0]["nodes"][0]["paths"][0]["controller"]
        asked = f"impact 'Controller {controller[-1]} of {shown[0]['array-name']}' -o json"
        assert json.loads((await admin.types(asked, code=None)).out)["components"] == [controller]
        assert "names 2 components" in (await admin.types("impact 'Controller 1'", code=None)).err
        assert "nothing was changed" in (await admin.types(f"name set {spare} d1", answers="n", code=69)).err
        assert warning in (await admin.types(f"name set {spare} d1 --yes")).err
        await asyncio.sleep(35)  # simulated: the agent reads the name
        assert warning in (await admin.types("status d1")).out
        assert (
            f"number 0 on array {shown[0]['array-name']}" in (await admin.types(f"storage retire {spare} --yes")).out
        )
        await admin.breaks("pve2-hba0")
        assert "pve2: only 2 of its 4 paths work" in (await admin.types("storage grow d1 --dry-run", code=69)).err

    rehearsal.rehearse(TWINS, work)


@in_lab((FC,), (ISCSI,))
async def test_each_shown_name_of_a_part_works_for_reading(site):
    await named(site, "fabric:A", "left")
    san = site.live.fabric
    for part in san.parts.values():
        assert san.named(san.title(part).capitalize()) == [part]
        if part.kind == "host-port" and part.name.startswith("0x"):
            short = port_name(part.name)[-8:]
            assert san.named(short) == san.named(f"Host port …{short} of {part.of}") == [part]


@in_lab((FC,), (ISCSI,))
async def test_each_listed_name_and_each_title_of_an_initiator_port_works_for_changes(site):
    await named(site, next(part for part in site.live.fabric.parts if part.startswith("array:")), "cellar")
    san = site.live.fabric
    for (kind, part_id, *_), (_, label, *_) in zip(san.listing(), san.listing(with_labels=True), strict=True):
        part = san.parts[part_id]
        assert san.named(label, for_change=True) == [part]
        assert "0x" not in label
        if kind == "host-port":
            assert san.named(san.title(part), for_change=True) == [part]


@in_lab((FC,), (ISCSI,), (NVME,))
async def test_evidence_gets_the_given_names_of_target_ports(site):
    port = next(part for part in site.live.fabric.parts.values() if part.kind == "array-port")
    await named(site, port.id, "ct0-a")
    notes, address = site.live.fabric.stored_notes, port_name(port.name.rpartition("@")[2])
    for spelling in (address, address.removesuffix(":3260").removesuffix(":4420")):
        rest = f", {spelling}0, ct0-a ({spelling}); `ping {spelling} -c1`"
        assert with_port_names(f"at {spelling}{rest}", notes) == f"at ct0-a ({spelling}){rest}"
    if port.name.startswith("0x"):
        for typed in (f"nn-0x20:pn-{port.name}", f"nn-20:pn-{port.name[2:].upper()}"):
            assert with_port_names(typed, notes) == f"ct0-a ({typed})"


@in_lab()
async def test_each_lun_has_the_given_name_of_its_array(site):
    (array,) = (part for part in site.live.fabric.parts.values() if part.kind == "array")
    await named(site, array.id, "cellar")
    await site.breaks("switch-a")
    matrix = site.live.view.matrix
    assert {matrix.lun(wwid, 0).array_label for wwid in matrix.labels} == {"cellar"}


@in_lab()
async def test_the_array_has_its_name_although_the_first_node_has_no_disks(site):
    await site.breaks("pve1-hba0")
    await site.breaks("pve1-hba1")
    await asyncio.sleep(700)  # simulated: the kernel removes the disks
    await named(site, next(part for part in site.live.fabric.parts if part.startswith("array:")), "cellar")
    matrix = site.live.view.matrix
    assert {matrix.lun(wwid, 0).array_label for wwid in matrix.labels} == {"cellar"}


@in_lab()
async def test_the_short_form_of_a_part_has_its_whole_name(site):
    await named(site, "switch:A/1", "Top of rack")
    assert [part.id for part in site.live.fabric.named("Switch Top of rack")] == ["switch:A/1"]
    with pytest.raises(NotFound):
        site.live.fabric.named("Switch Top")


@in_lab()
async def test_a_window_needs_an_id_and_no_hint_names_a_partner(site):
    await named(site, "switch:A/1", "san-a")
    for shown in "Switch san-a of fabric A", "Switch 1 of fabric A", site.live.document().luns[0].array:
        (part,) = site.live.fabric.named(shown)
        with pytest.raises(NotFound, match=f"does not work for changes; did you mean {part.id}"):
            await site.start(shown)
    for unknown in "san-b", "switch:A/7", f"controller:{part.name}/3":
        with pytest.raises(NotFound, match=f"no component '{unknown}': "):
            site.live.fabric.named(unknown)
