"""The plan of a change. Commands, the API and the web UI show and obey the same one."""

from __future__ import annotations

import hashlib
import re
from typing import Final

import msgspec
from msgspec import Struct

from pathfleet.core.text.words import first_few
from pathfleet.errors import Busy, Refused

_TIME_OF_DAY: Final = r"\d\d:\d\d(:\d\d)?"
_DURATION: Final = re.compile(r"\b\d+ (d \d+ h|h \d+ min|min|s)\b")
#: Words that change while a person reads them: a date, a time of day, or an age. A WWPN has no time of day in it.
_CLOCK: Final = re.compile(
    rf"(?<![\w:.-])(\d{{4}}-\d\d-\d\d( {_TIME_OF_DAY})?|{_TIME_OF_DAY}|{_DURATION.pattern} ago)(?!\w|[:.-]\w)"
)
#: A digest must fit into a URL, so it has a sample of a longer list of reasons.
_REASONS_IN_DIGEST: Final = 128


class ChangePlan(Struct, frozen=True, kw_only=True, rename="kebab"):
    """What a change would do, in sentences for people.

    `changes`: its steps. `affected`: the guests, mounts or clients that it touches. `warnings` need no consent.
    `dangers`: harm that is known. `unchecked`: checks that did not finish. Either refuses the change without `force`.
    `question`: what a person must confirm, or null for a harmless change. `no-change`: why nothing is left to do.
    `identity`: what the sentences leave open, such as the UUID of a volume that the change destroys.
    `reasons`: the facts in the warnings that make a change ask, such as each node on which paths are down.
    """

    changes: tuple[str, ...] = ()
    affected: tuple[str, ...] = ()
    warnings: tuple[str, ...] = ()
    dangers: tuple[str, ...] = ()
    unchecked: tuple[str, ...] = ()
    question: str | None = None
    no_change: str | None = None
    identity: tuple[str, ...] = ()
    reasons: tuple[str, ...] = ()

    @property
    def objections(self) -> tuple[str, ...]:
        """The reasons why the change needs `force`."""
        return (*self.dangers, *self.unchecked)

    @property
    def digest(self) -> str:
        """Checksums of all that a consent covers. The question and each reason have their own, as they can end."""
        question = [checksum(self.question)] if self.question else []
        reasons = sorted(checksum(reason)[:6] for reason in self.reasons)
        return "-".join((checksum(sorted(self._terms())), *question, *reasons[:_REASONS_IN_DIGEST]))

    def is_covered_by(self, digest: str) -> bool:
        """Return whether a digest is that of this plan, or of one that only had more reasons to ask."""
        return set(self.digest.split("-")) <= set(digest.split("-"))

    def beyond(self, confirmed: ChangePlan) -> list[str]:
        """Return a sentence for each thing that this plan does and a `confirmed` one did not. It may do less."""
        covered = confirmed._terms()
        news = [sentence for term, sentence in self._terms().items() if term not in covered]
        if self.question and self.question != confirmed.question:
            news.append(f"it asks: {self.question}")
        known = set(confirmed.reasons)
        if new_reasons := [reason for reason in self.reasons if reason not in known]:
            news.append(first_few(new_reasons, 8, "; "))
        return list(dict.fromkeys(news))

    def _terms(self) -> dict[str, str]:
        """Return what the change does: each sentence, by a form of it that stays while time passes."""
        terms = {}
        for step in self._binding_steps():
            terms[f"step {_CLOCK.sub('', step)}"] = step.strip()  # a duration in a step is a value that it sets
        for user in self.affected:
            terms[f"user {user}"] = f"it affects {user}"
        for objection in self.objections:
            terms[f"objection {_DURATION.sub('', _CLOCK.sub('', objection))}"] = objection
        for identity in self.identity:
            terms[f"identity {identity}"] = "what it changes is no longer the same"
        return terms

    def _binding_steps(self) -> tuple[str, ...]:
        return self.changes


class IdentifiedPlan(ChangePlan, frozen=True):
    """A plan whose `identity` stands for its steps, because these have hints and counts that change all the time."""

    def _binding_steps(self) -> tuple[str, ...]:
        return ()


def checksum(value: object) -> str:
    """Return a short text that stands for a value. It is the same in every process."""
    return hashlib.sha256(ascii(msgspec.to_builtins(value, order="deterministic")).encode()).hexdigest()[:16]


class PlanChanged(Refused, code="plan-changed", status=409):
    """A change was refused, because its `plan` is no longer the one that was confirmed. `news`: what differs."""

    next_step = "review"

    def __init__(self, plan: ChangePlan, news: list[str]) -> None:
        text = "nothing was changed, because the plan has changed meanwhile; run this again to review the new plan"
        super().__init__("\n  ".join((f"{text}:" if news else text, *news)))
        self.plan = plan


class Dangerous(Busy, code="dangerous"):
    """A change was refused, because its `plan` has a danger or a check that did not finish.

    The text names no option that overrides it, because readers follow such hints.
    """

    next_step = "review"

    def __init__(self, plan: ChangePlan) -> None:
        first, *others = plan.objections
        if others:
            super().__init__("\n  ".join(("nothing was changed:", first, *others)))
        else:
            super().__init__(f"nothing was changed: {first}")
        self.plan = plan
