"""Rules about files: multipath files of nodes, the cluster configuration and its storages."""

from __future__ import annotations

import re
from collections.abc import Iterator
from itertools import groupby

from msgspec.structs import replace

from pathfleet.core.config import path_choice, proxmox, reservations, retired
from pathfleet.core.config.configuration import FILE as CONFIGURATION_FILE
from pathfleet.core.config.language.effective import LISTED, Settings, merged, of_file, outranked
from pathfleet.core.config.language.lint import lint
from pathfleet.core.config.node_setup import DropIns, Seen
from pathfleet.core.config.path_choice import Choice
from pathfleet.core.config.render import OUR_FILES, OVERRIDES_FILE, render
from pathfleet.core.doctor import traits
from pathfleet.core.doctor.findings import ALLOWLISTED, ITEMS, Examined, Match, on_cluster, on_node, rule
from pathfleet.core.doctor.problems.outputs import listed
from pathfleet.core.doctor.rules.disks import REMEDIES
from pathfleet.core.facts.disks import Disks
from pathfleet.core.facts.node_facts import ConfFile, MapFacts, NodeFacts
from pathfleet.core.report import examination
from pathfleet.core.storage.storagecfg import FILE as STORAGES_FILE
from pathfleet.core.storage.storagecfg import volume
from pathfleet.core.text.remedy import step
from pathfleet.core.text.words import shortened

_PROBLEMS_SHOWN = 3
_LONE_STAR = re.compile(r'\b(\w{1,40})[ \t]+("\*"|\*(?!\S))')


def _base_name(file: ConfFile) -> str:
    return file.name.rpartition("/")[2]


def _local(facts: NodeFacts) -> list[ConfFile]:
    """Return the files that pathfleet did not write."""
    return [file for file in facts.files if _base_name(file) not in (*OUR_FILES, retired.FILE)]


@rule(
    "local-config-conflict",
    "warning",
    "A local file overrides the cluster configuration, so the node uses other values than the rest.",
    "Remove these lines from the local file, and run `multipathd reconfigure` on NODE. If all nodes need them, first "
    "run `pathfleet config import` on NODE.",
    title="A local file of {nodes} overrides the cluster configuration",
    action="remove these lines",
    groups=(ITEMS,),
    is_advice=True,
    is_local=True,
    needs=("files",),
)
def local_config_conflict(examined: Examined) -> Iterator[Match]:
    if examined.proxmox_configures or (examined.configuration.empty and not examined.overrides.strip()):
        return
    for node, facts in examined.facts.items():
        drop_ins = render(examined.configuration, examined.overrides, examined.digest or "", version=facts.version)
        # a local file may override the default that pathfleet adds, because the cluster has not configured that
        wanted = merged((drop_ins.without_default.baseline, drop_ins.overrides))
        for file in _local(facts):
            conflicts = [*_conflicts(file, wanted)]
            if conflicts:
                yield on_node(node, f"{shortened(file.name, 100)}: {listed(conflicts)}")


def _conflicts(file: ConfFile, wanted: Settings) -> Iterator[str]:
    """Yield a clause for each setting of a local file that overrides the cluster configuration, which is `wanted`.

    A setting wins if multipathd reads its file later, or if its section has a higher rank.
    """
    is_read_later = "/conf.d/" in file.name and _base_name(file).encode() > OVERRIDES_FILE.encode()
    for key, value in of_file(file.text).items():
        *section, keyword = key
        if value == LISTED or keyword == "reservation_key":  # entries of lists add up, and keys are hidden
            continue
        setting = f"{' '.join(filter(None, section))} {keyword} {value}"
        cluster_value = wanted.get(key)
        if cluster_value is not None:
            if is_read_later and cluster_value != value:
                yield f"{setting} is read after the cluster's {cluster_value}"
        elif lower := outranked(key, wanted):
            lower_section, lower_value = lower
            if lower_value != value:
                yield f"{setting} overrides the cluster's {lower_section} {keyword} {lower_value}"


@rule(
    "config-lint",
    "warning",
    "multipathd ignores or misreads lines of a local file. This is only advice, unless a line stops or hangs it at "
    "its next start or reconfigure.",
    "Correct the lines, and check that `timeout 10 multipath -t` exits. Then run `multipathd reconfigure` on NODE.",
    title="A local multipath file of {nodes} has invalid lines",
    action="correct the lines",
    is_local=True,
    needs=("files",),
)
def config_lint(examined: Examined) -> Iterator[Match]:
    for node, facts in examined.facts.items():
        for file in _local(facts):
            if errors := _lint_errors(file, facts):
                seen = f"{shortened(file.name, 100)}, {'; '.join(errors[:_PROBLEMS_SHOWN])}"
                if len(errors) > _PROBLEMS_SHOWN:
                    seen += f" (and {len(errors) - _PROBLEMS_SHOWN} more)"
                yield replace(on_node(node, seen), is_advice=not _fatal_lines(facts))


def _lint_errors(file: ConfFile, facts: NodeFacts) -> list[str]:
    """Return the lines that the node's release of multipathd ignores or misreads. Reservation keys are hidden."""
    versions = (facts.version,) if facts.version else ()
    remarks = lint(_as_read(file.text, facts.effective or ""), versions=versions, is_local=True)
    errors = (remark for remark in remarks if remark.severity == "error" and remark.keyword != reservations.KEYWORD)
    return [f"line {error.line}: {shortened(error.message)}" for error in errors]


def _fatal_lines(facts: NodeFacts) -> list[str]:
    """Return the lines of a node that stop or hang multipathd when it next reads its files."""
    from pathfleet.core.config.language import fatal  # noqa: PLC0415 - `status` loads the rules only to print

    texts = tuple(file.text for file in facts.files)
    paths = tuple(file.name for file in facts.files)
    return fatal.lines(Seen({}, earlier=texts, paths=paths), DropIns(), facts.version)


def _as_read(text: str, effective: str) -> str:
    """Return a file as the node's multipathd has read it, so that the lint reports no `*` that works there.

    The multipathd of RHEL takes a lone `*` for `.*`. Its `effective` configuration shows whether it did.
    """

    def as_taken(setting: re.Match[str]) -> str:
        repaired = f'{setting[1]} ".*"'
        return repaired if repaired in effective else setting[0]

    return _LONE_STAR.sub(as_taken, text)


def _if_only_paths(_: Examined, match: Match) -> Match:
    """Return a match with other texts if the blacklist hides only some paths of its map."""
    if match.key != "paths":
        return match
    action, remedy = REMEDIES["blacklist"]
    title = f"A blacklist hides paths of maps on {listed(match.nodes)}"
    meaning = (
        "A blacklist in a local file hides some paths of a map. multipathd stops using them when it reads the file."
    )
    return match.with_wording(title=title, meaning=meaning, action=action, steps=(step(remedy),))


@rule(
    "lun-blacklisted",
    "warning",
    "A blacklist in a local file hides a LUN of the allowlist, or one that has a map. The node loses the map, or "
    "multipathd stops managing it. This is only advice if the cluster does not expect the LUN there, unless it has "
    "several paths and is known to be in use. A line with another keyword than `wwid` is always advice, "
    "and counts even if it hides only some paths.",
    "Remove the line, or add the LUN to `blacklist_exceptions`. Then run `multipathd reconfigure` on NODE.",
    title="A blacklist hides {luns} on {nodes}",
    action="remove the line",
    is_local=True,
    needs=("files",),
    adjust=_if_only_paths,
)
def lun_blacklisted(examined: Examined) -> Iterator[Match]:
    for node, facts in examined.facts.items():
        if places := path_choice.places_in((file.name, file.text) for file in _local(facts)):
            yield from _blacklisted(node, facts, places, examined)


def _blacklisted(
    node: str, facts: NodeFacts, places: dict[path_choice.Entry, str], examined: Examined
) -> Iterator[Match]:
    """Yield the LUNs that the entries of local files hide, wholly or in part. `places` has the file of each entry."""
    maps = {map_.wwid: map_ for map_ in facts.maps or ()}
    disks = Disks(facts)
    running = path_choice.of_output(facts.effective or "")
    not_local = (*path_choice.of_file(examined.overrides), *(entry for entry in running if entry.is_built_in))
    # `by_files` is the blacklist after the next reconfigure, and `as_read` the one that multipathd uses now
    by_files = Choice({entry: "" for entry in not_local if entry.is_exception} | places)
    as_read = Choice(dict.fromkeys(running, ""))
    for wwid in dict.fromkeys((*examined.configuration.wwids, *maps)):
        map_ = maps.get(wwid)
        may_see_lun = map_ or facts.disks is None or wwid in disks.luns
        if not may_see_lun and not _is_declared(wwid, node, examined):
            continue
        entry = disks.hidden_by(wwid, by_files)
        if not entry:
            yield from _hidden_paths(node, wwid, disks, by_files)
            continue
        match = Match("lun", wwid, f"hidden on {shortened(node, 100)} by {by_files.described(entry)}", (node,))
        is_expected = wwid in examined.configuration.wwids or _is_declared(wwid, node, examined)
        if is_expected or _is_multipath_in_use(map_, facts, disks, as_read):
            yield replace(match, is_advice=entry.keyword != "wwid")
        else:
            yield _maybe_on_purpose(match, map_)


def _is_declared(wwid: str, node: str, examined: Examined) -> bool:
    """Return whether a file of the cluster expects a LUN on a node."""
    expected = examined.expectations.get(wwid)
    return expected is not None and expected.is_declared_on(node)


def _is_multipath_in_use(map_: MapFacts | None, facts: NodeFacts, disks: Disks, as_read: Choice) -> bool:
    """Return whether a map has several paths and is known to be in use, so that its blacklisting is hardly meant.

    `as_read` is the blacklist that multipathd uses now.
    """
    if map_ is None or len(map_.slaves) < 2:
        return False
    if disks.hidden_by(map_.wwid, as_read):  # multipathd removes a map when it reads the blacklist, unless it is open
        return True
    lvm_devices = facts.lvm.devices if facts.lvm else ()
    in_groups = (device.device.rpartition("/")[2] for device in lvm_devices if device.group)
    return map_.wwid in facts.physical_volumes or not {map_.name, map_.device}.isdisjoint(in_groups)


def _maybe_on_purpose(match: Match, map_: MapFacts | None) -> Match:
    """Return a hidden LUN as advice, because a local disk or a Longhorn volume is meant to lose its map."""
    seen = f"{match.seen}; if you want this, only run `multipathd reconfigure`"
    may_be_in_use = map_ and len(map_.slaves) > 1  # the facts do not show all users of a map
    return replace(match, seen=seen, severity="warning" if may_be_in_use else "info", is_advice=True)


def _hidden_paths(node: str, wwid: str, disks: Disks, settings: Choice) -> Iterator[Match]:
    """Yield a match if a blacklist takes some paths from a map at the next reconfigure."""
    paths = [disk for disk in disks.candidates(wwid) if disk.is_path]
    hidden = {}
    for path, obstacles in zip(paths, settings.obstacles(paths), strict=True):
        for obstacle in obstacles:
            if obstacle.is_sure and obstacle.entry:
                hidden[path.device or ""] = obstacle.entry
    if hidden:
        lines = " and ".join(dict.fromkeys(map(settings.described, hidden.values())))
        seen = f"the map on {shortened(node, 100)} loses {listed(hidden)} at the next reconfigure, because of {lines}"
        is_design = all(entry.keyword == "protocol" for entry in hidden.values())  # a site may leave one out
        yield Match(
            "lun", wwid, seen, (node,), key="paths", severity="info" if is_design else "warning", is_advice=True
        )


@rule(
    "lun-retired",
    "error",
    "The node sees a LUN of the allowlist, but gives it no map: it was retired there, and its `nodes` leave the node "
    "out. This is only advice unless a storage needs the LUN there.",
    "To use the LUN on NODE, add the node with `pathfleet config lun set WWID nodes=NAMES`. Otherwise unmap the LUN "
    "from NODE on the array.",
    title="{luns} {are} still retired on {nodes}",
    action="add the node to the LUN's `nodes`",
    is_local=True,
    groups=(ALLOWLISTED,),
    needs=("files", "disks"),
    harm="no-map",
    error_if="outage",
)
def lun_retired(examined: Examined) -> Iterator[Match]:
    configured = examined.configuration
    for node, facts in examined.facts.items():
        texts = (file.text for file in facts.files if _base_name(file) == retired.FILE)
        retired_luns = {wwid for text in texts for wwid in retired.wwids_in(text)}.intersection(configured.wwids)
        if not retired_luns:
            continue
        stale = set(facts.stale)
        visible = {disk.wwid for disk in facts.disks or () if disk.device not in stale}
        for wwid in sorted(retired_luns.intersection(visible)):
            if retired.is_allowed(configured, wwid, node):
                continue  # the executor ends the retirement
            seen = f"retired on {shortened(node, 100)}; `nodes` is {shortened(configured.wwids[wwid]['nodes'])}"
            match = Match("lun", wwid, seen, (node,))
            yield match if _is_declared(wwid, node, examined) else replace(match, severity="info", is_advice=True)


@rule(
    "configuration-problem",
    "warning",
    "Lines of a cluster file are invalid and ignored. If multipath.cfg is invalid, no node applies a change.",
    "Run `pathfleet config show` and correct the lines. On Proxmox VE, the files are in /etc/pve.",
    title="{subject} has invalid lines",
    action="correct the lines",
)
def configuration_problem(examined: Examined) -> Iterator[Match]:
    files = {CONFIGURATION_FILE: examined.configuration.problems, STORAGES_FILE: examined.storages.problems}
    for name, problems in files.items():
        if problems:
            seen = listed(f"line {problem.line}: {shortened(problem.message)}" for problem in problems)
            yield Match("cluster", name, seen)


@rule(
    "storage-lun-not-configured",
    "warning",
    "A storage uses a LUN that is neither on the allowlist nor in the wwids file of a node. That node can lose its "
    "map at a restart.",
    "Run `pathfleet config lun add WWID`, or `pathfleet config import` for all LUNs of a node.",
    title="{luns} of a storage {are} not on the allowlist",
    action="run `pathfleet config lun add WWID`",
)
def storage_lun_not_configured(examined: Examined) -> Iterator[Match]:
    if not examined.configuration.wwids or not proxmox.is_strict(examined.configuration, examined.overrides):
        return
    for wwid, expected in examined.expectations.items():
        if wwid in examined.configuration.wwids or wwid in examined.provided or expected.is_learned:
            continue  # it has an entry, needs none, or no file names it for a storage
        listed_by_node = {node: _is_in_wwids(examined, node, wwid) for node in examined.nodes if expected.on(node)}
        used = f"used by storage {listed(expected.storages)}"
        if lacking := tuple(node for node, is_listed in listed_by_node.items() if is_listed is False):
            yield Match("lun", wwid, f"{used}, and not in /etc/multipath/wwids on {listed(lacking)}", lacking)
        elif unknown := tuple(node for node, is_listed in listed_by_node.items() if is_listed is None):
            seen = f"{used}; it is unknown whether /etc/multipath/wwids has it on {listed(unknown)}"
            yield Match("lun", wwid, seen, unknown, severity="info", is_advice=True)


def _is_in_wwids(examined: Examined, node: str, wwid: str) -> bool | None:
    """Return whether the wwids file of a node has a LUN, None if that is unknown."""
    facts, column = examined.facts.get(node), examined.columns.get(node)
    if facts is not None and facts.wwids is not None:
        return wwid in facts.wwids
    if wwid in examined.unlisted.get(node, ()):
        return False
    # `unlisted` has only the maps that the file lacks, so it proves nothing about a LUN without a map
    return True if node in examined.unlisted and column is not None and wwid in column.maps else None


@rule(
    "reservation-key-shared",
    "warning",
    "Several nodes have the same reservation key for a LUN. fence_mpath cannot fence one of them without the others.",
    "Give each node its own `reservation_key` in its /etc/multipath.conf, and remove the key from the cluster "
    "configuration. Then register the new keys, as your fencing requires.",
    title="{nodes} have the same reservation key",
    action="give each node its own key",
    is_advice=True,
    without_agent="Give each node its own `reservation_key`, and register the new keys.",
)
def reservation_key_shared(examined: Examined) -> Iterator[Match]:
    ours = render(examined.configuration, examined.overrides, "")
    texts = [text for text in (ours.baseline, ours.overrides) if text and reservations.KEYWORD in text]
    if len(examined.columns) > 1 and any(reservations.is_key(key[-1], value) for key, value in merged(texts).items()):
        yield on_cluster("the cluster configuration gives one key to all nodes")
        return
    # nodes publish only a checksum of each key, and each LUN as a mark, which is a short hash of its WWID
    for mark, nodes in traits.shared(examined.results, examination.KEY_CHECKSUM):
        for wwid in examined.luns_of([mark]):
            yield Match("lun", wwid, f"the same key on {listed(nodes)}", nodes)


@rule(
    "storage-names-unknown-node",
    "warning",
    "The node list of a storage has an unknown name. The node was removed, or the name is misspelled. "
    "This is only advice.",
    "Correct `nodes` of the storage in storage.cfg.",
    title="Storage {subject} names an unknown node",
    action="correct the node list",
    needs=("cluster",),
)
def storage_names_unknown_node(examined: Examined) -> Iterator[Match]:
    if not examined.knows_all_nodes:
        return
    storages = examined.storages.storages
    for storage in storages.values():
        base = volume(storage.base) if storage.base else None
        is_on_lun = storage.kind == "multipath" or (base is not None and base.storage in storages)
        unknown = sorted(set(storage.nodes or ()).difference(examined.columns))
        if is_on_lun and unknown:
            yield Match("storage", storage.id, f"unknown nodes: {listed(unknown)}", is_advice=True)


@rule(
    "drop-ins-outrank-proxmox",
    "warning",
    "Older files of pathfleet override the multipath configuration of Proxmox VE on this node.",
    "Run `pathfleet config migrate` on a node. It moves the settings to Proxmox VE, and then removes the files.",
    title="Files of pathfleet on {nodes} override those of Proxmox VE",
    action="run `pathfleet config migrate`",
    is_advice=True,
)
def drop_ins_outrank_proxmox(examined: Examined) -> Iterator[Match]:
    for node in examined.proxmox_nodes:
        files = examined.facts[node].files if node in examined.facts else ()
        ours = [file for file in files if _base_name(file).startswith("zz-pathfleet-")]
        applied = examined.columns[node].published.applied
        if names := [file.name for file in ours if _base_name(file) != retired.FILE]:
            yield on_node(node, listed(names))
        elif applied is not None and applied.digest is not None:  # a node with a digest still has these files
            yield on_node(node, f"files of configuration {shortened(applied.digest, 8)}")


@rule(
    "settings-ignored-by-proxmox",
    "warning",
    "multipath.cfg has settings that Proxmox VE ignores. It removes them when it next writes the file.",
    "Run `pathfleet config migrate` on a node. It moves the defaults to Proxmox VE, and lists the settings that it "
    "does not support.",
    title="Proxmox VE ignores settings in multipath.cfg",
    action="run `pathfleet config migrate`",
    is_advice=True,
)
def settings_ignored_by_proxmox(examined: Examined) -> Iterator[Match]:
    if not examined.proxmox_configures:
        return
    kept = proxmox.defaults_in(examined.overrides)
    defaults = [name for name, value in examined.configuration.defaults.items() if kept.get(name) != value]
    if defaults:
        yield on_cluster(f"defaults: {listed(defaults)}")
    supported = (*proxmox.OF_LUNS, "wwid")  # of these properties, Proxmox VE ignores only some values
    for wwid, settings in groupby(proxmox.ignored(examined.configuration.wwids), lambda setting: setting.wwid):
        shown = (f"{item.name} {item.value}" if item.name in supported else item.name for item in settings)
        yield Match("lun", wwid, listed(shown))


@rule(
    "storage-type-unknown",
    "warning",
    "Proxmox VE does not support storages of type multipath. It removes them when it next writes storage.cfg. "
    "Storages that use them as `base` then fail.",
    "In /etc/pve/storage.cfg, remove `base` from the LVM storages that name this storage, and set `shared 1` there. "
    "Then remove the section.",
    title="Proxmox VE does not support the storage {subject}",
    action="remove it from storage.cfg",
)
def storage_type_unknown(examined: Examined) -> Iterator[Match]:
    storages = examined.storages.storages.values() if examined.on_proxmox else ()
    for storage in storages:
        if storage.kind == "multipath":
            users = [other.id for other in storages if (other.base or "").startswith(f"{storage.id}:")]
            yield Match("storage", storage.id, f"the base of {listed(users)}" if users else "in storage.cfg")
