"""Record the interface and stored data of a release for tests/upgrade: `record_release.py VERSION COMMIT`."""

from __future__ import annotations

import json
import os
import sqlite3
import subprocess
import sys
import tarfile
import tempfile
import time
from contextlib import closing
from pathlib import Path

REPOSITORY = Path(__file__).parents[1]
#: What the store and one node keep, below the directory of a demo.
DATA = (
    "store/*.db",
    "pve1/*.db",
    "pve1/*.json",
    "pve1/*.bin",
    "pve1-executor/*.json",
    "pve1-executor/apply/*",
    "etc/pve1/**/*",
    "backup.json",
    "bundle.gz",
)


def main(version: str, commit: str) -> None:
    """Run `record` with the source of the commit."""
    with tempfile.TemporaryDirectory() as work:
        archive = subprocess.check_output(["git", "archive", commit, "src"], cwd=REPOSITORY)
        subprocess.run(["tar", "-x", "-C", work], input=archive, check=True)
        code = "import sys, tools.record_release as tool; tool.record(*sys.argv[1:])"
        environment = {**os.environ, "PYTHONPATH": f"{work}/src:{REPOSITORY}"}
        subprocess.run([sys.executable, "-c", code, version, work], env=environment, check=True)


def record(version: str, work: str) -> None:
    """Write the missing records of the pathfleet that Python imports."""
    target = REPOSITORY / "tests/upgrade/releases" / version
    target.mkdir(exist_ok=True)
    if not (target / "data.tar.xz").exists():
        record_session(target, work)
    if not (target / "troubles.tar.xz").exists():
        record_troubles(target, work)


def record_session(target: Path, work: str) -> None:
    """Record the interface, and the data after an admin's session."""
    from tests.upgrade import interface, session  # noqa: PLC0415 - they import the release

    (target / "withdrawn.txt").touch()
    (target / "declared.txt").write_text(interface.to_text(interface.declared()))
    with session.running(Path(work)) as demo:
        (target / "session.txt").write_text(interface.to_text(session.observed(demo)))
        session.command("store backup {demo}/backup.json", demo)
        status, history = (json.loads(session.command(line, demo).out or "{}") for line in ("status >", "history >"))
        shown = {"time": int(time.time()), "printed": session.printed(demo), "status": status, "history": history}
        (demo / "shown.json").write_text(json.dumps(shown))
        pack(demo, target / "data.tar.xz", work)


def record_troubles(target: Path, work: str) -> None:
    """Record the data of a cluster with many troubles."""
    from tests.truth.admin import Admin, rehearse  # noqa: PLC0415 - they import the release
    from tests.upgrade import troubles  # noqa: PLC0415

    async def cause_and_pack(admin: Admin) -> None:
        await troubles.cause(admin)
        pack(admin.directory, target / "troubles.tar.xz", work)

    rehearse(troubles.SAN, cause_and_pack)


def pack(demo: Path, target: Path, work: str) -> None:
    """Write the data of a demo to an archive."""
    with tarfile.open(target, "w:xz") as archive:
        for file in sorted(file for pattern in (*DATA, "shown.json") for file in demo.glob(pattern)):
            source = copied(file, Path(work)) if file.suffix == ".db" else file
            # the records of all releases have the executor's files beside the agent's
            archive.add(source, str(file.relative_to(demo)).replace("pve1-executor/", "pve1/"), recursive=False)


def copied(database: Path, directory: Path) -> Path:
    """Return a consistent copy of a database that is in use."""
    copy = directory / database.name
    copy.touch(0o600)
    with closing(sqlite3.connect(database)) as source, closing(sqlite3.connect(copy)) as target:
        source.backup(target)
    return copy


if __name__ == "__main__":
    main(*sys.argv[1:])
