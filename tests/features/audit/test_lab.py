"""The script on the sysfs of simulated hosts gives the verdict of their agents, also saved and with other names."""

import gzip
import re
import tempfile
from pathlib import Path

import pytest
from msgspec.structs import replace

from pathfleet.features.audit.audit import Audited
from pathfleet.features.audit.bundle import bundle
from pathfleet.features.audit.bundle.anonymize import Anonymizer
from pathfleet.features.audit.sources import contents
from pathfleet.lab.fabric import san_file
from pathfleet.lab.fabric.faults import inflict
from tests.features.audit.hosts import captured, cells, codes, of_lab
from tests.features.audit.outline import answers, outline, verdict
from tests.lab import shapes
from tests.truth import timelapse
from tests.truth.captured import audit_of, captures_of
from tests.truth.stepped import stepped

SANS = {name: shapes.SHAPES[name] for name in ("core-edge", "sas", "vlan", "iser", "mounted")}
SANS["native"] = shapes.text(', transport = "nvme-tcp", native = true')


async def broken(text, directory, fault="break", part="controller"):
    async with stepped(san_file.load(text), directory) as lab:
        await lab.after(1, 60)
        before = captured(**await of_lab(lab.san, directory / "before"))
        assert answers(Audited(before).view.fabric) == answers(lab.live.fabric)
        inflict(lab.san, fault, next(name for name, kind in lab.san.components().items() if kind == part))
        await lab.after(1, 30, 700, 30)
        return before, captured(**await of_lab(lab.san, directory / "after")), lab.live.document()


@pytest.mark.system
@pytest.mark.parametrize("name", SANS)
def test_an_audit_agrees_with_the_agents(name, tmp_path):
    with tempfile.TemporaryDirectory() as directory:
        before, after, live = timelapse.run(broken(SANS[name], Path(directory)))
    audited = Audited(after, before)
    assert live.causes
    assert verdict(audited.document()) == verdict(live)

    hidden = [*map(Anonymizer().capture, (*after, *before))]
    bundle.write(hidden, tmp_path / "bundle")
    assert [*contents.of_path(tmp_path / "bundle")] == hidden
    assert outline(Audited(hidden[: len(after)], hidden[len(after) :])) == outline(audited)
    names = re.findall(r"[0-9a-f]{16,}|[0-9]+(?:\.[0-9]+){3}|[in]qn\.[\w.:-]+", repr(before))
    text = gzip.decompress((tmp_path / "bundle").read_bytes()).decode()
    assert [each for each in {*names, f'"{before[0].node}"'} if each in text] == []

    apart = Audited([replace(after[0], time=after[1].time - 3 * 86400 - 60), *after[1:]], before).document()
    assert "3 days apart" in apart.causes[0].effect


@pytest.mark.system
def test_a_failed_session_that_was_redirected_blames_no_port():
    with tempfile.TemporaryDirectory() as directory:
        _, after, live = timelapse.run(broken(shapes.SHAPES["ipv6"], Path(directory)))
    assert verdict(Audited(after).document()) == (cells(live), [])


def test_a_controller_whose_paths_all_nodes_removed_is_a_warning():
    with tempfile.TemporaryDirectory() as directory:
        before, after, _ = timelapse.run(broken(shapes.SHAPES["fc"], Path(directory)))
    assert [codes(Audited(each).document()) for each in (before, after)] == [
        [],
        ["no-optimized-path", "target-ports-lost"],
    ]


@pytest.mark.system
@pytest.mark.parametrize("shape", ["fc", "iscsi"])
def test_the_link_of_a_port_without_sessions_counts_as_for_the_agent(shape):
    with tempfile.TemporaryDirectory() as directory:
        text = shapes.SHAPES[shape].replace('"n", count = 2', '"n"')
        before, after, live = timelapse.run(broken(text, Path(directory), "logout", "switch"))
    assert verdict(Audited(after, before).document()) == verdict(live)
    assert after[0].idle[0].name not in repr(Anonymizer().capture(after[0]))


@pytest.mark.parametrize("name", SANS)
def test_bundles_of_the_hosts_have_the_cells_and_causes_of_their_agents(name):
    async def both(directory):
        async with stepped(san_file.load(SANS[name]), directory) as lab:
            await lab.after(1, 60)
            before = captures_of(lab.san)
            inflict(
                lab.san, "break", next(name for name, kind in lab.san.components().items() if kind == "controller")
            )
            await lab.after(1, 30, 700, 30)
            return audit_of(lab.san, before), lab.live.document()

    with tempfile.TemporaryDirectory() as directory:
        found, live = timelapse.run(both(Path(directory)))
    assert live.causes
    assert verdict(found) == verdict(live)
    assert [each.code for each in (*found.problems, *found.advice) if "`pathfleet " in each.remedy] == []


def test_a_controller_that_hides_its_local_address_belongs_to_the_cause_of_its_link(tmp_path):
    async def both(directory):
        async with stepped(san_file.load(SANS["native"]), directory) as lab:
            await lab.after(1, 60)
            inflict(lab.san, "break", next(name for name, kind in lab.san.components().items() if kind == "hba"))
            await lab.after(1, 30, 30)
            return await of_lab(lab.san, tmp_path), lab.live.document()

    with tempfile.TemporaryDirectory() as directory:
        texts, live = timelapse.run(both(Path(directory)))
    hidden = {node: re.sub(r",(?:src_addr|host_traddr)=[0-9.]+", "", text) for node, text in texts.items()}
    assert hidden != texts
    found = Audited(captured(**hidden)).document()
    assert (verdict(found), codes(found)) == (verdict(live), ["part-down"])
