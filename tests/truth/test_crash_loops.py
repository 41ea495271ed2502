"""An outage pages although no agent lives as long as its alert has to wait."""

import pytest

from tests.truth.deadlines import cases, outages
from tests.truth.deadlines.backgrounds import BACKGROUNDS

pytestmark = pytest.mark.system

_LIFE_SECONDS = 15


async def _keep_restarting(scene, host):
    await scene.fleet.restart(host, after=scene.random.uniform(0, _LIFE_SECONDS))
    while True:
        await scene.fleet.restart(host, after=_LIFE_SECONDS)


async def _long_stall(scene):
    await outages._fault(scene, 130, "drop", [f"{scene.victim}-hba0"])


@pytest.mark.long
@pytest.mark.parametrize(
    ("outage", "background"),
    [("array-dead", "fast-flapping"), ("node-cut-off", "failed-store"), ("stall", "none")],
)
def test_agents_that_keep_crashing_page_once(outage, background, monkeypatch):
    async def crash_loops(scene):
        await BACKGROUNDS[background](scene)
        for host in scene.fleet.hosts:
            scene.fleet.spawn(_keep_restarting(scene, host))

    monkeypatch.setitem(BACKGROUNDS, "crash-loops", crash_loops)
    monkeypatch.setitem(outages.OUTAGES, "stall", _long_stall)
    monkeypatch.setattr(outages, "_LASTING_SECONDS", 160)  # long enough for a repetition
    result = cases.run(cases.Case(outage, "crash-loops"))
    assert result.slowest["message"] < 90, "\n".join(result.log)
    assert not result.needless, "\n".join(result.log)
