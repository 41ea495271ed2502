"""An audit of the bundles that the hosts of a lab would write now."""

from __future__ import annotations

import io
from pathlib import Path

from pathfleet.features.audit.audit import Audit, Audited
from pathfleet.features.audit.bundle import bundle
from pathfleet.features.audit.bundle.model import Capture
from pathfleet.features.audit.sources.this_node import capture_of
from pathfleet.lab.fabric.san import San
from pathfleet.lab.host import node as hosts
from pathfleet.lab.host.connections import LabConnections
from pathfleet.lab.host.sysfs_tree import Tree
from pathfleet.system.maps.sysfs import Sysfs


def captures_of(san: San, directory: Path | None = None) -> list[Capture]:
    """Return the capture of each host that has power, after a bundle has kept it.

    With a directory, each host writes its sysfs there, and is read through these files.
    """
    san.clock.catch_up()
    captures = [_capture(node, directory) for node in san.nodes.values() if node.powered]
    stream = io.BytesIO(b"".join(bundle.lines(captures)))
    return [*bundle.read(stream.readline(), stream)]


def audit_of(san: San, earlier: list[Capture] | None = None) -> Audit:
    """Return the audit of the hosts that have power. At least one must have it."""
    return Audited(captures_of(san), earlier or ()).document()


def _capture(node: hosts.Node, directory: Path | None) -> Capture:
    outputs = hosts._of_daemon(node)
    facts = hosts.facts_of(node, 0, outputs)
    sysfs = node.sysfs
    if directory:
        sysfs = Sysfs(directory / node.name / "sys")
        Tree(node.kernel, sysfs.root).write()
    return capture_of(facts, sysfs, outputs, node.kernel.kernel_paths(), LabConnections(node.kernel))
