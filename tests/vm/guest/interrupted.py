"""Apply the configuration and kill the process after some time: `interrupted.py SECONDS...`.

Every second process applies an empty configuration. Each one first undoes the interrupted change, as the service does
when it starts.
"""

from __future__ import annotations

import asyncio
import os
import signal
import sys
import time

from pathfleet.cluster.config import config_files
from pathfleet.core.config.render import Wanted, wanted
from pathfleet.executor.config.apply import Applier
from pathfleet.settings import load
from pathfleet.store import open_store
from pathfleet.system.maps.dropins import Files
from pathfleet.system.maps.multipathd import Multipathd
from pathfleet.system.maps.multipathd_unit import MultipathdUnit
from pathfleet.system.maps.sysfs import Sysfs
from pathfleet.system.maps.wwids import Wwids


async def plan() -> Wanted:
    async with open_store(load().store_url) as store:
        current = await config_files.read(store)
    return wanted(current.content, current.overrides_content, version=await Multipathd().version())


async def apply(what: Wanted) -> None:
    applier = Applier(Multipathd(), MultipathdUnit(), Files(), Wwids(), Sysfs())
    await applier.recover()
    await applier.apply(what)


def main(moments: list[float]) -> None:
    cluster = asyncio.run(plan())
    for number, moment in enumerate(moments):
        child = os.fork()
        if child == 0:
            asyncio.run(apply(Wanted() if number % 2 else cluster))
            os._exit(0)
        time.sleep(moment)
        os.kill(child, signal.SIGKILL)
        os.waitpid(child, 0)


if __name__ == "__main__":
    main([float(moment) for moment in sys.argv[1:]])
