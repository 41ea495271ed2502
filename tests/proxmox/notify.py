"""`PVE::Notify` with the library proxmox-notify 1.0.3, as the program that the executor runs."""

from __future__ import annotations

import json
import re
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

from pathfleet.system.process.program import Ended

TEMPLATES = Path(__file__).parents[2] / "packaging/proxmox"
#: The output for a target in each state. The exit code is 0 for all.
_LOGGED = {
    "works": "INFO: notified via target `{}`\n",
    "disabled": "INFO: skipping disabled target '{}'\n",
    "rejects": "ERROR: could not notify via target `{}`: http status: 500\n",
    "down": "ERROR: could not notify via target `{}`: io: Connection refused\n",
    "hangs": "ERROR: could not notify via target `{}`: timeout: global\n",
    "removed": "ERROR: could not notify via target '{}', it does not exist\n",
    "no-postfix": "sendmail: fatal: open /etc/postfix/main.cf: No such file or directory\n"
    "INFO: notified via target `{}`\n",
}


@dataclass(frozen=True)
class Notification:
    target: str
    severity: str
    fields: dict[str, str]
    subject: str
    body: str


@dataclass
class Notify:
    """One matcher for some `severities`, and its `targets` with their states. `dies`: the error of Perl."""

    receive: Callable[[Notification], object]
    targets: dict[str, str] = field(default_factory=lambda: {"mail-to-root": "works"})
    severities: tuple[str, ...] = ("info", "notice", "warning", "error", "unknown")
    dies: str = ""

    async def __call__(self, *_command: str, given: bytes, deadline_seconds: float) -> Ended:
        if self.dies:
            return Ended(255, "", self.dies)
        severity, template, data, fields = json.loads(given.partition(b"\n")[0])
        subject, body = (_rendered(f"{template}-{part}.txt.hbs", data) for part in ("subject", "body"))
        logged, seconds = "", 0
        for target, state in self.targets.items() if severity in self.severities else ():
            seconds += 10 * (state == "hangs")
            if seconds > deadline_seconds:
                return Ended(124, "", logged)
            logged += _LOGGED[state].format(target)
            if state == "works":
                self.receive(Notification(target, severity, fields, subject.replace("\n", " "), body))
        return Ended(0, "", logged)


def _rendered(name: str, data: dict[str, str]) -> str:
    return re.sub(r"\{\{ (\S+) \}\}", lambda found: data.get(found[1], ""), (TEMPLATES / name).read_text())
