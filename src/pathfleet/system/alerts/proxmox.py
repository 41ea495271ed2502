"""Hand a message to the notifications of Proxmox VE. Only root can read their configuration."""

from __future__ import annotations

import asyncio
import logging
import re
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Final

import msgspec

from pathfleet.core.storage.proxmox_tasks import Notified, Notify
from pathfleet.errors import Busy, Refused
from pathfleet.system.process import program
from pathfleet.system.process.program import Ended, NotDone

log = logging.getLogger(__name__)

TEMPLATES: Final = Path("/usr/share/pve-manager/templates/default")
_NAME: Final = "pathfleet"
#: The library serves one target after the other, and waits up to 10 s for each.
_SECONDS: Final = 23
_TIMED_OUT: Final = 124
#: Without its argument, `cfs_update` ignores a stopped pmxcfs. `send` is what `PVE::Notify::notify` called before 9.3.
#: Now that function queues, and its worker repeats no failed delivery.
_SCRIPT: Final = (
    "PVE::Cluster::cfs_update(1);"
    " eval { PVE::Notify::read_config()->send(decode_json(<STDIN>)->@*); 1 } or die encode_json([$@])"
)
#: A unit of its own has the rights of Proxmox VE's services. In the executor's sandbox, `sendmail` cannot write its
#: queue. KillMode: some mail servers deliver in a child of `sendmail`.
_COMMAND: Final = (
    *("systemd-run", "--quiet", "--pipe", "--collect", "--property=KillMode=process"),
    *("--description=pathfleet: alert for Proxmox VE", "--setenv=PVE_LOG=info", "--setenv=LC_ALL=C"),
    *("--", "timeout", str(_SECONDS), "/usr/bin/perl", "-MJSON", "-MPVE::Cluster", "-MPVE::Notify", "-e"),
    _SCRIPT,
)
#: The library returns no result, and only logs these lines.
_RESULT: Final = re.compile(r"(?:INFO: notified|ERROR: could not notify) via target [`']([\w.-]{1,64})[`'](.*)")
#: It ignores the exit code of `sendmail`, and logs a success after this.
_NOT_QUEUED: Final = re.compile(r"(sendmail|postdrop): fatal: ")
#: The parts of errors that other users get. The rest can quote the secrets of a target.
_REASON: Final = re.compile(
    r"(http status:|status code) \d{3}|Connection refused|timeout|timed out|certificate verify failed"
    r"|no recipients provided|it does not exist|failed to render( notification template| webhook \w+)?"
)
_SEE_LOG: Final = "see `journalctl -u pathfleet-executor` on {node}"


class Notifications:
    """The notifications of Proxmox VE on `node`."""

    def __init__(
        self,
        node: str,
        run: Callable[..., Awaitable[Ended]] = program.ended,
        templates: Path = TEMPLATES,
    ) -> None:
        self._node = node
        self._run = run
        self._templates = templates
        #: One for an alert, and one for a test.
        self._places = asyncio.Semaphore(2)

    async def send(self, task: Notify) -> Notified:
        """Hand a message over, and return the results that Proxmox VE logs. Raises Busy, Refused."""
        self._require_templates()
        if self._places.locked():
            raise Busy("Proxmox VE still sends other messages; try again in half a minute")
        see_log = _SEE_LOG.format(node=self._node)
        async with self._places:
            try:
                done = await self._run(*_COMMAND, deadline_seconds=_SECONDS + 1, given=self._arguments(task))
            except NotDone as error:
                done = Ended(1, "", str(error))
        targets, errors = _results(done.complaint, see_log)
        if done.code == _TIMED_OUT:
            errors.append(f"Proxmox VE did not finish within {_SECONDS} s")
        elif done.code and "ipcc_send_rec" in done.complaint:
            errors.append(f"pmxcfs does not run on {self._node}")
        elif done.code or ("ERROR: " in done.complaint and not (targets or errors)):
            errors.append(f"the notifications of Proxmox VE failed; {see_log}")
        if errors:
            log.warning("not-notified code=%d output=%r", done.code, done.complaint[-2000:])
        return Notified(tuple(sorted(targets)), tuple(sorted(errors)))

    def _require_templates(self) -> None:
        if not all((self._templates / f"{_NAME}-{part}.txt.hbs").exists() for part in ("subject", "body")):
            raise Refused(
                f"{self._node} lacks pathfleet's templates in {self._templates}; install the Debian package, or copy"
                " them from packaging/proxmox of the source archive"
            )

    def _arguments(self, task: Notify) -> bytes:
        """Return the arguments of `send`, as one line."""
        fields = {"type": _NAME, "hostname": self._node, "event": task.event, "alert-severity": task.severity}
        # the library copies the subject into the header, where `=?` begins encoded text
        data = {**fields, "title": _printable(task.title).replace("=?", "= ?"), "text": _body(task.text)}
        return msgspec.json.encode(("info" if task.event == "end" else task.severity, _NAME, data, fields))


def _printable(line: str) -> str:
    return "".join(char if char.isprintable() else "\N{REPLACEMENT CHARACTER}" for char in line)


def _body(text: str) -> str:
    """Return a text in which nothing ends the input of `sendmail`, a part of the mail, or Gotify's block of code."""
    lines = map(_printable, text.replace("```", "'''").split("\n"))
    return "\n".join(f" {line}" if line.startswith((".", "--")) else line for line in lines)


def _results(output: str, see_log: str) -> tuple[list[str], list[str]]:
    """Return the targets that accepted the message, and the errors of the others."""
    targets = []
    errors = []
    is_lost = False  # `sendmail` has failed, so the next success in the log is false
    for line in output.split("\n"):
        is_lost = is_lost or bool(_NOT_QUEUED.match(line))
        if result := _RESULT.match(line):
            if line.startswith("ERROR") or is_lost:
                reason = _REASON.search(result[2])
                errors.append(f"target {result[1]} failed: {reason[0] if reason else see_log}")
            else:
                targets.append(result[1])
            is_lost = False
    return targets, errors
