"""Follow a site as the sender of alerts does."""

import time

from msgspec.structs import replace

from pathfleet.cluster.alerts.conditions import Conditions
from pathfleet.core.alerts.conditions import superseded_by
from pathfleet.core.alerts.decision import follow
from pathfleet.core.alerts.record import Record
from pathfleet.core.alerts.routes import Route
from pathfleet.core.alerts.situation import Now
from pathfleet.core.report.users import GUEST, MOUNT, User, Users
from pathfleet.lab.fabric.faults import inflict, relieve

MAIL = {"mail": Route("json://mail.example.com")}
ROUTES = MAIL | {"pager": Route("json://pager.example.com", only_errors=True)}
FAILS, QUEUES, RUNS_OUT = (f"[defaults]\nno_path_retry = {each}" for each in ('"fail"', '"queue"', 2))


def now(site):
    found, successor = Conditions(site.live).current(), site.live.fabric.successor
    return Now(int(time.time()), found, MAIL, frozenset(), lambda former: superseded_by(former, found, successor))


def users_on(node, luns, instance="first"):
    found = (
        User(GUEST, f"VM 10{node[-1]} (web)", frozenset(luns), instance),
        User(MOUNT, "/srv", frozenset(luns), instance),
    )
    return Users(users=found if luns else ())


class Reader:
    """Follows a lab as the sender of alerts does."""

    def __init__(self, site, users=users_on):
        self.site, self.record, self.began = site, Record(), {}
        site.cluster.users = users

    async def passes(self, seconds, step=10):
        for _ in range(seconds // step):
            await self.site.cluster.after(step, examines=False)
            found = now(self.site)
            self.began = {each.id: self.began.get(each.id, found.time) for each in found.conditions}
            conditions = tuple(replace(each, since=each.since or self.began[each.id]) for each in found.conditions)
            view = Conditions(self.site.live)
            found = replace(found, conditions=conditions, routes=ROUTES, harm=view.harm, expected=view.expected)
            self.record = follow(self.record, replace(found, subjects=view.subjects, queue=view.queue))

    def breaks(self, *names):
        for name in names:
            inflict(self.site.cluster.san, "break", name)

    def repairs(self, *names):
        for name in names:
            relieve(self.site.cluster.san, "break", name)
        for node in self.site.cluster.san.nodes.values():
            node.kernel.nvme.connect()

    async def loses(self, name, *pauses):
        """Break a part and repair it, while no node looks at alerts."""
        await self.site.cluster.after(1, 1)
        self.breaks(name)
        await self.site.cluster.after(*pauses)
        self.repairs(name)

    def messages(self, route="mail"):
        return [each for each in self.record.messages if route in each.to]

    def titles(self, route="mail"):
        return [each.title for each in self.messages(route)]

    def problems(self):
        return [(each.code, each.severity) for each in self.site.live.view.problems(time.time())]
