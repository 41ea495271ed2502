"""The plan of a change. Commands, the API and the web UI show and obey the same one."""

from __future__ import annotations

from msgspec import Struct

from pathfleet.errors import Busy


class ChangePlan(Struct, frozen=True, kw_only=True, rename="kebab"):
    """What a change would do, in sentences for people.

    `changes`: its steps. `affected`: the guests, mounts or clients that it touches. `warnings` need no consent.
    `dangers`: harm that is known. `unchecked`: checks that did not finish. Either refuses the change without `force`.
    `question`: what a person must confirm, or null for a harmless change. `no-change`: why nothing is left to do.
    """

    changes: tuple[str, ...] = ()
    affected: tuple[str, ...] = ()
    warnings: tuple[str, ...] = ()
    dangers: tuple[str, ...] = ()
    unchecked: tuple[str, ...] = ()
    question: str | None = None
    no_change: str | None = None

    @property
    def objections(self) -> tuple[str, ...]:
        """The reasons why the change needs `force`."""
        return (*self.dangers, *self.unchecked)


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
