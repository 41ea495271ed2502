"""A bundle has no secrets, and one that was stored keeps opening."""

import gzip
import json
from pathlib import Path

import msgspec
import pytest

from pathfleet.core.fabric.observation import Session
from pathfleet.core.report.fabric import Initiator, Target
from pathfleet.features.audit.audit import Audited
from pathfleet.features.audit.bundle import bundle
from pathfleet.features.audit.bundle.anonymize import Anonymizer
from pathfleet.features.audit.bundle.model import Capture
from pathfleet.features.audit.sources import contents
from tests.features.audit.hosts import UP, audited, captured, listing

#: Four hosts of the lab and two texts. Never write it again.
STORED = Path(__file__).parents[3] / "data/bundle-1.jsonl"


def leaves(value, place=()):
    if not isinstance(value, dict | list):
        return {(place, value)}
    items = value.items() if isinstance(value, dict) else enumerate(value)
    return {leaf for key, each in items for leaf in leaves(each, (*place, key))}


def test_a_bundle_of_version_1_opens_whole():
    captures = [*contents.of_path(STORED)]
    stored = [*map(json.loads, STORED.read_text().splitlines()[1:])]
    assert leaves(stored) <= leaves(json.loads(msgspec.json.encode(captures)))
    results = {each.node: Audited([each]).document().result for each in captures}
    assert [results[node] for node in ("vlan", "text", "cut")] == ["warning", "healthy", "unknown"]


@pytest.mark.parametrize("before", ["", listing(UP, UP), "nvme-subsys0 - NQN=nqn.a\n"], ids=["alone", "maps", "nvme"])
@pytest.mark.parametrize("line", ["node.session.auth.password = hunter2", "password: 'a' hunter2", "a'\"' hunter2"])
def test_a_line_that_is_not_understood_stays_out(tmp_path, before, line):
    bundle.write(captured(a=before + line), tmp_path / "b")
    assert b"hunter2" not in gzip.decompress((tmp_path / "b").read_bytes())
    (found,) = contents.of_path(tmp_path / "b")
    assert found.maps or found.trouble.startswith("line ")


def test_the_name_of_a_slot_is_replaced():
    session = Session(Initiator("0x10", "fc", slot="U78CB.001.SERIAL1-P1-C7"), Target("0x50"), "up")
    assert "SERIAL1" not in repr(Anonymizer().capture(Capture("a", "node", sessions=(session,))))


def test_a_link_to_a_lost_capture_is_unknown(tmp_path):
    bundle.write(captured(a=listing(UP, UP)), tmp_path / "a")
    (tmp_path / "b").symlink_to("lost")
    assert audited(tmp_path)[0] == 3
