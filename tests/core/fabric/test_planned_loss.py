"""Whether open windows explain all paths that a LUN lost between two looks."""

from msgspec.structs import replace

from pathfleet.core.fabric.model.building import build
from pathfleet.core.fabric.planned_loss import planned_losses
from pathfleet.core.fabric.san import Fabric
from pathfleet.core.report.examination import trait
from tests.core.fabric.reports import NOW, fc, node
from tests.core.fabric.work import n1, started
from tests.core.tables import table


class Reported(Fabric):
    def __init__(self, luns, *windows):
        super().__init__()
        self.windows = windows
        self.reports = [node("n1", fc(), luns)]

    def graph(self, stored):
        return build(self.reports, stored)


@table(
    ("before", "now", "ended", "is_planned"),
    {
        "the paths of the window": ("uuuu", "dduu", None, True),
        "no loss": ("uuuu", "uuuu", None, False),
        "one more": ("uuuu", "dddu", None, False),
        "one more that was down before": ("uudu", "dddu", None, True),
        "the last path": ("uudd", "dddd", None, False),
        "after the window": ("uuuu", "dduu", NOW, False),
    },
)
def test_a_loss_is_planned_if_only_paths_of_open_windows_went(before, now, ended, is_planned):
    window = started([n1()], "fabric:A", ended=ended)
    losses = planned_losses(Reported({"lun": before}), Reported({"added": "dduu", "lun": now}, window))
    assert losses == ({("n1", "lun")} if is_planned else set())


def test_a_loss_that_leaves_only_paths_of_size_zero_is_not_planned():
    now = Reported({"lun": "dduu"}, started([n1()], "fabric:A"))
    now.reports = [replace(now.reports[0], empty=trait({"array-b1": ["lun"], "array-b2": ["lun"]}))]
    assert planned_losses(Reported({"lun": "uuuu"}), now) == set()
