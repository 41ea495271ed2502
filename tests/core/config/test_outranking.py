"""Settings of the cluster that maps do not use."""

import pytest

from pathfleet.core.config import drift, editing, outranking
from pathfleet.core.config.language.effective import merged
from pathfleet.core.config.node_setup import DropIns, Effective, MappedLun
from pathfleet.core.config.outranking import Layers
from pathfleet.core.maps.maps import Model
from pathfleet.errors import BadValue

LUNS = MappedLun("w1", "db", Model("NETAPP", "LUN C-Mode")), MappedLun("w2", "log", Model("EXAMPLE", "ARRAY"))
DEFAULT = "defaults {\nno_path_retry 30\n}\n"
DEVICE = 'devices {\ndevice {\nvendor "NETAPP"\nproduct "LUN"\nno_path_retry queue\n}\n}\n'
OVERRIDE = "overrides {\nno_path_retry 5\n}\n"
OWN = "multipaths {\nmultipath {\nwwid w2\nno_path_retry 5\n}\n}\n"
ABOVE = "pathfleet config set --overrides no-path-retry=30"


def of_change(cluster, earlier="", later="", before=""):
    layers = Layers(merged([earlier, cluster, later]), merged([cluster]), merged([later]))
    return [*outranking.of_change(layers, merged([before]), LUNS)]


@pytest.mark.parametrize(
    ("files", "luns", "command"),
    [
        ({"cluster": DEFAULT, "earlier": DEVICE}, ("db",), ABOVE),
        ({"cluster": DEFAULT, "later": DEVICE}, ("db",), ABOVE),
        ({"cluster": DEFAULT + DEVICE, "before": DEVICE}, ("db",), ABOVE),
        ({"cluster": DEFAULT, "earlier": OVERRIDE}, ("db", "log"), ABOVE),
        ({"cluster": DEFAULT, "later": OVERRIDE}, ("db", "log"), None),
        ({"cluster": DEFAULT, "earlier": OWN}, ("log",), None),
        ({"cluster": DEFAULT + OWN, "before": OWN}, ("log",), "pathfleet config lun set w2 no-path-retry=30"),
        ({"cluster": DEVICE, "earlier": OVERRIDE}, ("db",), None),
        ({"cluster": OWN, "later": OWN.replace("5", "6")}, ("log",), None),
    ],
)
def test_a_change_names_the_luns_that_keep_their_value_and_only_a_command_that_works(files, luns, command):
    assert [(each.luns, each.command, each.is_sure) for each in of_change(**files)] == [(luns, command, True)]


@pytest.mark.parametrize(
    "files",
    [
        {"cluster": DEFAULT},
        {"cluster": DEFAULT, "earlier": DEVICE.replace("queue", "30")},
        {"cluster": DEFAULT, "earlier": DEVICE, "before": DEFAULT},
        {"cluster": OVERRIDE, "earlier": DEVICE},
    ],
)
def test_an_effective_or_unchanged_setting_is_not_named(files):
    assert of_change(**files) == []


def test_an_entry_for_an_unknown_revision_may_outrank():
    (found,) = of_change(DEFAULT, DEVICE.replace("no_path", 'revision "^9"\nno_path'))
    assert str(found).startswith("no_path_retry 30 may have no effect on db")


def test_detection_may_outrank_every_section():
    detects = "defaults {\ndetect_pgpolicy yes\n}\n"
    (found,) = of_change("overrides {\npath_grouping_policy multibus\n}\n", detects)
    assert (found.is_sure, found.is_total, found.command) == (False, False, "pathfleet config set detect-pgpolicy=no")
    assert of_change("overrides {\npath_grouping_policy group_by_prio\n}\n", detects) == []


def test_an_exception_in_the_cluster_configuration_is_no_drift():
    node = Effective(DEFAULT + DEVICE, luns=LUNS)
    assert [each.luns for each in drift.by_devices(DropIns(DEFAULT), node)] == [("db",)]
    assert drift.by_devices(DropIns(DEFAULT, DEVICE), node) == []


def test_a_node_that_does_not_report_its_luns_is_unknown_if_an_entry_may_outrank():
    assert drift.by_devices(DropIns(DEFAULT), Effective(DEFAULT + DEVICE)) is None
    assert drift.by_devices(DropIns(DEFAULT), Effective(DEFAULT)) == []


def test_an_edit_of_the_section_overrides_keeps_all_other_lines():
    protocol = '\tprotocol {\n\t\ttype "scsi:fcp"\n\t\tdev_loss_tmo 90\n\t}\n}\n'
    text = f"{DEVICE}overrides {{ # all arrays\n\tdev_loss_tmo 30\n{protocol}"
    assert editing.above_devices(text, {"dev-loss-tmo": "60"}) == text.replace("30", "60")
    assert editing.above_devices(text, {}, ["dev-loss-tmo"]) == text.replace("\tdev_loss_tmo 30\n", "")


@pytest.mark.parametrize("changes", [{"polling-interval": "5"}, {"no-path-retry": "3\n}"}, {"alias": "db"}])
def test_the_section_overrides_takes_only_valid_properties_of_devices(changes):
    with pytest.raises(BadValue):
        editing.above_devices("", changes)
