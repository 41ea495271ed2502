"""The last values of a node with an earlier release."""

import msgspec
import pytest

from pathfleet.core.matrix import column
from pathfleet.core.report import examination, node, users
from pathfleet.core.use.reports import of_running_agent
from pathfleet.core.wire.reasons import Unread
from pathfleet.migrations.reports import is_outdated, migrated

EXAMINED = b'{"version":1,"unexamined":[["LVM","x"],["/etc/multipath.conf","x"],["disks","x"],["multipathd","x"]]}'


def values_of(release):
    info = {"multipathd": "running", "start": 5, "time": 9, "versions": {"pathfleet": release}}
    return {node.KEY: msgspec.json.encode(info), examination.KEY: EXAMINED}


def read(release):
    return column.read(migrated(values_of(release)))


@pytest.mark.parametrize("release", ["0.1.0", "0.3.2", "0.4.0", "0.7.9"])
def test_a_node_before_0_8_is_outdated(release):
    assert is_outdated(release)
    assert read(release).info.outdated
    assert read(release).warnings == ()
    once = migrated(values_of(release))
    assert migrated(once) == once


@pytest.mark.parametrize("values", [*map(values_of, ["0.8.0", "0.10.0", None]), {}, {node.KEY: b"torn"}])
def test_other_values_stay(values):
    assert migrated(values) is values


def test_the_users_of_0_2_are_unknown():
    assert of_running_agent(column.judge("a", True, read("0.2.1"), 9)).unseen == users.OLD
    assert of_running_agent(column.judge("a", True, read("0.3.0"), 9)) is None


def test_an_examination_that_a_downgrade_has_left_does_not_count():
    assert read("0.3.0").examination is None


def test_an_examination_of_0_4_gets_its_kinds():
    kinds = [gap.kind for gap in read("0.4.0").examination.gaps()]
    assert kinds == [Unread.LVM, Unread.CONFIGURATION, Unread.DISKS, Unread.OTHER]
