"""The paths that a node lacks because it has not logged in since its boot, and the words for that.

Such a path is *untried*. For example, a boot skips an iSCSI portal that has `node.startup = manual`.
A *path pattern* has the states of a LUN's paths, as one letter for each connection of the node.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Container, Iterable, Mapping, Sequence
from functools import cache, partial
from typing import Final

from msgspec.structs import replace

from pathfleet.core.fabric.model.graph import set_of
from pathfleet.core.fabric.model.parts import ConnectionSet
from pathfleet.core.facts.boot.left_out import NotLoggedIn
from pathfleet.core.facts.boot.outlook import ALSO_IN_ISCSID_CONF, Fault
from pathfleet.core.facts.logins import record_commands
from pathfleet.core.report.examination import mark, split
from pathfleet.core.report.fabric import NO_PATH, RETURNING, FabricReport, path_patterns_of, portal_of

#: The letter of a path that the kernel no longer lists.
GONE_PATH: Final = "g"
#: The letters of a path that the kernel may not list.
_UNLISTED: Final = (GONE_PATH, RETURNING)
#: Stands for the portal of a session that the array redirected, or that was opened by a host name.
_OTHER_PORTAL: Final = ""
#: They do what a boot does. iscsiadm exits with 15 if one of the sessions exists.
ISCSI_LOGIN: Final = "`iscsiadm -m node --loginall=automatic || [ $? = 15 ]`"
_NVME_LOGIN: Final = "`nvme connect-all`"
_IF_NOT: Final = "If that fails, check the network."
_MOST_REASONS: Final = 2
_REASON_LENGTH: Final = 400

#: Each session is a portal with its rank among the sessions between the same two ports.
_Sessions = tuple[tuple[str, int], ...]


def untried_paths(report: FabricReport, wwids: Sequence[str], left_out: NotLoggedIn) -> Mapping[str, ConnectionSet]:
    """Return by WWID the paths that a node lacks because its boot skipped the logins in `left_out`."""
    connection_portals = [portal_of(report.targets[target].name) for _, target, _ in report.nexuses]
    sessions_by_checksum = _skipped_sessions_by_checksum(left_out)
    # most LUNs have the same path pattern and lack the same sessions
    untried_paths_of_lun = cache(partial(_untried_paths_of_lun, connection_portals))
    paths_by_wwid = {}
    for path_pattern, luns in path_patterns_of(report, wwids):
        for wwid in luns:
            checksum = mark(wwid)
            skipped_sessions = sessions_by_checksum.get(checksum, ())
            paths = untried_paths_of_lun(path_pattern, skipped_sessions)
            if paths:
                paths_by_wwid[wwid] = paths
    return paths_by_wwid


def _skipped_sessions_by_checksum(left_out: NotLoggedIn) -> dict[str, _Sessions]:
    """Return the sessions that each LUN lacks. A node publishes a short checksum in place of each WWID."""
    sessions = {}
    for lun_group in left_out.lacking:
        for checksum in split(lun_group.luns):
            sessions[checksum] = lun_group.portals
    return sessions


def _untried_paths_of_lun(
    connection_portals: Sequence[str], path_pattern: str, skipped_sessions: _Sessions
) -> ConnectionSet:
    """Return the paths of one LUN that are gone because the boot skipped these sessions.

    The skipped logins must account for all gone paths at a portal. For example, if two paths are gone and one login
    was skipped, either path may have really failed, so both are left out.
    """
    portals_with_path = {
        portal for portal, state in zip(connection_portals, path_pattern, strict=True) if state != NO_PATH
    }
    skipped_logins = _logins_by_portal(skipped_sessions, portals_with_path)
    untried = 0
    for portal, gone_paths in _gone_paths_by_portal(connection_portals, path_pattern, skipped_logins).items():
        if len(gone_paths) <= skipped_logins[portal]:
            untried |= set_of(gone_paths)
    return untried


def _gone_paths_by_portal(
    connection_portals: Sequence[str], path_pattern: str, login_portals: Container[str]
) -> dict[str, list[int]]:
    """Return by portal the connection numbers of a LUN's gone paths.

    An array can redirect a login to another portal. So all paths outside `login_portals` go under `_OTHER_PORTAL`.
    """
    gone_paths = defaultdict[str, list[int]](list)
    for number, portal in enumerate(connection_portals):
        if path_pattern[number] in _UNLISTED:
            login_portal = portal if portal in login_portals else _OTHER_PORTAL
            gone_paths[login_portal].append(number)
    return gone_paths


def _logins_by_portal(sessions: _Sessions, portals_with_path: set[str]) -> Counter[str]:
    """Return for each portal how many paths of a LUN these sessions would bring."""
    logins = Counter[str]()
    for portal, rank in sessions:
        if portal not in portals_with_path:  # the array redirects it, or the portal is a host name
            logins[_OTHER_PORTAL] += 1
        elif rank == 0:  # further sessions between the same ports share the connection of the first
            logins[portal] += 1
    return logins


def with_luns(faults: Iterable[Fault], luns: Sequence[str]) -> list[Fault]:
    """Return the faults, with one about /etc/multipath/wwids repeated for each LUN. Nodes publish one for all."""
    expanded: list[Fault] = []
    for fault in faults:
        if fault.kind == "wwids":
            expanded.extend(replace(fault, name=wwid) for wwid in luns)
        else:
            expanded.append(fault)
    return expanded


def reasons(faults: Sequence[Fault], more: int = 0) -> str:
    """Return the texts of the first faults, and the number of the others. `more` faults were not published."""
    texts = list(dict.fromkeys(fault.text[:_REASON_LENGTH] for fault in faults))
    shown = "; ".join(texts[:_MOST_REASONS])
    omitted = more + len(texts[_MOST_REASONS:])
    return f"{shown}; and {omitted:,} more" if omitted else shown


def changes(faults: Sequence[Fault], *, is_managed: bool = False) -> str:
    """Return how to repair these faults for good, as a clause that begins with a verb. Not each has a command."""
    commands = dict.fromkeys(fault.command_if_managed if is_managed else fault.command for fault in faults)
    quoted = " and ".join(f"`{command}`" for command in commands if command)
    lasting = f"; {ALSO_IN_ISCSID_CONF}" if any(fault.can_be_reset for fault in faults) else ""
    if all(commands):
        return f"run {quoted}{lasting}"
    if any(commands):
        return f"run {quoted}, and change the other settings{lasting}"
    return f"change that setting{lasting}"


def remedy(node: str, left_out: NotLoggedIn) -> str:
    """Return the steps to log in now and at each boot."""
    commands = []
    if left_out.iscsi:
        commands.append(record_commands(left_out.records, "--login") or ISCSI_LOGIN)
    if left_out.nvme:
        commands.append(_NVME_LOGIN)
    login = " and ".join(commands)
    if left_out.changed:  # the settings are repaired already
        return f"The next boot will log in. On {node}, log in now with {login}. {_IF_NOT}"
    steps = [
        f"On {node}, {changes(left_out.faults)}.",
        f"That counts at the next boot, so also log in now with {login}.",
        _IF_NOT,
    ]
    if left_out.more:
        steps.append(f"Afterward, this problem names the {left_out.more:,} other settings.")
    return " ".join(steps)
