"""The rules for Prometheus, the dashboard for Grafana and the template for Zabbix use metrics that exist."""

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

from pathfleet.api.metrics.metrics import LIMITS
from pathfleet.api.server.openapi import PREFIX
from pathfleet.cluster.store.tokens import Role
from pathfleet.errors import StoreError
from pathfleet.routes import OPERATIONS
from tests.api.site import site

ROOT = Path(__file__).parents[2]
MONITORING = ROOT / "packaging/monitoring"
RULES = (MONITORING / "pathfleet.rules.yml", MONITORING / "latency-alerts.yml")
ZABBIX = MONITORING / "zabbix-template.yaml"
PROMTOOL = shutil.which("promtool", path=f"{Path(sys.executable).parent}:{os.environ['PATH']}")

needs_promtool = pytest.mark.skipif(PROMTOOL is None, reason="needs promtool (package prometheus)")


def rules() -> list[dict[str, str]]:
    groups = [group for file in RULES for group in yaml.safe_load(file.read_text())["groups"]]
    return [rule for group in groups for rule in group["rules"]]


def queries() -> list[str]:
    """Return all expressions of the dashboard."""
    panels = json.loads((MONITORING / "grafana-dashboard.json").read_text())["panels"]
    return [target["expr"] for panel in panels for target in panel["targets"]]


def metrics(*scrapes: str) -> dict[str, set[str]]:
    """Return the labels of the agent's recorded metrics, of further scrapes, and of those that the rules record."""
    found: dict[str, set[str]] = {"up": {"job", "instance"}}
    for text in ((ROOT / "tests/api/metrics/metrics.txt").read_text(), *scrapes):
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


def test_a_site_that_loads_the_usual_rules_gets_no_alert_for_latency() -> None:
    (usual,) = MONITORING.glob("*.rules.yml")
    assert "request_seconds" not in usual.read_text()


@needs_promtool
@pytest.mark.parametrize("file", RULES, ids=lambda file: file.name)
def test_the_rules_pass_their_tests(file: Path) -> None:
    command = [PROMTOOL or "", "test", "rules", f"{file.stem}.test.yml"]
    done = subprocess.run(command, cwd=MONITORING, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


@needs_promtool
def test_the_queries_of_the_dashboard_are_valid(tmp_path: Path) -> None:
    recorded = [{"record": f"panel:{number}", "expr": query} for number, query in enumerate(queries())]
    (tmp_path / "rules.yml").write_text(yaml.safe_dump({"groups": [{"name": "panels", "rules": recorded}]}))
    command = [PROMTOOL or "", "check", "rules", "--lint=none", str(tmp_path / "rules.yml")]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


def _counters(prefix: str, labels: str, iops: float, latency: float) -> list[dict[str, str]]:
    """Return ten minutes of reads, as input for promtool."""
    return [
        {"series": f'pathfleet_{prefix}_{name}_total{{direction="read", {labels}}}', "values": f"0+{rate * 60}x10"}
        for name, rate in (("requests", iops), ("request_seconds", iops * latency), ("bytes", iops * 4096))
    ]


@needs_promtool
def test_the_panels_of_guests_and_luns_show_their_figures(tmp_path: Path) -> None:
    """LUN 1 has an alias. LUN 2 has none, as while multipathd hangs. LUN 3 and one guest are almost idle."""
    series = [
        *(
            {"series": f'pathfleet_multipath_device_info{{instance="{n}", wwid="1", alias="db"}}', "values": "1x10"}
            for n in "ab"
        ),
        *_counters("lun", 'instance="a", wwid="1"', 8, 0.5),
        *_counters("lun_path", 'instance="a", wwid="1"', 8, 0.125),
        *_counters("lun", 'instance="b", wwid="1"', 8, 0.25),
        *_counters("lun", 'instance="b", wwid="2"', 0.5, 2),
        *_counters("lun", 'instance="b", wwid="3"', 0.25, 1),
        *_counters("guest", 'guest="web", disk="0"', 4, 0.5),
        *_counters("guest", 'guest="web", disk="1"', 4, 0.25),
        *_counters("guest", 'guest="idle", disk="0"', 0.25, 1),
    ]
    db, read = 'alias="db", wwid="1"', 'direction="read"'
    figures: dict[str, dict[str, float]] = {
        "Guests: highest latency": {f'guest="web", {read}': 0.375},
        "Guests: most IOPS": {'guest="web"': 8, 'guest="idle"': 0.25},
        "Guests: most throughput": {'guest="web"': 32768, 'guest="idle"': 1024},
        "LUNs: highest latency": {f"{db}, {read}": 0.375, f'wwid="2", {read}': 2},
        "LUNs: longest wait in the host": {f'{db}, {read}, instance="a"': 0.375},
        "LUNs: most IOPS": {db: 16, 'wwid="2"': 0.5, 'wwid="3"': 0.25},
        "LUNs: most throughput": {db: 65536, 'wwid="2"': 2048, 'wwid="3"': 1024},
    }
    panels = json.loads((MONITORING / "grafana-dashboard.json").read_text())["panels"]
    query = {panel["title"]: panel["targets"][0]["expr"] for panel in panels}
    checks = []
    for title, values in figures.items():
        expected = [{"labels": f"{{{labels}}}", "value": value} for labels, value in values.items()]
        checks.append({"expr": query[title], "eval_time": "10m", "exp_samples": expected})
    test = {"interval": "1m", "input_series": series, "promql_expr_test": checks}
    (tmp_path / "test.yml").write_text(yaml.safe_dump({"tests": [test]}))
    command = [PROMTOOL or "", "test", "rules", str(tmp_path / "test.yml")]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.quick
def test_the_template_for_zabbix_reads_routes_that_an_auditor_may_use() -> None:
    template = yaml.safe_load(ZABBIX.read_text())["zabbix_export"]["templates"][0]
    queried = [item for item in template["items"] if "url" in item]
    allowed = {each.path for each in OPERATIONS if each.method == "GET" and each.needs is Role.AUDITOR}
    assert queried
    for item in queried:
        assert item["url"].partition(PREFIX)[2] in allowed
        assert (item["verify_peer"], item["verify_host"], item["follow_redirects"]) == ("YES", "YES", "NO")
    macros = {macro["macro"]: macro for macro in template["macros"]}
    assert macros["{$PATHFLEET.TOKEN}"]["type"] == "SECRET_TEXT"
    assert macros["{$PATHFLEET.SCHEME}"]["value"] == "https"


@pytest.mark.quick
async def test_the_template_for_zabbix_reads_metrics_and_fields_that_exist() -> None:
    async with site() as here, here.connected(Role.AUDITOR) as auditor:
        here.live.heartbeat(StoreError("full"))  # so that there is a problem
        known = metrics((await auditor.get("/metrics", headers={"Accept": "application/openmetrics-text"})).text)
        summary = await here.data("/cluster/multipath/summary")
    text = ZABBIX.read_text()
    names = set(re.findall(r"\bpathfleet_\w+", text))
    labels = set(re.findall(r"\.labels\.(\w+)", text))
    selected = re.findall(r"select\('(\w+)', '(\w+)'", text)
    (field,) = re.findall(r"\.data\.(\w+)", text)

    assert names <= known.keys()
    assert labels <= set().union(*(known[name] for name in names))
    assert selected
    assert [(name, label) for name, label in selected if label not in known[name]] == []
    assert "'alert-reported'" in text
    assert "alert-reported" in LIMITS
    assert field in summary
