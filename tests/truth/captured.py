"""An audit of the bundles that the hosts of a lab would write now."""

from __future__ import annotations

import io

from pathfleet.capture import bundle
from pathfleet.capture.audit import Audit, Audited
from pathfleet.capture.model import Capture
from pathfleet.capture.node import capture_of
from pathfleet.lab import node as hosts
from pathfleet.lab.connections import LabConnections
from pathfleet.lab.san import San


def captures_of(san: San) -> list[Capture]:
    """Return the capture of each host that has power, after a bundle has kept it."""
    san.clock.catch_up()
    stream = io.BytesIO(b"".join(bundle.lines([_capture(node) for node in san.nodes.values() if node.powered])))
    return [*bundle.read(stream.readline(), stream)]


def audit_of(san: San, earlier: list[Capture] | None = None) -> Audit:
    """Return the audit of the hosts that have power. At least one must have it."""
    return Audited(captures_of(san), earlier or ()).document()


def _capture(node: hosts.Node) -> Capture:
    outputs = hosts._of_daemon(node)
    facts = hosts.facts_of(node, 0, outputs)
    return capture_of(facts, node.sysfs, outputs, node.kernel.kernel_paths(), LabConnections(node.kernel))
