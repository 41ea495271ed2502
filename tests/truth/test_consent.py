"""Every command and route that changes something has a plan, and does no harm without consent.

The commands come from the command tree and the routes from the OpenAPI document, so a new one fails here until it has
a row in `CHANGES`, or a reason why it needs no plan. A row whose plan asks also says what happens `meanwhile`.
"""

import asyncio
import re
import threading
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import partial

import click
import httpx2
import msgspec
import pytest

from pathfleet.api.server import openapi
from pathfleet.cli import pathfleet
from pathfleet.cluster.change.consent import Consent
from pathfleet.cluster.store import store_files
from pathfleet.core.doctor import mutes
from pathfleet.core.fabric import windows
from pathfleet.core.text.plan import ChangePlan
from pathfleet.lab.use.workload import Workload
from pathfleet.routes import OPERATIONS
from pathfleet.settings import load
from pathfleet.store import open_store
from tests.truth import timelapse
from tests.truth.admin import rehearse, site

SAN = site(hosts=2) + '[[luns]]\nname = "new"\nsize = "2G"\nlisted = false\nin-use = false\n'
MULTIPATH = "/cluster/multipath"
WINDOW = "--for 1h --reason work"
#: The exit codes of a refusal: that of a check such as `maintenance start`, of an invalid name, and of all others.
REFUSALS = (2, 64, 69)
WAY_AROUND = re.compile(r"--force|--without|`force`")

NO_PLAN = {
    "it only reads": "status, doctor explain, doctor mutes, impact, maintenance list, maintenance wait, alerts list, "
    "config diff, config history, config lint, config lun list, config overrides show, config properties, "
    "config show, config status, storage content, storage list, storage path, storage status, causes, top, node, "
    "maps, events, maintenance plan, ready, "
    "history, inspect, audit, baseline show, fabric list, name list, cluster members, cluster settings, store check, "
    "store show, token list, completion, POST /cluster/multipath/overrides/lint",
    "it writes only the file that the admin names": "bundle, report, store backup, config export",
    "it only sends a message": "alerts test, POST /cluster/multipath/alerts/routes/{name}/test",
    "it is a service": "agent, executor",
    "it changes only a simulation": "demo, lab",
    "it changes only the client's own session": "POST /access/session, DELETE /access/session",
    "it is a step between nodes": "POST /cluster/multipath/alerts/permit, POST /nodes/{node}/work",
}
#: These have a plan, but do not run in a lab. The tests of their subjects check their consent.
NOT_IN_A_LAB = {
    "etcd": "cluster init, cluster token, cluster join, cluster leave, cluster promote, cluster demote",
    "Proxmox VE": "config migrate, token proxmox",
    "a node without an executor": "config apply",
    "an editor": "config overrides edit",
}


@dataclass
class Change:
    """A command line, its route with the same parameters, and the consent that it needs: none, yes or force.

    `given` has commands, and faults that start with `!`. `repeats`: a second run finds nothing to do.
    `meanwhile`: such steps for the time while the question waits. After them, the change would exceed its plan.
    """

    line: str
    needs: str
    route: str = ""
    parameters: dict = field(default_factory=dict)
    given: tuple[str, ...] = ()
    repeats: bool = True
    meanwhile: tuple[str, ...] = ()


CONFIGURED = ("config import --yes --no-canary",)
SETTING = (*CONFIGURED, "config set max-sectors-kb=512 --yes --no-canary")
LOST_PORT = ("!pve2-hba0 logout",)
OPEN_WINDOW = (f"maintenance start fabric:A {WINDOW} --yes",)
JOINED = "fabric join controller:ARRAY/1 controller:ARRAY/2"
VOLUMES = "/nodes/pve1/storage/vm1/content"
EMPTY_STORAGE = (*CONFIGURED, "storage add lun NEW --storage extra --yes")
OTHER_PORT = ("!pve2-hba1 logout",)
GUEST_ON_SPARE = ("!guest spare",)
GUEST_ON_NEW = ("!guest new",)
STORAGE_ON_SPARE = ("storage add lvm extra --base SPARE --yes",)
OTHER_SETTING = ("config set max-sectors-kb=256 --yes --no-canary",)

#: Words in capitals are WWIDs, the array, the first problem, the current digest, and files.
CHANGES = [
    Change(
        "accept PROBLEM",
        "yes",
        f"POST {MULTIPATH}/problems/accept",
        {"id": "PROBLEM"},
        LOST_PORT,
        repeats=False,
        meanwhile=("!forget spare pve2",),
    ),
    Change(
        "accept PROBLEM --decommission",
        "yes",
        f"POST {MULTIPATH}/problems/accept",
        {"id": "PROBLEM", "action": "decommission"},
        LOST_PORT,
        meanwhile=OTHER_PORT,
    ),
    Change(
        "baseline accept --all --node pve2",
        "yes",
        "POST /nodes/pve2/multipath/expected/accept",
        {},
        LOST_PORT,
        repeats=False,
        meanwhile=OTHER_PORT,
    ),
    Change(
        "doctor mute clock-skew --until 4000000000 --reason x",
        "none",
        f"POST {MULTIPATH}/doctor/mutes",
        {"code": "clock-skew", "until": 4_000_000_000, "reason": "x"},
    ),
    Change(
        "doctor unmute clock-skew",
        "none",
        f"DELETE {MULTIPATH}/doctor/mutes/clock-skew",
        {},
        ("doctor mute clock-skew --days 1 --reason x",),
    ),
    Change(
        "name set fabric:A left", "none", f"POST {MULTIPATH}/fabric/name", {"component": "fabric:A", "name": "left"}
    ),
    Change(
        "name remove left",
        "none",
        f"POST {MULTIPATH}/fabric/name",
        {"component": "left", "name": None},
        ("name set fabric:A left",),
    ),
    Change(
        "fabric letter A C", "none", f"POST {MULTIPATH}/fabric/letter", {"fabric": "A", "letter": "C"}, repeats=False
    ),
    Change(JOINED, "none", f"POST {MULTIPATH}/fabric/join", {"arrays": JOINED.split()[2:]}),
    Change(
        "fabric split controller:ARRAY/1",
        "none",
        f"POST {MULTIPATH}/fabric/split",
        {"component": "controller:ARRAY/1"},
        (JOINED,),
    ),
    Change("fabric on-demand cluster", "none", f"POST {MULTIPATH}/fabric/on-demand", {"component": "cluster"}),
    Change(
        "fabric replaced fabric:A",
        "none",
        f"POST {MULTIPATH}/fabric/replaced",
        {"component": "fabric:A"},
        repeats=False,
    ),
    Change(
        f"maintenance start fabric:A {WINDOW}",
        "yes",
        f"POST {MULTIPATH}/maintenance",
        {"components": ["fabric:A"], "seconds": 3600, "reason": "work"},
        meanwhile=GUEST_ON_SPARE,
    ),
    Change(
        f"maintenance start fabric:B {WINDOW}",
        "force",
        f"POST {MULTIPATH}/maintenance",
        {"components": ["fabric:B"], "seconds": 3600, "reason": "work"},
        OPEN_WINDOW,
        meanwhile=GUEST_ON_SPARE,
    ),
    Change(
        f"maintenance start pve2 {WINDOW}",
        "force",
        f"POST {MULTIPATH}/maintenance",
        {"components": ["pve2"], "seconds": 3600, "reason": "work"},
        meanwhile=GUEST_ON_SPARE,
    ),
    Change(
        "maintenance extend --for 2h",
        "none",
        f"POST {MULTIPATH}/maintenance/extend",
        {"id": 1, "seconds": 7200},
        OPEN_WINDOW,
        repeats=False,
    ),
    Change(
        "maintenance end fabric:A --no-outage --steady 0",
        "none",
        f"POST {MULTIPATH}/maintenance/end",
        {"id": 1, "no-outage": True, "steady": 0},
        OPEN_WINDOW,
    ),
    Change(
        "maintenance end fabric:A --timeout 0", "force", f"POST {MULTIPATH}/maintenance/end", {"id": 1}, OPEN_WINDOW
    ),
    Change(
        "alerts routes add ops mailto:root",
        "none",
        f"POST {MULTIPATH}/alerts/routes",
        {"name": "ops", "url": "mailto:root"},
    ),
    Change(
        "alerts routes remove ops",
        "yes",
        f"DELETE {MULTIPATH}/alerts/routes/ops",
        {},
        ("alerts routes add ops mailto:root",),
        meanwhile=("alerts routes remove ops --yes", "alerts routes add ops mailto:root --only-errors"),
    ),
    Change("token add ann --role admin", "none"),
    Change(
        "token remove ann",
        "yes",
        given=("token add ann --role admin",),
        meanwhile=("token remove ann --yes", "token add ann --role admin"),
    ),
    Change(
        "store restore FILE",
        "yes",
        given=("store backup FILE", "name set fabric:A left", "doctor mute clock-skew --days 1 --reason x"),
        meanwhile=("name set fabric:B right",),
    ),
    Change(
        "store restore FILE --no-canary",
        "yes",
        given=(*CONFIGURED, "config lun add NEW", "store backup FILE", "storage add lvm extra --base NEW --yes"),
        meanwhile=GUEST_ON_NEW,
    ),
    Change("store repair", "none", given=("!damage",)),
    Change("store forget pve2", "yes", given=("!pve2 break",), meanwhile=("!mend pve2",)),
    Change(
        "config import",
        "yes",
        f"POST {MULTIPATH}/import",
        {"digest": "DIGEST", "node": "pve1"},
        meanwhile=OTHER_SETTING,
    ),
    Change(
        "config set max-sectors-kb=512",
        "none",
        f"PUT {MULTIPATH}/defaults",
        {"digest": "DIGEST", "max-sectors-kb": 512},
        CONFIGURED,
    ),
    Change(
        "config set no-path-retry=fail",
        "yes",
        f"PUT {MULTIPATH}/defaults",
        {"digest": "DIGEST", "no-path-retry": "fail"},
        CONFIGURED,
        meanwhile=GUEST_ON_SPARE,
    ),
    Change(
        "config unset max-sectors-kb",
        "none",
        f"PUT {MULTIPATH}/defaults",
        {"digest": "DIGEST", "delete": "max-sectors-kb"},
        SETTING,
    ),
    Change("config revert 2", "none", f"POST {MULTIPATH}/changes/2/revert", {"digest": "BOTH"}, SETTING),
    Change(
        "config alias VM1 db",
        "yes",
        f"POST {MULTIPATH}/wwid/VM1/alias",
        {"digest": "DIGEST", "alias": "db"},
        CONFIGURED,
        meanwhile=("!guest vm1",),
    ),
    Change("config lun add NEW", "none", f"POST {MULTIPATH}/wwid", {"digest": "DIGEST", "wwid": "NEW"}, CONFIGURED),
    Change(
        "config lun set VM1 paths-expected=2",
        "none",
        f"PUT {MULTIPATH}/wwid/VM1",
        {"digest": "DIGEST", "paths-expected": 2},
        CONFIGURED,
    ),
    Change(
        "config lun remove SPARE",
        "yes",
        f"DELETE {MULTIPATH}/wwid/SPARE",
        {"digest": "DIGEST"},
        CONFIGURED,
        meanwhile=STORAGE_ON_SPARE,
    ),
    Change(
        "config lun remove VM1",
        "force",
        f"DELETE {MULTIPATH}/wwid/VM1",
        {"digest": "DIGEST"},
        CONFIGURED,
        meanwhile=OTHER_SETTING,
    ),
    Change(
        "config overrides set HIDING",
        "force",
        f"PUT {MULTIPATH}/overrides",
        {"digest": "CUSTOM", "content": "TEXT"},
        CONFIGURED,
        meanwhile=("!guest vm1",),
    ),
    Change("config load ADDING", "none", given=CONFIGURED),
    Change("config load SHRINKING", "yes", given=CONFIGURED, meanwhile=STORAGE_ON_SPARE),
    Change("config load EMPTYING", "force", given=CONFIGURED, meanwhile=OTHER_SETTING),
    Change("config clear", "force", given=CONFIGURED, meanwhile=STORAGE_ON_SPARE),
    Change("storage rescan", "none", f"POST {MULTIPATH}/rescan", given=("!forget spare pve1",), repeats=False),
    Change("storage add lun NEW --storage extra", "yes", given=CONFIGURED, meanwhile=OTHER_SETTING),
    Change(
        "storage add lvm extra --base SPARE",
        "yes",
        "POST /storage",
        {"storage": "extra", "type": "lvm", "base": "SPARE", "vgname": "extra"},
        CONFIGURED,
        meanwhile=GUEST_ON_SPARE,
    ),
    Change("storage add multipath more", "none", "POST /storage", {"storage": "more", "type": "multipath"}),
    Change("storage set vm1 saferemove=1", "none", "PUT /storage/vm1", {"saferemove": True}),
    Change("storage set vm1 nodes=pve1", "force", "PUT /storage/vm1", {"nodes": "pve1"}, meanwhile=("!guest vm1",)),
    Change("storage remove extra", "yes", "DELETE /storage/extra", {}, EMPTY_STORAGE, meanwhile=GUEST_ON_NEW),
    Change("storage remove vm1", "force", "DELETE /storage/vm1", meanwhile=("!guest vm1",)),
    Change("storage grow VM1", "none", f"POST {MULTIPATH}/wwid/VM1/grow", {}, ("!vm1 resize 20G",)),
    Change("storage retire SPARE", "yes", f"POST {MULTIPATH}/wwid/SPARE/retire", meanwhile=GUEST_ON_SPARE),
    Change("storage allocate vm1 1G --name data", "none", f"POST {VOLUMES}", {"size": "1G", "filename": "data"}),
    Change("storage resize vm1:vm-100-disk-0 2G", "none", f"PUT {VOLUMES}/vm-100-disk-0", {"size": "2G"}),
    Change(
        "storage free vm1:vm-100-disk-0",
        "yes",
        f"DELETE {VOLUMES}/vm-100-disk-0",
        meanwhile=("storage free vm1:vm-100-disk-0 --yes", "storage allocate vm1 1536M --name vm-100-disk-0"),
    ),
    Change("storage activate vm1:vm-100-disk-0", "none"),
    Change("storage activate vm1:vm-102-disk-0", "force", repeats=False),
    Change("storage deactivate vm1:vm-100-disk-0", "none", given=("storage activate vm1:vm-100-disk-0",)),
]


def commands(command=pathfleet, path=""):
    """Yield each command with its words."""
    if not isinstance(command, click.Group):
        yield path.strip(), command
        return
    context = click.Context(command)
    for name in command.list_commands(context):
        yield from commands(command.get_command(context, name), f"{path} {name}")


def routes():
    """Yield each route that is not a GET, with the names of its parameters."""
    document = openapi.document(OPERATIONS)
    for path, methods in document["paths"].items():
        for method, operation in methods.items():
            names = {parameter["name"] for parameter in operation["parameters"]}
            if body := operation.get("requestBody"):
                schema = body["content"]["application/json"]["schema"]["$ref"].rpartition("/")[2]
                names |= {*document["components"]["schemas"][schema]["properties"]}
            if method != "get":
                yield f"{method.upper()} {path}", names


def listed_in(table, name):
    entries = (entry for row in table.values() for entry in row.split(", "))
    return any(f"{name} ".startswith(f"{entry} ") for entry in entries)


@pytest.mark.quick
def test_each_command_that_changes_something_takes_consent_and_has_a_row():
    changing = {name: command for name, command in commands() if not listed_in(NO_PLAN, name)}
    options = {name: {each.name for each in command.params} for name, command in changing.items()}
    tried = {name for name in changing for change in CHANGES if f"{change.line} ".startswith(f"{name} ")}

    assert [name for name in changing if not {"dry_run", "yes"} <= options[name]] == []
    assert [name for name in changing if name not in tried and not listed_in(NOT_IN_A_LAB, name)] == []


@pytest.mark.quick
def test_each_route_that_changes_something_has_a_dry_run_and_a_row():
    changing = {route: names for route, names in routes() if not listed_in(NO_PLAN, route)}
    patterns = {route: re.sub(r"\{\w+\}", "[^/]+", route) for route in changing}
    tried = {route for route in changing for change in CHANGES if re.fullmatch(patterns[route], change.route)}

    assert [route for route, names in changing.items() if "dry-run" not in names] == []
    assert [route for route in changing if route not in tried] == []


class Lab:
    """A simulated site in which a change is tried."""

    def __init__(self, admin):
        self.admin, self.words = admin, {}

    async def prepare(self, change):
        admin = self.admin
        self.words = {name.upper(): admin.wwid(name) for name in ("vm1", "spare", "new")}
        self.words["ARRAY"] = (await admin.reads("impact"))["arrays"][0]["id"].removeprefix("array:")
        self.words |= {"FILE": str(admin.directory / "backup"), "HIDING": str(admin.directory / "hiding.conf")}
        self.words["TEXT"] = f"blacklist {{\n\twwid {admin.wwid('vm1')}\n}}\n"
        (admin.directory / "hiding.conf").write_text(self.words["TEXT"])
        for word, luns in (("ADDING", "vm1 vm2 spare new"), ("SHRINKING", "vm1 vm2"), ("EMPTYING", "spare")):
            file = admin.directory / f"{word.lower()}.yaml"
            wwids = ", ".join(map(admin.wwid, luns.split()))
            file.write_text(f"version: 1\nluns: {{{wwids}}}\nnames: {{fabric:A: left}}\nend: true\n")
            self.words[word] = str(file)
        await asyncio.sleep(90)  # the agents store the ids of the SAN, and report its guests
        await self.happen(change.given)
        if "PROBLEM" in change.line:
            self.words["PROBLEM"] = (await admin.problem("part-down"))["id"]
        if "digest" in change.parameters:
            self.words["DIGEST"] = (await self._request("GET", MULTIPATH)).json()["data"]["digest"]
            self.words["CUSTOM"] = (await self._request("GET", f"{MULTIPATH}/overrides")).json()["data"]["digest"]
            self.words["BOTH"] = (await admin.reads("config status"))["digest"]

    async def happen(self, steps):
        for step in steps:
            await self._given(step)
            await asyncio.sleep(60)

    async def _given(self, step):
        if step == "!damage":
            async with self._store() as store:
                await store.swap(mutes.FILE, b"{", (await store.read(mutes.FILE)).revision)
        elif step.startswith("!forget spare "):
            self.admin.deletes(step.split()[2], lambda path: path.lun.lun.name == "spare")
        elif step.startswith("!guest "):
            Workload(self.admin.demo.san, self.admin.demo.groups).add_disk(900, step.split()[1], "pve2")
        elif step.startswith("!mend "):
            await self.admin.repairs(step.split()[1], wait=0)
        elif step.startswith("!"):
            await self.admin.breaks(*step[1:].split(), wait=0)
        else:
            await self.types(step, code=0)

    def _store(self):
        return open_store(load(self.admin.demo.settings_file("pve1")).store_url, node="pve1")

    def _filled(self, value):
        if isinstance(value, str):
            return re.sub(r"\b[A-Z][A-Z1]{2,}\b", lambda word: self.words.get(word[0], word[0]), value)
        return [self._filled(each) for each in value] if isinstance(value, list) else value

    async def types(self, line, code=None):
        with self.admin.hurrying():
            return await self.admin.types(self._filled(line), code=code)

    async def answers_late(self, line, meanwhile):
        """Run a command on a terminal, and answer yes after `meanwhile` has run."""
        loop = asyncio.get_running_loop()
        asked = asyncio.Event()
        answered = threading.Event()

        def confirm(*_question, **_options):
            loop.call_soon_threadsafe(asked.set)
            return answered.wait()

        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(click, "confirm", confirm)
            # `a` is for the other prompts: acknowledge, or the name of a map
            command = asyncio.create_task(self.admin.types(self._filled(line), code=None, answers="a"))
            command.add_done_callback(lambda _: asked.set())
            with self.admin.hurrying():
                await asked.wait()
            assert not command.done(), f"no question: {command.result()}"
            loop.beside -= 1  # the command only waits, so the time can jump
            try:
                await meanwhile()
            finally:
                loop.beside += 1
                answered.set()
            with self.admin.hurrying():
                return await command

    async def sends(self, change, confirming=None, **more):
        method, path = change.route.split()
        parameters = {name: self._filled(value) for name, value in change.parameters.items()} | more
        query = {"plan-digest": confirming} if confirming else {}
        options = {"params": parameters | query} if method == "DELETE" else {"params": query, "json": parameters}
        return await self._request(method, self._filled(path), **options)

    async def _request(self, method, path, **options):
        demo = self.admin.demo
        headers = {"Authorization": f"Bearer {demo.link.token}"}
        url = f"{demo.address('pve1')}/api2/json{path}"
        send = partial(httpx2.request, method, url, headers=headers, trust_env=False, timeout=None, **options)
        return await timelapse.beside(send)  # the agent starts a process to check the URL of a target

    async def state(self):
        """Return all that an admin can change: the store, the files of the hosts, their paths and the volumes."""
        demo, directory = self.admin.demo, self.admin.directory
        async with self._store() as store:
            files = await store_files.read(store, (*store_files.LASTING, windows.FILE))
            members = sorted((await store.members()).nodes)
        local = (*directory.glob("*/baseline.json"), *directory.glob("etc/**/*.conf"), *directory.glob("etc/**/wwids"))
        return {
            "members": members,
            "volumes": repr(vars(demo.groups)),
            **{name: file.content for name, file in files.items()},
            **{str(file): file.read_bytes() for file in local},
            **{host: sorted(node.kernel.paths) for host, node in demo.san.nodes.items()},
        }


@contextmanager
def plans(method="allows"):
    """Collect the plans that are put to a method of any consent."""
    seen, original = [], getattr(Consent, method)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(Consent, method, lambda consent, plan: seen.append(plan) or original(consent, plan))
        yield seen


def without_times(plan):
    return re.sub(r"\d\d:\d\d(:\d\d)?", "TIME", repr(msgspec.structs.asdict(plan)))


async def previewed(lab, change):
    """Check the plan of a dry run, which must be the same for the command and its route. Return its exit code."""
    with plans() as seen:
        ran = await lab.types(f"{change.line} --dry-run")
    assert seen, f"no plan: {ran}"
    assert (ran.code != 0) == (change.needs == "force"), ran
    assert any(plan.objections for plan in seen) == (change.needs == "force"), seen
    assert change.needs == "force" or any(plan.question for plan in seen) == (change.needs == "yes"), seen
    assert any(plan.question for plan in seen) == bool(change.meanwhile), seen
    if change.route:
        response = await lab.sends(change, **{"dry-run": True})
        assert response.status_code == 200, response.text
        assert without_times(msgspec.convert(response.json()["plan"], ChangePlan)) == without_times(seen[-1])
        await confirms_another_plan(lab, change, response.json())
    return ran.code


async def confirms_another_plan(lab, change, dry_run):
    """Send a request that names another plan. Its own plan must be that of its dry run."""
    more = {"force": True} if change.needs == "force" else {}
    if change.route.endswith("/alias"):
        renames = dry_run["data"]["review"]["renames"]
        more["renames"] = ["{node}/{wwid}/{before}/{after}".format(**rename) for rename in renames]
    response = await lab.sends(change, confirming="0" * 16, **more)
    assert (response.status_code, response.json().get("code")) == (409, "plan-changed"), response.text
    assert response.json()["plan-digest"] == dry_run["plan-digest"]


async def refused(lab, change, code_of_dry_run):
    """Try a change with less consent than it needs."""
    if change.needs == "yes":
        assert "--yes" in (await lab.types(change.line, code=69)).err
    if change.needs == "force":
        ran = await lab.types(f"{change.line} --yes")
        assert ran.code == code_of_dry_run, ran
        assert not WAY_AROUND.search(ran.both), ran
    if change.needs == "force" and change.route:
        response = await lab.sends(change)
        assert (response.status_code, response.json()["code"]) == (409, "dangerous"), response.text
        assert not WAY_AROUND.search(response.text)


@pytest.mark.parametrize("change", CHANGES, ids=lambda change: change.line)
def test_a_change_has_one_plan_and_needs_exactly_its_consent(change):
    async def work(admin):
        lab = Lab(admin)
        await lab.prepare(change)
        before = await lab.state()
        await refused(lab, change, await previewed(lab, change))
        assert await lab.state() == before

        options = {"none": "", "yes": "--yes", "force": "--yes --force"}[change.needs]
        if change.needs == "force":
            await lab.types(f"{change.line} --force --dry-run", code=0)
        await lab.types(f"{change.line} {options}", code=0)
        await asyncio.sleep(60)
        after = await lab.state()
        assert after != before
        if change.repeats:
            assert "no change" in (await lab.types(f"{change.line} {options}", code=0)).both
            assert await lab.state() == after

    rehearse(SAN, work)


def asking_line(change):
    return f"{change.line} --force" if change.needs == "force" else change.line


ASKING = [change for change in CHANGES if change.meanwhile]


@pytest.mark.parametrize("change", ASKING, ids=lambda change: change.line)
def test_a_late_yes_does_not_cover_what_happened_meanwhile(change):
    async def work(admin):
        lab = Lab(admin)
        await lab.prepare(change)
        before = {}

        async def meanwhile():
            await lab.happen(change.meanwhile)
            before.update(await lab.state())

        line = asking_line(change)
        ran = await lab.answers_late(line, meanwhile)
        assert await lab.state() == before, ran
        assert ran.code in REFUSALS, ran
        previewing = await lab.types(f"{line} --dry-run")
        await lab.types(f"{line} --yes", code=previewing.code)

    rehearse(SAN, work)


@pytest.mark.parametrize("change", ASKING, ids=lambda change: change.line)
def test_a_late_yes_holds_if_only_time_has_passed(change):
    async def work(admin):
        lab = Lab(admin)
        await lab.prepare(change)
        before = await lab.state()
        with plans("check") as second_plans:
            ran = await lab.answers_late(asking_line(change), partial(asyncio.sleep, 70))
        assert ran.code == 0, ran
        assert second_plans, "the command did not plan again after the answer"
        assert await lab.state() != before

    rehearse(SAN, work)
