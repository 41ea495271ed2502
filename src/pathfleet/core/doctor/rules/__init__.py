"""The catalog of rules for status, doctor, audit and alerts. Each is one function in one of these modules."""

from __future__ import annotations

from types import ModuleType

from pathfleet.core.doctor.findings import Rule
from pathfleet.core.doctor.rules import (
    boot,
    captures,
    compared,
    delivery,
    disks,
    etcd,
    failed_io,
    failover,
    files,
    identity,
    leftovers,
    logins,
    luns,
    lvm,
    network,
    nodes,
    now,
    nvme,
    paths,
    settings,
    work,
)


def _rules(*modules: ModuleType) -> tuple[Rule, ...]:
    return tuple(each for module in modules for each in vars(module).values() if isinstance(each, Rule))


RULES = _rules(
    now,
    failed_io,
    identity,
    lvm,
    logins,
    compared,
    boot,
    disks,
    luns,
    leftovers,
    paths,
    settings,
    nvme,
    network,
    failover,
    nodes,
    files,
    captures,
    delivery,
    etcd,
    work,
)
#: The codes of current failures, in the order in which the doctor lists them before all other findings.
NOW = tuple(rule.code for rule in _rules(now))
BY_CODE = {rule.code: rule for rule in RULES}
#: The codes for a failure of the store itself.
OF_STORE = tuple(rule.code for rule in RULES if rule.cause == "store")


def rule_of(code: str) -> Rule:
    """Return the rule of a problem. A code that only an agent of a later release knows gets the usual properties."""
    return BY_CODE.get(code) or Rule(code, "warning", "", "", lambda _: iter(()))
