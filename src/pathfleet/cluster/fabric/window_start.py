"""Start a maintenance window. The last check runs against the revision of the file that it changes."""

from __future__ import annotations

import time
from collections.abc import Awaitable, Callable
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.cluster.change.consent import Consent
from pathfleet.cluster.client.node_tasks import Nodes
from pathfleet.cluster.config.author import author
from pathfleet.cluster.fabric import maintenance, notes
from pathfleet.cluster.fabric.impact import recent_guests, with_outdated_predictions, without_executor
from pathfleet.cluster.platform import ha
from pathfleet.cluster.storage import in_use
from pathfleet.cluster.view.live import Live
from pathfleet.core.fabric.ha.plan import Obstacle
from pathfleet.core.fabric.maintenance import records
from pathfleet.core.fabric.maintenance.window_status import MaintenanceWindow
from pathfleet.core.fabric.san import Fabric
from pathfleet.core.fabric.windows import Window
from pathfleet.core.matrix.column import judge
from pathfleet.core.text import typed_names
from pathfleet.core.text.plan import ChangePlan
from pathfleet.core.text.words import listed
from pathfleet.core.view import window_start
from pathfleet.core.view.window_start import Work, WorkCheck, check_work
from pathfleet.store import Store


class RollCall(Struct, frozen=True):
    """The nodes whose agents are `silent` although the store does not show that yet, and the `unchecked` ones."""

    silent: frozenset[str] = frozenset()
    unchecked: frozenset[str] = frozenset()

    @property
    def warnings(self) -> tuple[str, ...]:
        """What to know about the unchecked agents. Their reports are current, so they refuse nothing."""
        if not self.unchecked:
            return ()
        nodes = listed(typed_names.in_order(self.unchecked))
        return (f"could not check that the agent on {nodes} still runs; the answer relies on the last reports",)


NO_ROLL_CALL: Final = RollCall()


class Start:
    """The start of one window. `live` must have been read. `checked` has the latest check, also after a refusal.

    `nodes` run the tasks of executors. `call_roll` checks that agents still run. `show` gets the first check.
    `ask` returns a person's answer to the question about the partner of a controller.
    """

    checked: WorkCheck

    def __init__(
        self,
        store: Store,
        live: Live,
        work: Work,
        consent: Consent,
        *,
        nodes: Nodes | None = None,
        call_roll: Callable[[], Awaitable[RollCall]] | None = None,
        show: Callable[[WorkCheck], Awaitable[None]] | None = None,
        ask: Callable[[str], bool] | None = None,
    ) -> None:
        self._store = store
        self._live = live
        self._work = work
        self._consent = consent
        self._nodes = nodes
        self._call_roll = call_roll
        self._show = show
        self._ask = ask
        self._is_forced = consent.force
        #: The window, once it is stored.
        self.opened: MaintenanceWindow | None = None
        self._agents = NO_ROLL_CALL
        self._ha_steps: list[str] = []
        self._users = in_use.NodeUsers({}, {})

    async def run(self) -> MaintenanceWindow:
        """Return the open window, or in a dry run the one that it would be. Raises Refused, StoreError, Malformed."""
        await self._gather()
        if not await self._is_allowed():
            return self._preview()
        if self._consent.has_asked:
            await self._query_users()  # a guest may have come while the question waited
        await self._check_agents()
        self.opened = await self._open()
        return self._announced(self.opened)

    async def rehearse(self) -> WorkCheck:
        """Return the last check of `run`, and store nothing. Unlike a dry run, it also checks the agents."""
        await self._gather()
        self._check(self._live.fabric)
        if not self.refusals:
            await self._check_agents()
            await self._live.read()
            self._check(self._live.fabric)
        return self.checked

    @property
    def refusals(self) -> tuple[Obstacle, ...]:
        """Why the work must not begin."""
        return self.checked.firm_obstacles if self._is_forced else self.checked.obstacles

    async def _gather(self) -> None:
        """Read all that a check needs from the store and the executors."""
        await self._live.refresh()
        await self._live.read_guests()
        self._check(self._live.fabric)
        self._ha_steps = await ha.before_work(self._store, self.checked.impact.components)
        await self._query_users()

    async def _query_users(self) -> None:
        """Query the executors, because a report lacks the guests of its last 30 s."""
        if not self._nodes or self.checked.of_guests:
            return
        disabled = without_executor(self._live.fabric)
        self._users = await in_use.node_users(self.checked.impact, self._nodes, without_executor=disabled)

    async def _is_allowed(self) -> bool:
        question = self.checked.impact.partner_question
        if question and self._ask and not self._is_forced and self._ask(question):
            self._work = replace(self._work, partner_online=True)
        plan = self._check(self._live.fabric)
        if self._show:
            await self._show(self.checked)
        return self._consent.allows(plan)

    async def _check_agents(self) -> None:
        if self._call_roll and (self._work.no_guests or not self._is_forced):
            await self._live.read()
            self._agents = await self._call_roll()

    def _check(self, san: Fabric) -> ChangePlan:
        """Check the work against a SAN, and return its plan."""
        now = int(time.time())
        offline = {
            node: judge(node, online=False, published=san.columns[node].published, now=now)
            for node in san.columns.keys() & self._agents.silent
        }
        checked = check_work(self._live.view, san.with_columns(offline, now) if offline else san, self._work, now)
        self.checked = self._completed(checked)
        self._consent.force = self._is_forced and not self.checked.firm_obstacles
        return self._plan(maintenance.clock_time(now + self._work.seconds))

    def _completed(self, checked: WorkCheck) -> WorkCheck:
        """Return a check by the reports, with what the nodes and agents have answered."""
        users = self._users
        impact, outdated = with_outdated_predictions(checked.impact, users, self._live.fabric)
        return replace(
            checked,
            impact=impact,
            of_reboot=(*checked.of_reboot, *outdated),
            guests=checked.guests or users.machines,
            of_guests=checked.of_guests or recent_guests(users),
            warnings=(*checked.warnings, *users.warnings, *self._ha_steps, *self._agents.warnings),
        )

    def _plan(self, until: str) -> ChangePlan:
        return window_start.plan(self.checked, until, force=self._consent.force)

    def _preview(self) -> MaintenanceWindow:
        components = self.checked.impact.components
        window = self.checked.same or self._live.fabric.as_if_open(components, self._work.seconds, int(time.time()))
        return self._announced(window)

    async def _open(self) -> MaintenanceWindow:
        """Check the work again, and store its window."""
        numbers = []

        def opened(san: Fabric, now: int) -> list[Window]:
            self._consent.check(self._check(san))
            seconds = self._work.seconds
            if same := self.checked.same:
                numbers.append(same.id)
                is_overdue = same.state == "overdue"
                return [
                    maintenance.lasting(old, now, seconds) for old in san.windows if old.id == same.id and is_overdue
                ]
            impact = self.checked.impact
            numbers.append(max((window.id for window in san.windows), default=0) + 1)
            new = Window(
                id=numbers[-1],
                parts=impact.components,
                subject="",
                start=now,
                until=now + seconds,
                reason=self._work.reason,
                author=author().name,
                forced=not impact.is_safe,
            )
            new = san.completed(new)
            return [records.with_outages(new, san.under((*san.windows, new), now).planned.windows[-1])]

        await self._live.read()
        if self._live.fabric.has_new_ids:
            await notes.change(self._store, self._live.fabric)
        await maintenance.change(self._store, self._live, opened)
        return maintenance.find(self._live.fabric, str(numbers[-1]))

    def _announced(self, window: MaintenanceWindow) -> MaintenanceWindow:
        checked = self.checked
        reboot_losses = (obstacle.text for obstacle in checked.of_reboot)
        warnings = dict.fromkeys((*checked.guests, *reboot_losses, *checked.warnings))
        return replace(window, ports=checked.ports, warnings=tuple(warnings))
