"""Each alert, its end and each change get one line in the log of the cluster."""

import asyncio
import time
from contextlib import suppress

import pytest

from pathfleet.cluster.config import config_files, record
from pathfleet.cluster.config.author import written_by
from pathfleet.cluster.doctor import actions
from pathfleet.cluster.view.live import Live
from pathfleet.core.alerts import routes
from pathfleet.core.config import configuration
from pathfleet.core.doctor.actions import AdminAction
from pathfleet.errors import Refused
from pathfleet.store.common.extras import Extras
from tests.cluster.alert_node import ERP, Sender, values
from tests.cluster.senders import Alerts
from tests.fakes import MemoryStore
from tests.truth.timelapse import in_simulated_time


class Logging(MemoryStore, Extras):
    def __init__(self, lines, *arguments):
        super().__init__(*arguments)
        self.lines = lines

    def add_to_log(self, line):
        self.lines.append((line.priority, line.text))


async def accept(_route, _message):
    pass


@pytest.mark.parametrize("targets", [(), ("mail",), ("mail", "pager")])
@in_simulated_time
async def test_two_nodes_log_an_outage_and_its_end_once_with_any_targets(targets):
    cluster = await Sender().start("ab", targets)
    if not targets:
        await cluster.write(routes.FILE, b"{}")
    lines, nodes = [], []
    for name in "ab":
        store = await Logging(lines, name, cluster.memory).__aenter__()
        store.is_proxmox = True
        live = Live(store)
        nodes.append((live, Alerts(store, live, accept)))
    for second in range(0, 200, 10):
        await asyncio.sleep(10)
        cluster.report("a", values(time.time(), lost=[ERP] if 0 < second < 60 else []))
        cluster.report("b", values(time.time()))
        for live, alerts in nodes:
            await live.read()
            await alerts.step()
    assert [priority for priority, _ in lines] == ["error", "info"]
    assert "VM 100 (erp)" in lines[0][1]


async def test_each_finished_change_has_one_line_with_its_author():
    lines = []
    async with Logging(lines) as store:
        with written_by("ann", comment="ticket 7"):
            planned = await config_files.plan(store, lambda text: configuration.add_wwid(text, ERP))
            await config_files.write(store, planned)
            for _ in range(2):
                async with record.noted(store, "grew a volume"):
                    pass
            with suppress(Refused):
                async with record.noted(store, "freed a volume"):
                    raise Refused("it is in use")
            await actions.add(store, AdminAction(1, "acknowledged", "port:1", reason="known"))
    assert {priority for priority, _ in lines} == {"notice"}
    assert [text for _, text in lines] == [
        f"change by ann: added LUN {ERP} (ticket 7)",
        *["change by ann: grew a volume"] * 2,
        "problem port:1 acknowledged by ann: known",
    ]
