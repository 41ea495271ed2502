"""The benchmarks run rarely, so these tests keep them and their page in step with the code."""

import importlib
import re
from pathlib import Path

import pytest

from bench.__main__ import benches, with_table
from bench.fault_to_alert import Outage, judged
from bench.row import Row
from bench.sweep import requests

PAGE = (Path(__file__).parents[1] / "docs/development/benchmarks.md").read_text("utf-8")


def test_each_benchmark_has_one_section():
    assert sorted(re.findall(r"^## (\w+):", PAGE, re.MULTILINE)) == benches()


@pytest.mark.parametrize("name", benches())
def test_a_benchmark_can_be_loaded(name):
    assert callable(importlib.import_module(f"bench.{name}").rows)


@pytest.mark.parametrize("name", benches())
def test_a_new_table_replaces_only_the_old_one(name):
    def prose(page):
        return [line for line in page.splitlines() if not line.startswith("|")]

    written = with_table(PAGE, name, [Row("the only row", 2, at_most=1)])
    assert prose(written) == prose(PAGE)
    section = written.partition(f"## {name}:")[2].partition("\n## ")[0]
    assert re.findall(r"^\|.*", section, re.MULTILINE)[2:] == ["| the only row | 2 |  |  | <= 1 MISSED |"]


def test_each_command_route_and_page_is_timed_or_has_a_reason():
    assert requests.out_of_step() == [], "change REQUESTS or SKIPPED in bench/sweep/requests.py"


def test_a_new_subcommand_route_or_page_is_not_covered_by_its_neighbors(monkeypatch):
    new = {"doctor new", "GET /storage/new", "#/new"}
    offered = requests.offered()
    monkeypatch.setattr(requests, "offered", lambda: offered | new)
    assert new <= set(requests.out_of_step())


@pytest.mark.parametrize(("count", "verdict"), [(0, "= 1 MISSED"), (1, "= 1 met"), (2, "= 1 MISSED")])
def test_a_lost_message_misses_the_target_like_a_repeated_one(count, verdict):
    assert Row("messages", count, at_most=1, at_least=1).target == verdict


@pytest.mark.parametrize(
    ("worst", "verdicts"),
    [
        (Outage(1, 60, 1), ["<= 60 met", "= 1 met"]),
        (Outage(1, 61, 1), ["<= 60 MISSED", "= 1 met"]),
        (Outage(1, 12, 2), ["<= 60 met", "= 1 MISSED"]),
    ],
)
def test_the_worst_round_of_alerts_decides(worst, verdicts):
    rows = judged("alone", [Outage(1, 12, 1), worst, Outage(1, 12, 1)], 60)
    assert [row.target for row in rows if row.target] == verdicts
