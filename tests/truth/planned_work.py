"""The site and the steps of tests about maintenance windows."""

import asyncio

from tests.truth.admin import site

WORK = "--for 1h --reason update --yes"
#: Hosts cannot see that the only port of the second array is at the first switch.
HIDDEN_DEPENDENCY = f"""{site()}
    [[arrays]]
    name = "array2"
    transport = "iscsi"
    controllers = 1
    ports = 1
    [[luns]]
    name = "backup"
    alias = "backup"
    array = "array2"
    size = "9G"
"""


async def restarts(admin, name, seconds=25):
    await admin.breaks(name, wait=seconds)
    await admin.repairs(name, wait=70)


async def empties(admin, node):
    await admin.types(f"lab stop-guest 10{node[-1]}", code=None)  # the lab has no guests on NVMe
    await asyncio.sleep(45)
