"""Each command, route and page on sites of several shapes: its CPU time, its growth and its bytes."""

from __future__ import annotations

import os
import re
import statistics
import sys
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from typing import TextIO

from bench.row import Row
from bench.sweep import requests, running
from bench.sweep.requests import REQUESTS, Request
from bench.sweep.running import Cost, Site
from bench.sweep.shape import Shape
from tests.ui.pages import CHROMIUM

_SETTINGS = "GET /cluster/multipath/lun/settings?name={wwid}"
#: The highest growth from the small to the large site.
_GROWTH = {"storage status": 3, "impact {node}": 3, _SETTINGS: 10, "config set no-path-retry=30 --dry-run": 6}
_OTHER_GROWTH = 10
_DOCTOR_MB = 2
#: The most bare starts of the median command on the small site, and of these on the large one.
_MEDIAN_START = 12
_STARTS = {"status --one-line": 10, "status": 20, "maps": 20, "impact fabric:B": 20}
#: A lower time counts as this, because it is within the noise of the idle nodes.
_LEAST_SECONDS = 0.01
#: The periodic work of all nodes can add this to one request.
_BURST_SECONDS = 1.5
_WORST = 10


class _Run:
    """The costs on one site by request, and the bare starts of Python between its commands."""

    def __init__(self, shape: Shape) -> None:
        self.shape = shape
        self.costs: dict[str, Cost] = {}
        self.bare_starts: list[float] = []

    def in_bare_starts(self, command: str) -> float:
        return self.costs[command].own_seconds / statistics.median(self.bare_starts)

    def growth(self, first: _Run) -> dict[str, float]:
        return {text: _growth(cost, first.costs[text]) for text, cost in self.costs.items()}


def rows() -> Iterator[Row]:
    shapes = [Shape.parse(name) for name in os.environ.get("PATHFLEET_BENCH_SITES", "small,large,deep").split(",")]
    chosen = [request for request in REQUESTS if re.search(os.environ.get("PATHFLEET_BENCH_ONLY", ""), request.text)]
    if CHROMIUM is None:
        yield Row("pages", skipped="needs chromium")
        chosen = [request for request in chosen if request.kind != "page"]
    runs: list[_Run] = []
    with tempfile.NamedTemporaryFile("w", 1, prefix="pathfleet-everything-", suffix=".tsv", delete=False) as file:
        print(f"all figures are in {file.name}", flush=True)
        print("site", "request", "own s", "nodes s", "bytes", "trouble", sep="\t", file=file)
        for shape in shapes:
            runs.append(_measure(shape, chosen, runs[0] if runs else None, file))
    _print_lists(runs)
    yield from _start_rows(runs[0])
    for run in runs[1:]:
        yield from _growth_rows(run, runs[0], chosen)
    for run in runs:
        if run.shape.name == "large":
            yield from _large_rows(run)
        troubles = sum(bool(cost.trouble) for cost in run.costs.values())
        yield Row(f"{run.shape.name}: failed or incomplete answers, of {len(run.costs)}", troubles, at_most=0)


def _measure(shape: Shape, chosen: Sequence[Request], first: _Run | None, file: TextIO) -> _Run:
    run = _Run(shape)
    with running.started(shape) as site:
        print(f"{shape.name}: the idle nodes use {site.idle_rate:.0%} of a core", flush=True)
        for request in chosen:
            cost = run.costs[request.text] = _cost(site, request, first.costs[request.text] if first else None)
            seconds = f"{cost.own_seconds:.3f}", f"{cost.nodes_seconds:.3f}"
            print(shape.name, request.text, *seconds, cost.sent_bytes, cost.trouble, sep="\t", file=file)
            if request.kind == "command":
                run.bare_starts.append(running.run([sys.executable, "-c", "pass"])[0])
    return run


def _cost(site: Site, request: Request, on_first: Cost | None) -> Cost:
    """Run a request. Take the better of two runs if periodic work or a first import can decide the result."""
    cost = site.cost(request)
    if on_first is None:
        is_doubtful = request.kind == "route" or request.text in _GROWTH
    else:
        allowed_seconds = _GROWTH.get(request.text, _OTHER_GROWTH) * max(on_first.seconds, _LEAST_SECONDS)
        is_doubtful = 0 < cost.seconds - allowed_seconds < _BURST_SECONDS
    if not is_doubtful:
        return cost
    return min(cost, site.cost(request), key=lambda cost: (bool(cost.trouble), cost.seconds))


def _growth(cost: Cost, on_first: Cost) -> float:
    return max(cost.seconds, _LEAST_SECONDS) / max(on_first.seconds, _LEAST_SECONDS)


def _print_lists(runs: Sequence[_Run]) -> None:
    first, *others = runs
    for run in others or runs:
        name = run.shape.name
        _print_worst(f"{name}: CPU time, s", {text: cost.seconds for text, cost in run.costs.items()})
        _print_worst(
            f"{name}: sent by the APIs, MB", {text: cost.sent_bytes / 1e6 for text, cost in run.costs.items()}
        )
    for run in others:
        _print_worst(f"{run.shape.name} over {first.shape.name}", run.growth(first))
    _print_worst(f"{first.shape.name}: bare starts", _starts(first))
    print()
    for run in runs:
        for text, cost in run.costs.items():
            if cost.trouble:
                print(f"{run.shape.name}: {text}: {cost.trouble}")


def _print_worst(title: str, figures: Mapping[str, float]) -> None:
    print(f"\n{title}")
    for text in sorted(figures, key=figures.__getitem__, reverse=True)[:_WORST]:
        print(f"{figures[text]:9.2f}  {text}")


def _starts(run: _Run) -> dict[str, float]:
    """Return the bare starts of each command, for the first of its requests that got an answer."""
    names = set(requests.commands())
    starts: dict[str, float] = {}
    for request in REQUESTS:
        cost = run.costs.get(request.text)
        if request.kind == "command" and cost and not cost.trouble:
            starts.setdefault(requests.subject(request, names), run.in_bare_starts(request.text))
    return starts


def _start_rows(run: _Run) -> Iterator[Row]:
    if starts := _starts(run):
        what = f"{run.shape.name}: start of the median of {len(starts)} commands"
        yield Row(what, statistics.median(starts.values()), unit="bare starts", at_most=_MEDIAN_START)
        yield Row("a bare start", statistics.median(run.bare_starts) * 1000, unit="ms")


def _growth_rows(run: _Run, first: _Run, chosen: Sequence[Request]) -> Iterator[Row]:
    growth = run.growth(first)
    title = f"{run.shape.name} over {first.shape.name}"
    if title == "large over small":
        for text in filter(growth.__contains__, _GROWTH):
            yield Row(f"{title}: `{text}`", growth[text], unit="x", at_most=_GROWTH[text])
        others = [request.text for request in chosen if request.kind != "route" and request.text not in _GROWTH]
        if worst := max(others, key=growth.__getitem__, default=None):
            yield Row(f"{title}: the worst other command or page, `{worst}`", growth[worst], None, "x", _OTHER_GROWTH)
    if worst := max(growth, key=growth.__getitem__, default=None):
        linear = round(run.shape.over(first.shape))
        yield Row(f"{title}: the worst of all, `{worst}`", growth[worst], unit="x", at_most=linear)


def _large_rows(run: _Run) -> Iterator[Row]:
    if doctor := run.costs.get("doctor"):
        yield Row("large: sent by the APIs for `doctor`", doctor.sent_bytes / 1e6, unit="MB", at_most=_DOCTOR_MB)
    for text in filter(run.costs.__contains__, _STARTS):
        yield Row(f"large: start of `{text}`", run.in_bare_starts(text), unit="bare starts", at_most=_STARTS[text])
