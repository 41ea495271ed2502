"""Run LVM's commands on multipath maps and NVMe namespaces only.

Each command carries its own filter, so LVM never uses a single path as a disk, whatever lvm.conf contains. See
lvm.conf(5) and lvmreport(7). `--setautoactivation` needs LVM 2.03.12.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Collection, Iterable, Iterator
from contextlib import contextmanager
from shlex import quote
from typing import Final

from msgspec.structs import replace

from pathfleet.core.storage import volumes
from pathfleet.core.storage.tasks import GroupList
from pathfleet.core.storage.volumes import BY_ID, NVME_BY_ID, Disk, Group, LogicalVolume
from pathfleet.core.text.quantities import size_texts
from pathfleet.errors import Busy, CannotTell, NotFound, PathfleetError, Refused
from pathfleet.system.disks.disk_reader import DiskReader
from pathfleet.system.process import deadlines, program
from pathfleet.system.process.program import Ended, NotDone, Runner, StillRunning

#: Where every distribution installs LVM and util-linux. The caller's PATH is not trusted.
SEARCH_PATH: Final = "/usr/sbin:/sbin:/usr/bin:/bin"

_READ_SECONDS: Final = 15.0
_CHANGE_SECONDS: Final = 30.0
#: A program does not start with less time left.
_LEAST_SECONDS: Final = 1.0
_ENVIRONMENT: Final = {"LC_ALL": "C", "PATH": SEARCH_PATH, "LVM_SUPPRESS_FD_WARNINGS": "1"}
_ABSENT: Final = re.compile(r"[Nn]ot found|Failed to find")
#: The metadata size that Proxmox VE uses.
_METADATA: Final = "250k"
#: The path of a map. All other characters of its WWID are mangled.
_MAP_PATH: Final = re.compile(r"[A-Za-z0-9#+\-.:=@_/\\]+")
#: The characters of a map's path that are special in LVM's regular expressions.
_SPECIAL: Final = re.compile(r"[\\+.]")
_ESCAPED: Final = r"\\\g<0>"
#: Each node keeps its own hints, which lack the disks that another node created.
_NO_HINTS: Final = 'hints="none"'


def config(avoided: Iterable[str] = (), more: str = "", native: Collection[str] = ()) -> str:
    """Return settings for `--config` that accept only maps and the `native` namespaces, except the LUNs `avoided`.

    They turn off the devices file (lvmdevices(8)), which would override the filter. Each namespace is named, because
    local disks have the same kind of link.
    """
    names = "|".join(_SPECIAL.sub(_ESCAPED, wwid) for wwid in sorted(native) if _MAP_PATH.fullmatch(wwid))
    namespaces = [_quoted(f"a!^{NVME_BY_ID}({names})$!")] if names else []
    patterns = (*_refusing(avoided, native), _quoted(f"a|^{BY_ID}|"), *namespaces, _quoted("r|.*|"))
    accepted = f"[ {', '.join(patterns)} ]"
    preferred = f'"^{BY_ID}"' + (f', "^{NVME_BY_ID}(uuid|eui|nvme)[.]"' if names else "")
    return (
        f"devices {{ use_devicesfile=0 filter={accepted} global_filter={accepted}"
        f" preferred_names=[ {preferred} ] multipath_component_detection=1 {more} }}"
    )


def everywhere(avoided: Iterable[str] = (), native: Collection[str] = ()) -> str:
    """Return settings for `--config` that accept all disks of the node, except those of the LUNs `avoided`."""
    refused = ", ".join(_refusing(avoided, native))
    # without an accepting pattern, the node's global_filter still decides about all other disks
    choice = f"use_devicesfile=0 filter=[ {refused} ] " if refused else ""
    return f"devices {{ {choice}{_NO_HINTS} }}"


def _refusing(wwids: Iterable[str], native: Collection[str]) -> list[str]:
    # A device can make multipathd report a map that does not exist. Its name could add settings.
    paths = filter(_MAP_PATH.fullmatch, (volumes.map_path(wwid, native=wwid in native) for wwid in sorted(wwids)))
    return [_quoted(f"r|^{_SPECIAL.sub(_ESCAPED, path)}$|") for path in paths]


def _quoted(pattern: str) -> str:
    return '"' + pattern.replace("\\", r"\\") + '"'


class LVM:
    """The LVM of this node, on all maps and the `native` namespaces, except those of the LUNs `avoided`.

    `run` runs commands that read, `change` those that write. All methods raise CannotTell if LVM fails or hangs,
    StillRunning if it continues after its deadline, and Refused with LVM's message if it rejects a change.
    """

    def __init__(
        self,
        run: Runner = program.ended,
        change: Runner = program.patient,
        *,
        avoided: Collection[str] = (),
        native: Collection[str] = (),
    ) -> None:
        self._run = run
        self._run_change = change
        self._native = native
        self._config = config(avoided, _NO_HINTS, native)
        # after a discard, a range need not read as zeros any longer
        self._keeping = config(avoided, f"{_NO_HINTS} issue_discards=0", native)
        self._everywhere = everywhere(avoided, native)
        # vgcreate reads no hints, and with hints turned on it invalidates the node's old ones
        self._making = config(avoided, native=native)

    def avoiding(self, wwids: Iterable[str], native: Iterable[str] = ()) -> LVM:
        """Return an LVM that ignores these LUNs, on a node with the `native` namespaces."""
        run, avoided = self._run, frozenset(wwids)
        if avoided and isinstance(run, DiskReader):  # the read of a report that hangs makes its LUN one of these
            run = replace(run, has_spare=True)
        return LVM(run, self._run_change, avoided=avoided, native=frozenset(native))

    async def disks(self, wwid: str | None = None) -> tuple[Disk, ...]:
        """Return the physical volumes on all maps, or on the map of one LUN."""
        found = volumes.disks(await self._report("pvs", volumes.DISK_FIELDS))
        return tuple(disk for disk in found if wwid is None or disk.wwid == wwid)

    async def groups_on(self, wwid: str) -> dict[str, int]:
        """Return the number of volumes of each group on a LUN, even if it is exported or has another system ID."""
        fields = "pv_name,vg_name,lv_count"
        rows = volumes.rows(await self._report("pvs", fields, options=("--foreign",)), "pv", fields)
        own = (row for row in rows if row["vg_name"] and volumes.wwid_in(row["pv_name"]) == wwid)
        return {row["vg_name"]: volumes.count_in(row) for row in own}

    async def group(self, name: str) -> Group:
        """Return a group with its disks. Raises NotFound."""
        found = volumes.groups(await self._report("vgs", volumes.GROUP_FIELDS, name))
        if len(found) != 1:
            raise _no_group(name)
        return _with_disks(found[0], await self.disks())

    async def groups(self, names: Collection[str]) -> GroupList:
        """Return what `group` does for many groups, except those for which only LVM's own error tells the reason.

        A report without names skips foreign and shared groups, and lists both of two groups with one name.
        """
        try:
            found = volumes.groups(await self._report("vgs", volumes.GROUP_FIELDS))
            disks = await self.disks()
            counts = Counter(group.name for group in found)
            if absent := {*names} - counts.keys():
                report = await self._report("vgs", "vg_name", options=("--foreign", "--shared"))
                absent -= {row["vg_name"] for row in volumes.rows(report, "vg", "vg_name")}
        except CannotTell:  # one damaged group or one LUN that hangs must not hide the others
            return GroupList()
        unique = (group for group in found if group.name in names and counts[group.name] == 1)
        errors = {name: str(_no_group(name)) for name in absent}
        return GroupList({group.name: _with_disks(group, disks) for group in unique}, errors)

    async def volumes(self, group: str) -> tuple[LogicalVolume, ...]:
        """Return the volumes of a group. Raises NotFound."""
        return volumes.volumes(await self._report("lvs", volumes.VOLUME_FIELDS, group))

    async def autoactivates(self, group: str) -> bool:
        """Return whether LVM may activate volumes of a group when its disk appears. Before 2.03.12, it always may."""
        fields = "vg_autoactivation,lv_name,lv_autoactivation"
        try:
            rows = volumes.rows(await self._report("vgs", fields, group, options=("--binary",)), "vg", fields)
        except CannotTell:
            return True
        return any("0" not in (row["vg_autoactivation"], row["lv_autoactivation"]) for row in rows)

    async def volume(self, group: str, name: str) -> LogicalVolume:
        """Return one volume. Raises NotFound."""
        for volume in await self.volumes(group):
            if volume.name == name:
                return volume
        raise NotFound(f"group {group} has no volume {name!r}")

    async def create_group(self, name: str, wwid: str) -> Group:
        """Create a group on an empty map. Raises Busy if the node has a group of this name."""
        await self.refuse_name_in_use(name)
        path = volumes.map_path(wwid, native=wwid in self._native)
        # with the system ID of this node, other nodes would refuse the group (lvmsystemid(7))
        options = ("--metadatasize", _METADATA, "--setautoactivation", "n", "--systemid", "")
        # a single command, so an interruption leaves no physical volume without a group
        await self._change("vgcreate", *options, name, path, over=self._making)
        return await self.group(name)

    async def notice(self, wwid: str) -> None:
        """Scan the physical volume on a map. This invalidates the node's hints, which `vgscan` does not."""
        path = volumes.map_path(wwid, native=wwid in self._native)
        await self._change("pvscan", "--cache", path, over=self._making)

    async def refuse_name_in_use(self, name: str) -> None:
        """Check all disks of the node: LVM cannot handle two groups of the same name on any of them."""
        done = await run_tool(
            self._run, "lvm", "vgs", "--nolocking", "--reportformat", "json", "--config", self._everywhere,
            "-o", "vg_name", "--foreign", seconds=_READ_SECONDS,
        )  # fmt: skip
        trouble = f"cannot check whether the group name {name} is free, nothing was changed"
        try:
            names = [row["vg_name"] for row in volumes.rows(done.out, "vg", "vg_name")]
        except CannotTell as error:
            raise CannotTell(f"{trouble}: {error}") from error
        # a group with missing disks makes the command fail, with a complete list of groups
        if done.code != 0 and not names:
            raise CannotTell(f"{trouble}: `vgs` failed with exit code {done.code}: {done.said}")
        if name in names:
            raise Busy(f"volume group {name} exists on this node (`vgs`); choose another name")

    async def create_volume(self, group: str, name: str, size: int, tags: tuple[str, ...] = ()) -> LogicalVolume:
        """Create an inactive volume of at least `size` bytes, and wipe old signatures from it."""
        if any(volume.name == name for volume in await self.volumes(group)):
            raise Busy(f"group {group} has a volume {name}; choose another name, or free that volume")
        more = [word for tag in tags for word in ("--addtag", tag)]
        remedy = "remove it with `pathfleet storage free`"
        with _leaving(f"volume {group}/{name} may exist now: {remedy}", CannotTell):
            await self._change(
                "lvcreate", "--yes", "-aey", "-Wy", "-Zy", "--setautoactivation", "n", *more,
                "--size", f"{size}b", "--name", name, group,
            )  # fmt: skip
        with _leaving(f"volume {group}/{name} exists now and may be active on this node: {remedy}"):
            await self.deactivate(group, name)
            return await self.volume(group, name)

    async def resize_volume(self, group: str, name: str, size: int) -> LogicalVolume:
        """Grow a volume to at least `size` bytes. Raises Refused instead of shrinking it."""
        before = await self.volume(group, name)
        volumes.refuse_unhandled(before)
        if size < before.size:
            now, wanted = size_texts(before.size, size)
            raise Refused(f"cannot shrink volume {name} from {now} to {wanted}; volumes only grow")
        if (await self.group(group)).rounded(size) > before.size:
            await self._change("lvextend", "--size", f"{size}b", f"{group}/{name}")
        return await self.volume(group, name)

    async def is_linear(self, group: str, name: str) -> bool:
        """Return whether a volume has no stripes, mirrors or cache."""
        return {*await self._segments(group, name, "segtype")} == {"linear"}

    async def append_volume(self, group: str, name: str, to: str, size: int) -> LogicalVolume:
        """Remove an inactive volume, and grow the volume `to` to `size` bytes with only its extents."""
        volumes.refuse_unhandled(await self.volume(group, to))
        ranges = [*map(_range_argument, await self._segments(group, name, "seg_pe_ranges"))]
        if not ranges:  # lvextend would take any extents
            raise CannotTell(f"LVM reports no extents of volume {group}/{name}")
        await self._change("lvremove", "--yes", f"{group}/{name}", over=self._keeping)
        await self._change("lvextend", "--size", f"{size}b", f"{group}/{to}", *ranges)
        return await self.volume(group, to)

    async def _segments(self, group: str, name: str, field: str) -> list[str]:
        await self.volume(group, name)
        report = await self._report("lvs", field, f"{group}/{name}", options=("--segments",))
        return [row[field] for row in volumes.rows(report, "seg", field)]

    async def rename_volume(self, group: str, name: str, to: str) -> None:
        """Rename a volume. Raises NotFound."""
        volumes.refuse_unhandled(await self.volume(group, name))
        await self._change("lvrename", group, name, to)

    async def remove_volume(self, group: str, name: str) -> None:
        """Remove a volume. Raises NotFound."""
        volumes.refuse_unhandled(await self.volume(group, name))
        await self._change("lvremove", "--yes", f"{group}/{name}")

    async def activate(self, group: str, name: str) -> LogicalVolume:
        """Activate a volume, and refresh its size in case another node resized it. Raises NotFound."""
        await self.volume(group, name)
        await self._change("lvchange", "-aey", f"{group}/{name}")
        await self.refresh(group, name)
        volume = await self.volume(group, name)
        if not volume.active:  # lvchange succeeds if it skips a volume
            raise Refused(
                f"LVM did not activate volume {group}/{name}; if it is set to skip activation, run"
                f" `lvchange --setactivationskip n {quote(group)}/{quote(name)}` while no I/O is queued or stalled"
            )
        return volume

    async def refresh(self, group: str, name: str) -> None:
        """Reload an active volume from the group's current metadata."""
        await self._change("lvchange", "--refresh", f"{group}/{name}")

    async def deactivate(self, group: str, name: str) -> None:
        """Deactivate a volume on this node."""
        await self._change("lvchange", "-an", f"{group}/{name}")

    async def resize_disk(self, wwid: str) -> None:
        """Grow the physical volume on a map to the size of the map."""
        await self._change("pvresize", volumes.map_path(wwid, native=wwid in self._native))

    async def _report(self, command: str, fields: str, *arguments: str, options: Iterable[str] = ()) -> str:
        """Return a report. It takes no lock, which would stop the node's own LVM commands if a LUN failed now."""
        done = await run_tool(
            self._run, "lvm", command, "--nolocking", "--reportformat", "json", "--units", "b", "--nosuffix",
            "--config", self._config, "-o", fields, *arguments, *options, seconds=_READ_SECONDS,
        )  # fmt: skip
        if done.code != 0:
            if _ABSENT.search(done.complaint) and arguments:
                raise _no_group(arguments[0])
            raise CannotTell(f"LVM failed: `{command}` returned exit code {done.code}: {done.said}")
        return done.out

    async def _change(self, command: str, *arguments: str, over: str | None = None) -> None:
        done = await run_tool(
            self._run_change, "lvm", command, "--config", over or self._config, *arguments, seconds=_CHANGE_SECONDS
        )
        if done.code != 0:
            raise Refused(f"LVM rejected the change: `{command}` returned exit code {done.code}: {done.said}")


def _with_disks(group: Group, disks: Iterable[Disk]) -> Group:
    return replace(group, disks=tuple(disk for disk in disks if disk.group == group.name))


def _range_argument(reported: str) -> str:
    """Return `DISK:FIRST-LAST` of a report as an argument, in which `:` and `@` are special (toollib.c)."""
    disk, _, extents = reported.rpartition(":")
    return re.sub("[:@]", r"\\\g<0>", disk) + f":{extents}"


@contextmanager
def _leaving(remark: str, kind: type[PathfleetError] = PathfleetError) -> Iterator[None]:
    """Append to errors of this kind what the failed command leaves behind."""
    try:
        yield
    except StillRunning as error:
        raise StillRunning(f"{error}; {remark}", error.end) from error
    except kind as error:
        raise CannotTell(f"{error}; {remark}") from error


async def run_tool(run: Runner, name: str, *arguments: str, seconds: float) -> Ended:
    """Run a system program in a clean environment, within the task's remaining time.

    Raises CannotTell if it cannot run or does not finish.
    """
    what = f"{name.rpartition('/')[2]} {arguments[0] if arguments else ''}".rstrip()
    if (left := deadlines.left(seconds)) < min(seconds, _LEAST_SECONDS):
        raise CannotTell(f"`{what}` did not start because the task ran out of time; try again")
    try:
        return await run(name, *arguments, deadline_seconds=left, environment=_ENVIRONMENT)
    except StillRunning as error:
        raise StillRunning(
            f"`{what}` is still running because the LUN does not respond; it exits when the LUN does. Other LVM"
            " commands on this node can wait for its lock. Do not kill it; find the LUN with `pathfleet status`, and"
            " repair it",
            error.end,
        ) from error
    except NotDone as error:
        if isinstance(cause := error.__cause__, OSError):
            raise CannotTell(f"cannot run `{what}`: {cause.strerror}; check that it is installed") from error
        raise CannotTell(
            f"`{what}` did not finish within {left:.0f} s and was stopped; check that the LUNs respond, and try again"
        ) from error


def _no_group(name: str) -> NotFound:
    return NotFound(
        f"volume group {name} is not on the maps of this node; check that its LUN has a map with a usable path"
        " (`pathfleet maps`), and is not stalled"
    )
