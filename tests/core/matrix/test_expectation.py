from __future__ import annotations

import pytest

from pathfleet.core.config.configuration import Configuration
from pathfleet.core.matrix.expectation import Expected, expectations
from pathfleet.core.report.proxmox import Lun
from pathfleet.core.storage import storagecfg

ALL = ["n1", "n2", "n3"]


def storages(*sections):
    """Parse sections whose lines are separated by semicolons."""
    return storagecfg.parse("".join(section.replace("; ", "\n\t") + "\n\n" for section in sections))


def nodes_of(expected):
    return [node for node in ALL if "w" in expected and expected["w"].on(node)]


SAN, VG = "multipath: san", "lvm: vg; vgname vg; base san:w"
ISCSI = "iscsi: san; portal 192.0.2.1; target iqn.2026-01.example:a"


@pytest.mark.parametrize(
    ("sections", "nodes"),
    [
        pytest.param([SAN, VG], ALL, id="no limits"),
        pytest.param([SAN], [], id="no user"),
        pytest.param([SAN, f"{VG}; nodes n1"], ["n1"], id="limited user"),
        pytest.param([f"{SAN}; nodes n2", VG], ["n2"], id="limited base"),
        pytest.param([f"{SAN}; nodes n1,n2", f"{VG}; nodes n2,n3"], ["n2"], id="both limited"),
        pytest.param(
            [SAN, f"{VG}; nodes n1", "lvm: more; vgname more; base san:w; nodes n3"], ["n1", "n3"], id="two users"
        ),
        pytest.param([SAN, f"{VG}; disable"], [], id="disabled user"),
        pytest.param([f"{SAN}; disable", VG], [], id="disabled base"),
        pytest.param([ISCSI, "lvm: vg; vgname vg; base san:0.0.1.scsi-w"], [], id="base is a single path"),
    ],
)
def test_a_storage_expects_its_base_on_the_nodes_of_both(sections, nodes):
    assert nodes_of(expectations(storages(*sections))) == nodes


@pytest.mark.parametrize(
    ("section", "nodes"),
    [
        pytest.param("lvm: data; vgname vg; shared 1; nodes n1,n2", ["n1", "n2"], id="shared"),
        pytest.param("lvm: data; vgname vg", [], id="local"),
        pytest.param("lvm: data; vgname vg; shared 1; disable", [], id="disabled"),
        pytest.param("lvm: data; vgname other; shared 1", [], id="another group"),
    ],
)
def test_only_a_shared_storage_expects_the_lun_with_its_volume_group(section, nodes):
    assert nodes_of(expectations(storages(section), reported=[Lun("w", vgname="vg")])) == nodes


@pytest.mark.parametrize(
    ("entry", "proxmox_configures", "found"),
    [
        pytest.param({"nodes": "n1,n2"}, False, Expected(named=frozenset({"n1", "n2"})), id="nodes"),
        pytest.param({"nodes": "n1"}, True, Expected(named=frozenset({"n1"})), id="nodes on Proxmox VE"),
        pytest.param({"paths-expected": "4"}, False, Expected(paths=4), id="paths"),
    ],
)
def test_an_entry_expects_only_what_it_names(entry, proxmox_configures, found):
    assert expectations(storages(), Configuration(wwids={"w": entry}), proxmox_configures=proxmox_configures) == {
        "w": found
    }


@pytest.mark.parametrize(
    ("expected", "anywhere"),
    [
        pytest.param(Expected(paths=4), False, id="nothing"),
        pytest.param(Expected(everywhere=True), True, id="entry for all"),
        pytest.param(Expected(None), True, id="storage for all"),
        pytest.param(Expected(named=frozenset({"n1"})), True, id="entry for one"),
    ],
)
def test_one_file_is_enough_to_expect_a_lun(expected, anywhere):
    assert expected.anywhere is anywhere
