"""Programs that were written for a release keep working."""

import pytest

from tests.upgrade import interface
from tests.upgrade.records import WITH_INTERFACE, assert_nothing_lost, recorded

each_release = pytest.mark.parametrize("release", WITH_INTERFACE, ids=lambda release: release.name)


@each_release
@pytest.mark.quick
def test_commands_routes_and_settings_stay(release):
    assert_nothing_lost(release, interface.lost(recorded(release, "declared.txt"), interface.declared()))


def test_a_removed_word_and_a_new_requirement_are_losses():
    released, current = interface.from_text("go: -a -b !-b\n"), interface.from_text("go: -b -c !-c\nnew: !-d\n")
    assert sorted(interface.lost(released, current)) == [("go", "!-c"), ("go", "-a")]
