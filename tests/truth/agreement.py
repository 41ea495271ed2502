"""Compare the problems and severities of status, `--one-line`, doctor, alerts and metrics."""

from __future__ import annotations

import time
from collections import Counter

from msgspec.structs import replace

from pathfleet.api.metrics.metrics import Cluster, Scrape
from pathfleet.cli.view.one_line import CRITICAL, OK
from pathfleet.cli.view.overview import Choice, overview
from pathfleet.core.alerts.from_problems import of_problems
from pathfleet.core.doctor.diagnosis import run
from pathfleet.core.doctor.rules import BY_CODE, RULES
from pathfleet.core.maps.maps import Daemon
from pathfleet.core.report.node_reading import NodeReading
from tests.core.examined import of_matches

#: As in docs/audit.md: this advice is only an info in an audit.
_HARMLESS = ("version-spread", "nvme-iopolicy-differs")


def disagreements(live, status, fabric, line, cluster=None, *, unused=frozenset()):
    """Yield where an output differs from the lists in `status`. The doctor asks the agents of the `cluster`.

    `unused`: the WWIDs of LUNs whose own alert may be a warning, although other LUNs make their problem an error.
    """
    examined = live.view.examined(time.time())
    listed = Counter((each.code, each.severity) for each in status.problems)
    serious = {severity for _, severity in listed} - {"info"}
    is_ok = not serious and ("daemon-not-running", "info") not in listed  # its meaning says that the plug-in warns

    if (line.code == CRITICAL, line.code == OK) != ("error" in serious, is_ok):
        yield f"--one-line exits with {line.code} for {[*listed]}"

    page = {word for each in overview(status, Choice(True), None) for word in "".join(t for t, _ in each).split()}
    if unprinted := [each.id for each in (*status.problems, *status.advice) if each.short_id not in page]:
        yield f"status does not print {unprinted}"

    agents = [node for node in cluster.san.nodes.values() if node.powered and node.agent_runs] if cluster else []
    fresh = replace(examined, facts={node.name: cluster.facts(node, examined.now) for node in agents})
    found, failed = run(fresh, RULES)
    told = {_comparable(each) for each in of_matches(found, fresh, in_doctor=True)}
    shown = {_comparable(each) for each in (*status.problems, *status.advice)}
    if failed or told != shown:
        yield f"only the doctor has {told - shown} and {failed}, only status has {shown - told}"

    alerts = of_problems(status.problems, examined)
    wanted = {(each.cause or each.code, each.severity) for each in status.problems if each.severity != "info"}
    failed_io = [each for each in status.problems if each.code == "io-failed"]
    if unmuted := {each.severity for each in failed_io if not each.mute}:  # one alert has the worst open incidents
        wanted -= {("io-failed", severity) for severity in {"error", "warning"} - {min(unmuted)}}
    elif ("io-failed", "error") in wanted:
        wanted.discard(("io-failed", "warning"))
    alerted = {(each.cause or each.kind, each.severity) for each in alerts}
    of_used = {(each.kind, each.severity) for each in alerts if not (each.luns and unused.issuperset(each.luns))}
    milder = {(each.code, "warning") for each in status.problems if each.severity == "error"} - of_used
    if not wanted <= alerted <= wanted | milder:
        yield f"alerts have {alerted} for {wanted}"

    if unlisted := {cause.id for cause in status.causes} - {each.cause for each in (*status.problems, *status.advice)}:
        yield f"only `causes` has {unlisted}"

    scrape = Scrape(NodeReading(Daemon.RUNNING).answer(), Cluster(status, fabric, alerts), store_up=True)
    samples = [sample for family in scrape.collect() for sample in family.samples if sample.value]
    counted = {(s.labels["code"], s.labels["severity"]): s.value for s in samples if s.name == "pathfleet_problems"}
    states = {s.labels["state"]: s.value for s in samples if s.name == "pathfleet_luns"}
    if counted != listed or states != Counter(lun.cluster_state.value for lun in status.luns):
        yield f"metrics have {counted} and {states} for {listed}"


def _comparable(problem):
    severity = None if BY_CODE[problem.code].ceiling != "error" else problem.severity
    return problem.id, problem.short_id, severity, problem.advice, problem.nodes, problem.luns


def audit_disagreements(status, audit):
    """Yield where an audit of all nodes differs from `status`. Its earlier captures are those of the sound SAN."""
    live, captured = (
        {(node, lun.wwid): cell for lun in each.luns for node, cell in lun.nodes.items()} for each in (status, audit)
    )
    fewer = cells_of(status, "luns-below-peers", "single-point-of-failure")
    pathless = {place for place, cell in live.items() if not cell.paths_active}
    for place in live.keys() | captured.keys():
        own, other = (cells[place].state.value if place in cells else "absent" for cells in (live, captured))
        # an audit has the paths of the peers as its baseline
        if own != other and not (place in fewer and (own, other) == ("optimal", "degraded")):
            yield f"{place} is {own} in status, and {other} in the audit"
    whole = {place for place in fewer if place in captured and captured[place].state == "optimal"}
    if unnamed := whole - cells_of(audit, "luns-below-peers", "single-point-of-failure"):
        yield f"only status has fewer paths for {unnamed}"
    for code in (rule.code for rule in RULES if {*rule.needs} - {"cluster"}):
        hidden = pathless if code == "path-of-another-lun" else set()  # without a path, no disk answers
        own, other = (cells_of(each, code) - hidden for each in (status, audit))
        if own != other:
            yield f"{code}: status has {own}, the audit {other}"
    # one capture shows that a part comes and goes only by marginal paths
    is_marginal = any("marginal" in cell.flags for cell in live.values())
    worst = {each.severity for each in status.problems if each.code != "part-unsteady" or is_marginal}
    worst |= {each.severity for each in status.advice if each.code not in _HARMLESS} | {
        "warning" for each in status.problems if each.code == "single-domain"
    }
    if any(cell.state in ("failed", "missing") for cell in live.values()):
        worst.add("error")  # an audit cannot know that a LUN is unused
    wanted = "error" if "error" in worst else "warning" if "warning" in worst else "healthy"
    if audit.result != wanted:
        yield f"the audit is {audit.result} for {[each.id for each in (*audit.problems, *audit.advice)]}, not {wanted}"


def cells_of(status, *codes):
    found = (each for problem in (*status.problems, *status.advice) if problem.code in codes for each in problem.cells)
    return {(node, wwid) for each in found for node in each.nodes for wwid in each.luns}
