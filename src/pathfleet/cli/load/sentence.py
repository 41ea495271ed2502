"""The sentence about where the time of a guest or LUN goes."""

from __future__ import annotations

from collections.abc import Iterator

from pathfleet.api.client.ask import Asker
from pathfleet.cli.terminal import render
from pathfleet.cli.terminal.render import Line
from pathfleet.core.load.document import SLOW_VERDICTS, LoadDiagnosis

#: The agent waits twice for other nodes.
_MORE_SECONDS = 2.0


def sentence_lines(diagnosis: LoadDiagnosis, *, with_subject: bool = False) -> Iterator[Line]:
    """Yield a diagnosis, on request after its guest and node."""
    style = "yellow" if diagnosis.verdict in SLOW_VERDICTS else "magenta" if diagnosis.verdict == "unknown" else ""
    subject = ""
    if with_subject and diagnosis.guest:
        subject = f"{diagnosis.guest} on {diagnosis.node}: "
    elif with_subject and diagnosis.direction:
        subject = f"On {diagnosis.node}: "
    is_problem = diagnosis.doubt == "failed-io" or (diagnosis.verdict == "stalled" and not diagnosis.disk)
    hint = " `pathfleet status` shows the problem." if is_problem else ""
    return render.hanging([(subject, "bold"), (diagnosis.text + hint, style)], render.terminal_width(), 0)


def diagnoses_of(asker: Asker, guest: str, node: str) -> list[LoadDiagnosis]:
    """Return where the time of a guest goes. Only an agent has the samples for that."""
    diagnoses = asker.of_agent("load/diagnosis", list[LoadDiagnosis], {"name": guest}, more_seconds=_MORE_SECONDS)
    return [diagnosis for diagnosis in diagnoses or () if diagnosis.node == node]
