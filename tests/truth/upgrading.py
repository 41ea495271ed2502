"""A cluster of Proxmox VE whose nodes get version 9.3 during a test."""

from pathfleet.store.sqlite import engine as sqlite
from tests.proxmox import demo as proxmox
from tests.truth.admin import rehearse


class _Proxmox(proxmox.Cluster):
    cycle_seconds = 0.5

    async def _fill_store(self):
        await super(proxmox.Cluster, self)._fill_store()


def rehearse_before_9_3(san, work, monkeypatch):
    """Run `work` as `rehearse` does. `proxmox.reporter(node).touch()` upgrades a node."""

    def prepared(topology, directory):
        monkeypatch.setattr(proxmox, "DIRECTORY", directory)
        return _Proxmox.prepared(topology, directory)

    monkeypatch.setattr(proxmox, "UPGRADED", ())
    monkeypatch.setattr(sqlite, "SQLiteStore", proxmox.Shared)
    rehearse(san, work, prepared)
