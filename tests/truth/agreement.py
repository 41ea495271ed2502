"""Compare the problems and severities of status, `--one-line`, doctor, alerts and metrics."""

from __future__ import annotations

import time
from collections import Counter

from pathfleet.api.metrics import Cluster, Scrape
from pathfleet.cli.one_line import CRITICAL, OK
from pathfleet.cli.overview import Choice, overview
from pathfleet.cluster import doctor
from pathfleet.core.alerts.conditions import of_problems
from pathfleet.core.doctor.problems import HANDLING
from pathfleet.core.paths.maps import Daemon
from pathfleet.core.report.snapshot import Snapshot

#: docs/reference/findings.md lists these: the doctor rates them higher than the other outputs.
_HIGHER_IN_DOCTOR = ("daemon-not-running", "daemon-cannot-tell", "single-domain")
#: As in docs/problems.md: a stopped multipathd on a node without LUNs.
_WARNING_IN_ONE_LINE = ("daemon-not-running", "info")


def disagreements(live, status, fabric, line):
    """Yield where an output differs from the list in `status`, which the web UI shows."""
    examined = live.view.examined(time.time())
    listed = Counter((each.code, each.severity) for each in status.problems)
    serious = {severity for _, severity in listed} - {"info"}

    is_ok = not serious and _WARNING_IN_ONE_LINE not in listed
    if (line.code == CRITICAL, line.code == OK) != ("error" in serious, is_ok):
        yield f"--one-line exits with {line.code} for {[*listed]}"

    page = ("".join(text for text, _ in each).split() for each in overview(status, Choice(), None))
    if (printed := {words[0] for words in page if words} & {"error", "warning"}) != serious:
        yield f"status prints {printed} for {[*listed]}"

    findings, failed = doctor.look(examined)
    found = {(each.code, each.severity) for each, _ in findings if each.code in HANDLING}
    if failed or _comparable(found) != _comparable(listed):
        yield f"the doctor has {found} and {failed} for {[*listed]}"

    alerts = of_problems(status.problems, examined)
    wanted = {(each.cause or each.code, each.severity) for each in status.problems if each.severity != "info"}
    if (alerted := {(each.cause or each.kind, each.severity) for each in alerts}) != wanted:
        yield f"alerts have {alerted} for {wanted}"

    if unlisted := {cause.id for cause in status.causes} - {each.cause for each in status.problems}:
        yield f"only `causes` has {unlisted}"

    scrape = Scrape(Snapshot(Daemon.RUNNING).answer(), Cluster(status, fabric, alerts), store_up=True)
    samples = [sample for family in scrape.collect() for sample in family.samples if sample.value]
    counted = {(s.labels["code"], s.labels["severity"]): s.value for s in samples if s.name == "pathfleet_problems"}
    states = {s.labels["state"]: s.value for s in samples if s.name == "pathfleet_luns"}
    if counted != listed or states != Counter(lun.cluster_state.value for lun in status.luns):
        yield f"metrics have {counted} and {states} for {listed}"


def _comparable(problems):
    return {code if code in _HIGHER_IN_DOCTOR else (code, severity) for code, severity in problems}
