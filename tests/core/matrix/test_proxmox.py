"""Nodes that only Proxmox VE reports: their cells, and what stays unknown because it is not in the report."""

from __future__ import annotations

import itertools
from collections.abc import Mapping
from typing import Any

import pytest

from pathfleet.core.config import configuration
from pathfleet.core.matrix import column
from pathfleet.core.matrix.change import Matrix
from pathfleet.core.matrix.expectation import expectations
from pathfleet.core.matrix.matrix import Document
from pathfleet.core.report import report
from pathfleet.core.report.report import MapReport
from pathfleet.core.storage import storagecfg
from pathfleet.core.wire import wire
from tests.proxmox import sections, status
from tests.proxmox.status import Seen

NOW = 1_797_487_200
VM, TEST, ARCHIVE, DIRECT, FLASH = "3600a01", "3600a02", "3600b01", "3600b02", "eui.0042"
STORAGES = f"""\
iscsi: san
	portal 192.0.2.11
	target iqn.2026-02.example:vm
	managed-multipath 1

lvm: vm
	vgname vg_vm
	base san:0.0.1.dm-uuid-mpath-{VM}
	shared 1

lvm: archive
	vgname vg_archive
	shared 1

nvmeof: flash
	subsysnqn nqn.2026-03.example:pool
	portals 192.0.2.21

lvm: db
	vgname vg_db
	base flash:nvme-{FLASH}
	nodes n1,n2,n3
	shared 1
"""
ENTRIES = f"wwid: {ARCHIVE}\n\talias archive\n\tpaths-expected 4\n\nwwid: {DIRECT}\n\tnodes n1,n2\n"
MANAGED = ("san", 2)
ALL = (
    Seen(VM, source=MANAGED, vgname="vg_vm"),
    Seen(TEST, source=MANAGED),
    Seen(ARCHIVE, 4, 4, name="archive", vgname="vg_archive"),
    Seen(DIRECT),
    Seen(FLASH, source=("flash", 1), native=True),
)


def reported(node: str, seen: tuple[Seen, ...], *, age: int = 0, **more: Any) -> dict[str, bytes]:
    found = status.luns(node, seen, sections.read(STORAGES), sections.read(ENTRIES))
    told: dict[str, Any] = {key.replace("-", "_"): each for key, each in found.items()} | more
    return {"multipath": status.value(NOW - age, **told)}


def matrix(values: Mapping[str, Mapping[str, bytes]], offline: str = "") -> Document:
    columns = [column.judge(node, node != offline, column.read(each), NOW) for node, each in values.items()]
    made = Matrix()
    made.place(*columns)
    files = storagecfg.parse(STORAGES), configuration.parse(ENTRIES)
    made.expect(expectations(*files, itertools.chain(*column.reported_luns(columns))))
    return made.document(NOW)


def cells(document: Document) -> dict[str, dict[str, str]]:
    return {lun.wwid: {node: cell.state.value for node, cell in lun.nodes.items()} for lun in document.luns}


def test_each_lun_has_a_cell_where_it_is_reported_or_expected() -> None:
    values = {
        "n1": reported("n1", ALL),
        "n2": reported(
            "n2",
            (
                Seen(VM, 2, 1, source=MANAGED),
                Seen(TEST, source=MANAGED, mapped=False),
                Seen(ARCHIVE, 4, 0, name="archive"),
                Seen(FLASH, 2, 1, source=("flash", 1), native=True),
            ),
        ),
        "n3": reported("n3", ALL[-1:], error="multipathd is not running or does not respond"),
        "n4": {},
    }
    found = matrix(values)
    assert cells(found) == {
        VM: {"n1": "optimal", "n2": "degraded", "n3": "unknown", "n4": "unknown"},
        TEST: {"n1": "optimal", "n2": "missing", "n3": "unknown", "n4": "unknown"},
        ARCHIVE: {"n1": "optimal", "n2": "failed", "n3": "unknown", "n4": "unknown"},
        DIRECT: {"n1": "optimal", "n2": "missing"},
        FLASH: {"n1": "optimal", "n2": "degraded", "n3": "optimal", "n4": "unknown"},
    }
    archive = next(lun for lun in found.luns if lun.wwid == ARCHIVE)
    assert (archive.alias, archive.storages) == ("archive", ("archive",))
    assert archive.nodes["n1"].reason == "4 of 4 paths usable; reported by Proxmox VE"
    assert [(node.node, node.maps_known, node.by_proxmox) for node in found.nodes] == [
        ("n1", True, True),
        ("n2", True, True),
        ("n3", False, False),
        ("n4", False, False),
    ]


@pytest.mark.parametrize("left_out", [{"other_maps": 1}, {"scope_unknown": 1}, {"vgs_unknown": 1}])
def test_a_lun_is_unknown_instead_of_missing_if_proxmox_ve_may_leave_it_out(left_out: dict[str, int]) -> None:
    found = matrix({"n1": reported("n1", ALL[:1], age=0, **left_out)})
    assert cells(found)[DIRECT] == {"n1": "unknown"}
    assert (found.nodes[0].maps_known, found.nodes[0].by_proxmox) == (False, True)


def test_a_namespace_is_missing_only_if_the_namespaces_were_read() -> None:
    assert cells(matrix({"n1": reported("n1", ALL[:1])}))[FLASH] == {"n1": "missing"}
    assert cells(matrix({"n1": reported("n1", ALL[:1], namespaces_unknown=1)}))[FLASH] == {"n1": "unknown"}


@pytest.mark.parametrize(("age", "offline"), [(0, "n1"), (181, "")], ids=["offline", "stale"])
def test_an_old_report_proves_nothing(age: int, offline: str) -> None:
    found = matrix({"n1": reported("n1", ALL, age=age), "n2": reported("n2", ALL[:1])}, offline)
    assert {states["n1"] for states in cells(found).values()} == {"unknown"}
    assert cells(found)[ARCHIVE] == {"n1": "unknown"}, "an old report does not expect a LUN on other nodes"


def info(*, age: int = 0) -> dict[str, bytes]:
    return {"pathfleet": wire.stamp({"multipathd": "running", "start": 0, "versions": {}}, NOW - age)}


OURS = {VM: MapReport("degraded", 1, 4), "3600c01": MapReport("optimal", 2, 2)}


class TestANodeWithBothReports:
    def test_has_the_maps_of_pathfleet_and_the_namespaces_of_proxmox_ve(self) -> None:
        values = {**reported("n1", ALL), **info(), "pathfleet-report": report.plain(OURS, NOW)}
        found = matrix({"n1": values})
        assert cells(found) == {
            VM: {"n1": "degraded"},
            "3600c01": {"n1": "optimal"},
            FLASH: {"n1": "optimal"},
            TEST: {"n1": "missing"},
            ARCHIVE: {"n1": "missing"},
            DIRECT: {"n1": "missing"},
        }
        assert found.nodes[0].by_proxmox is False

    def test_has_only_its_own_report_of_a_namespace(self) -> None:
        values = {
            **reported("n1", ALL),
            "pathfleet": wire.stamp(
                {"multipathd": "running", "start": 0, "versions": {}, "nvme": {"version": 1}}, NOW
            ),
            "pathfleet-report": report.plain(OURS, NOW),
            "pathfleet-nvme": report.plain({FLASH: MapReport("degraded", 1, 2)}, NOW),
        }
        assert cells(matrix({"n1": values}))[FLASH] == {"n1": "degraded"}
        assert cells(matrix({"n1": values | info()}))[FLASH] == {"n1": "optimal"}, "the value outlives a downgrade"

    def test_has_those_of_proxmox_ve_after_the_agent_stopped(self) -> None:
        values = {
            **reported("n1", ALL, other_maps=1),
            **info(age=500),
            "pathfleet-report": report.plain(OURS, NOW - 500),
        }
        found = matrix({"n1": values})
        assert cells(found)[VM] == {"n1": "optimal"}
        assert cells(found)["3600c01"] == {"n1": "unknown"}, "it may be the map that Proxmox VE leaves out"
        assert "agent" in " ".join(found.nodes[0].warnings)


def test_the_error_of_an_incompletely_applied_configuration_is_a_warning() -> None:
    found = matrix({"n1": reported("n1", ALL, apply_error="command 'multipathd reconfigure' failed\n")})
    assert found.nodes[0].warnings == (
        "Proxmox VE has not applied its multipath configuration: command 'multipathd reconfigure' failed",
    )
