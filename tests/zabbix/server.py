"""Debian's Zabbix with PostgreSQL and the API of its frontend, on loopback in a temporary directory.

Missing packages are only unpacked there. Installing them would enable Zabbix, PostgreSQL, Apache and a timer of PHP.
"""

import gzip
import os
import re
import shutil
import subprocess
from contextlib import ExitStack, contextmanager
from pathlib import Path

import httpx2

from tests.patience import PROCESS_SECONDS, block_until
from tests.ports import free_ports

TEMPLATE = Path(__file__).parents[2] / "packaging/monitoring/zabbix-template.yaml"
PACKAGES = ("zabbix-server-pgsql", "zabbix-frontend-php", "postgresql", "php-cli", "php-pgsql")
PHP_EXTENSIONS = ("bcmath", "ctype", "mbstring", "pgsql", "xml")
IMPORTED = ("groups", "templates", "items", "discoveryRules", "triggers")
WARNING, HIGH = 2, 4
#: PostgreSQL and Zabbix refuse to run as root.
USER = "nobody" if os.getuid() == 0 else None


class Zabbix:
    """A server, which trusts the certificates in the directory `authorities`."""

    def __init__(self, directory):
        self.directory = directory
        self.authorities = directory / "authorities"
        self._root = directory / "root"
        self._port, self._api_port = free_ports(2)
        self._session = None

    def call(self, method, parameters):
        request = {"jsonrpc": "2.0", "id": 1, "method": method, "params": parameters, "auth": self._session}
        url = f"http://127.0.0.1:{self._api_port}/api_jsonrpc.php"
        response = httpx2.post(url, json=request, timeout=PROCESS_SECONDS, trust_env=False)
        assert '"result"' in response.text, response.text + self.log("php")
        return response.json()["result"]

    def import_template(self):
        rules = {kind: {"createMissing": True, "updateExisting": True} for kind in IMPORTED}
        self.call("configuration.import", {"format": "yaml", "rules": rules, "source": TEMPLATE.read_text()})

    def reload(self):
        """Activate changes now, instead of within a minute."""
        self._run(self._find("usr/sbin/zabbix_server"), "-c", "zabbix.conf", "-R", "config_cache_reload")

    def log(self, name="zabbix"):
        return (self.directory / f"{name}.log").read_text(errors="replace")

    @contextmanager
    def running(self):
        self.authorities.mkdir()
        if USER:
            shutil.chown(self.directory, USER)
        self._unpack()
        with ExitStack() as stack:
            stack.enter_context(self._database())
            stack.enter_context(self._frontend())
            self.import_template()
            stack.enter_context(self._server())
            yield self

    def _unpack(self):
        # the frontend is always unpacked, because the path of its settings is changed
        plan = subprocess.check_output(
            ["apt-get", "install", "--simulate", "--no-install-recommends", *PACKAGES], text=True
        )
        missing = {"zabbix-frontend-php", *re.findall(r"(?m)^Inst (\S+)", plan)}
        subprocess.run(["apt-get", "download", "-qq", *missing], cwd=self.directory, user=USER, check=True)
        for package in self.directory.glob("*.deb"):
            subprocess.run(["dpkg-deb", "--extract", package, self._root], check=True)
            package.unlink()

    def _find(self, pattern):
        return [*sorted(self._root.glob(pattern)), *sorted(Path("/").glob(pattern), reverse=True)][0]

    def _options(self):
        libraries = [*self._root.glob("usr/lib/*-linux-gnu"), *self._root.glob("lib/*-linux-gnu")]
        environment = {"PATH": os.defpath, "LD_LIBRARY_PATH": ":".join(map(str, libraries))}
        return {"cwd": self.directory, "env": environment, "user": USER}

    def _run(self, *command, text=b""):
        done = subprocess.run(command, input=text, capture_output=True, check=False, **self._options())
        assert done.returncode == 0, done.stdout + done.stderr

    @contextmanager
    def _process(self, name, *command, ready):
        with (
            (self.directory / f"{name}.log").open("wb") as log,
            subprocess.Popen(command, stdout=log, stderr=log, **self._options()) as process,
        ):
            try:
                block_until(lambda: ready in self.log(name), seconds=PROCESS_SECONDS, explain=lambda: self.log(name))
                yield
            finally:
                process.terminate()

    @contextmanager
    def _database(self):
        programs = self._find("usr/lib/postgresql/*/bin/initdb").parent
        self._run(programs / "initdb", "--no-sync", "--encoding=UTF8", "--username=zabbix", "data")
        command = [programs / "postgres", "-F", "-D", "data", "-h", "", "-k", self.directory]
        with self._process("postgres", *command, ready="ready to accept connections"):
            files = [
                self._find(f"usr/share/zabbix-server-pgsql/{name}.sql.gz") for name in ("schema", "images", "data")
            ]
            sql = b"".join(gzip.decompress(file.read_bytes()) for file in files)
            sql += b"UPDATE hosts SET status = 1 WHERE status = 0;"  # Zabbix would query an agent on this machine
            psql = self._find("usr/lib/postgresql/*/bin/psql")
            self._run(psql, "-q", "-v", "ON_ERROR_STOP=1", "-h", self.directory, "postgres", "zabbix", text=sql)
            yield

    @contextmanager
    def _frontend(self):
        pages = self._root / "usr/share/zabbix"
        reader = pages / "include/classes/core/CConfigFile.php"
        reader.write_text(reader.read_text().replace("/etc/zabbix/", f"{self.directory}/"))
        (self.directory / "zabbix.conf.php").write_text(
            f"""<?php
            $DB = ['TYPE' => 'POSTGRESQL', 'SERVER' => '{self.directory}', 'DATABASE' => 'postgres'];
            $DB['USER'] = 'zabbix';
            $ZBX_SERVER = '127.0.0.1';
            $ZBX_SERVER_PORT = '{self._port}';
            """
        )
        extensions = [f"-dextension={self._find(f'usr/lib/php/*/{name}.so')}" for name in PHP_EXTENSIONS]
        php = [self._find("usr/bin/php[0-9]*"), "-n", "-ddisplay_errors=0", "-dlog_errors=1", *extensions]
        with self._process("php", *php, "-S", f"127.0.0.1:{self._api_port}", "-t", pages, ready="started"):
            self._session = self.call("user.login", {"username": "Admin", "password": "zabbix"})  # of a new database
            yield

    def _server(self):
        settings = {
            "ListenIP": "127.0.0.1",
            "ListenPort": self._port,
            "LogType": "console",
            "PidFile": self.directory / "zabbix.pid",
            "SocketDir": self.directory,
            "TmpDir": self.directory,
            "DBHost": self.directory,
            "DBName": "postgres",
            "DBUser": "zabbix",
            "SSLCALocation": self.authorities,
            "StartDiscoverers": 0,
            "StartPingers": 0,
        }
        (self.directory / "zabbix.conf").write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
        command = [self._find("usr/sbin/zabbix_server"), "--foreground", "-c", "zabbix.conf"]
        return self._process("zabbix", *command, ready="started [poller #1]")


class Host:
    """A host with the template. Names of macros are without `PATHFLEET.`."""

    def __init__(self, zabbix, name, **macros):
        self._zabbix = zabbix
        self._macros = {}
        (template,) = zabbix.call("template.get", {"filter": {"host": "pathfleet by HTTP"}, "output": ["templateid"]})
        groups = zabbix.call("hostgroup.get", {"filter": {"name": "Hypervisors"}, "output": ["groupid"]})
        created = zabbix.call("host.create", {"host": name, "groups": groups, "templates": [template]})
        (self._id,) = created["hostids"]
        self.set(**macros)

    def set(self, **macros):
        self._macros |= macros
        rows = [
            {"macro": f"{{$PATHFLEET.{name}}}", "value": value, "type": int(name == "TOKEN")}
            for name, value in self._macros.items()
        ]
        self._zabbix.call("host.update", {"hostid": self._id, "macros": rows})
        self._zabbix.reload()

    def remove(self):
        self._zabbix.call("host.delete", [self._id])

    def problems(self):
        """Return the severity and the name of each open problem."""
        return [(int(row["severity"]), row["name"]) for row in self._get("problem", sortfield="eventid")]

    def pages(self):
        """Return the names of all problems so far that had the severity High."""
        return [row["name"] for row in self._get("event", value=1, severities=[HIGH], sortfield="eventid")]

    def items(self, key):
        """Return the items whose keys begin with `pathfleet.` and this text."""
        output = ["name", "lastvalue", "lastclock", "error"]
        return self._get("item", search={"key_": f"pathfleet.{key}"}, startSearch=True, output=output)

    def values(self, key):
        return [item["lastvalue"] for item in self.items(key)]

    def errors(self):
        """Return why items, discovery rules and triggers do not work."""
        kinds = ("item", "discoveryrule", "trigger")
        return [row["error"] for kind in kinds for row in self._get(kind, output=["error"]) if row["error"]]

    def _get(self, kind, **parameters):
        return self._zabbix.call(f"{kind}.get", {"hostids": [self._id], **parameters})
