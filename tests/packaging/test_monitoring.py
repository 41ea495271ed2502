"""The rules for Prometheus and the dashboard for Grafana use metrics that exist."""

from __future__ import annotations

import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
import yaml
from prometheus_client.openmetrics.parser import text_string_to_metric_families

ROOT = Path(__file__).parents[2]
MONITORING = ROOT / "packaging/monitoring"
RULES = MONITORING / "pathfleet.rules.yml"
PROMTOOL = shutil.which("promtool", path=f"{Path(sys.executable).parent}:{os.environ['PATH']}")

needs_promtool = pytest.mark.skipif(PROMTOOL is None, reason="needs promtool (package prometheus)")


def rules() -> list[dict[str, str]]:
    return [rule for group in yaml.safe_load(RULES.read_text())["groups"] for rule in group["rules"]]


def queries() -> list[str]:
    """Return all expressions of the dashboard."""
    panels = json.loads((MONITORING / "grafana-dashboard.json").read_text())["panels"]
    return [target["expr"] for panel in panels for target in panel["targets"]]


def metrics() -> dict[str, set[str]]:
    """Return the labels of all metrics that the agent has, and of those that the rules record."""
    found: dict[str, set[str]] = {"up": {"job", "instance"}}
    text = (ROOT / "tests/api/metrics/metrics.txt").read_text()
    for family in text_string_to_metric_families(text):  # type: ignore[no-untyped-call]
        for sample in family.samples:
            found.setdefault(sample.name, {"job", "instance"}).update(sample.labels)
    for rule in rules():
        if "record" in rule:
            (source,) = re.findall(r"\((pathfleet_\w+)[){]", rule["expr"])
            found[rule["record"]] = found[source] - {"instance"}
    return found


@pytest.mark.parametrize("expression", [*(rule["expr"] for rule in rules()), *queries()])
def test_every_metric_and_label_exists(expression: str) -> None:
    known = metrics()
    used = re.findall(r"\b((?:\w+:)?pathfleet_\w+(?::\w+)?|up)\b(?:\{([^}]*)\})?", expression)
    assert used
    for name, selector in used:
        assert name in known
        assert set(re.findall(r"(\w+)\s*[=!]~?", selector)) <= known[name]
    grouped = {label for labels in re.findall(r"\bby \(([^)]*)\)", expression) for label in labels.split(", ")}
    assert grouped <= set().union(*(known[name] for name, _ in used))


def test_every_column_of_the_dashboard_is_a_label() -> None:
    known = metrics()
    for panel in json.loads((MONITORING / "grafana-dashboard.json").read_text())["panels"]:
        for transformation in panel.get("transformations", ()):
            name = re.split(r"\{", panel["targets"][0]["expr"])[0]
            assert transformation["options"]["indexByName"].keys() <= known[name]


@needs_promtool
def test_the_rules_pass_their_tests() -> None:
    command = [PROMTOOL or "", "test", "rules", "pathfleet.rules.test.yml"]
    done = subprocess.run(command, cwd=MONITORING, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


@needs_promtool
def test_the_queries_of_the_dashboard_are_valid(tmp_path: Path) -> None:
    recorded = [{"record": f"panel:{number}", "expr": query} for number, query in enumerate(queries())]
    (tmp_path / "rules.yml").write_text(yaml.safe_dump({"groups": [{"name": "panels", "rules": recorded}]}))
    command = [PROMTOOL or "", "check", "rules", "--lint=none", str(tmp_path / "rules.yml")]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
