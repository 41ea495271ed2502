"""`PVE::Notify` of Proxmox VE 9.3 with the library proxmox-notify, as the program that the executor runs.

Only the method `send` of its configuration delivers at once. `notify` passes a message to a worker, which tries each
target once, and logs to its own journal.
"""

from __future__ import annotations

import json
import re
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

from pathfleet.system.process.program import Ended

TEMPLATES = Path(__file__).parents[2] / "packaging/proxmox"
_MATCHED = "INFO: notification matched the following matchers: default. The following targets will be notified: {}\n"
_UNMATCHED = "INFO: notification was not matched by any matcher\n"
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

    async def __call__(self, *command: str, given: bytes, deadline_seconds: float) -> Ended:
        if self.dies:
            return Ended(255, "", self.dies)
        severity, template, data, fields = json.loads(given.partition(b"\n")[0])
        subject, body = (_rendered(f"{template}-{part}.txt.hbs", data) for part in ("subject", "body"))
        targets = self.targets if severity in self.severities else {}
        logged = _MATCHED.format(", ".join(targets)) if targets else _UNMATCHED
        seconds = 0
        for target, state in targets.items():
            seconds += 10 * (state == "hangs")
            if seconds > deadline_seconds:
                return Ended(124, "", logged)
            logged += _LOGGED[state].format(target)
            if state == "works":
                self.receive(Notification(target, severity, fields, subject.replace("\n", " "), body))
        is_queued = "PVE::Notify::read_config()->send(" not in command[-1]
        return Ended(0, "", "" if is_queued else logged)


def _rendered(name: str, data: dict[str, str]) -> str:
    return re.sub(r"\{\{ (\S+) \}\}", lambda found: data.get(found[1], ""), (TEMPLATES / name).read_text())
