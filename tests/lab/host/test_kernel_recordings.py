"""The kernel checks the lab: with the same SAN and faults, pathfleet must reach the same states, causes and impact.

Where they differ, the kernel is right. tests/vm/san/record.py renews the recordings.
"""

import io
import re
from pathlib import Path

import pytest
from msgspec.structs import replace

from pathfleet.features.audit.audit import Audited
from pathfleet.features.audit.sources.streams import Stream
from pathfleet.lab.fabric import faults as lab
from pathfleet.lab.fabric.san import San
from tests.features.audit.streams import of_stream
from tests.truth.captured import captures_of
from tests.vm.san.recordings import CASES, moments, recorded
from tests.vm.san.sans import HOST, described


@pytest.mark.system
@pytest.mark.parametrize(("transport", "case"), [(name, case) for name, cases in CASES.items() for case in cases])
def test_the_lab_leads_to_the_verdicts_of_the_kernel(transport, case, tmp_path):
    simulated = _simulated(transport, case, tmp_path)
    real = {moment: _read(recorded(transport)[f"{case}/{moment}"]) for moment in simulated}

    assert _verdicts(simulated) == _verdicts(real)


@pytest.mark.parametrize(
    ("case", "code", "severity"),
    [("break ct1", "target-ports-lost", "info"), ("break ha", "host-port-down", "warning")],
)
def test_one_capture_shows_the_ports_whose_disks_the_kernel_has_removed(case, code, severity):
    audit = Audited(_read(recorded("fc")[f"{case}/removed"])).document()

    assert (code, severity) in [(each.code, each.severity) for each in audit.problems]


def test_the_manual_names_each_fault_that_no_recording_has():
    page = (Path(__file__).parents[3] / "docs/development/real-kernel.md").read_text()
    rows = re.findall(r"^\| (`[^|]*) \|", page.partition("## Faults that only the lab has")[2], re.MULTILINE)
    compared = {words.split()[0] for cases in CASES.values() for case in cases for words in case.split(", ")}

    assert {name for row in rows for name in re.findall(r"`(\w+)`(?:,|$)", row)} == lab.FAULTS.keys() - compared


def _read(capture):
    return of_stream(Stream(io.BytesIO(capture).read), HOST)


def _simulated(transport, case, directory):
    san, captures = San(described(transport), sockets=lambda host: str(directory / host)), {}
    for moment, faults, seconds in moments(transport, case):
        if moment == "during":
            for each in faults:
                lab.inflict(san, each.fault, _in_lab(san, each.component), each.value)
        elif moment == "repaired":
            for each in san.applied[::-1]:
                lab.relieve(san, each.fault, each.component, each.value)
            san.node(HOST).kernel.nvme.connect()
        san.clock.advance(san.clock.now + seconds)
        (capture,) = captures_of(san, directory / moment if transport == "fc" else None)
        unasked = tuple(replace(disk, answered=None) for disk in capture.facts.disks or ())  # as by the script
        captures[moment] = [replace(capture, facts=replace(capture.facts, disks=unasked))]
    return captures


def _in_lab(san, component):
    """Return the lab's name for a component. It names a path by its device."""
    paths = san.node(HOST).kernel.paths.values()
    names = {f"{HOST}:{each.nexus.name}:{each.lun.lun.name}": f"{HOST}:{each.name}" for each in paths}
    return names.get(component, component)


def _verdicts(captures):
    """Return the verdicts of an audit at each moment, with and without `--compare`."""
    return {
        f"{moment}, {how}: {_without_slots(line)}"
        for moment, now in captures.items()
        for how, earlier in (("alone", ()), ("compared", captures["before"]))
        for line in _lines(Audited(now, earlier))
    }


def _lines(audited):
    audit = audited.document()
    for lun in audit.luns:
        cell = lun.nodes[HOST]
        yield f"{lun.wwid} is {cell.state.value} {cell.paths_active}/{cell.paths_total} {[*map(str, cell.flags)]}"
    for cause in audit.causes:
        yield f"cause {cause.id}: {cause.kind} {cause.state} {cause.severity} {cause.luns}"
    for problem in audit.problems:
        yield f"problem {problem.code}: {problem.severity}"
    for part, answer in audited.view.fabric.document(with_answers=True).answers.items():
        yield f"impact {part}: {answer}"


def _without_slots(line):
    """Leave out what a topology cannot describe: PCI slots, and that each port of LIO has a WWNN of its own."""
    return re.sub(r"0000:\w\w:\w\w|((?<=array:)|(?<=controller:)|(?<=access:guest/))0x\w{16}", "…", line)
