"""How the alert about a lost NVMe controller ends."""

from pathfleet.core.alerts.conditions import NVME_GONE, expected_of
from pathfleet.core.alerts.record import Alert, Item
from pathfleet.core.alerts.situation import Ending, Now, ending_of
from pathfleet.core.doctor.findings import Examined
from tests.core.fabric.reports import NOW, nvme
from tests.core.fabric.small_cluster import column
from tests.core.tables import table

ITEM = Item("key", f"{NVME_GONE}:n1", NVME_GONE, "warning", "", ("n1",))


def expected(*states, **options):
    """Return what n1 expects while it has connections in these states."""
    nexuses = tuple((place, place, state) for place, state in enumerate(states))
    node = column(luns={}, pairs=nvme(), reported={"nexuses": nexuses}, **options)
    return expected_of(ITEM, Examined(NOW, {"n1": node}))


@table(
    ("after", "ending"),
    {
        "it is connected again": (expected("up", "up"), Ending.REPAIRED),
        "it is no longer expected": (expected("up"), Ending.GIVEN_UP),
        "it is still gone, as in a window": (expected("up", "gone"), Ending.UNSURE),
        "it is back but down": (expected("up", "down"), Ending.UNSURE),
    },
)
def test_only_a_working_connection_resolves_it(after, ending):
    alert = Alert("", NVME_GONE, "warning", NOW, ("n1",), items=(ITEM,), expected=expected("up", "gone"))
    assert ending_of(alert, Now(NOW, (), {}, expected=lambda _: after)) is ending
