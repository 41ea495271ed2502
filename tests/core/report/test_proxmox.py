from __future__ import annotations

import base64
import json
import zlib

import pytest

from pathfleet.core.report import proxmox, report
from pathfleet.errors import Malformed
from tests.proxmox import value

NOW = 1_797_487_200
OURS = report.plain({"3600a0980": report.MapReport("optimal", 2, 2)}, NOW)
HEALTHY = {"wwid": "3600a", "state": "optimal", "paths-total": 2, "paths-active": 2, "size": 1 << 40}


def packed(document: object) -> bytes:
    return base64.b64encode(zlib.compress(json.dumps(document).encode()))


@pytest.mark.parametrize("theirs", [value(NOW), value(NOW)[:-8], value(NOW, [HEALTHY]), value(NOW) + b"\n"])
def test_a_report_of_proxmox_ve_is_recognized_even_if_cut(theirs: bytes) -> None:
    assert proxmox.wrote(theirs)


@pytest.mark.parametrize("other", [OURS, b"", b"x", b"\xff", b"eJw=", b"{}", packed([]), base64.b64encode(b"{}")])
def test_other_values_are_not_reports_of_proxmox_ve(other: bytes) -> None:
    assert not proxmox.wrote(other)


def test_proxmox_ve_is_active_with_its_report_or_with_our_own_key() -> None:
    values = {"a": {report.KEY: OURS}, "b": {report.KEY: value(NOW)}, "c": {report.OWN_KEY: OURS}, "d": {}}
    assert proxmox.active_on(values) == ["b", "c"]


def test_numbers_can_be_text_and_unknown_fields_are_ignored() -> None:
    lun = {**HEALTHY, "paths-total": "4", "native": "1", "marginal": 1}
    found = proxmox.decode(packed({"luns": [lun, {"state": "new"}], "time": str(NOW), "schema": 2}))
    assert found.luns is not None
    assert (found.time, found.luns[0].paths_total, found.luns[0].native, found.luns[1].wwid) == (NOW, 4, True, "")


@pytest.mark.parametrize(
    "invalid",
    [
        value(NOW)[:24],
        packed({"luns": 5}),
        packed({"luns": [], "padding": " " * 5_000_000}),
        packed({"luns": [HEALTHY] * 5001}),
    ],
    ids=["cut", "not a list", "too large", "too many LUNs"],
)
def test_an_invalid_report_is_an_error(invalid: bytes) -> None:
    with pytest.raises(Malformed):
        proxmox.decode(invalid)


def test_a_report_with_the_same_luns_keeps_their_objects() -> None:
    first = proxmox.read(value(NOW, [HEALTHY]))
    second = proxmox.read(value(NOW + 60, [HEALTHY]), first)
    assert second.report.time == NOW + 60
    assert second.report.maps is first.report.maps
    assert second.luns is first.luns
