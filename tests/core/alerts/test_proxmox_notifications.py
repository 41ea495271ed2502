"""Proxmox VE 9.3 names neither guest nor cause, so its own notifications replace no alert."""

import pytest

from pathfleet.core.alerts.decision import follow
from pathfleet.core.alerts.from_problems import of_problems
from pathfleet.core.alerts.record import Record
from pathfleet.core.alerts.routes import LOCAL_ROOT, PROXMOX, Route
from pathfleet.core.alerts.situation import Now
from pathfleet.core.report import report
from pathfleet.core.view.view import View
from pathfleet.lab.fabric import san_file
from tests.core.fabric.san import TOPOLOGIES, Fault, San
from tests.proxmox import status

SAN = san_file.load(TOPOLOGIES["one-switch"])
NODES = tuple(host.name for host in SAN.hosts)
WWID = San(SAN).fabric.lun("lun1").wwid
START = 1_797_487_200


def with_report_of_proxmox(values, time):
    lun = {"wwid": WWID, "state": report.decode(values, report.KEY).maps[WWID].state}
    return {**values, report.OWN_KEY: values[report.KEY], report.KEY: status.value(time, [lun])}


@pytest.mark.parametrize("url", [PROXMOX, LOCAL_ROOT])
def test_a_lost_lun_that_proxmox_reports_too_is_sent_with_its_end(url):
    healthy, broken = San(SAN), San(SAN, [Fault("unmap", node, "lun1") for node in NODES])
    view, record = View(), Record()
    view.online = dict.fromkeys(NODES, True)
    for time in range(START, START + 160, 10):
        san = broken if 0 < time - START <= 40 else healthy
        view.take({node: with_report_of_proxmox(san.values(node, time), time) for node in NODES})
        view.update(time)
        conditions = of_problems(view.problems(time), view.examined(time))
        record = follow(record, Now(time, conditions, {"pve": Route(url)}))
    assert [(message.event, message.to) for message in record.messages] == [("begin", ("pve",)), ("end", ("pve",))]
