"""A site in another process, and the cost of a request to it."""

from __future__ import annotations

import json
import os
import re
import shlex
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

import httpx2
import msgspec
from msgspec import Struct

from bench import process
from bench.sweep.browser import Browser
from bench.sweep.requests import Request
from bench.sweep.shape import FIRST_GUEST, Facts, Shape
from pathfleet.core.doctor.problems.outputs import NO_TARGET

_PROGRAM = str(Path(sys.executable).with_name("pathfleet"))
_DEADLINE_SECONDS = 600
#: Agents read their maps once in this time.
_IDLE_SECONDS = 10
_IDLE_ROUNDS = 6
_WINDOWS = "/cluster/multipath/maintenance"
_OVERRIDES = 'blacklist {\n\tdevnode "^zram"\n}\n'
#: The result of an examination has no room for all facts of 1,500 LUNs, so no wait closes this gap.
_LASTING_GAP = "the node has too many LUNs"
#: The signs of an answer that lacks a part, because a deadline has passed.
_INCOMPLETE = re.compile(
    r"takes more than \d|did not (respond|finish|reply) within \d|no (answer|response) from|file unknown"
    r'|"silent":[\[{]["{]'
)
#: These describe such signs.
_MANUALS = ("GET /openapi.json", "GET /cluster/multipath/report/page")


class Cost(Struct, frozen=True):
    """The CPU time of the command or the browser, and of all nodes. `trouble`: why the answer is not a real one."""

    own_seconds: float
    nodes_seconds: float
    sent_bytes: int
    trouble: str

    @property
    def seconds(self) -> float:
        return self.own_seconds + self.nodes_seconds


def run(arguments: list[str], environment: dict[str, str] | None = None) -> tuple[float, int, str]:
    """Return the CPU time, the exit code and the output of a program."""
    pipes = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
    with subprocess.Popen(arguments, env=environment, text=True, **pipes) as program:
        deadline = threading.Timer(_DEADLINE_SECONDS, program.kill)
        deadline.daemon = True
        deadline.start()
        output = program.stdout.read()
        _, status, used = os.wait4(program.pid, 0)
        deadline.cancel()
    return used.ru_utime + used.ru_stime, os.waitstatus_to_exitcode(status), output


@contextmanager
def started(shape: Shape) -> Iterator[Site]:
    """Run a healthy site with an imported configuration. Its files are in memory, as those of sysfs are."""
    with ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="pathfleet-bench-", dir="/dev/shm")))
        command = [sys.executable, "-m", "bench.sweep.site", shape.name, str(directory / "lab")]
        nodes = stack.enter_context(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        stack.callback(nodes.kill)
        site = Site(nodes, directory, stack)
        site.prepare(shape)
        yield site


class Site:
    def __init__(self, nodes: subprocess.Popen[bytes], directory: Path, stack: ExitStack) -> None:
        self._nodes = nodes
        self._directory = directory
        facts = msgspec.json.decode(nodes.stdout.readline(), type=Facts)
        self._browser = Browser(facts, stack)
        transport = httpx2.HTTPTransport(uds=f"{directory}/lab/node1.api")
        self._api = stack.enter_context(
            httpx2.Client(base_url="http://localhost/api2/json", transport=transport, timeout=_DEADLINE_SECONDS)
        )
        self._environment = os.environ | {"PATHFLEET_CONFIG": f"{directory}/lab/node1.toml", "VISUAL": "true"}
        self._done = {""}
        self._values = _values(facts, directory)
        (directory / "overrides.conf").write_text(_OVERRIDES)
        (directory / "san.yaml").write_text("version: 1\ndefaults:\n  no-path-retry: 30\nend: true\n")
        #: The share of a core that the nodes use without requests.
        self.idle_rate = 0.0

    def prepare(self, shape: Shape) -> None:
        self._wait_for_reports(shape)
        self._change("config import --at-once --yes")
        self._change(f"config status --wait {_DEADLINE_SECONDS}")
        index = self._read("/cluster/multipath")
        number = self._read("/cluster/multipath/changes")[0]["id"]
        self._values |= {"digest": index["digest"], "overrides_digest": index["overrides-digest"], "number": number}
        self._wait_for_reports(shape)
        self._measure_idle_rate()

    def cost(self, request: Request) -> Cost:
        if request.after not in self._done:
            self._done.add(request.after)
            self._change(request.after)
            if request.after.startswith("maintenance start"):
                _wait_for(lambda: "" if self._read(_WINDOWS) else "there is no maintenance window")
                self._values["window"] = self._read(_WINDOWS)[0]["id"]
        if request.kind == "page":
            self._browser.open_tab()
        ask = {"command": self._command, "route": self._route, "page": self._page}[request.kind]
        sent_before = self._sent_bytes()
        cpu_before, began = process.cpu_seconds(self._nodes.pid), time.monotonic()
        own_seconds, trouble, output = ask(request)
        nodes_seconds = process.cpu_seconds(self._nodes.pid) - cpu_before
        nodes_seconds -= self.idle_rate * (time.monotonic() - began)
        sign = _INCOMPLETE.search(output)
        if sign and not trouble and request.text not in _MANUALS:
            trouble = f"incomplete: {output[max(sign.start() - 60, 0) : sign.end() + 100]}"
        return Cost(own_seconds, max(nodes_seconds, 0), self._sent_bytes() - sent_before, " ".join(trouble.split()))

    def _command(self, request: Request) -> tuple[float, str, str]:
        (self._directory / "new").unlink(missing_ok=True)
        seconds, code, output = run([_PROGRAM, *shlex.split(self._filled(request.text))], self._environment)
        return seconds, "" if code in request.codes else f"exit code {code}: {output[-300:]}", output

    def _route(self, request: Request) -> tuple[float, str, str]:
        method, path = self._filled(request.text).split()
        body = request.body and {name: self._filled(value) for name, value in request.body.items()}
        reply = self._api.request(method, path, json=body)
        return 0, "" if reply.is_success else f"status {reply.status_code}: {reply.text[:300]}", reply.text

    def _page(self, request: Request) -> tuple[float, str, str]:
        return self._browser.load(self._filled(request.text))

    def _filled(self, value: Any) -> Any:  # noqa: ANN401 - a value of JSON
        return value.format_map(self._values) if isinstance(value, str) else value

    def _change(self, command: str) -> None:
        _, trouble, _ = self._command(Request("command", command))
        if trouble:
            raise RuntimeError(f"`{command}`: {trouble}")

    def _read(self, path: str) -> Any:  # noqa: ANN401 - a value of JSON
        return json.loads(self._api.get(path).raise_for_status().content)["data"]

    def _sent_bytes(self) -> int:
        self._nodes.stdin.write(b"\n")
        self._nodes.stdin.flush()
        return int(self._nodes.stdout.readline())

    def _wait_for_reports(self, shape: Shape) -> None:
        def lack() -> str:
            summary = self._read("/cluster/multipath/summary")
            if summary["state"] == "UNKNOWN" or f" online={shape.nodes};" not in summary["performance"]:
                return f"the state is {summary['state']}, with {summary['performance']}"
            for gap in self._read("/cluster/multipath/status")["unexamined"]:
                if gap["why"] != _LASTING_GAP:
                    return f"not examined: {gap['what']}: {gap['why']}"
            for number in range(1, shape.nodes + 1):  # nodes accept each other after their first reports
                self._read(f"/nodes/node{number}/multipath/ports")
            guests = self._read("/cluster/multipath/guests/table?limit=1")["total"]
            return "" if guests >= shape.guests else f"the nodes report only {guests} guests"

        _wait_for(lack)

    def _measure_idle_rate(self) -> None:
        """Measure until the rate no longer falls, because the work of the start is over."""
        self.idle_rate = float("inf")
        for _ in range(_IDLE_ROUNDS):
            before = process.cpu_seconds(self._nodes.pid)
            time.sleep(_IDLE_SECONDS)
            rate = (process.cpu_seconds(self._nodes.pid) - before) / _IDLE_SECONDS
            is_steady = abs(rate - self.idle_rate) < 0.02 + 0.2 * rate
            self.idle_rate = rate
            if is_steady:
                return


def _values(facts: Facts, directory: Path) -> dict[str, object]:
    """Return the values for the names in requests."""
    return {
        **dict.fromkeys(("node", "peer"), "node2"),
        **dict.fromkeys(("wwid", "name", "key"), facts.wwid),
        **dict.fromkeys(("problem", "code"), NO_TARGET),
        "unused": facts.unused,
        "new": facts.new,
        "guest": FIRST_GUEST,
        "storage": "store1",
        "volume": "unused",
        "kind": "lun",
        "span": "hour",
        "second": int(time.time()),
        "overrides": _OVERRIDES,
        "webhook": facts.address.replace("http", "json"),
        "directory": directory,
        "new_file": directory / "new",
    }


def _wait_for(lack: Callable[[], str]) -> None:
    """Wait until `lack` names nothing that is missing."""
    deadline = time.monotonic() + _DEADLINE_SECONDS
    reason = ""
    while time.monotonic() < deadline:
        try:
            reason = lack()
        except httpx2.HTTPError as error:
            reason = repr(error)
        if not reason:
            return
        time.sleep(2)
    raise RuntimeError(f"the site did not start: {reason}")
