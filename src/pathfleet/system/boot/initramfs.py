"""Find the volume groups that Debian's initramfs would activate on a single path, because its `wwids` is stale.

The image is read only if the node may have such a group on Fibre Channel or SAS, and once for each change of it.
"""

from __future__ import annotations

import gzip
import lzma
import os
import re
import shutil
import subprocess
import zlib
from collections.abc import Iterator
from contextlib import contextmanager
from functools import lru_cache
from io import BufferedIOBase
from pathlib import Path
from typing import IO, Final

from msgspec.structs import replace

from pathfleet.core.config import wwids
from pathfleet.core.config.language import effective
from pathfleet.core.facts.boot.facts import WIRED, Initramfs
from pathfleet.core.facts.node_facts import NodeFacts, with_image
from pathfleet.core.text.typed_names import in_order
from pathfleet.system.maps.sysfs import Sysfs

_HOOK: Final = "usr/share/initramfs-tools/hooks/multipath"
_CONF, _WWIDS, _TOOLS = "etc/multipath.conf", "etc/multipath/wwids", "conf/initramfs.conf"
_MULTIPATH, _DAEMON, _LVM = "sbin/multipath", "sbin/multipathd", "sbin/lvm"
#: A header of cpio's format `newc` has a magic number and 13 fields of 8 hex digits.
_MAGIC, _HEADER_BYTES, _SIZE, _NAME_SIZE = b"07070", 110, slice(54, 62), slice(94, 102)
_FILE_LIMIT: Final = 1024 * 1024
#: The programs for the formats that Python lacks, by their magic numbers.
_PROGRAMS: Final = {b"\x28\xb5\x2f\xfd": "zstd", b"\x02\x21\x4c\x18": "lz4"}
_SEARCH: Final = "/usr/bin:/bin"
#: A pattern of LVM's filters that rejects single paths.
_REJECTS: Final = re.compile(r"r.(.*sd.*|\^?(/dev/?)?\.\*?/?\$?).")

_Stream = IO[bytes] | BufferedIOBase


def with_initramfs(facts: NodeFacts, sysfs: Sysfs, root: Path) -> NodeFacts:
    """Return the facts with those of the newest initramfs, which the boot loader takes by default."""
    if (boot := facts.boot) is None:
        return facts
    luns = set[str]()
    for alike in boot.luns:
        if alike.mapped and {boot.sessions[place].transport for place in alike.sessions} == {WIRED}:
            luns.update(alike.wwids)
    # backups of an image have no kernel
    names = (each.name.replace("vmlinuz", "initrd.img", 1) for each in root.glob("boot/vmlinuz-*"))
    images = in_order(name for name in names if (root / "boot" / name).exists())
    if not (luns and images):
        return facts
    name, found = f"/boot/{images[-1]}", Initramfs(f"/boot/{images[-1]}", (root / _HOOK).exists())
    groups = _activated(facts, sysfs, luns)
    if groups or facts.lvm_skipped:
        try:
            stamp = (root / name[1:]).stat()
            files = _files(root / name[1:], (stamp.st_ino, stamp.st_size, stamp.st_ctime_ns))
        except OSError as error:
            files = error.strerror or "it cannot be read"
        if isinstance(files, str):
            found = replace(found, trouble=f"{name}: {files}")
        elif _TOOLS in files and _LVM in files:  # dracut activates only the volumes of its command line
            found = Initramfs(name, _MULTIPATH in files, exposed=tuple(sorted(_exposed(files, luns))))
    return with_image(facts, found.activating(groups))


def _exposed(files: dict[str, bytes], luns: set[str]) -> set[str]:
    """Return those of the LUNs whose single paths LVM meets in an image with these files."""
    if _MULTIPATH not in files:
        return luns
    settings = effective.of_file(files.get(_CONF, b"").decode(errors="replace"))
    # `is_path_valid` (libmultipath/valid.c). Debian 12's image has no multipathd, but LVM itself reads `wwids`.
    claims_all = _DAEMON in files and settings.get(("defaults", "find_multipaths")) in ("greedy", "smart")
    return set() if claims_all else luns.difference(wwids.entries(files.get(_WWIDS, b"")))


def _activated(facts: NodeFacts, sysfs: Sysfs, luns: set[str]) -> dict[str, str]:
    """Return by WWID the groups on these LUNs that LVM activates on any disk on which it finds them."""
    lvm = facts.lvm
    if lvm is None or lvm.devices_file or any(map(_REJECTS.fullmatch, lvm.filters)):
        return {}
    active = {each.name for each in lvm.groups if each.autoactivation is not False and each.volumes}
    members = ((each.device, each.group or "") for each in lvm.devices if each.group in active)
    found = (((sysfs.map_uuid(device) or "").partition("mpath-")[2], group) for device, group in members)
    return {wwid: group for wwid, group in found if wwid in luns}


@lru_cache(maxsize=1)
def _files(image: Path, _stamp: object) -> dict[str, bytes] | str:
    """Return the files of an image that matter, or why it is not understood. Programs have no content."""
    found: dict[str, bytes] = {}
    with image.open("rb") as file:
        try:
            # microcode and modules come first, in archives that are not compressed
            while start := _next_archive(file):
                if start.startswith(_MAGIC):
                    found.update(_members(file))
                    continue
                with _unpacked(file, start) as stream:
                    found.update(_members(stream))
                break
        except (OSError, EOFError, ValueError, lzma.LZMAError, zlib.error):
            return "its format is not understood"
    return found if "init" in found else "it has no /init"


def _next_archive(file: IO[bytes]) -> bytes:
    """Skip the zeros between archives, and return the first bytes of the next one."""
    while (block := file.read(4096)) and not block.strip(b"\0"):
        pass
    position = file.seek(-len(block.lstrip(b"\0")), os.SEEK_CUR)
    return os.pread(file.fileno(), 6, position)


@contextmanager
def _unpacked(file: IO[bytes], start: bytes) -> Iterator[_Stream]:
    if start[:4] not in _PROGRAMS:
        with gzip.GzipFile(fileobj=file) if start.startswith(b"\x1f") else lzma.LZMAFile(file) as stream:
            yield stream
        return
    program = shutil.which(_PROGRAMS[start[:4]], path=_SEARCH)
    if program is None:
        raise ValueError(_PROGRAMS[start[:4]])
    os.lseek(file.fileno(), file.tell(), os.SEEK_SET)
    with subprocess.Popen((program, "-dc"), stdin=file, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as process:  # noqa: S603 - no shell
        assert process.stdout is not None  # noqa: S101 - it is a pipe
        try:
            yield process.stdout
        finally:
            process.kill()


def _members(stream: _Stream) -> Iterator[tuple[str, bytes]]:
    """Yield the files of one archive that matter. Raises ValueError."""
    while (header := stream.read(_HEADER_BYTES)).startswith(_MAGIC):
        size, length = int(header[_SIZE], 16), int(header[_NAME_SIZE], 16) & 0xFFFF
        padded = stream.read(length + -(_HEADER_BYTES + length) % 4)
        name = padded.rstrip(b"\0").decode(errors="replace").removeprefix("./").removeprefix("usr/")
        if name == "TRAILER!!!":
            return
        left = size + -size % 4
        if name in (_CONF, _WWIDS) and 0 <= size <= _FILE_LIMIT:
            yield name, stream.read(left)[:size]
            continue
        while left > 0 and (piece := stream.read(min(left, 65536))):
            left -= len(piece)
        if name in ("init", _TOOLS, _MULTIPATH, _DAEMON, _LVM):
            yield name, b""
    raise ValueError(header[:6])
