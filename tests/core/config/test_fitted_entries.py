"""Which entry a LUN gets on Proxmox VE."""

import pytest
from msgspec.structs import replace

from pathfleet.core.config.node_setup import Seen, Setup
from pathfleet.core.doctor.problems.examined import Examined
from pathfleet.core.matrix.column import judge
from pathfleet.core.matrix.expectation import Expected
from pathfleet.core.report.plugin_disks import PluginDisk
from pathfleet.core.report.report import Report
from pathfleet.core.report.users import Users
from pathfleet.core.storage import storagecfg
from pathfleet.core.use.guests import configs
from pathfleet.core.view.luns.entries import fit
from tests.core.matrix.columns import FAILED, NOW, OPTIMAL, node, said

HAS, LACKS = node("a", {"x": OPTIMAL}), node("b", {})
LOST = judge("b", True, replace(said({}), had=Report({"x": FAILED}, NOW)), NOW)
ATTACHED = judge("a", True, replace(HAS.published, users=Users(plugin_disks=(PluginDisk("x", ("p:v",), 1),))), NOW)
PLUGIN = storagecfg.parse("purestorage: pure\n")
PASSED_THROUGH = configs.parse({"nodes/a/qemu-server/100.conf": b"scsi0: /dev/mapper/mpathb\n"})


def entry(columns, values=None, setups=None, *, is_final=True, guests=None, **more):
    examined = Examined(NOW, {column.node: column for column in columns}, **more)
    changes = fit({"x": values or {}}, examined, setups or {}, is_final=is_final, guests=guests)
    return None if changes.left_out else changes.nodes.get("x", "unchanged")


@pytest.mark.parametrize(
    ("columns", "more", "result"),
    [
        ([LACKS], {}, None),
        ([], {"is_final": False}, "unchanged"),
        ([LACKS], {"values": {"nodes": "b"}}, "unchanged"),
        ([HAS, LACKS], {}, "a"),
        ([HAS, LOST], {}, "unchanged"),
        ([HAS, LACKS], {"setups": {"b": Setup(Seen({}), luns=("x",))}}, "unchanged"),
        ([HAS, LACKS], {"expectations": {"x": Expected(None, ("prod",))}}, "unchanged"),
        ([HAS, LACKS], {"storages": storagecfg.parse("drbd: linstor\n")}, "a"),
        ([HAS, LACKS], {"storages": PLUGIN, "values": {"alias": "mpathb"}, "guests": PASSED_THROUGH}, "a"),
        ([ATTACHED], {}, None),
        ([ATTACHED], {"values": {"nodes": "a"}}, None),
        ([ATTACHED], {"expectations": {"x": Expected(None, ("prod",))}}, "unchanged"),
        ([HAS, LACKS], {"storages": PLUGIN, "values": {"alias": "mpathb"}}, None),
        ([HAS, LACKS], {"storages": PLUGIN, "values": {"alias": "db"}}, "a"),
        ([LACKS, node("c", online=False)], {}, "unchanged"),
        ([HAS, LACKS, node("c", {"x": OPTIMAL}, online=False)], {"is_final": False}, "a,c"),
    ],
)
def test_an_entry_follows_the_nodes_that_need_its_lun(columns, more, result):
    assert entry(columns, **more) == result


def test_a_possible_disk_of_a_plugin_that_all_nodes_see_gets_a_warning():
    (warning,) = fit({"x": {}}, Examined(NOW, {"a": HAS}, storages=PLUGIN), {}, is_final=False).warnings
    assert warning.endswith("must have no entry: x")
