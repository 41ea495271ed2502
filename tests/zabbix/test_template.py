"""A real Zabbix server with the template opens one problem for each alert, and closes it only when that has ended."""

import asyncio
import hashlib
import itertools
import operator
import shutil
import subprocess
import sys
import threading
import time
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest
from msgspec.structs import replace
from prometheus_client import CollectorRegistry, Gauge, generate_latest

from pathfleet.lab.demo.demo import Demo
from pathfleet.lab.fabric import san_file
from pathfleet.system.process import certificates
from tests.lab.demos import ALIASED, until_all
from tests.patience import block_until
from tests.zabbix.server import HIGH, WARNING, Host, Zabbix

pytestmark = [
    pytest.mark.real,
    pytest.mark.timeout(1200),
    pytest.mark.skipif(not shutil.which("apt-get"), reason="needs the packages of Debian"),
]

UNKNOWN = HIGH, "pathfleet: the state of the cluster is unknown, so outages can go unnoticed"
TEXT = 'a "b", \\ {$PATHFLEET.PORT} {#ID} {HOST.NAME} $1 ü😀}'
SLOTS = 64
#: An outage is an alert after at most 25 s, and Zabbix asks every 30 s. The rest is for a busy machine.
PAGE_SECONDS = 70


@pytest.fixture(scope="module")
def zabbix():
    with TemporaryDirectory() as directory, Zabbix(Path(directory)).running() as server:
        yield server


def wait(ask, is_so=bool, seconds=240):
    return block_until(ask, is_so, seconds=seconds, every=2)


def wait_for_problems(host, *expected):
    wait(host.problems, lambda problems: sorted(problems) == sorted(expected))


def wait_for_queries(host, count=3):
    """Wait until Zabbix has had further responses, which it could have taken for the end of a problem."""
    for _ in range(count):
        before = host.items("connection")  # with the time of its last value
        wait(lambda: host.items("connection"), partial(operator.ne, before))


def wait_for_discovery(zabbix, host, luns):
    wait(lambda: len(host.items("errors[")) == SLOTS and len(host.items("lun[")) == luns)
    zabbix.reload()
    wait(lambda: all(host.values("errors[")))


class DemoWithTls(Demo):
    def _settings(self, host):
        certificate, key = (str(self._directory.parent / name) for name in ("api.crt", "api.key"))
        return replace(super()._settings(host), api_certificate=certificate, api_key=key)


def test_an_outage_and_a_silent_agent_page_once_and_recover(zabbix, tmp_path):
    async def play():
        await certificates.self_signed(tmp_path / "api.crt", tmp_path / "api.key", ["127.0.0.1"])
        # that of another node or cluster has the same subject
        await certificates.self_signed(zabbix.authorities / "another.crt", tmp_path / "another.key", ["pve2"])
        topology = san_file.load(ALIASED.replace("no_path_retry = 6", 'no_path_retry = "queue"'))
        demo = DemoWithTls.prepared(topology, tmp_path / "lab")
        async with demo.running():
            await until_all(demo, tmp_path / "lab", "optimal")
            await asyncio.to_thread(watch_a_bad_night, zabbix, demo, tmp_path / "api.crt")

    asyncio.run(play())


def watch_a_bad_night(zabbix, demo, certificate):
    def pathfleet(*words):
        command = [Path(sys.executable).with_name("pathfleet"), "--config", demo.settings_file("pve1"), *words]
        print(time.strftime("%T"), *words)
        return subprocess.check_output(command, text=True)

    # a certificate that Zabbix does not trust, and then a wrong token
    port = demo.address("pve1").rpartition(":")[2]
    host = Host(zabbix, "lab", HOST="127.0.0.1", PORT=port, TOKEN="wrong", INTERVAL="15s", NODATA="30s")
    wait_for_problems(host, UNKNOWN)
    assert "certificate" in host.items("connection")[0]["error"]
    shutil.copy(certificate, zabbix.authorities)
    subprocess.run(["openssl", "rehash", zabbix.authorities], check=True)
    wait(lambda: host.items("connection")[0]["error"], lambda error: '"401"' in error)
    assert host.problems() == [UNKNOWN]

    token = pathfleet("token", "add", "zabbix", "--role", "auditor").split()[-1]
    host.set(TOKEN=token, INTERVAL="5s")
    wait_for_problems(host)
    wait_for_discovery(zabbix, host, luns=3)
    assert host.errors() == []

    # an outage of three LUNs, with the intervals of the template and of Zabbix
    host.set(INTERVAL="30s", NODATA="3m")
    pathfleet("lab", "break", "array1")
    wait(lambda: pathfleet("maps"), lambda maps: "failed" in maps)
    began = time.monotonic()
    (outage,) = wait(host.problems, seconds=PAGE_SECONDS)
    print(f"after {time.monotonic() - began:.0f} s: {outage}")
    assert outage[0] == HIGH
    assert "is down" in outage[1]
    wait(lambda: host.values("lun["), lambda states: states == ["failed"] * 3)

    # neither the agent nor the store ends it by failing and returning
    host.set(INTERVAL="5s", NODATA="30s")
    for fault in (("pve1", "--fault", "agent"), ("store", "--fault", "store")):
        pathfleet("lab", "break", *fault)
        problems = wait(host.problems, lambda problems: UNKNOWN in problems)
        assert outage in problems
        assert host.values("lun[") == ["unknown"] * 3
        pathfleet("lab", "mend", *fault)
        wait_for_problems(host, outage)
        wait_for_queries(host, 7)

    pathfleet("lab", "mend", "array1")
    wait_for_problems(host)
    assert host.values("lun[") == ["optimal"] * 3
    print(host.pages())
    assert host.pages().count(outage[1]) == 1
    assert host.pages().count(UNKNOWN[1]) == 3

    # a warning pages no one, and ends with its acknowledgment
    pages = host.pages()
    pathfleet("lab", "break", "switch-a")
    wait_for_problems(host, (WARNING, "pathfleet: Switch 1 of fabric A is down"))
    pathfleet("accept", "switch:A/1", "--acknowledge", "--yes")
    wait_for_problems(host)
    assert host.pages() == pages
    assert host.errors() == []
    host.remove()


class Files(SimpleHTTPRequestHandler):
    def log_message(self, *_):
        pass


@pytest.fixture
def served(tmp_path):
    """The port of a server of the files in `tmp_path`, for responses that the lab cannot cause."""
    summary = tmp_path / "api2/json/cluster/multipath/summary"
    summary.parent.mkdir(parents=True)
    summary.write_text('{"data": {"state": "OK"}}')
    with ThreadingHTTPServer(("127.0.0.1", 0), partial(Files, directory=tmp_path)) as server:
        threading.Thread(target=server.serve_forever).start()
        yield str(server.server_port)
        server.shutdown()


def publish(directory, alerts, *, waiting=(), unsettled=(), omitted=0, state="optimal"):
    """Write the metrics of 1,000 LUNs and of these alerts, each with its id, severity and title.

    Those that are `waiting` are not reported yet, and `unsettled` ones are only problems.
    """
    registry = CollectorRegistry()

    def gauge(name, *labels):
        return Gauge(f"pathfleet_{name}", "", labels, registry=registry)

    gauge("store_up").set(1)
    gauge("series_omitted", "kind").labels("alert-reported").set(omitted)
    reported = gauge("alert_reported", "id", "severity", "title")
    for alert in alerts:
        reported.labels(*alert).set(1)
    current = gauge("alert", "id", "severity", "title")
    for alert in (*alerts, *waiting):
        current.labels(*alert).set(1)
    problems = gauge("problems", "code", "severity", "muted")
    # these can last without an alert, and must keep nothing open
    problems.labels("part-down", "error", "1").set(1)
    problems.labels("io-failed", "warning", "0").set(2)
    for _, severity, _ in (*alerts, *waiting, *unsettled):
        problems.labels("part-down", severity, "0").inc()
    luns = gauge("lun_state", "wwid", "alias", "state")
    for number, word in itertools.product(range(1000), ("optimal", "degraded", "failed", "unknown", "missing")):
        luns.labels(f"3{number:032x}" if number else TEXT, "" if number else TEXT, word).set(word == state)
    (directory / "new").write_bytes(generate_latest(registry))
    (directory / "new").replace(directory / "api2/json/metrics")


def slot_of(name):
    return int(hashlib.sha256(name.encode()).hexdigest()[:4], 16) % SLOTS


def test_each_alert_is_one_problem_with_any_text_and_many_luns(zabbix, served, tmp_path):
    first = "node:1", "error", TEXT
    names = [f"node:{number}" for number in range(2, 1000)]
    apart = next(name for name in names if slot_of(name) != slot_of(first[0])), "error", "apart"
    beside = next(name for name in names if slot_of(name) == slot_of(first[0])), "error", "beside"
    warning = TEXT, "warning", TEXT
    shown = f"pathfleet: {TEXT}"

    # alerts that are older than the host
    publish(tmp_path, [first, warning])
    host = Host(zabbix, "files", SCHEME="http", HOST="127.0.0.1", PORT=served, TOKEN="any", INTERVAL="3s")
    wait_for_discovery(zabbix, host, luns=1000)
    wait_for_problems(host, (HIGH, shown), (WARNING, shown))

    publish(tmp_path, [first, apart, warning], state="failed")
    wait_for_problems(host, (HIGH, shown), (HIGH, "pathfleet: apart"), (WARNING, shown))
    wait(lambda: host.values("lun[").count("failed") == 1000)
    assert f"LUN {TEXT}: state" in [item["name"].replace("\N{WORD JOINER}", "") for item in host.items("lun[")]

    # a new title is no new problem, and an incomplete list ends none
    publish(tmp_path, [(first[0], "error", "renamed")], omitted=1)
    wait_for_queries(host)
    assert len(host.problems()) == 3

    # an agent that has restarted has one error before the other, or has it under another id
    publish(tmp_path, [first], unsettled=[apart, warning])
    wait_for_queries(host)
    assert len(host.problems()) == 3
    publish(tmp_path, [first, warning], waiting=[beside])
    wait_for_queries(host)
    assert len(host.problems()) == 3

    publish(tmp_path, [first, beside])
    wait_for_problems(host, (HIGH, shown), (HIGH, f"{shown}; beside"))

    publish(tmp_path, [])
    wait_for_problems(host)
    assert len(host.pages()) == 3
    assert host.errors() == []
    host.remove()
