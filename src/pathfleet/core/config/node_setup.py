"""The multipath files, maps and disks of a node, as it reports them. Nothing here judges them."""

from __future__ import annotations

import re
from functools import lru_cache

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.config.properties import BY_NAME
from pathfleet.core.maps.maps import Map, Model, model_of

DIGEST_LINE = "# digest: "
_DIGEST = re.compile(f"^{DIGEST_LINE}([0-9a-f]{{40}})$", re.MULTILINE)
RECHECK = BY_NAME["recheck-wwid"]
#: Without it, multipathd reinstates a path that has returned with another LUN. multipathd ignores it for a path whose
#: WWID is not from INQUIRY (`select_recheck_wwid` in libmultipath/propsel.c).
SAFE_DEFAULT = f'\t# the default of pathfleet\n\t{RECHECK.keyword} "yes"'


class DropIns(Struct, frozen=True):
    """The texts of the files, None for no file. Only `names` differs between nodes with the same release.

    `left_out` has a sentence for each setting that the node's multipath-tools do not support.
    """

    baseline: str | None = None
    overrides: str | None = None
    left_out: tuple[str, ...] = ()
    names: str | None = None

    @property
    def without_default(self) -> DropIns:
        """The files without pathfleet's own default. A node that lacks it still has the cluster configuration."""
        return replace(self, baseline=self.baseline and self.baseline.replace(f"{SAFE_DEFAULT}\n", ""))

    @property
    def digest(self) -> str | None:
        """The digest of the cluster configuration in the files, None without these files."""
        text = self.baseline or self.overrides
        if text is None:
            return None
        found = _DIGEST.search(text)
        return found[1] if found else "unknown"


class Seen(Struct, frozen=True, rename="kebab"):
    """Everything on a node that determines names.

    `maps` and `bindings` have the names by WWID, from the kernel and from /etc/multipath/bindings. `others` are names
    of other device-mapper devices. `earlier` and `later` are the local files that multipathd reads before and after
    `ours`. `paths` has the names of these files.
    """

    maps: dict[str, str]
    bindings: dict[str, str] = {}
    others: tuple[str, ...] = ()
    earlier: tuple[str, ...] = ()
    later: tuple[str, ...] = ()
    ours: DropIns = DropIns()
    paths: tuple[str, ...] = ()

    @property
    def files(self) -> list[tuple[str, str]]:
        """The name and the text of each local file, in the order in which multipathd reads them."""
        texts = *self.earlier, *self.later
        paths = self.paths if len(self.paths) == len(texts) else ("a local file",) * len(texts)
        return [*zip(paths, texts, strict=True)]


class Paths(Struct, frozen=True):
    """Path devices by WWID that have the same protocol and the same names of udev properties. None is unknown."""

    devices: dict[str, tuple[str, ...]]
    protocol: str | None = None
    properties: tuple[str, ...] | None = None


class Candidate(Struct, frozen=True, gc=False):
    """A disk as multipath sees it. None is unknown, and an empty `wwid` means that it has none.

    `properties`: the sorted names that udev has. `is_held`: a user keeps the device mapper from opening it.
    `is_path`: it is in its map already.
    """

    device: str | None = None
    wwid: str | None = None
    vendor: str | None = None
    product: str | None = None
    protocol: str | None = None
    properties: tuple[str, ...] | None = None
    size: int | None = None
    is_offline: bool = False
    is_held: bool = False
    is_path: bool = False


class Setup(Struct, frozen=True, rename="kebab"):
    """The state of a node that a change can affect.

    `listed` are the LUNs on its allowlist, `owned` those that pathfleet added. The node has disks of `luns`. `arrays`
    has vendor and product of each map by WWID, and `revisions` those that are known. `effective` is the reply to `show
    config local` without reservation keys, None if multipathd does not respond. `version` is that of multipath-tools.
    `paths` are those of the maps. `stranded` names the maps that queue I/O and have no disk left.
    `bare` has the disks of each LUN without a map. `timers` has those of each map's paths, null for one that is off.
    `queued` has the WWIDs of all maps that queue I/O now, or will when their stalled paths fail.
    `stalled` names the maps whose reload would hang. `command-timeouts`: the seconds that each map's SCSI disks have.
    """

    names: Seen
    listed: tuple[str, ...] = ()
    owned: tuple[str, ...] = ()
    luns: tuple[str, ...] = ()
    arrays: dict[str, tuple[str, str]] = {}
    effective: str | None = None
    version: str | None = None
    revisions: dict[str, str] = {}
    paths: tuple[Paths, ...] = ()
    stranded: tuple[str, ...] = ()
    bare: dict[str, list[Candidate]] = {}
    timers: dict[str, list[dict[str, float | None]]] = {}
    queued: tuple[str, ...] = ()
    stalled: tuple[str, ...] = ()
    command_timeouts: dict[str, list[str]] = {}

    def model(self, wwid: str) -> Model:
        """Return the model of a LUN that has a map."""
        return _model(*self.arrays.get(wwid, ("", "")), self.revisions.get(wwid, ""))

    @property
    def models(self) -> dict[str, Model]:
        """The model of each map by WWID."""
        return {wwid: self.model(wwid) for wwid in self.names.maps}


@lru_cache(maxsize=64)
def _model(vendor: str, product: str, revision: str) -> Model:
    return model_of(Map(vend=vendor, prod=product, rev=revision))


class Source(Struct, frozen=True):
    """A file of the node with its path there."""

    name: str
    text: str


class NodeFiles(Struct, frozen=True):
    """The multipath files of a node, in the order in which multipathd reads them."""

    sources: tuple[Source, ...] = ()
    wwids: Source | None = None
    bindings: Source | None = None
    warnings: tuple[str, ...] = ()
    retired: frozenset[str] = frozenset()


class MappedLun(Struct, frozen=True):
    """A LUN with the name of its map on a node."""

    wwid: str
    name: str
    model: Model = Model()


class Effective(Struct, frozen=True, rename="kebab"):
    """The effective values of a node: the output of `show config local`, and the version if it is known.

    Reservation keys can be hidden, and then they are not compared. `luns` are its maps, null if it does not report
    them.
    """

    text: str
    version: str | None = None
    luns: tuple[MappedLun, ...] | None = None
