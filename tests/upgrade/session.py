"""An admin's session with a demo: the exit codes, JSON fields and metrics that a script sees.

Only add steps, at places where they do not change the results of others.
"""

import json
import re
import subprocess
import sys
import tomllib
from contextlib import contextmanager

import httpx2
from prometheus_client.parser import text_string_to_metric_families

from tests.cli.commands import run
from tests.patience import BUSY_SECONDS, PROCESS_SECONDS, block_until
from tests.upgrade.interface import grouped

LUNS = {"A": "3600a098038314c6c6e3f4b6f4c6c5a30", "B": "3600a098038314c6c6e3f4b6f4c6c5a31"}
SAN = f"""
name = "small"
switches = [{{ name = "switch-a", fabric = "a" }}, {{ name = "switch-b", fabric = "b" }}]
arrays = [{{ name = "array1" }}]
hosts = [{{ name = "pve", count = 2, version = "0.9.4" }}]
luns = [
    {{ name = "a", size = "10G", wwid = "{LUNS["A"]}", listed = false }},
    {{ name = "b", size = "10G", wwid = "{LUNS["B"]}" }},
]
"""
#: Commands with ` >` print JSON.
CHANGES = """
config import --node-files {demo}/../root --yes >
config lun add {A} >
config set no-path-retry=7 >
config overrides set {demo}/../overrides >
storage add multipath disks >
token add ci --role operator --comment nightly
doctor mute single-path --days 3650 --reason cabling
doctor mute stale-map --days 3650 --reason retired --subject {B}
doctor mute two-luns-one-wwid --days 3650 --reason clone
"""
#: A script must now confirm these. The records have them without `--yes`.
CONFIRMED = ("config set no-path-retry=7 >",)
HEALTHY = """
doctor explain single-path >
config lint >
config properties >
config lun list >
baseline show >
store check >
lab faults >
impact >
impact fabric:A >
maps nothing
config set no-path-retry=never
"""
BROKEN = """
status >
causes >
doctor >
node pve1 >
maps >
maps {A} >
config status >
config diff >
storage status >
storage content disks >
history >
alerts list >
lab show --directory {demo} >
alerts routes add hook json://{api}/ --only-errors --remind 2
"""
#: Commands that print only what is stored.
STORED = """
config show >
config overrides show >
config history >
config history 2 >
storage list >
token list >
doctor mutes >
"""


def command(line, demo):
    api = tomllib.loads((demo / "pve1.toml").read_text()).get("api-address")
    arguments = [word.format(demo=demo, api=api, **LUNS) for word in line.replace(" >", " -o json").split()]
    return run("--config", f"{demo}/pve1.toml", *arguments)


def has_paths(demo, expected):
    luns = json.loads(command("status >", demo).out or "{}").get("luns", ())
    return sorted(cell["paths-active"] or 0 for lun in luns for cell in lun["nodes"].values()) == expected


@contextmanager
def running(directory):
    """Run a demo below `directory`, and yield its own directory."""
    demo = directory / "demo"
    (directory / "san.toml").write_text(SAN)
    (directory / "overrides").write_text('blacklist {\n\tdevnode "^zd"\n}\n')
    (directory / "root/etc").mkdir(parents=True)
    (directory / "root/etc/multipath.conf").write_text("defaults {\n\tpolling_interval 1\n}\n")
    arguments = [sys.executable, "-m", "pathfleet", "demo", "--topology", directory / "san.toml", "--directory", demo]
    with subprocess.Popen(arguments, stdout=subprocess.PIPE) as process:
        try:
            assert process.stdout.readline()
            block_until(lambda: has_paths(demo, [4, 4]) and len([*demo.glob("*.api")]) == 2, seconds=PROCESS_SECONDS)
            block_until(lambda: '"source": "agent"' in command("node pve2 >", demo).out, seconds=PROCESS_SECONDS)
            yield demo
        finally:
            process.terminate()
            process.communicate()


def observed(demo):
    """Run the session, and return what it saw."""
    seen = [*_steps(CHANGES, demo)]
    block_until(
        lambda: command("config status", demo).code == 0 and has_paths(demo, [4, 4, 4, 4]), seconds=PROCESS_SECONDS
    )
    seen += _steps(HEALTHY, demo)
    assert command("lab break pve1-hba0 --directory {demo}", demo).code == 0
    block_until(lambda: has_paths(demo, [2, 2, 4, 4]), seconds=PROCESS_SECONDS)
    block_until(
        lambda: '"kind": "cause"' in (ran := command("history >", demo)).out or "No such" in ran.err,
        seconds=PROCESS_SECONDS,
    )
    block_until(lambda: command("causes", demo).code in (1, 64), seconds=PROCESS_SECONDS)
    line = command("status --one-line", demo)
    words = [f"exit={line.code}", *line.out.split()[:2], *re.findall(r"\S+=", line.out.rpartition("|")[2])]
    seen += [("status --one-line", word) for word in words]
    return grouped([*seen, *_metrics(demo), *_steps(BROKEN, demo), *_steps(STORED, demo)])


def printed(demo):
    """Return the output of the commands that print what is stored."""
    results = {line: command(line, demo) for line in STORED.strip().splitlines()}
    return {line: json.loads(ran.out) for line, ran in results.items() if ran.code == 0}


def _steps(script, demo):
    for line in script.strip().splitlines():
        ran = command(f"{line} --yes" if line in CONFIRMED else line, demo)
        if not re.search("No such (command|option)|unknown (finding|code)", ran.err):  # a step for other releases
            yield line, f"exit={ran.code}"
            if line.endswith(">") and ran.out:
                yield from _fields(line, "", json.loads(ran.out))


def _fields(subject, name, value):
    """Yield the name and type of each field. Null counts as a field without a type."""
    if isinstance(value, dict):
        for key, each in value.items():
            key = re.sub(r"^(pve\d|3600\w+)$", "*", key)  # noqa: PLW2901
            yield f"{subject}{name}.", key
            yield from _fields(f"{subject}{name}.", key, each)
    elif isinstance(value, list):
        for each in value:
            yield from _fields(subject, f"{name}[]", each)
    elif value is not None:
        yield subject, f"{name}:{'num' if type(value) in (int, float) else type(value).__name__}"


def _metrics(demo):
    with httpx2.Client(transport=httpx2.HTTPTransport(uds=f"{demo}/pve1.api"), timeout=BUSY_SECONDS) as client:
        text = client.get("http://localhost/api2/json/metrics").raise_for_status().text
    for family in text_string_to_metric_families(text):
        yield f"metric {family.name}", family.type
        for label, value in (pair for sample in family.samples for pair in sample.labels.items()):
            yield f"metric {family.name}", f"{label}={value if label in ('state', 'health', 'flag') else ''}"
