"""Two hosts with whole agents and executors, in simulated time."""

import asyncio
from contextlib import asynccontextmanager

from pathfleet.lab.fabric import san_file
from tests.truth import admin
from tests.truth.deadlines.fleet import Fleet


@asynccontextmanager
async def running(array, directory, *, has_route=True, shares_db=False):
    """Run two hosts, of which only pve1 has the LUN `db`, unless it `shares_db`."""
    text = admin.site(array, hosts=2) + '[[luns]]\nname = "db"\nsize = "1G"\n'
    text += 'hosts = ["pve1", "pve2"]' if shares_db else 'hosts = ["pve1"]'
    fleet = Fleet.prepared(san_file.load(text), directory)
    with admin.without_threads():
        async with fleet.running():
            if has_route:
                await fleet.add_routes()
            for host in fleet.hosts:
                await fleet.start(host)
            await asyncio.sleep(25)
            yield fleet


async def output(fleet, command):
    return (await fleet.admin.types(command, code=None)).out


def messages_about(fleet, kind):
    return [sent.message for sent in fleet.received if any(alert.kind == kind for alert in sent.message.alerts)]
