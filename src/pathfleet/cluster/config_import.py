"""Import the multipath files of a node into the cluster configuration."""

from __future__ import annotations

import re
from collections.abc import Collection
from pathlib import Path

from msgspec import Struct
from msgspec.structs import replace

from pathfleet import saved
from pathfleet.cluster import config, old_releases
from pathfleet.cluster.config_plan import Plan
from pathfleet.core import typed
from pathfleet.core.config import effective, merge, properties, proposal, retired
from pathfleet.core.config.proposal import Left, NodeFiles, Source
from pathfleet.core.config.releases import Release, releases
from pathfleet.core.config.render import OUR_FILES
from pathfleet.core.facts import without_keys
from pathfleet.errors import NotFound
from pathfleet.store import Store

#: The largest file in bytes, enough for 5,000 LUNs with several properties each.
FILE_LIMIT = 1024 * 1024


class Import(Struct, frozen=True):
    """A planned import, and everything that cannot be imported."""

    plan: Plan
    left: tuple[Left, ...]


def node_files(root: Path, *, is_copy: bool = True) -> NodeFiles:
    """Return the multipath files of a node without those of pathfleet, in the order in which multipathd reads them.

    `root` is its root directory, or a copy of /etc/multipath that includes multipath.conf. Raises NotFound if there is
    no file, SettingsError if a file cannot be read. Only a copy is converted if multipathd cannot read it.
    """
    if (root / "etc").is_dir():
        main, directory = root / "etc/multipath.conf", root / "etc/multipath"
    else:
        main, directory = root / "multipath.conf", root
    # multipathd reads them in the byte order of their names, including hidden files
    drop_ins = [
        path
        for path in (directory / "conf.d").glob("*.conf")
        if path.name not in (*OUR_FILES, retired.FILE) and path.is_file()
    ]
    warnings: list[str] = []

    def source(path: Path) -> Source | None:
        name = f"/{path.relative_to(root)}" if directory != root else path.name
        try:
            content = saved.read_bytes(path, FILE_LIMIT)
        except saved.NoSuchFile:
            return None
        if (encoding := saved.encoding_of(content)) != "UTF-8":
            fault, form = f"is {encoding}, from which multipathd reads nothing", "as UTF-8"
            meant, read = saved.decoded(content, name) if is_copy else "", ""
        else:
            read = content.decode("utf-8-sig", "surrogateescape")
            if "\n" in read.strip() or "\r" not in read.strip():
                return Source(name, read)
            fault, form = "ends its lines with carriage returns, so multipathd reads it as one line", "with line feeds"
            meant, read = read.replace("\r", "\n"), read.replace("\r", " ")
        outcome = "its settings take effect through the import" if is_copy else f"save it {form} to import it"
        warnings.append(f"{name} {fault}; {outcome}")
        return Source(name, meant if is_copy else read)

    found = tuple(filter(None, map(source, (main, *sorted(drop_ins, key=bytes)))))
    files = NodeFiles(found, source(directory / "wwids"), source(directory / "bindings"), tuple(warnings))
    if files == NodeFiles():
        raise NotFound(f"there is nothing to import: {main} does not exist, and {directory} has no multipath files")
    gone = source(directory / "conf.d" / retired.FILE)
    return replace(files, retired=retired.wwids_in(gone.text)) if gone else files


def files_to_send(root: Path) -> NodeFiles:
    """Return the files of this node without reservation keys. Raises what `node_files` does.

    JSON cannot have bytes that are not UTF-8. Each becomes a control character, which no imported value may have.
    """

    def sendable(text: str) -> str:
        return re.sub("[\udc80-\udcff]", "\x1a", text)

    def cleaned(source: Source) -> Source:
        return Source(sendable(source.name), sendable(without_keys(source.text)))

    files = node_files(root, is_copy=False)
    wwids, bindings = (cleaned(source) if source else None for source in (files.wwids, files.bindings))
    sources, warnings = tuple(map(cleaned, files.sources)), tuple(map(sendable, files.warnings))
    return replace(files, sources=sources, wwids=wwids, bindings=bindings, warnings=warnings)


def with_policy(files: NodeFiles, printed: str) -> NodeFiles:
    """Return the files after the `find_multipaths` that multipathd prints, because distributions have own defaults."""
    policy = effective.of_text(printed).get(("defaults", "find_multipaths"), properties.STRICT)
    if policy == properties.STRICT:
        return files
    built_in = Source("multipathd", f"defaults {{\nfind_multipaths {policy}\n}}\n")
    return replace(files, sources=(built_in, *files.sources))


async def plan(store: Store, files: NodeFiles, *, without: Collection[str] = ()) -> Import:
    """Return the planned import of these files. Raises StoreError, BadOverrides."""
    current = await config.read(store)
    reports = (await config.published(store)).values()
    oldest, _ = releases(info.versions.multipath_tools or "" for info in reports if info)
    merged = merge.merge(_proposal(files, without, oldest), current.configuration, current.overrides)
    if not current.by_proxmox and (why := await old_releases.why_unread(store, "0.3")):
        merged = merge.without(merged, old_releases.NEWEST, f"{why}, and import again")
    if current.by_proxmox:
        merged = merge.for_proxmox(merged, current.configuration)
    planned = await config.plan_both(store, current, merge.text(merged, current.text), merged.overrides)
    return Import(replace(planned, warnings=(*merged.warnings, *planned.warnings)), merged.left)


def _proposal(files: NodeFiles, without: Collection[str], oldest: Release | None) -> proposal.Proposal:
    whole = proposal.propose(files, oldest=oldest)
    if gone := sorted(files.retired.intersection(whole.wwids)):
        notes = (f"LUN {wwid} was retired, so it is left out; `pathfleet config lun add` allows it" for wwid in gone)
        files = replace(files, warnings=(*files.warnings, *notes))
    if not (without or gone):
        return whole
    known = [(wwid, values.get("alias")) for wwid, values in whole.wwids.items()]
    wwids = typed.luns([*without], known, parameter="without")
    unknown = [
        f"--without: there is no LUN {wwid!r} to import{typed.lun_hint(wwid, known)}"
        for wwid in wwids
        if wwid not in whole.wwids
    ]
    return proposal.propose(
        replace(files, warnings=(*files.warnings, *unknown)), without=[*wwids, *gone], oldest=oldest
    )
