"""How long each page of the web UI takes to appear in a large cluster, against the matrix of release 0.4."""

from __future__ import annotations

import asyncio
import os
import re
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from functools import partial
from pathlib import Path
from sqlite3 import Connection

from playwright.sync_api import Browser, Page, sync_playwright

from bench import release
from bench.row import Row
from bench.timing import take_turns
from pathfleet.agent.history import faults, tables
from pathfleet.cluster.alerts import deliveries
from pathfleet.core.alerts.record import Record
from pathfleet.core.config import configuration
from pathfleet.core.history.changes import Change
from pathfleet.lab.fabric import san_file
from pathfleet.store import open_store
from tests.agent import outages
from tests.patience import block_until
from tests.store.etcd_peers import topology
from tests.ui.pages import CHROMIUM

_SAN = topology(16, 1000)
_HOURS = 7 * 24
_PAGES = (
    *("cluster", "problems", "history?range=7d", "fabric", "configuration", "nodes"),
    *("luns", "luns/WWID", "guests", "storage", "settings", "start"),
)
#: Notes the time of the frame after the first cell of the matrix, and of that after the status and all responses.
_STOPWATCH = """
let waiting = 0;
for (const [owner, name] of [[window, "fetch"], [Response.prototype, "json"], [Response.prototype, "text"]]) {
  const call = owner[name];
  owner[name] = function (...given) { waiting++; return call.apply(this, given).finally(() => waiting--); };
}
const frame = () => new Promise(requestAnimationFrame);
const when = async (isSo) => {
  for (let frames = 0; frames < 2; frames = isSo() ? frames + 1 : 0) await frame();
  return performance.now();
};
window.matrix = when(() => document.querySelector("td.cell"));
window.whole = when(() => !waiting && /\\d.* · /.test(document.title) && document.querySelector("main *"));
"""


def rows() -> Iterator[Row]:
    """Run the demo of both releases with a failed switch, and load their pages in turn."""
    with ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        (directory / "san.toml").write_text(_SAN)
        sources = {"old": release.with_web_ui(directory / "release"), "new": Path(__file__).parents[1] / "src"}
        links = {name: stack.enter_context(_demo(source, directory / name)) for name, source in sources.items()}
        chromium = stack.enter_context(sync_playwright()).chromium
        browser = stack.enter_context(closing(chromium.launch(executable_path=CHROMIUM)))
        old, new = (_signed_in(browser, link) for link in links.values())
        week = _data(new, "history/outages?since=7d")["outages"]
        assert len(week) >= _HOURS, len(week)
        lun = _data(new, "status")["luns"][0]["wwid"]
        contenders = {name: partial(_load, new, name.replace("WWID", lun), "whole") for name in _PAGES}
        times = take_turns({"0.4": partial(_load, old, "cluster", "matrix"), **contenders}, rounds=7, repeats=1)
    yield Row("the matrix of 0.4", times["0.4"].best, times["0.4"].median, "s")
    for name in _PAGES:
        ratio = times[name] / times["0.4"]
        yield Row(f"`#/{name}`", ratio.best, ratio.median, "x", at_most=2)


@contextmanager
def _demo(source: Path, directory: Path) -> Iterator[str]:
    """Yield the link that signs in."""
    command, environment = [sys.executable, "-m", "pathfleet"], os.environ | {"PYTHONPATH": str(source)}
    arguments = "demo", "--topology", directory.with_name("san.toml"), "--directory", directory
    with subprocess.Popen([*command, *arguments], env=environment, stdout=subprocess.PIPE, text=True) as demo:
        try:
            link = next(found[0] for line in demo.stdout if (found := re.search(r"http\S+once=\S+", line)))
            asyncio.run(_fill(directory))
            fault = "--config", directory / "real1.toml", "lab", "break", "switch-a"
            subprocess.run([*command, *fault], env=environment, check=True)
            yield link
        finally:
            demo.terminate()


async def _fill(directory: Path) -> None:
    """Allow all LUNs, and record an outage of all of them with two alerts for each hour of a week."""
    san, now = san_file.load(_SAN), int(time.time())
    nodes, luns = tuple(host.name for host in san.hosts), tuple(lun.wwid for lun in san.luns)
    guests = [(f"VM {100 + number}", nodes[number % len(nodes)]) for number in range(len(luns))]
    starts = {now - hour * 3600 + 600: f"switch:C/{hour % 20}" for hour in range(_HOURS, 0, -1)}

    def record(start: int, part: str, db: Connection) -> None:
        outages.record(db, part, f"{part} is down", start, start + 300, nodes=nodes, luns=luns, guests=guests)
        for second, *states in ((start, "optimal", "degraded"), (start + 300, "degraded", "optimal")):
            tables.add(tables.Ids(db), second, Change("lun", "", *states), nodes, luns)
        faults.add(db, (), [(min(starts), now)])

    block_until((directory / "real1/history.db").exists, seconds=120)
    with outages.opened(directory / "real1") as history:
        for start, part in starts.items():
            history.write(partial(record, start, part), kept=False)
    events = {"begin": 20, "end": 360}
    sent = [outages.delivery(at + events[kind], part, event=kind) for at, part in starts.items() for kind in events]
    async with open_store(f"sqlite://{directory}/store/cluster.db", node=nodes[0]) as store:
        await deliveries.add(store, sent, None, Record(), now)
        allowed = "\n".join(configuration.add_wwid("", wwid, {}) for wwid in luns)
        await store.swap(configuration.FILE, allowed.encode(), None)


def _signed_in(browser: Browser, link: str) -> Page:
    page = browser.new_context(base_url=link.partition("#")[0], viewport={"width": 1366, "height": 768}).new_page()
    page.add_init_script(_STOPWATCH)
    page.goto(link)
    page.locator("td.cell").first.wait_for(timeout=120_000)
    page.goto("about:blank")
    block_until(lambda: any(cause["settled"] for cause in _data(page, "causes")["causes"]), seconds=120, every=2)
    return page


def _data(page: Page, path: str) -> dict:
    return page.request.get(f"/api2/json/cluster/multipath/{path}", fail_on_status_code=True).json()["data"]


def _load(page: Page, name: str, until: str, _repeats: int) -> float:
    page.goto(f"/#/{name}")
    milliseconds = page.evaluate(f"window.{until}")
    page.goto("about:blank")
    return milliseconds / 1000
