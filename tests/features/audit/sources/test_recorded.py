"""Sources that were recorded earlier."""

import json
from pathlib import Path

import msgspec

from pathfleet import read_captures
from pathfleet.features.audit.sources import contents
from tests.features.audit.hosts import cells

DATA = Path(__file__).parents[3] / "data/captures"


def leaves(value, *place):
    if not isinstance(value, dict | list | tuple):
        return {(*place, value)}
    inner = value.items() if isinstance(value, dict) else enumerate(value)
    return {leaf for key, each in inner for leaf in leaves(each, *place, key)}


def test_a_bundle_of_the_first_version_opens_whole():
    file = DATA / "bundle-1.txt"
    stored = [*map(json.loads, file.read_text().splitlines()[1:])]
    assert leaves(stored) <= leaves(msgspec.to_builtins([*contents.of_path(file)]))
    assert [*cells(read_captures(file)).values()] == ["optimal 4/4"] * 4


def test_files_of_a_real_sos_report_name_the_portal_that_was_down():
    found = read_captures(DATA / "sos-portal-down")
    assert [*cells(found).values()] == ["degraded 1/2"] * 3
    assert [each.id for each in found.causes] == ["array-port:iqn.2025-01.test.pathfleet:san@10.77.0.1:3260"]
    assert found.captures[0].node == "guest"
