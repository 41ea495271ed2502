"""Names, sizes and times in the forms that other programs print."""

import re
import time
from zoneinfo import ZoneInfo

import pytest

from pathfleet.core.text import quantities, typed_names
from pathfleet.core.text.zones import in_zone
from pathfleet.errors import BadRequest, BadValue

NAA = "600a0980aaaa00000000000000000001"
DB, WEB, FAST = f"3{NAA}", f"3{NAA[:-1]}2", "eui.00a0980aaaa000000000000000000003"
LUNS = [(DB, "db"), (DB, "dm-3"), (WEB, None), (FAST, "nvme-fast")]


@pytest.mark.parametrize(
    "text",
    [
        *(DB, DB.upper(), f" {DB}\r", f"/{DB}/", f"({DB})", f"scsi-{DB}", f"mpath-{DB}", f"/dev/mapper/{DB}"),
        *(NAA, f"naa.{NAA}", f"0x{NAA}", f"wwn-0x{NAA}", bytes.fromhex(NAA).hex(":").upper()),
        *(f"/dev/disk/by-id/{link}" for link in (f"wwn-0x{NAA}", f"dm-uuid-mpath-{DB}", "dm-name-db")),
        *("db", "DB", "/dev/mapper/db", "/dev/dm-3"),
    ],
)
def test_a_lun_is_found_in_every_form(text):
    assert typed_names.lun(text, LUNS) == DB


@pytest.mark.parametrize("text", ["", "/dev/", DB[:-1], f"scsi-{DB}-part1", "db1", "fast", "scsi-db"])
def test_a_similar_name_is_not_the_lun(text):
    assert typed_names.lun(text, LUNS) == text


def test_a_link_to_a_namespace_is_found():
    assert typed_names.lun(f"/dev/disk/by-id/nvme-{FAST}", LUNS) == FAST


def test_an_exact_name_wins_and_an_ambiguous_one_is_refused():
    luns = [(DB, "db"), (WEB, "DB"), (DB.upper(), None)]
    assert [typed_names.lun(text, luns) for text in ("db", "/dev/mapper/DB", DB.upper())] == [DB, WEB, DB.upper()]
    with pytest.raises(BadRequest, match="several LUNs"):
        typed_names.lun("Db", luns)


@pytest.mark.parametrize(
    ("text", "node"),
    [("PVE1", "pve1"), ("pve1.example.org", "pve1"), ("b", "b.x"), ("b.y", "b.y"), ("c", "c"), ("10.0.0.1",) * 2],
)
def test_a_node_is_found_if_only_one_fits(text, node):
    assert typed_names.node(text, ["pve1", "pve10", "b.x", "c.x", "c.y", "10"]) == node


@pytest.mark.parametrize(
    "text",
    ["21:18:8e:f8:6c:23:54:6c", "21188EF86C23546C", "21-18-8E-F8-6C-23-54-6C", "array-port:21:18:8e:f8:6c:23:54:6c"],
)
def test_a_port_is_found_as_switches_print_it(text):
    port = "0x21188ef86c23546c"
    assert typed_names.parts(text, {f"array-port:{port}": port, "fabric:A": None}) == [f"array-port:{port}"]


@pytest.mark.parametrize(
    ("text", "ids"),
    [("10.0.0.1:3260", "ab"), ("10.0.0.1:3260,1", "ab"), ("10.0.0.1", "abc"), ("FD00:0::1", "d"), ("x", "")],
)
def test_a_portal_stands_for_all_its_targets(text, ids):
    names = [
        "iqn.a:x@10.0.0.1:3260",
        "iqn.b@10.0.0.1:3260",
        "10.0.0.1:4420",
        "i@[fd00::1]:3260",
        "10.0.0.11:3260",
        "x",
    ]
    assert typed_names.behind_portal(text, dict(zip("abcdef", names, strict=True))) == [*ids]


def test_the_nearest_name_is_suggested_among_many():
    luns = [(f"3{NAA[:-4]}{number:04}", f"lun{number}") for number in range(2000)]
    assert typed_names.lun_hint("/dev/mapper/lnu1234", luns) == " (did you mean lun1234?)"
    assert typed_names.lun_hint(luns[1234][0].replace("aaaa", "aaa"), luns) == f" (did you mean {luns[1234][0]}?)"
    assert typed_names.lun_hint("other", luns) == ""


@pytest.mark.parametrize(
    ("text", "meant"),
    [
        *((text, "vm-prod") for text in ("vm-prd", "vm-pord", "vm-prodd", "vm_prod", "vm-pro", " VM-prod")),
        *((text, None) for text in ("vm-prod2", "vm-prod-old", "vm-test", "san-b", "pool2", "")),
    ],
)
def test_one_slip_is_a_typo_but_the_next_of_a_series_is_not(text, meant):
    assert typed_names.misspelled(text, ["san-a", "pool1", "vm-prod"]) == meant


def test_numbers_in_names_sort_by_value():
    names = ["9", "a", "pve", "pve01", "pve1", "pve2", "pve10", "pve-a"]
    assert typed_names.in_order(reversed(names)) == names


@pytest.mark.parametrize(
    "text", ["1536M", "1.5g", "1.5GiB", "1.5 GiB", "1.5GB", "1.5Gi", "1610612736", "1610612736 B"]
)
def test_sizes_are_binary(text):
    assert quantities.size(text) == 1536 << 20
    assert re.search(quantities.SIZE_PATTERN, text)


@pytest.mark.parametrize("text", ["", "0G", "1.5", "1,500G", "+1G", "1e3", "1025P", "1G\n", "9" * 5000])
def test_an_unclear_size_is_refused(text):
    with pytest.raises(BadValue):
        quantities.size(text)
    assert not re.search(quantities.SIZE_PATTERN, text)


@pytest.fixture
def noon():
    """Return 2026-12-24 12:00 in a zone one hour ahead of UTC."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("TZ", "CET-1")
        time.tzset()
        yield 1798110000
    time.tzset()


@pytest.mark.parametrize(
    ("minutes", "texts"),
    [
        (90, ["90m", "90min", "1.5h", "1h 30m", "-90min", "90 minutes ago", "10:30", "@1798104600", "1798104600"]),
        (90, ["2026-12-24T09:30:00Z", "2026-12-24 10:30:00", "2026-12-24 9:30 UTC", "2026-12-24 11:30:00.5 +0200"]),
        (36 * 60, ["yesterday", "Yesterday 0:00", "2026-12-23", "yesterday 12am"]),
        (22 * 60, ["yesterday 2pm", "yesterday 2:00 PM", "2026-12-23 02:00:00 pm", "2026-12-23 1pm UTC"]),
        (0, ["12pm", "12:00 PM"]),
        (90 * 24 * 60, ["3mo", "3 months", "3 months ago"]),
        (365 * 24 * 60, ["1y", "1 year"]),
    ],
)
def test_times_are_read_as_logs_print_them(noon, minutes, texts):
    assert {text: noon - quantities.moment(text, noon) for text in texts} == dict.fromkeys(texts, minutes * 60)


@pytest.mark.parametrize("text", ["", "7", "1M", "13pm", "01/02/2026", "2026-13-01", "0001-01-01", "9" * 5000 + "d"])
def test_an_unclear_time_is_refused(text):
    with pytest.raises(BadValue):
        quantities.moment(text, 1798110000)


def test_an_end_is_after_a_duration_or_a_whole_day(noon):
    hours = {"2h": 2, "14:00": 2, "today": 12, "2026-12-25": 36}
    assert {text: (quantities.end(text, noon) - noon) / 3600 for text in hours} == hours
    assert quantities.end("9999-12-31", noon) == 253402297200


def test_times_are_read_in_the_zone_of_the_reader(noon):
    with in_zone(ZoneInfo("America/New_York")):
        assert quantities.moment("2026-07-01 08:00", noon) == quantities.moment("2026-07-01 12:00 UTC", noon)
        assert quantities.end("2026-11-01", noon) - quantities.moment("2026-11-01", noon) == 25 * 3600
