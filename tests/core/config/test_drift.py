from __future__ import annotations

import pytest

from pathfleet.core.config.configuration import Configuration
from pathfleet.core.config.drift import Difference, differences, not_taken
from pathfleet.core.config.node_setup import DropIns
from pathfleet.core.config.render import render

LUN = "3600a098038314c6c6e3f4b6f4c6c5a30"


def drop_ins(overrides: str = "", **defaults: str) -> DropIns:
    values = {name.replace("_", "-"): value for name, value in defaults.items()}
    return render(
        Configuration(values, {LUN: {"alias": "db"}}, (), has_defaults=True), overrides, "d", version="0.11.1"
    )


EFFECTIVE = f"""defaults {{
	polling_interval 5
	no_path_retry 12
	user_friendly_names "no"
	find_multipaths "strict"
}}
blacklist {{
	devnode "!^(sd[a-z])"
	device {{
		vendor "V"
		product "P"
	}}
}}
overrides {{
	fast_io_fail_tmo 5
	protocol {{
		type "scsi:fcp"
		dev_loss_tmo 60
	}}
}}
multipaths {{
	multipath {{
		wwid "{LUN}"
		alias "db"
	}}
}}
"""


def test_equal_values_are_not_a_difference() -> None:
    assert differences(drop_ins(no_path_retry="12"), EFFECTIVE) == []


def test_different_default_is_reported() -> None:
    assert differences(drop_ins(no_path_retry="queue"), EFFECTIVE) == [
        Difference("defaults", "no_path_retry", "queue", "12")
    ]


def test_different_alias_is_reported() -> None:
    assert differences(drop_ins(), EFFECTIVE.replace('"db"', '"mpatha"')) == [
        Difference(f"multipath {LUN}", "alias", "db", "mpatha")
    ]


def test_lun_without_a_map_is_not_compared() -> None:
    assert differences(drop_ins(), EFFECTIVE.replace(LUN, "another")) == []


def test_lun_with_an_empty_section_is_compared() -> None:
    assert differences(drop_ins(), EFFECTIVE.replace('\t\talias "db"\n', "")) == [
        Difference(f"multipath {LUN}", "alias", "db", None)
    ]


def test_overrides_are_compared_by_protocol() -> None:
    text = "overrides {\n\tfast_io_fail_tmo 5\n\tprotocol {\n\t\ttype scsi:fcp\n\t\tdev_loss_tmo 30\n\t}\n}\n"
    assert differences(drop_ins(text), EFFECTIVE) == [Difference("protocol scsi:fcp", "dev_loss_tmo", "30", "60")]


def test_only_missing_blacklist_entries_are_reported() -> None:
    text = 'blacklist {\n\tdevnode "^sda$"\n\tdevice {\n\t\tproduct "P"\n\t\tvendor "V"\n\t}\n}\n'
    (found,) = differences(drop_ins(text), EFFECTIVE)
    assert found == Difference("blacklist", "devnode", "^sda$", None)
    assert found.listed


def test_missing_device_is_reported_with_vendor_and_product() -> None:
    text = "blacklist_exceptions {\n\tdevice {\n\t\tvendor ACME\n\t\tproduct Disk\n\t}\n}\n"
    assert differences(drop_ins(text), EFFECTIVE) == [
        Difference("blacklist_exceptions", "device", "vendor=ACME product=Disk", None)
    ]


def test_other_spellings_are_not_a_difference() -> None:
    text = 'defaults {\n\tno_path_retry "fail"\n\tflush_on_last_del "always"\n\tpolling_interval "5"\n}\n'
    written = DropIns("defaults {\n\tno_path_retry 0\n\tflush_on_last_del yes\n\tpolling_interval 5\n}\n")
    assert differences(written, text) == []


def test_only_printed_values_and_list_entries_prove_a_difference() -> None:
    found = [
        Difference("defaults", "no_path_retry", "7", "3"),
        Difference("defaults", "brand_new", "7", None),
        Difference("blacklist", "wwid", "x", None),
    ]
    assert [str(each) for each in found if each.proven] == [
        "defaults no_path_retry is 3 instead of 7",
        "blacklist wwid is absent instead of x",
    ]


def test_keywords_with_misprinted_values_are_not_compared() -> None:
    assert differences(DropIns("defaults {\n\tforce_sync yes\n}\n"), "defaults {\n\tforce_sync no\n}\n") == []


OWN = f"""overrides {{
	no_path_retry queue
	fast_io_fail_tmo 5
	protocol {{
		type "scsi:fcp"
		dev_loss_tmo 60
	}}
}}
multipaths {{
	multipath {{
		wwid "{LUN}"
		alias "db"
		failback manual
	}}
}}
devices {{
	device {{
		vendor "ACME"
		product "Disk"
		no_path_retry 7
	}}
}}
"""


def test_local_sections_that_outrank_defaults_are_reported_except_devices() -> None:
    wanted = drop_ins(no_path_retry="12", failback="immediate", dev_loss_tmo="30", fast_io_fail_tmo="5")
    effective = f"{wanted.baseline}{OWN}"
    assert differences(wanted, effective) == [
        Difference("overrides", "no_path_retry", "12", "queue"),
        Difference("protocol scsi:fcp", "dev_loss_tmo", "30", "60"),
        Difference(f"multipath {LUN}", "failback", "immediate", "manual"),
    ]


def test_outranked_defaults_count_as_taken() -> None:
    wanted = drop_ins(no_path_retry="12", failback="immediate", dev_loss_tmo="30")
    assert not_taken(wanted, f"{wanted.baseline}{OWN}") == []


def test_cluster_settings_may_outrank_cluster_defaults() -> None:
    wanted = drop_ins("overrides {\n\tno_path_retry fail\n}\n", no_path_retry="12")
    assert differences(wanted, f"{wanted.baseline}{wanted.overrides}") == []


@pytest.mark.parametrize(
    ("written", "printed", "restarts"),
    [
        ('uid_attrs "sd:ID_SERIAL nvme:ID_WWN"', "uid_attrs sd:ID_SERIAL nvme:ID_WWN", []),
        ('uid_attrs "sd:ID_SERIAL nvme:ID_WWN"', "uid_attrs sd:ID_SERIAL nvme:ID_UID", [True]),
        ('uid_attrs "sd:ID_SERIAL"', "uid_attrs sd:ID_SERIAL nvme:ID_WWN", [True]),
        ("flush_on_last_del never", 'flush_on_last_del "no"', []),
        ("flush_on_last_del never", 'flush_on_last_del "unused"', [False]),
        ("flush_on_last_del never", 'flush_on_last_del "yes"', [False]),
    ],
)
def test_values_are_compared_as_a_build_prints_them(written, printed, restarts):
    different = differences(DropIns(f"defaults {{\n\t{written}\n}}\n"), f"defaults {{\n\t{printed}\n}}\n")
    assert [difference.needs_restart for difference in different] == restarts


@pytest.mark.parametrize("section", ["defaults", "overrides"])
def test_a_node_without_the_recheck_of_wwids_drifts_only_if_the_admin_has_set_it(section):
    effective = EFFECTIVE.replace(f"{section} {{\n", f'{section} {{\n\trecheck_wwid "no"\n')
    assert differences(drop_ins(), effective) == differences(drop_ins(), EFFECTIVE)
    assert Difference(section, "recheck_wwid", "yes", "no") in differences(drop_ins(recheck_wwid="yes"), effective)
