"""The catalog of rules for status, doctor, audit and alerts. Each is one function in one of these modules."""

from __future__ import annotations

from types import ModuleType

from pathfleet.core.doctor.findings import Rule
from pathfleet.core.doctor.rules import (
    boot,
    captures,
    compared,
    disks,
    failed_io,
    failover,
    few_paths,
    files,
    guests,
    identity,
    leftovers,
    logins,
    lun_contents,
    luns,
    lvm,
    map_names,
    network,
    nodes,
    nvme,
    paths,
    settings,
    shared_wwids,
    sizes,
    thin_pools,
    upkeep,
)
from pathfleet.core.doctor.rules.current import broken_luns, cluster, last_report, san, unknown_nodes


def _rules(*modules: ModuleType) -> tuple[Rule, ...]:
    return tuple(each for module in modules for each in vars(module).values() if isinstance(each, Rule))


#: The doctor lists current failures first, the worst before the others, and otherwise in this order.
_CURRENT_FAILURES: tuple[Rule, ...] = (
    cluster.store_unavailable,
    cluster.no_quorum,
    cluster.store_file_damaged,
    cluster.maintenance_overdue,
    cluster.maintenance_outage,
    cluster.maintenance,
    san.io_stalled,
    san.part_down,
    san.lun_not_served,
    san.not_logged_in,
    san.part_unsteady,
    san.part_slow,
    broken_luns.luns_failed,
    broken_luns.luns_missing,
    broken_luns.luns_without_map,
    broken_luns.luns_read_only_in_use,
    last_report.last_report_failed,
    unknown_nodes.daemon_not_running,
    unknown_nodes.daemon_cannot_tell,
    broken_luns.luns_suspended,
    broken_luns.luns_standby_only,
    broken_luns.storage_not_mapped,
    broken_luns.luns_degraded,
    broken_luns.luns_below_expected,
    broken_luns.luns_marginal,
    broken_luns.luns_non_optimal,
    broken_luns.luns_mixed_priorities,
    broken_luns.luns_read_only,
    unknown_nodes.node_not_reporting,
    unknown_nodes.report_stale,
    unknown_nodes.node_unknown,
    unknown_nodes.own_clock_wrong,
    broken_luns.luns_unknown,
    cluster.check_failed,
)
RULES = _CURRENT_FAILURES + _rules(
    failed_io,
    identity,
    lun_contents,
    thin_pools,
    guests,
    lvm,
    logins,
    compared,
    boot,
    disks,
    few_paths,
    sizes,
    shared_wwids,
    luns,
    map_names,
    leftovers,
    paths,
    settings,
    nvme,
    network,
    failover,
    nodes,
    files,
    captures,
    upkeep,
)
#: The codes of current failures, in the order in which the doctor lists them before all other findings.
NOW = tuple(rule.code for rule in _CURRENT_FAILURES)
BY_CODE = {rule.code: rule for rule in RULES}
#: The codes for a failure of the store itself.
OF_STORE = tuple(rule.code for rule in RULES if rule.cause == "store")


def rule_of(code: str) -> Rule:
    """Return the rule of a problem. A code that only an agent of a later release knows gets the usual properties."""
    return BY_CODE.get(code) or Rule(code, "warning", "", "", lambda _: iter(()))
