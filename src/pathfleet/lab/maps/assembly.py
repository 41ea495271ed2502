"""How a simulated multipathd creates maps: which LUNs get one, its name, and its path groups."""

from __future__ import annotations

from collections.abc import Iterable
from itertools import count
from pathlib import Path as File

from pathfleet.lab.host.devices import Map, Path, group_priority, letters
from pathfleet.lab.host.kernel import Kernel
from pathfleet.lab.maps.configuration import Configuration
from pathfleet.lab.maps.queueing import Queueing


class Bindings:
    """The user-friendly names of LUNs, in a `bindings` file or in memory."""

    def __init__(self, file: File | None = None) -> None:
        self._file = file
        self._names: dict[str, str] = {}

    def read(self, *, by_name: bool = False) -> None:
        """Read the names from the file."""
        if self._file is not None and self._file.exists():
            lines = (line.partition("#")[0].split() for line in self._file.read_text("utf-8").splitlines())
            bindings = [line for line in lines if len(line) > 1]
            if by_name:
                bindings.sort(key=lambda line: (len(line[0]), line[0]))
            self._names = {line[1]: line[0] for line in reversed(bindings)}

    def name(self, wwid: str, prefix: str) -> str:
        """Return the name of a LUN, and choose one if it has none."""
        if wwid not in self._names:
            taken = {*self._names.values()}
            self._names[wwid] = next(name for number in count() if (name := f"{prefix}{letters(number)}") not in taken)
            if self._file is not None:
                with self._file.open("a", encoding="utf-8") as file:
                    file.write(f"{self._names[wwid]} {wwid}\n")
        return self._names[wwid]


class Assembly:
    """The maps of one daemon under one configuration."""

    def __init__(self, kernel: Kernel, configuration: Configuration, queueing: Queueing, bindings: Bindings) -> None:
        self._kernel = kernel
        self._configuration = configuration
        self._queueing = queueing
        self._bindings = bindings

    def assemble(self) -> None:
        """Create, change and remove maps until they match the configuration."""
        kernel = self._kernel
        for wwid, paths in list(kernel.by_wwid.items()):
            if paths:
                self.assemble_one(wwid, paths)
        for wwid in [wwid for wwid in kernel.maps if not kernel.by_wwid.get(wwid)]:
            self.regroup(kernel.maps[wwid])
        # unmanaged maps come last because multipathd finds them in the kernel after it sorted the paths
        unwatched = [wwid for wwid, map_ in kernel.maps.items() if not map_.watched]
        for wwid in unwatched:
            kernel.maps[wwid] = kernel.maps.pop(wwid)

    def assemble_one(self, wwid: str, paths: list[Path]) -> None:
        """Create or change the map of one LUN if the configuration allows it."""
        map_ = self._kernel.maps.get(wwid)
        names = [path.name for path in paths]
        if self._configuration.is_blacklisted(wwid, names):
            if map_ is not None:
                self._release(map_)
        elif map_ is not None:
            self._update(map_, paths)
        elif paths and self._configuration.may_have_map(wwid, names):
            groups = self.groups(wwid, paths)
            self._queueing.restore(self._kernel.create(wwid, self.name(wwid), groups))

    def _update(self, map_: Map, paths: list[Path]) -> None:
        map_.watched = True
        name = self.name(map_.wwid)
        if name != map_.name:
            self._kernel.rename(map_, name)
        groups = self.groups(map_.wwid, paths)
        if {frozenset(group) for group in groups} != {frozenset(group) for group in map_.groups}:
            self._queueing.reloading(map_)
            self._kernel.load(map_, groups)
        self._queueing.restore(map_)

    def _release(self, map_: Map) -> None:
        """Remove a map, or stop managing it while it is open."""
        if map_.open:
            map_.watched = False
            map_.changed()
        else:
            self._kernel.remove(map_)

    def regroup(self, map_: Map) -> None:
        """Reload a map from the existing devices. Without any, remove it unless it is open."""
        paths = self._kernel.by_wwid.get(map_.wwid, [])
        if paths or map_.open:
            self._queueing.reloading(map_)
            self._kernel.load(map_, self.groups(map_.wwid, paths))
        else:
            self._kernel.remove(map_)

    def groups(self, wwid: str, paths: Iterable[Path]) -> list[list[Path]]:
        """Return the path groups, the best one first."""
        policy = self._configuration.of(wwid, "path_grouping_policy")
        by_key: dict[object, list[Path]] = {}
        paths = [*paths]
        for path in [path for path in paths if not self._configuration.hides(path.name)] or paths:
            alike = 0 if policy == "multibus" else path if policy == "failover" else path.pri
            by_key.setdefault((alike, path.marginal and self._apart()), []).append(path)
        return sorted(by_key.values(), key=self._rank)

    def _rank(self, group: list[Path]) -> tuple[bool, int]:
        return group[0].marginal and self._apart(), -group_priority(group)

    def is_sorted(self, map_: Map) -> bool:
        """Whether a map's path groups are in the order of their priorities."""
        ranks = [self._rank(group) for group in map_.groups]
        return ranks == sorted(ranks)

    def _apart(self) -> bool:
        return self._configuration.defaults.get("marginal_pathgroups") not in ("off", "no", None)

    def best_group(self, map_: Map) -> int:
        """Return the index of the path group that should carry the I/O."""
        return max(range(len(map_.groups)), key=lambda place: (group_priority(map_.groups[place]), -place))

    def name(self, wwid: str) -> str:
        """Return the name of a LUN's map."""
        alias = self._configuration.of(wwid, "alias")
        if alias:
            return alias
        if self._configuration.of(wwid, "user_friendly_names") not in ("yes", "1"):
            return wwid
        return self._bindings.name(wwid, self._configuration.defaults["alias_prefix"])
