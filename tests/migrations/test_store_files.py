"""The mutes that earlier releases wrote."""

import pytest

from pathfleet.cluster.alerts.node_state import OwnState
from pathfleet.core.doctor import mutes
from pathfleet.core.doctor.mutes import FOREVER, Mute
from pathfleet.migrations.store_files import migrated


def read(mute):
    (current,) = mutes.decode(migrated(mutes.FILE, mutes.encode([mute])))
    return current


def test_an_acknowledgment_without_its_severity_still_ends_with_its_problem():
    assert read(Mute("single-path", FOREVER, "known")).accepted == "warning"
    assert read(Mute("single-path", 9, "known")).accepted is None


@pytest.mark.parametrize("accepted", [None, "error"])
@pytest.mark.parametrize(
    ("stored", "code"), [("two-luns-one-wwid", "duplicate-wwid"), ("local-config-fights", "local-config-conflict")]
)
def test_a_former_code_gets_its_new_name(stored, code, accepted):
    assert read(Mute(stored, 9, "known", accepted=accepted)) == Mute(code, 9, "known", accepted=accepted)


def test_the_mutes_that_a_node_keeps_for_its_own_alerts_get_their_new_codes():
    saved = OwnState(files={mutes.FILE: mutes.encode([Mute("two-luns-one-wwid", 9, "known")]), "storage.cfg": b"x"})
    files = saved.restarted(None).files
    assert mutes.decode(files[mutes.FILE]) == (Mute("duplicate-wwid", 9, "known"),)
    assert files["storage.cfg"] == b"x"


def test_the_former_subject_for_all_luns_covers_each():
    assert read(Mute("queues-for-ever", 9, "known", "cluster")).covers("queues-for-ever", "3600a", ("pve1",))


@pytest.mark.parametrize(
    "content",
    [b"", b"torn", b'{"version":2}', mutes.encode([Mute("duplicate-wwid", FOREVER, "clone", accepted="error")])],
)
def test_other_content_stays(content):
    assert migrated(mutes.FILE, content) is content
