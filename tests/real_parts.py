"""Run all targets that test real parts, side by side as far as the processors allow: `make test-real`.

A failure stops no other target. A later run on the same source repeats only those that have not passed.
"""

import hashlib
import json
import os
import re
import subprocess
import sys
import time
from collections.abc import Iterator, Mapping
from pathlib import Path

from tests.vm.image import cache_directory, lock

REPOSITORY = Path(__file__).parents[1]
#: The processors that each target keeps busy on average. The longest come first.
TARGETS = {
    "test-traffic": 1.0,
    "test-remedies": 0.9,
    "test-routine": 0.8,
    "test-reboot": 0.8,
    "test-cluster": 1.6,
    "test-load": 1.2,
    "test-histories": 1.0,
    "test-verdicts": 1.3,
    "test-messages": 1.6,
    "test-deb": 1.8,
    "test-transports": 2.0,  # its peak: a guest with less than a processor misses the deadline of a delivery
    "test-audit": 1.8,
    "test-platforms": 1.0,
    "test-proofs": 0.8,
    "test-rpm": 0.9,
    "test-nvme": 0.6,
}


def source_of(repository: Path) -> str:
    """Return a hash of all files that git does not ignore, committed or not."""
    listed = subprocess.check_output(["git", "ls-files", "-zco", "--exclude-standard"], cwd=repository, text=True)
    digest = hashlib.sha256()
    for name in sorted(listed.split("\0")):
        if (repository / name).is_file():
            digest.update(name.encode() + hashlib.sha256((repository / name).read_bytes()).digest())
    return digest.hexdigest()[:12]


def run(repository: Path, targets: Mapping[str, float], directory: Path, processors: float) -> dict[str, dict]:
    """Run the targets that have not passed, and return all results. The directory keeps them, and the logs."""
    directory.mkdir(exist_ok=True)
    files = {name: directory / f"{name}.json" for name in targets}
    results = {name: json.loads(file.read_text()) for name, file in files.items() if file.exists()}
    waiting, running = [name for name in targets if not results.get(name, {}).get("passed")], {}
    while waiting or running:
        free = processors - sum(targets[name] for name, _, _ in running.values())
        if name := next((each for each in waiting if targets[each] <= free or not running), None):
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
    return {name: results[name] for name in targets}


def _start(repository: Path, name: str, directory: Path) -> subprocess.Popen:
    print(f"{time.strftime('%T')} {name} starts", flush=True)
    with (directory / f"{name}.log").open("wb") as log:
        environment = {**os.environ, "PATHFLEET_RUN": str(directory)}
        return subprocess.Popen(
            ["make", name], cwd=repository, env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log
        )


def _counts(log: Path) -> str:
    """Return the last line of pytest, such as `1 failed, 19 passed`."""
    return ["no tests ran", *re.findall(r"(?m)^=+ (\d+ \w+.*) in [\d.]+s", log.read_text(errors="replace"))][-1]


def table(results: Mapping[str, dict]) -> Iterator[str]:
    yield f"{'TARGET':16} RESULT  MINUTES  CPU MINUTES  TESTS"
    for name, each in results.items():
        result = "passed" if each["passed"] else "FAILED"
        yield f"{name:16} {result}  {each['seconds'] / 60:7.1f}  {each['busy'] / 60:11.1f}  {each['tests']}"


def main() -> int:
    source, began = source_of(REPOSITORY), time.monotonic()
    directory = cache_directory() / f"real-{source}"
    print(f"logs: {directory}; remove it to run everything again", flush=True)
    with lock(directory):
        results = run(REPOSITORY, TARGETS, directory, len(os.sched_getaffinity(0)))
    print("", *table(results), f"this run took {(time.monotonic() - began) / 60:.1f} minutes", sep="\n")
    if source_of(REPOSITORY) != source:
        for name in results:
            (directory / f"{name}.json").unlink()
        print("the source has changed meanwhile, so these results do not count")
        return 1
    return int(not all(each["passed"] for each in results.values()))


if __name__ == "__main__":
    sys.exit(main())
