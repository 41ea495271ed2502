import pytest

from pathfleet.core.config.lun_settings import SettingsOnNodes, grouped, settings_of
from pathfleet.core.config.node_setup import DropIns, MappedLun, Seen
from pathfleet.core.maps.maps import Model
from pathfleet.core.maps.timers import Stall

LUN = MappedLun("36001", "db", Model("ACME", "Box", "1"))
DEFAULT = "defaults {\nno_path_retry 12\n}\n"
DEVICE = 'devices {\ndevice {\nvendor "ACME"\nproduct "Box"\nno_path_retry queue\n}\n}\n'
OWN = "multipaths {\nmultipath {\nwwid 36001\nno_path_retry 3\n}\n}\n"
OURS = DropIns(DEFAULT)


@pytest.mark.parametrize(
    ("config", "seen", "value", "source"),
    [
        ("", Seen({}), None, "not set"),
        (DEFAULT, Seen({}, earlier=(DEFAULT,), ours=OURS), "12", "defaults, cluster configuration"),
        (DEFAULT, Seen({}, later=(DEFAULT,), ours=OURS, paths=("/d/zzz.conf",)), "12", "defaults, local zzz.conf"),
        (DEFAULT, Seen({}, earlier=(DEFAULT,), paths=("/d/pve-overrides.conf",)), "12", "defaults, Proxmox VE"),
        (DEFAULT + DEVICE, Seen({}, ours=OURS), "queue", 'device "ACME" "Box", built in'),
        (DEVICE + OWN, Seen({}, ours=DropIns(OWN)), "3", "multipaths, cluster configuration"),
        (DEFAULT, None, "12", "defaults, file unknown"),
        (DEFAULT.replace("12", "9"), Seen({}, ours=OURS), "9", "defaults, file unknown"),
        (OWN, Seen({}), "3", "multipaths, file unknown"),
    ],
)
def test_a_value_has_its_section_and_file(config, seen, value, source):
    setting = settings_of(LUN, config, seen, {})[0]
    assert (setting.keyword, setting.value, setting.source) == ("no_path_retry", value, source)


def test_values_that_can_win_are_named():
    config = "defaults {\nprio const\ndetect_prio yes\ndev_loss_tmo 30\n}\n"
    config += 'overrides {\nprotocol {\ntype "scsi:fcp"\nfast_io_fail_tmo 9\n}\n}\n'
    settings = settings_of(LUN, config, Seen({}), {"dev_loss_tmo": "60"})
    assert {setting.keyword: setting.remarks for setting in settings if setting.remarks} == {
        "prio": ("alua if multipathd detects ALUA",),
        "dev_loss_tmo": ("runs with 60",),
        "fast_io_fail_tmo": ("9 where protocol scsi:fcp matches",),
    }


def test_nodes_with_other_times_get_their_own_group():
    pauses = {"pve1": 120, "pve10": 5, "pve2": 5}
    groups = grouped({node: SettingsOnNodes([node], (), Stall(pause)) for node, pause in pauses.items()})
    assert [group.nodes for group in groups] == [["pve2", "pve10"], ["pve1"]]
