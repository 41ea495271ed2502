from __future__ import annotations

from pathlib import Path

from hypothesis import given

from pathfleet.core.config.effective import LISTED, of_text, settings
from pathfleet.core.config.syntax import parse
from tests.core.config.texts import hostile

DATA = Path(__file__).parents[2] / "data" / "conf"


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
