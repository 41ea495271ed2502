"""The rule about commands that ended between two of their steps."""

from __future__ import annotations

import shlex
from collections.abc import Iterator
from datetime import UTC, datetime

from pathfleet.core.doctor.findings import Examined, Match, rule
from pathfleet.core.storage.unfinished_work import abandoned
from pathfleet.core.text.remedy import is_plain

_UNKNOWN = "Compare `pathfleet config history` with what was intended, and run the command again if a step is missing."


@rule(
    "work-unfinished",
    "warning",
    "A command of several steps was interrupted, was killed, or failed halfway. Its completed steps stay.",
    "Run the command again. If nothing is left to do, or you no longer want it, run "
    "`pathfleet accept ID --decommission`.",
    action="finish it or give it up",
    accepted="dropped",
)
def work_unfinished(examined: Examined) -> Iterator[Match]:
    for run in abandoned(examined.runs, examined.now, can_renew=examined.quorate and not examined.store_trouble):
        work = run.work
        who = (f" {word} {name}" for word, name in (("of", run.author), ("on", run.node)) if name and is_plain(name))
        end = "stopped" if run.stopped else "was last seen running"
        last_seen = datetime.fromtimestamp(min(run.time, examined.now), UTC)
        detail = f"the command{''.join(who)} {end} at {last_seen:%F %H:%M} UTC"
        first = f"To continue, run `{work.command}`." if work.command else _UNKNOWN
        name = f"{work_unfinished.code}:{work.key}"
        give_up = f"pathfleet accept {shlex.quote(name)} --decommission"
        last = f"If nothing is left to do, or you no longer want it, run `{give_up}`."
        yield Match(
            "cluster",
            work.key,
            f"{work.title}: {detail}",
            remedy=f"{first} {last}",
            detail=detail,
            title=f"Not finished: {work.title}",
            action=work.command and f"run `{work.command}`",
        )
