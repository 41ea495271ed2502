"""Decide whether a planned change may go ahead. No other module does.

Each function that changes something takes a `Consent`, makes its plan without a lock, and then:

    if not consent.allows(plan):
        return

A person can take long to answer. If the state can change meanwhile, the function plans again under its lock, and
passes that plan to `check`.
"""

from __future__ import annotations

from dataclasses import dataclass

from pathfleet.core.text.plan import ChangePlan, Dangerous


@dataclass(kw_only=True)
class Consent:
    """What a client allows, and the last `plan` that was put to it.

    A request to the API is itself the answer to a plan's question. Commands use a subclass that asks.
    """

    force: bool = False
    dry_run: bool = False
    plan: ChangePlan | None = None

    def allows(self, plan: ChangePlan) -> bool:
        """Return whether to make the change: not in a dry run, and not if it is done. Raises Refused."""
        self.plan = plan
        self.show(plan)
        if self.dry_run or plan.no_change:
            return False
        self.check(plan)
        if plan.question:
            self.ask(plan.question)
        return True

    def check(self, plan: ChangePlan) -> None:
        """Raise Dangerous for a danger or an unfinished check, unless the change is forced."""
        if plan.objections and not self.force:
            raise Dangerous(plan)

    def show(self, plan: ChangePlan) -> None:
        """Show a plan before anything changes. The API returns it with the response instead."""

    def ask(self, question: str) -> None:
        """Raise Refused unless the answer is yes."""
