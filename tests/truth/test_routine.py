"""Some histories of routine work at untidy sites. `make truth` runs more."""

import pytest

from tests.truth.routine import chapter
from tests.truth.routine.sites import HABITS


@pytest.mark.long_table
@pytest.mark.parametrize(
    ("seed", "habits", "acts"),
    [
        pytest.param(25, [*HABITS], ["grow-lun", "remove-lun"], id="two untidy hosts on Fibre Channel"),
        pytest.param(29, [], ["restart-iscsid", "update-controllers", "reboot"], id="iSCSI"),
        pytest.param(38, [], ["use-and-remove-lun", "disconnect-array", "step-clock"], id="NVMe"),
        pytest.param(2, [], ["use-and-remove-lun"], id="NVMe under dm-multipath"),
    ],
)
def test_routine_work_pages_no_one_and_leaves_nothing_to_clear(seed, habits, acts):
    outcome = chapter.run(seed, habits=habits, acts=acts)
    assert not outcome.violations, "\n".join(outcome.log)


def test_the_judge_finds_a_false_page(monkeypatch):
    monkeypatch.setattr("pathfleet.core.use.severity.may_miss_any", lambda *_: True)
    monkeypatch.setattr("pathfleet.api.use.unused.is_removed", lambda *_: False)
    outcome = chapter.run(38, habits=[], acts=["remove-lun"])
    assert outcome.violations.keys() >= {"error without harm: lun-not-served", "page without harm", "left to clear"}
