"""The consent of commands that change something: their options, the plan on the screen, and the question."""

from __future__ import annotations

import sys
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import wraps

import click

from pathfleet.cli.terminal import render
from pathfleet.cluster.change.consent import Consent
from pathfleet.core.text.plan import ChangePlan
from pathfleet.errors import Refused

Command = Callable[..., None]

_ANSWER_COLUMNS = len(" [y/N]: yes")

_dry_run_option = click.option("--dry-run", is_flag=True, help="Show the effects and change nothing.")
_yes_option = click.option("--yes", is_flag=True, help="Answer the question with yes. It overrides no danger.")


@dataclass(kw_only=True)
class Asking(Consent):
    """The consent of the person or script that runs a command. `previewed`: the plans of a dry run."""

    yes: bool = False
    output: str = "table"
    previewed: list[ChangePlan] = field(default_factory=list)

    @property
    def can_ask(self) -> bool:
        """Whether a person reads and answers questions."""
        if self.dry_run or self.yes or self.output != "table":
            return False
        return all(stream and stream.isatty() for stream in (sys.stdin, sys.stderr))

    def show(self, plan: ChangePlan) -> None:
        """Print the warnings, and the steps unless the change simply goes ahead."""
        is_refused = bool(plan.objections) and not self.force
        awaits_answer = bool(plan.question) and not self.yes and not is_refused
        if self.dry_run and not plan.no_change:
            self.previewed.append(plan)
        if self.dry_run or awaits_answer:
            is_result = self.dry_run and self.output == "table"
            for line in plan.changes:
                render.say(line, err=not is_result)
            if plan.affected:
                render.say(f"affected: {', '.join(plan.affected)}", err=not is_result)
        render.warn(*plan.warnings)
        if plan.no_change:
            render.tell(f"no change: {plan.no_change}")
        elif self.force:
            for objection in plan.objections:
                render.tell(f"forced: {objection}")

    def ask(self, question: str) -> None:
        """Raise Refused unless a person answers with yes."""
        if not self.can_ask:
            raise Refused(f"nothing was changed, because no one answered: {question} Confirm that with --yes")
        if not confirmed(question):
            raise Refused("nothing was changed")


def changes(*, force: str | None = None) -> Callable[[Command], Command]:
    """Give a command `--dry-run` and `--yes`, and pass them to it as `consent`. `force` is the help of `--force`.

    A dry run prints its result, and then ends with the refusal that the real command would get.
    """

    def decorate(command: Command) -> Command:
        @wraps(command)
        def with_consent(*arguments: object, dry_run: bool, yes: bool, force: bool = False, **more: object) -> None:
            consent = Asking(force=force, dry_run=dry_run, yes=yes, output=str(more.get("output", "table")))
            command(*arguments, consent=consent, **more)
            for plan in consent.previewed:
                consent.refuse_dangers(plan)

        decorated = _dry_run_option(_yes_option(with_consent))
        return click.option("--force", is_flag=True, help=force)(decorated) if force else decorated

    return decorate


def confirmed(question: str, *, default: bool = False) -> bool:
    """Ask the user a question. At the end of the input, the answer is no."""
    width = render.terminal_width(err=True)
    lines = [line for paragraph in question.split("\n") for line in render.wrapped(paragraph, width, _ANSWER_COLUMNS)]
    try:
        return click.confirm("\n".join(lines), default=default, err=True)
    except click.Abort:
        return False
