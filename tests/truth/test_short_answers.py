"""The short answer of `impact` is true in the lab, and hides nothing that decides safety."""

import asyncio
import random
import re
from collections import Counter

import pytest
from msgspec.structs import replace

from pathfleet.cli.terminal import render
from pathfleet.core.text.words import listed
from pathfleet.lab.fabric import san_file
from pathfleet.lab.fabric.faults import inflict
from tests.lab import shapes
from tests.truth import admin, hardware, timelapse
from tests.truth.stepped import stepped

MIXED = """
    name = "site"
    switches = [
        {name = "a", fabric = "a"}, {name = "b", fabric = "b"}, {name = "c", fabric = "c"}, {name = "d", fabric = "d"},
    ]
    hosts = [{name = "n", count = 2, ports = 4}]
    luns = [{name = "lun", count = 2, size = "1G", array = "box"}, {name = "far", size = "1G", array = "nas"}]
    [[arrays]]
    name = "box"
    controllers = [{name = "upper", ports = [{name = "u1", switch = "a"}, {name = "u2", switch = "b"}]}]
    [[arrays]]
    name = "nas"
    transport = "iscsi"
    controllers = [{name = "head", ports = [{name = "h1", switch = "c"}, {name = "h2", switch = "d"}]}]
"""
SANS = {
    **{
        name: shapes.SHAPES[name]
        for name in ("fc", "direct-fc", "core-edge", "cards", "standby", "mounted", "no-luns")
    },
    "three-fabrics": shapes.text(", ports = 3", ", ports = 3", switches=shapes.TWO + ', { name = "c", fabric = "c" }'),
    "mixed": MIXED,
}
ROUTE = re.compile(r"back, (?:all I/O|the I/O of (\d+ LUNs|LUN \S+))(?: on (.+?))? runs through (.+?)\.(?: |$)")


def amount(luns):
    return 1 if luns.startswith("LUN") else int(luns.split()[0])


def judged(found, taken, lab, boxes):
    """Compare a summary with the lab without the components `taken`, and return the kind of its claim."""
    summary = found.summary
    before = {cell: [path.nexus for path in paths] for cell, paths in hardware.paths(lab).items()}
    losing = {cell for cell, over in before.items() if any(taken & {*nexus.parts} for nexus in over)}
    left = {
        cell: [nexus for nexus in over if not taken & {*nexus.parts}] for cell, over in hardware.serving(lab).items()
    }
    if summary.startswith("Yes"):
        assert all(left[cell] for cell in losing)
    if route := ROUTE.search(summary):
        luns = {lun for _, lun in (losing if route[1] else before)}
        assert not route[1] or amount(route[1]) == len(luns)
        covered = [over for (node, lun), over in left.items() if lun in luns and node in (route[2] or node)]
        named = [boxes[name.removeprefix("the rest of ")] for name in re.split(", | and ", route[3])]
        crossed = [{*nexus.parts} for over in covered for nexus in over]
        assert all(covered)
        assert all(any(box & parts for box in named) for parts in crossed)
        assert all(any(box & parts for parts in crossed) for box in named)
        return "route"
    lost = {cell for cell in losing if not cell[1].mount and all(taken & {*nexus.parts} for nexus in before[cell])}
    idle = {(node, wwid) for loss in found.pathless for node in loss.nodes for wwid in loss.luns}
    assert not any(over for (node, lun), over in hardware.serving(lab).items() if (node, lun.wwid) in idle)
    assert not idle or "no path to" in " ".join((summary, *found.cautions))
    lost = {(node, lun) for node, lun in lost if (node, lun.wwid) not in idle}  # I/O has failed their standby paths
    if loss := re.match(r"No\. (.+) would lose (\d+ LUNs|LUN)", summary):
        assert loss[1] == listed(sorted({node for node, _ in lost}))
        assert amount(loss[2]) == len({lun for _, lun in lost})
        return "loss"
    assert not lost
    assert not (losing and re.search("paths works|No LUN loses a path", summary))
    return "other"


@pytest.mark.system
@pytest.mark.parametrize("name", SANS)
def test_the_summary_is_true_for_each_part_while_others_break(name, tmp_path):
    chance, claims = random.Random(name), Counter()
    site = san_file.load(SANS[name])
    site = replace(site, luns=tuple(replace(lun, hosts=lun.hosts or ("n1", "n2")) for lun in site.luns))

    async def work():
        async with stepped(site, tmp_path) as cluster:
            await cluster.after(1, 35)
            lab, san = cluster.san, cluster.live.fabric
            parts = hardware.components(lab, san.document(with_answers=True))
            ports = sorted(min(box) for part, box in parts.items() if san.parts[part].kind.endswith(("port", "ller")))
            for broken in chance.sample(ports, 4):
                for part, taken in parts.items():
                    own = f"{san.parts[part].node} "
                    boxes = {san.title(san.parts[other]).removeprefix(own): box for other, box in parts.items()}
                    found = san.impact([part])
                    print(part, found.summary)
                    claims[judged(found, taken, lab, boxes)] += 1
                inflict(lab, "break", broken)
                await cluster.after(1, 30, 35)

    timelapse.run(work())
    assert claims.keys() >= {"route", "loss"}


@pytest.mark.system
def test_a_terminal_gets_the_answer_and_what_decides_safety(monkeypatch):
    async def work(typist):
        async def lines(command, code):
            return (await typist.types(command, code=code)).out.splitlines()

        for part, name in ("switch:A/1", "san-a"), ("switch:B/2", "san-b"):
            await typist.types(f"name set {part} {name}")
        piped = await lines("impact san-a", 1)
        assert piped[0].startswith("yes, without a spare: ")
        check = "maintenance start pve2 --for 30min --reason reboot --dry-run"
        guests = "VM 102 (mail) still runs on pve2; move or stop the guests, and wait 30 s"
        assert (await lines("impact pve2", 2))[0] == f"no: {guests}"
        assert (await lines(check, 2))[0] == f"no: {guests}"
        monkeypatch.setattr(render, "terminal_width", lambda **_: 400)
        yes = "Yes. Until it is back, all I/O runs through san-b."
        assert await lines("impact san-a", 1) == [yes]
        assert await lines("impact san-a --details", 1) == [yes, *piped[1:]]
        assert (await lines("impact pve2", 2))[0] == f"No, because {guests}."

        assert (await lines("maintenance start san-a --for 1h --reason work --yes", 0))[:-1] == [yes]
        assert (await lines("impact san-b", 2))[0].endswith(
            "Finish the maintenance of switch san-a of fabric A first."
        )
        await typist.types("maintenance end --force")

        await typist.breaks("cable:pve2-hba1")
        (no,) = await lines("impact san-a", 2)
        assert re.fullmatch(r"No\. pve2 would lose 3 LUNs, used by VM 102 .* Repair pve2 \S+ \(fabric .\) first\.", no)
        await typist.breaks("pve2", "hung", wait=70)
        no, unknown = await lines("impact san-a", 2)
        assert no.startswith("No. As last reported, pve2 would lose 3 LUNs, used by VM 102")
        assert unknown == "Unknown: multipathd does not respond on pve2."
        assert await lines("impact san-b", 3) == ["Cannot tell: multipathd does not respond on pve2."]

    admin.rehearse(admin.site(hosts=2).replace("9G", "500G"), work)


def test_a_node_that_never_reported_gets_no_plain_yes_and_has_no_last_report():
    async def work(typist):
        await asyncio.sleep(40)
        found = await typist.reads("impact pve3")
        assert found["summary"].startswith("Cannot tell: pve3 does not report, so guests may run there;")
        assert found["cautions"] == []
        await typist.breaks("pve2", "agent", wait=70)
        refused = await typist.types("storage grow vm1", code=69)
        said = " ".join((refused.out + refused.err).split())
        assert "pve2 is offline, or its agent does not run; only its last report" in said
        assert re.search("pve3 is offline, or its agent does not run(?!; only)", said)

    admin.rehearse('faults = [{fault = "agent", component = "pve3"}]' + admin.site(), work)


def test_a_no_names_only_the_repair_that_decides_it():
    async def work(typist):
        await typist.breaks("vm1", "unmap", "pve3")
        await typist.breaks("cable:pve2-hba1")
        found = await typist.reads("impact fabric:A")
        assert re.fullmatch(r"No\. pve2 would lose .* Repair pve2 \S+ \(fabric .\) first\.", found["summary"])
        assert any("is not presented to pve3" in caution for caution in found["cautions"])

    admin.rehearse(admin.site(), work)
