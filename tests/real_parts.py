"""Test on real kernels: one part, or several side by side as far as the processors allow. `make test-real` runs this.

A failure stops no other part. A later run of several on the same source repeats only those that have not passed.
"""

import argparse
import hashlib
import json
import os
import re
import subprocess
import sys
import time
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import NamedTuple

from tests.vm.image import cache_directory, lock

REPOSITORY = Path(__file__).parents[1]
#: Two workers with a guest each take the tests in their order. With more guests than processors, deadlines pass.
TWO_GUESTS = "-rA -n 2 --dist load --maxschedchunk 1"


class Part(NamedTuple):
    """The processors that a part keeps busy on average, its tests, the options of pytest, and its Debian packages."""

    processors: float
    tests: str
    options: str = ""
    packages: tuple[str, ...] = ()


#: The longest come first.
PARTS = {
    "traffic": Part(1.0, "tests/vm/traffic", f"{TWO_GUESTS} --dist loadgroup"),
    "remedies": Part(0.9, "tests/vm/remedies"),
    # its peak: a slower agent misses the deadline of its store, and then pages for a LUN that was removed on purpose
    "routine": Part(1.4, "tests/vm/routine", "-s -v"),
    # its peak: an agent with less than a processor dates the end of an outage late
    "guests": Part(2.0, "tests/vm/guests", "-s -v"),
    "reboot": Part(0.8, "tests/vm/reboot", "-s -v"),
    "cluster": Part(1.6, "tests/vm/cluster", "-s --ignore tests/vm/cluster/test_upgrade.py"),
    "upgrade": Part(1.6, "tests/vm/cluster/test_upgrade.py", "-s"),
    "load": Part(1.2, "tests/vm/load", "-s -v"),
    "histories": Part(1.4, "tests/vm/san/test_histories.py", "-rA -n 3"),
    "verdicts": Part(1.3, "tests/vm/verdicts", TWO_GUESTS),
    "messages": Part(1.6, "tests/vm/messages", TWO_GUESTS),
    "deb": Part(1.8, "tests/packaging", f"{TWO_GUESTS} --ignore tests/packaging/test_rpm.py", ("lintian",)),
    # its peak: a guest with less than a processor misses the deadline of a delivery
    "transports": Part(2.0, "tests/vm/san", "-rA -n 2 --dist loadgroup --ignore tests/vm/san/test_histories.py"),
    "audit": Part(1.8, "tests/vm/audit", TWO_GUESTS),
    "platforms": Part(1.0, "tests/vm/platforms", "-s -v", ("qemu-user",)),
    "proofs": Part(0.8, "tests/vm/node", "-m real --ignore tests/vm/node/test_nvme.py"),
    "rpm": Part(0.9, "tests/packaging/test_rpm.py", "-s", ("rpm",)),
    "nvme": Part(0.6, "tests/vm/node/test_nvme.py", "-s"),
    "zabbix": Part(0.4, "tests/zabbix", "-s -v"),  # it unpacks its packages, whose installation would enable services
}


def source_of(repository: Path) -> str:
    """Return a hash of all files that git does not ignore, committed or not."""
    listed = subprocess.check_output(["git", "ls-files", "-zco", "--exclude-standard"], cwd=repository, text=True)
    digest = hashlib.sha256()
    for name in sorted(listed.split("\0")):
        if (repository / name).is_file():
            digest.update(name.encode() + hashlib.sha256((repository / name).read_bytes()).digest())
    return digest.hexdigest()[:12]


def run(repository: Path, parts: Mapping[str, float], directory: Path, processors: float) -> dict[str, dict]:
    """Run the parts that have not passed, and return all results. The directory keeps them, and the logs."""
    directory.mkdir(exist_ok=True)
    files = {name: directory / f"{name}.json" for name in parts}
    results = {name: json.loads(file.read_text()) for name, file in files.items() if file.exists()}
    waiting, running = [name for name in parts if not results.get(name, {}).get("passed")], {}
    while waiting or running:
        free = round(processors - sum(parts[name] for name, _, _ in running.values()), 1)
        if name := next((each for each in waiting if parts[each] <= free or not running), None):
            waiting.remove(name)
            process = _start(repository, name, directory)
            running[process.pid] = name, process, time.monotonic()
            continue
        pid, status, usage = os.wait4(-1, 0)
        if pid in running:
            name, process, began = running.pop(pid)
            process.returncode = os.waitstatus_to_exitcode(status)
            counts = _counts(directory / f"{name}.log")
            results[name] = {
                "passed": status == 0 and "passed" in counts,
                "seconds": time.monotonic() - began,
                "busy": usage.ru_utime + usage.ru_stime,
                "tests": counts,
            }
            files[name].write_text(json.dumps(results[name]))
            print(f"{time.strftime('%T')} {name}: {counts}", flush=True)
    return {name: results[name] for name in parts}


def _start(repository: Path, name: str, directory: Path) -> subprocess.Popen:
    print(f"{time.strftime('%T')} {name} starts", flush=True)
    with (directory / f"{name}.log").open("wb") as log:
        environment = {**os.environ, "PATHFLEET_RUN": str(directory)}
        return subprocess.Popen(
            ["make", "test-real", f"PART={name}"],
            cwd=repository,
            env=environment,
            stdin=subprocess.DEVNULL,
            stdout=log,
            stderr=log,
        )


def _counts(log: Path) -> str:
    """Return the last line of pytest, such as `1 failed, 19 passed`."""
    return ["no tests ran", *re.findall(r"(?m)^=+ (\d+ \w+.*) in [\d.]+s", log.read_text(errors="replace"))][-1]


def table(results: Mapping[str, dict]) -> Iterator[str]:
    yield f"{'PART':16} RESULT  MINUTES  CPU MINUTES  TESTS"
    for name, each in results.items():
        result = "passed" if each["passed"] else "FAILED"
        yield f"{name:16} {result}  {each['seconds'] / 60:7.1f}  {each['busy'] / 60:11.1f}  {each['tests']}"


def _install(*parts: Part) -> None:
    packages = [package for part in parts for package in part.packages]
    subprocess.run(["tools/system_deps", *packages], cwd=REPOSITORY, check=True)


def run_one(part: Part) -> int:
    _install(part)
    pytest = Path(sys.executable).with_name("pytest")
    return subprocess.call([pytest, "-m", "", *part.options.split(), part.tests], cwd=REPOSITORY)


def run_several(parts: Mapping[str, Part]) -> int:
    _install(*parts.values())
    source, began = source_of(REPOSITORY), time.monotonic()
    directory = cache_directory() / f"real-{source}"
    print(f"logs: {directory}; remove it to run everything again", flush=True)
    with lock(directory):
        busy = {name: part.processors for name, part in parts.items()}
        results = run(REPOSITORY, busy, directory, len(os.sched_getaffinity(0)))
    print("", *table(results), f"this run took {(time.monotonic() - began) / 60:.1f} minutes", sep="\n")
    if source_of(REPOSITORY) != source:
        for name in results:
            (directory / f"{name}.json").unlink()
        print("the source has changed meanwhile, so these results do not count")
        return 1
    return int(not all(each["passed"] for each in results.values()))


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("parts", nargs="*", help=f"by default all: {', '.join(PARTS)}")
    chosen = parser.parse_args().parts or list(PARTS)
    if unknown := [name for name in chosen if name not in PARTS]:
        parser.error(f"no part is called {unknown[0]}")
    if len(chosen) == 1:
        sys.exit(run_one(PARTS[chosen[0]]))
    sys.exit(run_several({name: part for name, part in PARTS.items() if name in chosen}))
