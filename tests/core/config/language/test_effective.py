from __future__ import annotations

from pathlib import Path

import pytest
from hypothesis import given

from pathfleet.core.config.language.effective import LISTED, Resolver, merged, of_node, of_text, settings
from pathfleet.core.config.language.syntax import parse
from pathfleet.core.maps.maps import Model
from tests.core.config.texts import hostile

DATA = Path(__file__).parents[3] / "data" / "conf"


def test_every_setting_has_its_own_key() -> None:
    found = settings(parse((DATA / "overrides.conf").read_text("utf-8")))
    assert found["devices", "ACME", "Array.*", "", "prio"] == "alua"
    assert found["overrides", "dev_loss_tmo"] == "60"
    assert found["overrides", "protocol", "scsi:iscsi", "fast_io_fail_tmo"] == "10"
    assert found["multipaths", "3600140500000000000000000000000aa", "alias"] == "databases"
    assert found["blacklist", "wwid", "^1ATA"] == LISTED
    assert found["blacklist", "device", "ACME", "CONTROLLER"] == LISTED
    assert found["blacklist_exceptions", "property", "(SCSI_IDENT_|ID_WWN)"] == LISTED


def test_last_value_wins_and_lists_are_merged() -> None:
    text = (
        "overrides {\nprio alua\n}\nblacklist {\nwwid a\n}\nblacklist {\nwwid b\n}\noverrides {\nprio const\n}\n"
        "devices {\ndevice {\nvendor V\nproduct P\nprio alua\n}\ndevice {\nproduct P\nvendor V\nfailback manual\n}\n}"
    )
    assert settings(parse(text)) == {
        ("overrides", "prio"): "const",
        ("blacklist", "wwid", "a"): LISTED,
        ("blacklist", "wwid", "b"): LISTED,
        ("devices", "V", "P", "", "prio"): "alua",
        ("devices", "V", "P", "", "failback"): "manual",
    }


def test_printed_and_written_spellings_are_equal() -> None:
    written = "defaults {\nfind_multipaths yes\nno_path_retry 0\nuser_friendly_names 0\nchecker tur\n}"
    printed = 'defaults {\nfind_multipaths "on"\nno_path_retry "fail"\nuser_friendly_names "no"\npath_checker "tur"\n}'
    assert settings(parse(written)) == settings(parse(printed))
    written = "multipaths {\nmultipath {\nwwid a\nreservation_key 0X00Ab:aptpl\nmode 660\n}\n}"
    printed = 'multipaths {\nmultipath {\nwwid "a"\nreservation_key 0xab:aptpl\nmode 0660\n}\n}'
    assert settings(parse(written)) == settings(parse(printed))


def test_section_without_identity_is_ignored() -> None:
    assert settings(parse("multipaths {\nmultipath {\nalias x\n}\n}\nblacklist {\ndevice {\n}\n}")) == {}


@given(hostile())
def test_any_text_is_accepted(text: str) -> None:
    settings(parse(text))


def test_partial_devices_are_printed_without_one_brace():
    text = 'blacklist {\n\t\tproduct "P"\n\t}\n\tdevice {\n\t\tvendor "V"\n}\noverrides {\n\tprio alua\n}\n'
    assert [*of_text(text)] == [
        ("blacklist", "device", "", "P"),
        ("blacklist", "device", "V", ""),
        ("overrides", "prio"),
    ]


ONTAP = Model("NETAPP", "LUN C-Mode", "9800")


def device(vendor, product, lines, revision=None):
    only = f'revision "{revision}"\n' if revision else ""
    return f'devices {{\ndevice {{\nvendor "{vendor}"\nproduct "{product}"\n{only}{lines}\n}}\n}}\n'


DEFAULT, BUILT_IN = "defaults {\nno_path_retry 1\n}\n", device("NETAPP", "LUN", "no_path_retry queue")
OVERRIDE = "overrides {\nno_path_retry 2\n}\n"


@pytest.mark.parametrize(
    ("files", "value"),
    [
        ([], None),
        ([DEFAULT], "1"),
        ([BUILT_IN, DEFAULT], "queue"),
        ([OVERRIDE, BUILT_IN, DEFAULT], "2"),
        (["multipaths {\nmultipath {\nwwid w\nno_path_retry 3\n}\n}\n", OVERRIDE], "3"),
        (["multipaths {\nmultipath {\nwwid other\nno_path_retry 3\n}\n}\n", OVERRIDE], "2"),
        ([BUILT_IN, device("NET", ".*", "no_path_retry 4")], "4"),
        ([BUILT_IN, device("NET", ".*", "failback manual")], "queue"),
        ([BUILT_IN, device("NET", ".*", "no_path_retry 4"), device("NETAPP", "LUN", "failback manual")], "queue"),
        ([BUILT_IN, device("NETAPP", "LUN", "no_path_retry 5", "^9")], "5"),
        ([BUILT_IN, device("NETAPP", "LUN", "no_path_retry 5", "^8")], "queue"),
        ([DEFAULT, "devices {\ndevice {\nvendor NETAPP\nno_path_retry 6\n}\n}\n"], "1"),
        ([device("NETAPP", "LUN", 'features "1 queue_if_no_path"')], "queue"),
        ([device("NETAPP", "LUN", 'features "1 queue_if_no_path"'), DEFAULT], "1"),
    ],
)
def test_a_lun_gets_the_value_that_multipathd_chooses(files, value):
    choice = Resolver(merged(files)).choose("w", ONTAP, "no_path_retry")
    assert (choice.value, choice.is_sure) == (value, True)


@pytest.mark.parametrize(
    ("text", "model", "is_sure"),
    [
        (device("NETAPP", "LUN", "dev_loss_tmo 5", "^9"), Model("NETAPP", "LUN"), False),
        (device("NETAPP", "LUN", "dev_loss_tmo 60", "^9"), Model("NETAPP", "LUN"), True),
        (device("PURE", "Flash", "dev_loss_tmo 5", "^9"), Model("NETAPP", "LUN"), True),
        (device("PURE", "Flash", "dev_loss_tmo 5"), Model(), False),
        ('overrides {\nprotocol {\ntype "scsi:fcp"\ndev_loss_tmo 5\n}\n}\n', ONTAP, False),
    ],
)
def test_a_value_that_depends_on_something_unknown_is_not_sure(text, model, is_sure):
    resolver = Resolver(merged(["defaults {\ndev_loss_tmo 60\n}\n", text]))
    assert resolver.choose("w", model, "dev_loss_tmo").is_sure is is_sure


def test_the_files_of_a_node_restore_the_order_of_its_device_entries():
    for_all = device(".*", ".*", "no_path_retry 7")
    # a local disk comes first, and uses only the entry for all
    assert Resolver(of_node(for_all + BUILT_IN, [for_all])).choose("w", ONTAP, "no_path_retry").value == "7"
