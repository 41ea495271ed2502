"""Which LUNs are expected on which nodes, by storage.cfg, multipath.cfg, and the LUNs that nodes report.

`column.Column.had` has the LUNs that are expected because the node had them.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import TYPE_CHECKING

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.config.configuration import Configuration
from pathfleet.core.report.proxmox import Lun
from pathfleet.core.storage import storagecfg
from pathfleet.core.storage.storagecfg import Storage, Storages, nodes_of

if TYPE_CHECKING:
    from pathfleet.core.storage.lun_file import Learned


class Expected(Struct, frozen=True):
    """Where a LUN is expected: on the `nodes` of its `storages` (None: all), and on those `named` in multipath.cfg.

    `paths` is the number of paths that multipath.cfg expects on each node. `native`: an NVMe namespace whose paths the
    kernel handles itself. `everywhere`: its entry in multipath.cfg expects it on all nodes. `is_learned`: only the
    reports of agents show that it belongs to its `storages`.
    """

    nodes: frozenset[str] | None = frozenset()
    storages: tuple[str, ...] = ()
    named: frozenset[str] = frozenset()
    paths: int | None = None
    native: bool = False
    everywhere: bool = False
    is_learned: bool = False

    def on(self, node: str) -> bool:
        """Return whether the LUN is expected on a node."""
        return self.everywhere or self.nodes is None or node in self.nodes or node in self.named

    def is_declared_on(self, node: str) -> bool:
        """Return whether a file or Proxmox VE names the LUN for a node, so that its absence is always an error."""
        return (self.everywhere or node in self.named) if self.is_learned else self.on(node)

    @property
    def anywhere(self) -> bool:
        """Whether the LUN is expected on any node."""
        return self.everywhere or self.nodes is None or bool(self.nodes or self.named)

    @property
    def listed(self) -> frozenset[str]:
        """All nodes that the files name for it."""
        return (self.nodes or frozenset()) | self.named


#: By WWID. All other LUNs are not expected anywhere.
Expectations = Mapping[str, Expected]


def expectations(
    storages: Storages,
    configuration: Configuration | None = None,
    reported: Iterable[Lun] = (),
    *,
    proxmox_configures: bool = False,
    learned: Learned | None = None,
) -> dict[str, Expected]:
    """Return where the cluster expects LUNs. `reported` are the LUNs in the current reports of Proxmox VE.

    An enabled `lvm` storage expects the LUN that its base names, on the nodes of both storages. A shared one expects
    the LUN on which a node found its volume group. A storage that provides a reported LUN expects it on its nodes. A
    `multipath` storage alone expects none. `proxmox_configures`: Proxmox VE configures multipath, and there an entry
    without `nodes` means all nodes. `learned` has the LUNs that agents have found below shared storages.
    """
    found: dict[str, list[Expected]] = {}
    for wwid, one in (*_by_base(storages.storages), *_by_report(storages.storages, reported)):
        found.setdefault(wwid, []).append(one)
    expected = _by_agents(storages.storages, learned or {})
    expected |= {wwid: _any(ones) for wwid, ones in found.items()}
    for wwid, properties in configuration.wwids.items() if configuration else ():
        named, paths = properties.get("nodes"), properties.get("paths-expected")
        if named or paths or proxmox_configures:
            storage = expected.get(wwid, Expected())
            nodes = frozenset(named.split(",")) if named else frozenset[str]()
            expected[wwid] = Expected(
                storage.nodes,
                storage.storages,
                nodes,
                int(paths) if paths else None,
                storage.native,
                proxmox_configures and not named,
                storage.is_learned,
            )
    return expected


def paths_expected(expected: Expectations) -> dict[str, int]:
    """Return the configured number of paths by WWID."""
    return {wwid: each.paths for wwid, each in expected.items() if each.paths}


def by_address(storages: Storages) -> dict[str, Expected]:
    """Return the LUNs that a base names by their SCSI address. Their storages need them, but may have no map."""
    return dict(_by_base(storages.storages, is_by_address=True))


def _by_base(storages: Mapping[str, Storage], *, is_by_address: bool = False) -> Iterator[tuple[str, Expected]]:
    for consumer in storages.values():
        base = storagecfg.base_lun(storages, consumer.base) if consumer.kind == "lvm" else None
        if base is None or base.storage.disabled or consumer.disabled or base.by_address != is_by_address:
            continue
        native = base.storage.kind == "nvmeof"
        yield base.wwid, Expected(nodes_of(consumer, storages), (consumer.id,), native=native)


def _by_report(storages: Mapping[str, Storage], reported: Iterable[Lun]) -> Iterator[tuple[str, Expected]]:
    groups = {each.vgname: each for each in storages.values() if each.kind == "lvm" and each.shared}
    for wwid, native, vgname, providers in {(lun.wwid, lun.native, lun.vgname, lun.storages) for lun in reported}:
        users = [groups[vgname]] if vgname in groups else []
        for storage in (*users, *(storages[name] for name in providers if name in storages)):
            if not storage.disabled:
                yield wwid, Expected(storage.nodes, (storage.id,), native=native)


def _by_agents(storages: Mapping[str, Storage], learned: Learned) -> dict[str, Expected]:
    by_wwid: dict[str, list[Expected]] = {}
    for name, entry in learned.items():
        nodes = nodes_of(storages[name], storages) if name in storages else frozenset()
        if nodes is None or nodes:
            for wwid in entry.luns:
                by_wwid.setdefault(wwid, []).append(Expected(nodes, (name,)))
    return {wwid: replace(_any(ones), is_learned=True) for wwid, ones in by_wwid.items()}


def _any(ones: Collection[Expected]) -> Expected:
    """Return where any of the storages expects a LUN."""
    nodes = frozenset(node for one in ones for node in one.nodes or ())
    storages = sorted({storage for one in ones for storage in one.storages})
    return Expected(
        None if any(one.nodes is None for one in ones) else nodes,
        tuple(storages),
        native=any(one.native for one in ones),
    )
