"""The rehearsal of several maintenance windows: one answer for each, from the check that would start it."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final, Literal

from msgspec import Struct

from pathfleet.core.fabric.answers.impact_summary import without_answer
from pathfleet.core.fabric.ha.plan import Obstacle
from pathfleet.core.text.words import listed
from pathfleet.core.view.window_start import WorkCheck

StepAnswer = Literal["yes", "move-guests", "no", "cannot-tell"]

_WORST_FIRST: Final[tuple[StepAnswer, ...]] = ("no", "cannot-tell", "move-guests")
_ALONE: Final = "Each step is judged alone, as of now, with the others back."


class Step(Struct, frozen=True):
    """Whether a window for `name` could start. `move-guests`: only running guests refuse it.

    `obstacles` are those of `maintenance start`. `warnings` refuse nothing, and are not in the `reason`.
    """

    name: str
    answer: StepAnswer
    reason: str
    obstacles: tuple[Obstacle, ...]
    warnings: tuple[str, ...] = ()


class Rehearsal(Struct, frozen=True):
    """Some steps, their worst `answer`, and the `assumption` under which they were judged."""

    answer: StepAnswer
    steps: tuple[Step, ...]
    assumption: str


def rehearsal(steps: Sequence[Step], in_maintenance: Sequence[str]) -> Rehearsal:
    """Return the result of some steps. `in_maintenance`: the subjects of the open windows."""
    answers = {step.answer for step in steps}
    assumption = _ALONE
    if in_maintenance:
        assumption += f" Open windows count as gone: {listed(in_maintenance)}."
    return Rehearsal(_worst(answers), tuple(steps), assumption)


def step_of(name: str, checked: WorkCheck) -> Step:
    """Return the answer for the work of a check."""
    answers: set[StepAnswer] = set()
    for obstacle in checked.obstacles:
        are_guests_running = obstacle.answer == "no" and obstacle in checked.of_guests
        answers.add("move-guests" if are_guests_running else obstacle.answer)
    reboot_losses = tuple(loss.text for loss in checked.impact.after_reboot or ())
    warnings = tuple(text for text in checked.warnings if not text.startswith(reboot_losses))
    warnings += tuple(limit for limit in checked.impact.limits if limit in checked.impact.cautions)
    return Step(name, _worst(answers), "; ".join(_clauses(checked)), checked.obstacles, warnings)


def _worst(answers: set[StepAnswer]) -> StepAnswer:
    return next((answer for answer in _WORST_FIRST if answer in answers), "yes")


def _clauses(checked: WorkCheck) -> Iterator[str]:
    """Yield what refuses the work or needs attention before it, and last how the I/O goes on."""
    impact = checked.impact
    if impact.is_safe:
        yield from (obstacle.text for obstacle in checked.of_paths)
    else:
        yield without_answer(impact.summary)
    yield from (obstacle.text for obstacle in checked.of_peers)
    yield from (loss.text for loss in impact.after_reboot or ())
    for doubt in impact.after_reboot_unknown:
        yield f"not known whether all paths of {listed(doubt.nodes)} return after a reboot"
    running = [guest for guest in impact.destinations if guest.state == "running"]
    summary_names_guests = impact.is_safe and bool(running)
    for obstacle in checked.of_guests:
        if obstacle.answer != "no" or not summary_names_guests:
            yield obstacle.text
    if stranded := [guest.guest for guest in running if not guest.able]:
        yield f"no migration target is known for {listed(stranded)}"
    if impact.is_safe:
        yield without_answer(impact.summary)
