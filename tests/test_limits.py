"""The table of limits has the numbers of the code."""

import re
from pkgutil import resolve_name

from tests.manual.contents import DOCS, commands

#: The number or the pattern that enforces each limit. Other rows name an option.
SOURCES = {
    "settings file": "settings.SIZE_LIMIT",
    "file for `inspect`": "features.audit.bundle.model.SIZE_LIMIT",
    "maps for `inspect`": "features.audit.bundle.model.MAPS_LIMIT",
    "maps, path groups and paths together for `inspect`": "features.audit.bundle.model.OBJECTS_LIMIT",
    "text, file of a report, answer of a host or capture for `audit`": "features.audit.bundle.model.SIZE_LIMIT",
    "lines of a text for `inspect` or `audit`": "features.audit.bundle.model.LINES_LIMIT",
    "log for `audit`, without compression; its lines do not count as text": (
        "features.audit.logs.pasted.blocks.LOG_LIMIT"
    ),
    "separate logs in a text": "features.audit.logs.pasted.sieve._EXCERPTS_LIMIT",
    "commands in a pasted text": "features.audit.outputs.pieces.COMMANDS_LIMIT",
    "headings and answers of hosts in a text": "features.audit.outputs.pieces._ANSWERS_LIMIT",
    "archive for `audit` with those in it, without compression": "features.audit.sources.streams.ARCHIVE_LIMIT",
    "zeros and blanks after the archives in one file": "features.audit.sources.streams._PADDING_LIMIT",
    "files in such an archive, or in a directory": "features.audit.sources.streams.MEMBERS_LIMIT",
    "archives, compressions and links within each other": "features.audit.sources.streams.DEPTH_LIMIT",
    "directories in the sysfs of a capture": "features.audit.sysfs.tree._DIRECTORIES_LIMIT",
    "bundle, with compression": "features.audit.bundle.bundle._PACKED_LIMIT",
    "the part of an archive or of an unpacked report that is about storage": (
        "features.audit.sources.support_reports.KEPT_LIMIT"
    ),
    "captures in an audit": "features.audit.bundle.model.CAPTURES_LIMIT",
    "bundle, without compression": "features.audit.bundle.bundle.BUNDLE_LIMIT",
    "each file for the prediction of a reboot, such as fstab": "system.boot.files._FILE_LIMIT",
    "iSCSI node records for that prediction": "system.boot.files._FILES_LIMIT",
    "file of hosts": "features.audit.sources.ssh._HOSTS_LIMIT",
    "custom configuration, or a file for `config lint`": "core.config.language.lint.SIZE_LIMIT",
    "each file for `config import`": "system.facts.node_files.FILE_LIMIT",
    "line of multipath.conf": "core.config.language.tokens.LINE_LIMIT",
    "regular expression, with its repetitions written out": "core.config.language.ere.SIZE_LIMIT",
    "nested groups in a regular expression": "core.config.language.ere._DEPTH_LIMIT",
    "settings that a canary node of Proxmox VE tries": "core.config.proxmox_rules.TEXT_LIMIT",
    "file in the store, such as `multipath.cfg`": "store.FILE_LIMIT",
    "backup": "cluster.store.backup.SIZE_LIMIT",
    "maps in the report of a node": "core.report.report.MAPS_LIMIT",
    "token or URL on standard input": "saved.LINE_LIMIT",
    "comment of a change or token": "cluster.config.author.COMMENT_LIMIT",
    "WWID": "core.storage.volumes._WWID",
    "name of a storage": "core.storage.storagecfg._NEW_ID",
    "name of a volume group": "core.storage.volumes._GROUP",
    "name of a volume": "core.storage.volumes._VOLUME",
    "size of a volume": "core.text.quantities.SIZE_LIMIT",
    "name of a node that joins": "features.etcd_setup.join._NODE",
    "name of a token": "cluster.store.tokens._NAME",
    "name of a notification target": "core.alerts.routes.NAME",
    "notification targets": "core.alerts.routes.LIMIT",
    "URL of a notification target": "core.alerts.routes.URL_LIMIT",
    "interval of reminders": "core.alerts.routes.REMIND_LIMIT",
    "mutes": "core.doctor.mutes.LIMIT",
    "reason of a mute": "cluster.doctor.diagnosis.REASON_LIMIT",
    "subject of a mute": "core.doctor.findings.SUBJECT_LIMIT",
    "maintenance window": "core.fabric.windows.LONGEST_DAYS",
    "reason of a maintenance window": "core.fabric.windows.REASON_LIMIT",
    "name of a component or of the cluster": "core.report.notes.NAME_LIMIT",
    "body of a request": "api.server.parameters.BODY_LIMIT",
    "parameters in a query or form": "api.server.parameters._FIELDS_LIMIT",
    "event streams of an agent": "api.view.events.LISTENERS_LIMIT",
    "SAN file of the lab": "lab.fabric.san_file.SIZE_LIMIT",
    "ports or LUNs of the lab": "lab.fabric.san_file.PARTS_LIMIT",
    "paths of the lab, counted without zones": "lab.fabric.san_file.PATHS_LIMIT",
    "timeline of the lab": "lab.demo.client.LINE_LIMIT",
    "steps of a timeline, with each flap": "lab.fabric.timeline._STEPS_LIMIT",
}
UNITS = {"KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30, "PiB": 1 << 50}


def enforced(row):
    if row not in SOURCES:
        name, _, option = row.strip("`").rpartition(" ")
        return next(each.type.max for each in dict(commands())[f"pathfleet {name}"].params if option in each.opts)
    found = resolve_name(f"pathfleet.{SOURCES[row]}")
    return found if isinstance(found, int) else max(size for size in range(300) if re.fullmatch(found, "a" * size))


def test_the_reference_states_the_limits_that_the_code_enforces():
    table = (DOCS / "reference/input.md").read_text().partition("| input | limit |\n")[2]
    rows = re.findall(r"^\| (.+) \| \D*([0-9,]+) ?(\w*) \|$", table, re.MULTILINE)
    stated = {row: int(number.replace(",", "")) * UNITS.get(unit, 1) for row, number, unit in rows}
    assert len(stated) == table.count("\n| ")
    assert stated == {row: enforced(row) for row in {*stated, *SOURCES}}
