"""Plan the one change that makes the cluster match a file of `pathfleet config export`."""

from __future__ import annotations

import difflib
from collections import Counter
from collections.abc import Iterator, Mapping
from functools import partial
from shlex import quote

from msgspec.structs import replace

from pathfleet.cluster.change.consent import Consent
from pathfleet.cluster.config import allowlist, config_files, export, node_lists
from pathfleet.cluster.config.plan import Current, NotesChange, Plan, check, trimmed
from pathfleet.cluster.config.record import removed_objects
from pathfleet.cluster.fabric import notes
from pathfleet.cluster.storage.lun_list import Ask
from pathfleet.cluster.view import live
from pathfleet.core.config import configuration, described_settings, description, hidden_keys, proxmox, reservations
from pathfleet.core.config.configuration import Configuration
from pathfleet.core.config.description import Description
from pathfleet.core.config.retired import is_allowed
from pathfleet.core.fabric.answers import described_notes
from pathfleet.core.report.notes import Notes
from pathfleet.core.text.placed_yaml import BadLine, line_of
from pathfleet.core.text.words import listed
from pathfleet.core.view.luns.learning import has_retired
from pathfleet.store import Store


async def plan(store: Store, ask: Ask, file: Description, *, digest: str | None = None) -> Plan:
    """Return the plan to load a file. Raises BadLine, and what `export.read` and `config_files.plan_files` do."""
    before, stored = await export.read(store)
    warnings: list[str] = []
    after = before
    if file.luns is not None:
        after = await _with_luns(store, after, file.luns, warnings)
    if file.custom is not None:
        after = await _with_custom(store, after, file.custom, warnings)
    # the defaults come last, because Proxmox VE has them in the custom text
    defaults = before.defaults
    if file.defaults is not None:
        defaults = described_settings.defaults(file.defaults, defaults)
    if defaults != after.defaults:
        unset = after.defaults.keys() - defaults.keys()
        changed = dict(sorted(defaults.items() - after.defaults.items()))
        after = after.edited(lambda text: configuration.set_defaults(text, changed, unset))
    planned = await config_files.plan_files(store, before, after.files, digest=digest)
    luns = file.luns or {}
    dangers = await _undone_retirements(store, before.configuration, after.configuration)
    new = {wwid: values for wwid, values in luns.items() if wwid not in before.configuration.wwids}
    # a rescan is no remedy for a retired LUN
    added = {wwid: values for wwid, values in new.items() if wwid not in dangers}
    dangers |= await allowlist.check_seen(store, ask, added, warnings.append)
    notes_change = await _notes_change(store, file, stored, after.configuration, warnings)
    was = export.described(before, stored)
    becomes = export.described(planned.after, notes_change.after if notes_change else stored)
    removes_something = bool(Counter(_entries(was)) - Counter(_entries(becomes)))
    return replace(
        planned,
        warnings=(*planned.warnings, *dict.fromkeys(warnings)),
        dangers=(*planned.dangers, *(f"line {line_of(wwid)}: {dangers[wwid]}" for wwid in luns if wwid in dangers)),
        always_asks=removes_something,
        no_change="the cluster already matches the file",
        notes=notes_change,
        own_diff=_diff(was, becomes),
    )


async def _undone_retirements(store: Store, before: Configuration, after: Configuration) -> dict[str, str]:
    """Return by WWID a danger for each retired LUN that the file allows again, as an old export would."""
    dangers = {}
    for wwid in after.wwids.keys() & await removed_objects(store):
        if wwid not in before.wwids:
            dangers[wwid] = (
                f"LUN {wwid} was retired; delete its entry from the file, or bring it back with"
                f" `pathfleet config lun add {quote(wwid)}`"
            )
        elif before.wwids[wwid].get("nodes") != after.wwids[wwid].get("nodes"):
            columns = (await live.look(store)).columns
            gaining = (
                node for node in columns if is_allowed(after, wwid, node) and not is_allowed(before, wwid, node)
            )
            if nodes := [node for node in gaining if has_retired(columns[node], wwid)]:
                dangers[wwid] = (
                    f"LUN {wwid} was retired on {listed(nodes)}; correct its `nodes` in the file, or bring it back"
                    f" with `pathfleet config lun set {quote(wwid)} nodes=NODES`"
                )
    return dangers


async def _with_luns(
    store: Store, files: Current, given: Mapping[str, Mapping[str, str]], warnings: list[str]
) -> Current:
    """Return the files with exactly the `given` LUNs. Adds to `warnings` each unknown node of a changed entry."""
    old = files.configuration.wwids
    members = (await store.members()).nodes
    spelled = {
        wwid: values if values == old.get(wwid) else node_lists.spelled(members, values, warnings.append)
        for wwid, values in given.items()
    }
    luns = described_settings.luns(spelled, old, for_proxmox=files.proxmox_configures)
    return files if luns == old else files.edited(lambda text: configuration.with_wwids(text, luns))


async def _with_custom(store: Store, files: Current, given: str, warnings: list[str]) -> Current:
    """Return the files with the `given` custom text, in which hidden reservation keys are restored. Raises BadLine.

    On Proxmox VE, the defaults are part of that text, so the caller must set them again.
    """
    lines_before = line_of(given)  # the text begins below `custom: |`
    if lines := hidden_keys.lines_with_keys(given):
        raise BadLine(lines_before + lines[0], f"{described_settings.NO_KEYS}; write `{reservations.HIDDEN}` instead")
    text, lacking = hidden_keys.restored(trimmed(given), trimmed(files.custom))
    if text == trimmed(files.custom):
        return files
    warnings += [f"line {lines_before + line} becomes a comment, because the cluster has no key" for line in lacking]
    # with empty lines in front, the findings get the line numbers of the loaded file
    in_place = replace(files, overrides_content=("\n" * lines_before + text).encode())
    for finding in check(in_place, await config_files.published(store)):
        if finding.severity == "error":
            raise BadLine(finding.line, finding.message)
    if defaults := proxmox.defaults_in(text):
        raise BadLine(lines_before, f"move {', '.join(defaults)} from `custom` to `defaults`")
    return files.with_overrides(text)


async def _notes_change(
    store: Store, file: Description, stored: Notes, configured: Configuration, warnings: list[str]
) -> NotesChange | None:
    """Return the change of the names and other notes, None if they stay. Raises as `notes.edit_by_admin`."""
    if described_notes.matches(stored, file):
        return None
    seen = await live.look(store)
    luns = [*seen.view.known_luns(), *configured.names]
    graph = seen.fabric.graph(stored)
    after = described_notes.loaded(graph, file, luns)
    edit = partial(described_notes.moved_on, stored, after)
    preview = Consent(dry_run=True)  # it changes nothing, and keeps the plan
    await notes.edit_by_admin(store, seen, edit, preview)
    if preview.plan is None or preview.plan.no_change:
        return None
    warnings += (*preview.plan.warnings, *described_notes.absent(graph, file, luns))
    return NotesChange(edit, after, preview.plan)


def _diff(was: Description, becomes: Description) -> tuple[str, ...]:
    """Return the difference in the form of the exported file, because the files of nodes lack names and show keys."""
    if was == becomes:
        return ()
    old_lines = description.text(was).splitlines()
    new_lines = description.text(becomes).splitlines()
    return tuple(difflib.unified_diff(old_lines, new_lines, "cluster", "file", lineterm=""))


def _entries(described: Description) -> Iterator[tuple[str, ...]]:
    """Yield a key for each item of a description, without its value, to find out whether a load removes one."""
    yield from (("defaults", name) for name in described.defaults or ())
    for wwid, values in (described.luns or {}).items():
        yield "luns", wwid
        yield from (("luns", wwid, name) for name in values)
    yield from (("custom", *line.split()) for line in (described.custom or "").split("\n") if line)
    yield from (("names", owner) for owner in described.names or ())
    yield from (("on-demand", scope) for scope in described.on_demand or ())
    yield from (("joined", *group) for group in described.joined or ())
