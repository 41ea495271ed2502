"""The findings that the doctor prints for a cluster."""

from pathfleet.cluster.doctor import diagnosis
from pathfleet.core.doctor.rules import RULES


def look(examined):
    """Return all findings with their mutes, and the rules that failed. Current failures come first, by severity."""
    found, failed = diagnosis._run(examined, RULES)
    return [(finding, match.mute) for finding, match in diagnosis._findings(found, examined)], failed
