"""Decide whether a planned change may go ahead. No other module does.

A "yes" covers the plan that was shown, and a person can take long to answer. So a function that changes something
takes a `Consent`, and gives it the function that makes its plan:

    if not await consent.allows_current(plan_it):
        return

A function with a lock or a compare-and-swap puts its first plan to `allows`, without the lock. It then plans again
under the lock, passes that plan to `check`, and carries it out. Only a plan that never asks needs no second one.

Each command or route that changes something needs a row in `tests/truth/test_consent.py`.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field

from pathfleet.core.text.plan import ChangePlan, Dangerous, PlanChanged


@dataclass(kw_only=True)
class Consent:
    """What a client allows, and the last `plan` that was put to it.

    `yes`: each question is answered already, as by a request to the API. Commands use a subclass that asks.
    `digest`: that of the plan which the client has read in a dry run, and confirms.
    """

    force: bool = False
    dry_run: bool = False
    yes: bool = True
    digest: str | None = None
    plan: ChangePlan | None = None
    _confirmed: ChangePlan | None = field(default=None, init=False)

    @property
    def has_asked(self) -> bool:
        """Whether the last plan waited for a person, so that it may be outdated."""
        return self._confirmed is not None and not self.yes

    def allows(self, plan: ChangePlan) -> bool:
        """Return whether to make the change: not in a dry run, and not if it is done. Raises Refused."""
        self.plan = plan
        self._confirmed = None
        self.show(plan)
        if self.dry_run or plan.no_change:
            return False
        self.refuse_dangers(plan)
        if self.digest is not None:  # the client has confirmed the plan of a dry run
            if not plan.is_covered_by(self.digest):
                raise PlanChanged(plan, [])
            self._confirmed = plan
        if plan.question and not self.yes:
            self.ask(plan.question)
            self._confirmed = plan
        return True

    async def allows_current(self, plan_it: Callable[[], Awaitable[ChangePlan]]) -> bool:
        """Return what `allows` does, but plan again after a question, and check that plan. Raises Refused."""
        if not self.allows(await plan_it()):
            return False
        if not self.has_asked:
            return True
        current = await plan_it()
        if current.no_change:  # another admin has made the change meanwhile
            return self.allows(current)
        self.check(current)
        return True

    def check(self, plan: ChangePlan) -> None:
        """Check the second plan of an allowed change. Raises Dangerous, or PlanChanged if it exceeds the consent.

        A client that has read no plan has agreed to any plan without dangers.
        """
        self.refuse_dangers(plan)
        if plan.no_change:
            return
        shown = self._confirmed
        if shown is None and plan.question and not self.yes:
            shown = self.plan  # the first plan asked nothing, so this question is unanswered
        if shown and (news := plan.beyond(shown)):  # what the second plan has that the person did not see
            raise PlanChanged(plan, news)

    def refuse_dangers(self, plan: ChangePlan) -> None:
        """Raise Dangerous for a danger or an unfinished check, unless the change is forced."""
        if plan.objections and not self.force:
            raise Dangerous(plan)

    def show(self, plan: ChangePlan) -> None:
        """Show a plan before anything changes. The API returns it with the response instead."""

    def ask(self, question: str) -> None:
        """Raise Refused unless the answer is yes."""
