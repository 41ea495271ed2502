"""One audit, without an earlier one, after the kernel has removed Fibre Channel paths or while it adds maps."""

import re
import tempfile
from functools import cache
from pathlib import Path

import pytest

from pathfleet.core.report.notes import port_name
from pathfleet.features.audit.audit import Audited
from pathfleet.features.audit.bundle.anonymize import Anonymizer
from pathfleet.lab.fabric import san_file
from pathfleet.lab.fabric.faults import inflict
from tests.features.audit.hosts import audit_of, captured, cells, codes, of_lab
from tests.features.audit.outline import outline, verdict
from tests.lab.shapes import SHAPES
from tests.truth import timelapse
from tests.truth.stepped import stepped


@cache
def after(*kinds):
    """Return the output of the script by node, and the status of the agents, long after parts broke."""

    async def run(directory):
        async with stepped(san_file.load(SHAPES["fc"]), directory) as lab:
            await lab.after(1, 60)
            for kind in kinds:
                inflict(lab.san, "break", next(name for name, its in lab.san.components().items() if its == kind))
            await lab.after(1, 30, 700, 30)
            return await of_lab(lab.san, directory / "after"), lab.live.document()

    with tempfile.TemporaryDirectory() as directory:
        return timelapse.run(run(Path(directory)))


def losses(status):
    ours = (each for each in status.problems if each.code in ("host-port-down", "target-ports-lost"))
    return [(each.code, each.severity, each.nodes) for each in ours]


def with_remote(text, name, state, host=0):
    """Add a remote port to one of the host's ports."""
    number = re.findall(r"link class/fc_host/host([0-9]+)", text)[host]
    files = {"port_name": name, "port_state": state, "roles": "FCP Target" if state == "Online" else "unknown"}
    lines = "".join(f"file class/fc_remote_ports/rport-{number}:0-77/{key} {of}\n" for key, of in files.items())
    return text.replace("#pathfleet created", f"{lines}\n#pathfleet created")


def test_a_port_that_all_nodes_lost_is_information():
    texts, live = after("target")
    found = audit_of(**texts)
    assert (found.result, losses(found)) == ("healthy", [("target-ports-lost", "info", ("n1", "n2"))])
    assert port_name(live.causes[0].ports[0]) in found.problems[0].seen


def test_a_host_port_without_link_that_had_targets_is_down():
    assert losses(audit_of(n1=after("hba")[0]["n1"])) == [("host-port-down", "warning", ("n1",))]


def test_the_host_ports_at_a_dead_switch_are_one_problem():
    assert losses(audit_of(**after("switch")[0])) == [("host-port-down", "warning", ("n1", "n2"))]


def test_a_host_port_that_never_had_a_target_is_no_problem():
    text = re.sub(r".*port_state Not Present\n", "", after("hba")[0]["n1"])
    assert "Linkdown" in text
    assert losses(audit_of(n1=text)) == []


def test_the_luns_of_another_node_give_the_cause_that_agents_name():
    texts, live = after("hba")
    found = audit_of(**texts)
    assert (verdict(found), codes(found)) == (verdict(live), ["part-down"])


@pytest.mark.parametrize("kind", ["hba", "target", "switch", "controller"])
def test_a_loss_that_a_comparison_explains_is_one_problem(kind):
    found = Audited(captured(**after(kind)[0]), captured(**after()[0])).document()
    assert (verdict(found), losses(found)) == (verdict(after(kind)[1]), [])


@pytest.mark.parametrize(("state", "severity"), [("Online", "warning"), ("Blocked", "info")])
def test_a_port_without_known_luns_is_a_warning_while_another_node_reaches_it(state, severity):
    n1, n2 = after()[0].values()
    found = audit_of(n1=with_remote(n1, "0x77", "Not Present"), n2=with_remote(n2, "0x77", state))
    assert losses(found) == [("target-ports-lost", severity, ("n1",))]


def test_a_port_that_moved_to_the_other_fabric_is_not_lost():
    moved = {node: with_remote(text, "0x77", "Online", 1) for node, text in after()[0].items()}
    assert codes(audit_of(**{node: with_remote(text, "0x77", "Not Present") for node, text in moved.items()})) == []


@pytest.mark.parametrize("kinds", [("switch",), ("hba", "controller")])
def test_other_names_give_the_same_losses(kinds):
    captures = captured(**after(*kinds)[0])
    hidden = [*map(Anonymizer().capture, captures)]
    assert outline(Audited(hidden)) == outline(Audited(captures))
    assert not any(name in repr(hidden) for name in captures[0].lost[0].pair)


def unlisted(text):
    """Take dm-1 out of the reply of multipathd, and make it the holder of its disks."""
    holders = "".join(f"file block/{disk}/holders/dm-1\n" for disk in re.findall(r"block/dm-1/slaves/(\w+)", text))
    return re.sub(r',\{"name":.*', "]}", text).replace("#pathfleet created", f"{holders}\n#pathfleet created")


@pytest.mark.parametrize(
    ("is_listed", "lacking", "unknown"),
    [(False, "at-start/dm-1", 1), (False, "(at-start|block)/dm-1", 0), (True, "block/dm-1", 1)],
    ids=["after-the-reply", "while-sysfs-is-read", "removed"],
)
def test_a_map_that_changes_during_the_capture_asks_for_a_new_one(is_listed, lacking, unknown):
    text = after()[0]["n1"]
    captures = captured(n1=re.sub(rf"(file|link) {lacking}.*\n", "", text if is_listed else unlisted(text)))
    found = Audited(captures).document()
    assert [(each.code, each.remedy) for each in found.problems] == [("capture-unread", "Capture the node again.")]
    assert "changed during the capture" in found.problems[0].seen
    assert sorted(cells(found).values()) == ["optimal 4/4", *["unknown None/None"] * unknown]
    assert outline(Audited([*map(Anonymizer().capture, captures)])) == outline(Audited(captures))


def test_a_map_that_was_there_before_multipathd_was_asked_is_unmanaged():
    assert "unmanaged-map" in codes(audit_of(n1=unlisted(after()[0]["n1"])))
