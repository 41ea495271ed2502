"""The tasks of a node that act for the whole cluster."""

from __future__ import annotations

from functools import partial

from pathfleet.cluster.alerts.sender import ClusterSender
from pathfleet.cluster.doctor.accept import end_with_problems
from pathfleet.cluster.fabric.maintenance import end_expired
from pathfleet.cluster.fabric.notes import keep_ids
from pathfleet.cluster.platform.platform import platform_of
from pathfleet.cluster.storage.learned_luns import keep_storage_luns
from pathfleet.cluster.view.forgotten import end_with_returns, follow_kept_users
from pathfleet.cluster.view.holders import Holders
from pathfleet.cluster.view.live import Live
from pathfleet.store import Store
from pathfleet.system.process.supervise import Body


def cluster_tasks(store: Store, live: Live, alerts: ClusterSender, holders: Holders | None) -> dict[str, Body]:
    """Return by name the tasks that follow the whole cluster and act for it."""
    # in a large cluster, only the holders of the view run these
    duties: dict[str, Body] = {
        "acceptances": partial(end_with_problems, store, live),
        "alerts": alerts.run,
        "fabric-ids": partial(keep_ids, store, live),
        "last-users": partial(follow_kept_users, store, live),
        "maintenance": partial(end_expired, store, live),
        "storage-luns": partial(keep_storage_luns, store, live),
    }
    if platform_of(store).keeps_members:
        duties["forgotten"] = partial(end_with_returns, store, live)
    if not holders:
        return {"live": live.run, **duties}
    tasks: dict[str, Body] = {name: partial(holders.duty, body) for name, body in duties.items()}
    tasks |= {"live": holders.follow, "role": holders.run}
    # 3 MiB that other stores do not need; this runs at the start
    from pathfleet.features.etcd_setup.etcd_service import EtcdService  # noqa: PLC0415
    from pathfleet.features.etcd_setup.upkeep import Upkeep  # noqa: PLC0415
    from pathfleet.store.etcd.engine import EtcdStore  # noqa: PLC0415

    if isinstance(store, EtcdStore):
        tasks["etcd"] = Upkeep(store, lambda: holders.on_duty.value, EtcdService()).run
    return tasks
