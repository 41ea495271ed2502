"""How long I/O will wait on a LUN that has lost all connections, before multipathd has failed its paths."""

from pathfleet.core.maps.health import Hold
from pathfleet.core.matrix.hold import holds_in_outage
from pathfleet.core.report.examination import SETTINGS, Examination, mark, trait
from pathfleet.core.report.fabric import FabricReport
from tests.core.matrix.columns import NOW
from tests.core.matrix.reports import MAP, host
from tests.core.tables import table

MINUTE = "no_path_retry=12;polling_interval=5"


def cut_off(fate, settings=MINUTE, **more):
    examination = Examination(1, traits={SETTINGS: trait({settings: ["w"]})})
    return host(report=MAP, fabric=FabricReport(NOW, **{fate: mark("w")}), examination=examination, **more)


@table(
    ("column", "expected"),
    {
        "it fails I/O": (cut_off("will_fail"), Hold(0)),
        "it queues indefinitely": (cut_off("will_queue"), Hold(indefinitely=True)),
        "it queues for 12 checks of 5 s": (cut_off("will_expire"), Hold(60, at_least=True)),
        "the interval is unknown": (cut_off("will_expire", "no_path_retry=12"), Hold()),
        "the settings are older than the map": (cut_off("will_expire", "no_path_retry=0;polling_interval=5"), Hold()),
        "the end would be no date": (cut_off("will_expire", "no_path_retry=2000000000;polling_interval=5"), Hold()),
        "the node is offline": (cut_off("will_queue", online=False), None),
    },
)
def test_the_hold_by_the_settings_of_a_map(column, expected):
    assert list(holds_in_outage(["w"], {}, column, NOW)) == [expected]
