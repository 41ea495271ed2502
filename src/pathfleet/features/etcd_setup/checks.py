"""What `pathfleet store check` says about the members of etcd, and about the room in its database."""

from __future__ import annotations

from collections.abc import Sequence

from pathfleet.cluster.store.check import EtcdChecks, Step
from pathfleet.core.wire.etcd.upkeep import (
    CORRUPT,
    DEFAULT_QUOTA,
    MAKE_ROOM,
    NOSPACE,
    REPAIR,
    STATES,
    Server,
    alarms,
    behind,
    nearly_full,
    outdated,
    spare,
    to_defragment,
)
from pathfleet.errors import StoreError
from pathfleet.features.etcd_setup.member_files import Record
from pathfleet.features.etcd_setup.upkeep import check_disk, own_record
from pathfleet.store.etcd.admin import Admin
from pathfleet.store.etcd.engine import EtcdStore

_WORKING = ("up", "connected")


async def _servers(store: EtcdStore) -> list[Step]:
    """Return a step for each voting member of etcd that may not work, for old settings, and for alarms or room."""
    try:
        async with Admin(store.address) as admin:
            servers = await admin.servers()
    except StoreError as error:
        return [Step("etcd", "warning", f"the state of its members is unknown: {error}")]
    voters = [each for each in servers if each.votes]
    found = [_server(each, voters) for each in voters if each.state != "up"]
    record = own_record(store.address)
    if record and (differs := outdated(store.address.endpoints, servers)):
        found.append(Step("etcd", "warning", f"the setting `store` {differs}; run `pathfleet cluster settings`"))
    if CORRUPT in (raised := alarms(servers)):
        return [*found, Step("etcd", "failed", f"alarm {CORRUPT}: {REPAIR}")]
    remedy = _awaited(record, servers, admin.quota or DEFAULT_QUOTA) if record else MAKE_ROOM
    if raised:
        found.append(Step("etcd", "failed", f"alarm {NOSPACE}: the database is full; {remedy}"))
    elif percent := nearly_full(servers, admin.quota):
        found.append(Step("etcd", "warning", f"its file has at least {percent}% of the quota; {remedy}"))
    return found


def _awaited(record: Record, servers: Sequence[Server], quota: int) -> str:
    """Return in words what the agents need to make room."""
    try:
        for server in servers:
            if server.ident == record.ident:
                check_disk(record, server, quota)
    except StoreError as error:
        return str(error)
    if late := behind(servers):
        return f"the agents wait until member {late[0].label} has caught up; see `journalctl -u etcd` there"
    if due := to_defragment(servers, quota):
        return (
            f"the agent of member {due.label} must shrink its file next; if this lasts, start pathfleet-agent there,"
            " and see `journalctl -u pathfleet-agent`"
        )
    return "the agents of the members make room while they can spare a member; see `journalctl -u pathfleet-agent`"


def _server(server: Server, voters: Sequence[Server]) -> Step:
    says, working = f"member {server.label} {STATES[server.state]}", sum(of.state in _WORKING for of in voters)
    if server.state in ("down", "cut-off"):
        says += f"; {spare(working, len(voters))}" if working > len(voters) // 2 else ""
        says += "; check `journalctl -u etcd` and port 2380 there, and run `systemctl restart etcd`"
    return Step("etcd", "ok" if server.state == "connected" else "warning", says)


def _has_nodes_as_members(store: EtcdStore) -> bool:
    return own_record(store.address) is not None


ETCD_CHECKS = EtcdChecks(_servers, _has_nodes_as_members)
