"""The sysfs of NVMe, as a real kernel had it."""

import json
from pathlib import Path

from pathfleet.core.maps.health import judge_all
from pathfleet.core.maps.listing import answer_of
from pathfleet.core.maps.maps import Daemon

RECORDINGS = Path(__file__).parents[1] / "data/nvme"


def restored(name, root):
    """Write a recording as files. Return the result of a direct read of namespace 1 in that state."""
    recording = json.loads((RECORDINGS / f"{name}.json").read_text())
    for link, directory in recording["links"].items():
        for each in (root / directory, (root / link).parent):
            each.mkdir(parents=True, exist_ok=True)
        (root / link).symlink_to(root / directory)
        for file, text in recording["files"][directory].items():
            (root / directory / file).write_text(text)
    return recording["read"]


def rows(reader, now=0):
    """Return the namespaces by NSID."""
    found = reader.read(now)
    answer = answer_of(Daemon.RUNNING, None, judge_all(found.namespaces, found.facts), found.facts)
    return {row.nvme.nsid: row for row in answer.maps}


def write(root, files):
    for name, text in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)
