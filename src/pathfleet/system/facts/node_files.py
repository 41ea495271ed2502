"""Read the multipath files of a node for an import into the cluster configuration."""

from __future__ import annotations

import re
from pathlib import Path

from msgspec.structs import replace

from pathfleet import saved
from pathfleet.core.config import retired
from pathfleet.core.config.node_setup import NodeFiles, Source
from pathfleet.core.config.render import OUR_FILES
from pathfleet.core.facts.node_facts import without_keys
from pathfleet.errors import NotFound

#: The largest file in bytes, enough for 5,000 LUNs with several properties each.
FILE_LIMIT = 1024 * 1024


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
