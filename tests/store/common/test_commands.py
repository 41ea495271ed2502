"""Every command meets each file that it reads in a bad state, and is killed after each of its writes."""

import asyncio
import itertools
import json
import os
import re
import shutil
import signal
import sqlite3
import time
from contextlib import closing
from pathlib import Path

import click
import pytest

from pathfleet import __version__
from pathfleet.cli import pathfleet
from pathfleet.cluster.store import store_files, tokens
from pathfleet.core.alerts import deliveries, routes
from pathfleet.core.alerts import record as alerts
from pathfleet.core.config import configuration, record, renames
from pathfleet.core.config.rollout import stages
from pathfleet.core.doctor import actions
from pathfleet.core.fabric import windows
from pathfleet.core.report import node, notes
from pathfleet.core.storage import storagecfg, unfinished_work
from pathfleet.core.use.guests import last_known
from pathfleet.core.view import forgotten
from pathfleet.core.wire import removals
from pathfleet.store import aside_name
from pathfleet.store.sqlite.engine import SQLiteStore
from tests.cli.commands import run
from tests.cli.published import Cluster

pytestmark = pytest.mark.system

WORK = "--for 2h --reason firmware --yes"
#: LUN and ARRAY are ids. The file `saved` is a backup with other names, configuration, tokens and routes.
READING = (
    "status",
    "status --one-line",
    "causes",
    "impact fabric:B",
    "node pve2",
    "ready pve2",
    "doctor",
    "doctor explain single-path",
    "doctor mutes",
    "config diff",
    "config export",
    "config history",
    "config lint",
    "config lun list",
    "config overrides show",
    "config show",
    "config status",
    "fabric list",
    "name list",
    "maintenance list",
    "maintenance plan fabric:B",
    "maintenance wait --timeout 0",
    "storage list",
    "storage status",
    "store backup new",
    "store check",
    "store show multipath.cfg",
    "token list",
    "token proxmox",
)
WRITING = (
    "doctor mute clock-skew --days 1 --reason x",
    "doctor unmute single-path",
    "config alias LUN db --yes",
    "config clear --yes --force",
    "config lun add 3600a098038314c6c6e3f4b6f4c6c5a30 --force --yes",
    "config lun remove LUN --yes --force",
    "config load described --yes",
    "config lun set LUN paths-expected=2 --yes",
    "config overrides set overrides --yes",
    "config revert 1 --yes",
    "config set no-path-retry=3 --yes",
    "config unset no-path-retry --yes",
    "fabric join controller:ARRAY/1 controller:ARRAY/2",
    "fabric letter A B",
    "fabric on-demand cluster",
    "fabric replaced fabric:B",
    "fabric split controller:ARRAY/1",
    "name remove fabric:A",
    "name set fabric:B west",
    "maintenance start fabric:B --force " + WORK,
    "maintenance extend --for 1d",
    "maintenance end --force",
    "alerts routes add new mailto:root",
    "alerts routes remove root --yes",
    "storage add multipath other",
    "storage remove san --yes --force",
    "storage set san nodes=pve1 --yes --force",
    "store forget gone --yes",
    "store repair",
    "store restore saved --yes --force",
    "token add new --role admin",
    "token remove ci --yes",
)
#: The commands without a row, by what they need.
ELSEWHERE = {
    "no store": "maps, inspect, audit, bundle, completion, config properties, demo, lab",
    "an agent": "agent, top, events, history, report, accept, alerts list, alerts routes, alerts test, baseline",
    "an executor": "executor, config apply, config import, config migrate, storage activate, storage add lvm, "
    "storage allocate, storage content, storage deactivate, storage free, storage grow, storage path, storage rescan, "
    "storage resize, storage retire, storage add lun",
    "an editor": "config overrides edit",
    "etcd": "cluster",
}
STATES = {
    "empty": lambda _: b"",
    "cut": lambda content: content[: len(content) // 2],
    "of another form": lambda _: b"7",
    "later": lambda _: b'{"version": 99, "entries": [1]}',
    "later, readable": lambda content: (
        content.replace(b'"version":1,', b"")
        .replace(b',"version":1', b"")
        .replace(b"{", b'{"version":99,', content.startswith(b"{"))
    ),
}
#: Work goes on without these: the next write keeps a damaged one aside, and replaces it.
RECORDS = (
    record.FILE,
    stages.FILE,
    renames.FILE,
    alerts.FILE,
    deliveries.FILE,
    unfinished_work.FILE,
    removals.FILE,
    actions.FILE,
)
#: `status` has these instead of the name of a file.
PROBLEMS = ("A file of the cluster store is lost, damaged or outdated", "The cluster needs attention")
#: Commands that show ids instead of names.
WITHOUT_NAMES = ("maintenance list",)
#: People edit these, so any text is their content.
EDITED = (configuration.FILE, configuration.OVERRIDES_FILE, storagecfg.FILE)


class Site:
    """A store with every file, in the current directory."""

    def __init__(self, directory):
        self.directory, self.lun, self.array = directory, "", ""

    def fill(self):
        asyncio.run(Cluster(self.directory).has())
        self.lun = json.loads(self.types("status -o json").out)["luns"][0]["wwid"]
        Path("overrides").write_text('blacklist {\n\tdevnode "^zd"\n}\n')
        Path("described").write_text("version: 1\ndefaults: {verbosity: 3}\nnames: {fabric:B: west}\nend: true")
        Path("comment").write_text("# none\n")
        self.array = re.search(r"array:(\S+)", self.types("fabric list").out)[1]
        with closing(sqlite3.connect("cluster.db")) as connection, connection:
            old, new = '"versions":{}', f'"versions":{{"pathfleet":"{__version__}"}}'
            connection.execute(
                "UPDATE node_value SET value = CAST(replace(value, ?, ?) AS BLOB) WHERE key = ?", (old, new, node.KEY)
            )
        for line in (
            "config overrides set comment",
            "name set fabric:A north",
            "config set no-path-retry=5 --yes",
            "token add old --role admin",
            "store backup saved",
            "config set no-path-retry=7 --yes",
            "config lun add LUN",
            "token remove old --yes",
            "token add ci --role auditor",
            "alerts routes add root mailto:root",
            "doctor mute single-path --days 9 --reason x",
            "name set fabric:A east",
            "storage add multipath san",
            "maintenance start fabric:A " + WORK,
        ):
            self._renew_reports()
            ran = self.types(line)
            assert ran.code == 0, (line, ran)
        self.put(renames.FILE, renames.encode({"pve1": {self.lun: ("mpatha", "old")}}))
        self.put("pathfleet-storage-luns.json", b'{"storages":{},"version":1}')
        self.put("pathfleet-losses.json", b'{"files":{},"version":1}')
        self.put("pathfleet-copies.json", b'{"files":{},"version":1}')
        self.put(last_known.FILE, b'{"nodes":{},"version":1}')
        self.put(forgotten.FILE, forgotten.encode({"former": 1}))
        self.put(unfinished_work.FILE, b'{"runs":[],"version":1}')
        shutil.copy("cluster.db", "whole.db")

    def _renew_reports(self):
        """No agent runs here, so the nodes would count as silent after 15 s."""
        with closing(sqlite3.connect("cluster.db")) as connection, connection:
            connection.execute("UPDATE member SET seen = ?", (time.clock_gettime(time.CLOCK_BOOTTIME),))
            connection.execute(
                "UPDATE node_value SET value = CAST(json_set(CAST(value AS TEXT), '$.time', ?) AS BLOB)",
                (int(time.time()),),
            )

    def reset(self, line=""):
        """Return to the filled store, with what the command `line` needs."""
        for left in (*Path().glob("cluster.db-*"), *Path().glob("new")):
            left.unlink()
        shutil.copy("whole.db", "cluster.db")
        self._renew_reports()
        if line.startswith("store forget"):
            with closing(sqlite3.connect("cluster.db")) as connection, connection:
                connection.execute("INSERT INTO member VALUES ('gone', 1, NULL, NULL)")
        if line.startswith("fabric"):
            self.put(windows.FILE, windows.encode((), 0))
        if line.startswith("fabric split"):
            self.types("fabric join controller:ARRAY/1 controller:ARRAY/2")

    def types(self, line):
        absent = f"{self.directory}/none"
        places = dict.fromkeys(("api_socket", "executor_socket", "multipathd_socket", "sysfs"), absent)
        return run(
            *line.replace("LUN", self.lun).replace("ARRAY", self.array).split(),
            node="pve1",
            state_directory=str(self.directory),
            **places,
        )

    def files(self):
        with closing(sqlite3.connect("cluster.db")) as connection:
            return dict(connection.execute("SELECT name, content FROM file WHERE content IS NOT NULL"))

    def put(self, name, content):
        with closing(sqlite3.connect("cluster.db")) as connection, connection:
            connection.execute("INSERT OR REPLACE INTO file VALUES (?, 'put', 1, ?)", (name, content))


@pytest.fixture(scope="module")
def filled(tmp_path_factory):
    site = Site(tmp_path_factory.mktemp("store"))
    with pytest.MonkeyPatch.context() as patch:
        patch.chdir(site.directory)
        site.fill()
        yield site


@pytest.fixture
def site(filled):
    filled.reset()
    return filled


def commands(group=pathfleet, words=()):
    for name in group.list_commands(click.Context(group)):
        command = group.get_command(click.Context(group), name)
        if not isinstance(command, click.Group) or command.invoke_without_command:
            yield " ".join((*words, name))
        if isinstance(command, click.Group):
            yield from commands(command, (*words, name))


def test_every_command_and_file_has_a_row(site):
    others = [name for names in ELSEWHERE.values() for name in names.split(", ")]
    rows = [f"{line} " for line in (*READING, *WRITING)]
    assert not [
        name
        for name in commands()
        if not ({name, name.split()[0]} & {*others} or any(row.startswith(f"{name} ") for row in rows))
    ]
    assert site.files().keys() == {*store_files.ALL} == {*store_files.FORMS, *EDITED}


def plain(ran):
    """Return a result without times and secrets."""
    return ran.code, re.sub(r"[\w-]{43}|[\d.]+| +", "", ran.out)


@pytest.mark.parametrize("line", [*READING, *WRITING])
def test_a_command_names_a_bad_file_or_does_not_need_it_and_never_loses_it(site, line, monkeypatch):
    site.reset(line)
    whole, read, original = site.files(), set(), SQLiteStore.read
    monkeypatch.setattr(SQLiteStore, "read", lambda store, name: read.add(name) or original(store, name))
    usual = site.types(line)
    assert usual.code < 64, usual
    faults = []
    for name, (state, spoil) in itertools.product(sorted(read & store_files.FORMS.keys()), STATES.items()):
        if state == "of another form" and name not in RECORDS:  # like "cut", unless a command goes on
            continue
        site.reset(line)
        site.put(name, bad := spoil(whole[name]))
        ran, after = site.types(line), site.files()
        may_move = not state.startswith("later") and (
            name in RECORDS or line.startswith(("store repair", "store restore"))
        )
        if (
            bad != whole[name]
            and after.get(name) != bad
            and not (may_move and after.get(aside_name(name, bad)) == bad)
        ):
            faults.append((name, state, "lost"))
        is_named = any(text in ran.out + ran.err for text in (name, *PROBLEMS))
        if name == notes.FILE and line in WITHOUT_NAMES:
            ran.out = ran.out.replace("fabric A", "fabric east")
        if "Traceback" in ran.err or not (is_named or plain(ran) == plain(usual)):
            faults.append((name, state, ran.code, {*ran.out.splitlines()} ^ {*usual.out.splitlines()}, ran.err))
    assert not faults, "\n".join(map(str, faults))


def killed(site, line, writes):
    """Run a command in a process that is killed after so many writes. Return whether it came that far."""
    if child := os.fork():
        return os.WIFSIGNALED(os.waitpid(child, 0)[1])
    swap, count = SQLiteStore.swap, itertools.count(1)

    async def counted(*arguments):
        revision = await swap(*arguments)
        if next(count) == writes:
            os.kill(os.getpid(), signal.SIGKILL)
        return revision

    try:
        SQLiteStore.swap = counted
        site.types(line)
    finally:
        os._exit(0)


def effect(files):
    """Return what admins have set, without times and secrets."""
    names = (*store_files.SUBJECTS, notes.FILE, windows.FILE)
    return {name: re.sub(rb"[0-9a-f]{64}|\b1\d{9}\b", b"", files.get(name, b"")) for name in names}


@pytest.mark.filterwarnings("ignore:This process .* is multi-threaded")
@pytest.mark.parametrize("line", WRITING)
def test_a_killed_command_leaves_a_true_history_and_can_be_repeated_at_once(site, line):
    def prepare():
        site.reset(line)
        if line == "store repair":
            site.put(tokens.FILE, b"{")

    prepare()
    before = site.files()
    ran = site.types(line)
    assert ran.code == 0, ran
    done, known = site.files(), len(record.decode(before[record.FILE]).changes)
    recorded = [name for name in store_files.SUBJECTS if before[name] != done.get(name)]
    is_recorded = before[record.FILE] != done[record.FILE]
    for writes in itertools.count(1):
        prepare()
        if not killed(site, line, writes):
            break
        now = site.files()
        entries = json.loads(site.types("config history -o json").out)
        entries = sorted(entries, key=lambda each: each["id"])[known:]
        assert all(each["author"] for each in entries), (writes, entries)
        if is_recorded and any(before[name] != now.get(name) for name in recorded):
            assert entries, writes
        if entries and "not finished" not in str(entries) and "restore" not in line:
            assert effect(now) == effect(done), (writes, entries)
        if line.startswith(("config", "store restore")) and effect(now) not in (effect(before), effect(done)):
            assert unfinished_work.salvage(now.get(unfinished_work.FILE)), writes
        if effect(now) != effect(done):
            ran = site.types(line)
            assert (ran.code, effect(site.files())) == (0, effect(done)), (writes, ran)
            assert not unfinished_work.salvage(site.files().get(unfinished_work.FILE)), writes
        assert site.types("store check").code == 0, writes
    assert writes > 1


def test_a_restore_can_give_a_window_its_part_again_and_names_what_stays_damaged(site):
    assert site.types("store restore saved --yes --force").code == 0
    lines = (
        "maintenance end --force",
        "fabric letter A B",
        "store backup own",
        f"maintenance start north --force {WORK}",
    )
    assert [site.types(line).code for line in lines] == [0] * len(lines)
    site.put(notes.FILE, b"")
    for line in ("store repair", "store restore own --yes", "maintenance extend north --for 1h"):
        assert site.types(line).code == 0, line
    site.put(windows.FILE, b"")
    ran = site.types("store restore own --yes")
    assert "maintenance.json stays damaged" in ran.out + ran.err


def test_an_emptied_configuration_replaces_no_backup(site):
    assert site.types("store backup good").code == site.types("store backup good --force").code == 0
    site.put("multipath.cfg", b"")
    ran = site.types("store backup good --force")
    assert (ran.code, "may be the last good copy" in ran.err) == (69, True)


def test_a_restore_warns_of_an_open_window_and_never_turns_it_to_another_part(site):
    for line in ("store restore saved --yes --force", "token add new --role admin", "store restore saved --dry-run"):
        ran = site.types(line)
        assert (ran.out + ran.err).count("in maintenance: fabric ") == line.startswith("store")
    for line in ("maintenance end --force", "fabric letter A B", f"maintenance start north --force {WORK}"):
        assert site.types(line).code == 0
    before = site.files()
    ran = site.types("store restore saved --yes --force")
    assert (ran.code, "fabric:B is another component" in ran.err, site.files()) == (69, True, before)
    for line in (
        "maintenance end --force",
        f"maintenance start node:pve2 --force {WORK}",
        "store restore saved --yes --force",
    ):
        assert site.types(line).code == 0


@pytest.mark.parametrize(
    ("name", "line", "code"),
    [
        (windows.FILE, f"maintenance start fabric:B {WORK}", 3),
        (windows.FILE, "fabric letter A B", 69),
        (notes.FILE, "name list", 69),
        (notes.FILE, "store backup saved --force", 69),
        (routes.FILE, "store backup saved --force", 69),
    ],
)
def test_an_empty_file_is_not_an_absent_one(site, name, line, code):
    site.put(name, b"")
    good = Path("saved").read_bytes()
    assert (site.types(line).code, Path("saved").read_bytes()) == (code, good)
