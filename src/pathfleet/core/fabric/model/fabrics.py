"""Find which ports share a fabric, and give each fabric a letter."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from itertools import count, product
from string import ascii_uppercase
from typing import Final

from pathfleet.core.fabric.model.grouping import (
    FABRIC_KEY,
    DisjointSets,
    GroupNames,
    match_stored_names,
    table_of_names,
)
from pathfleet.core.fabric.model.parts import DIRECT, nexus_ports
from pathfleet.core.report.fabric import FabricReport, Initiator, Target, portal_of

#: After all domains of Fibre Channel switches.
_NO_DOMAIN: Final = 256


def fabrics(reports: Mapping[str, FabricReport]) -> dict[str, str]:
    """Return the letter of each port's fabric, from the reports by node alone. Ports of nodes are named `NODE/PORT`.

    Two ports share a fabric if they are connected, or report the same fabric name. Only ports with connections count.
    Those of offline nodes count too, so that no letter changes when something breaks.
    """
    groups = DisjointSets()
    domains: dict[str, int] = {}
    direct_ports = set()
    for node, report in reports.items():
        for initiator, target in nexus_ports(report):
            domains_of_ends = _switch_domains(node, initiator, target)
            domains.update(domains_of_ends)
            connected = list(domains_of_ends)
            if initiator.direct:
                direct_ports.add(target.name)
            elif initiator.fabric:
                connected.append(FABRIC_KEY + initiator.fabric)
            groups.join(connected)
    return _letters_by_port(groups, domains, direct_ports)


def _letters_by_port(groups: DisjointSets, domains: Mapping[str, int], direct_ports: Iterable[str]) -> dict[str, str]:
    """Return the letter of each port's fabric. Each of the `groups` is a fabric, and `domains` has each port's switch.

    The fabric with the lowest switch domain is A. The lowest port name breaks a tie.
    `direct_ports` have a cable from a node straight to an array. Their groups get `DIRECT` instead of a letter.
    """
    letters = {groups.root(port): DIRECT for port in direct_ports}
    free_letters = _letters()
    for port in sorted(domains, key=lambda port: (domains[port], port)):
        fabric = groups.root(port)
        if fabric not in letters:
            letters[fabric] = next(free_letters)
    return {port: letters[groups.root(port)] for port in domains}


def _switch_domains(node: str, initiator: Initiator, target: Target) -> dict[str, int]:
    """Return the switch domain of both ports of a connection, and of the physical port below a virtual one."""
    switches = {f"{node}/{initiator.name}": initiator.switch, target.name: target.switch}
    if initiator.parent:
        switches[f"{node}/{initiator.parent}"] = initiator.switch
    return {port: _NO_DOMAIN if switch is None else switch for port, switch in switches.items()}


def lasting_letters(reports: Mapping[str, FabricReport], stored: Mapping[str, str]) -> GroupNames:
    """Return the letters of fabrics. A known fabric keeps its stored letter, and a new one gets an unused letter.

    `stored` has letters by key: a target port or a fabric name. The provisional letters come from the reports alone.
    For example, after fabric A is removed, fabric B is provisionally A. Its keys are stored with B, so it stays B.
    """
    provisional_by_port = fabrics(reports)
    keys_by_fabric = _keys_by_fabric(reports.values(), provisional_by_port)
    kept_letters = match_stored_names(keys_by_fabric, stored)
    used_letters = set(stored.values())
    free_letters = (letter for letter in _letters() if letter not in used_letters)
    final_letters = {DIRECT: DIRECT}
    for provisional in sorted(keys_by_fabric, key=lambda letter: (len(letter), letter)):  # Z comes before AA
        final_letters[provisional] = kept_letters.get(provisional) or next(free_letters)
    return GroupNames(
        by_port={port: final_letters[provisional] for port, provisional in provisional_by_port.items()},
        table=table_of_names(keys_by_fabric, final_letters, kept_letters.keys(), stored),
    )


def _keys_by_fabric(reports: Iterable[FabricReport], fabric_of: Mapping[str, str]) -> dict[str, set[str]]:
    """Return the keys under which the letter of each fabric is stored: its target ports and its name."""
    keys = defaultdict[str, set[str]](set)
    for report in reports:
        for initiator, target in nexus_ports(report):
            fabric = fabric_of[target.name]
            keys[fabric].add(portal_of(target.name))
            if initiator.fabric:
                keys[fabric].add(FABRIC_KEY + initiator.fabric)
    keys.pop(DIRECT, None)  # direct cables have no letter
    return keys


def _letters() -> Iterator[str]:
    """Yield A to Z, then AA, AB and so on."""
    for length in count(1):
        for letters in product(ascii_uppercase, repeat=length):
            yield "".join(letters)
