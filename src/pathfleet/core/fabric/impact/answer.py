"""The answer of `impact`, as the API returns it."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final, Literal

from msgspec import Struct, field

from pathfleet.core.fabric.window_outages import PastOutage
from pathfleet.core.report.cause_users import AffectedUser, Destinations, UsedDisk

#: The reason of an answer that only `unknown` nodes leave open.
SILENT_NODES: Final = "some nodes do not report"
Answer = Literal["yes", "without-spare", "no", "cannot-tell"]


class Loss(Struct, frozen=True):
    """LUNs that lose paths on these nodes. `through`: the components on which all remaining paths of a node depend."""

    nodes: tuple[str, ...]
    luns: tuple[str, ...]
    through: tuple[str, ...] = ()


class Doubt(Struct, frozen=True):
    """Why the effect on these nodes is not known."""

    nodes: tuple[str, ...]
    reason: str


class AfterReboot(Struct, frozen=True):
    """Something that a node lacks after its next boot. `text` says what, and `remedy` why and the lasting change.

    `codes`: those of the doctor's advice about it. Of the `paths` of each of its `luns`, at most `returning` return.
    `total`: the boot takes these LUNs, or else a mount, away altogether.
    """

    node: str
    text: str
    remedy: str
    codes: tuple[str, ...] = ()
    luns: tuple[str, ...] = ()
    paths: int = 0
    returning: int = 0
    is_total: bool = field(default=False, name="total")


class RecentFailure(Struct, frozen=True):
    """A `part`, by id, that failed outside a maintenance window at a `time` (epoch seconds), and that as `text`."""

    part: str
    time: int
    text: str


class Impact(Struct, frozen=True, rename="kebab"):
    """Whether the components can be taken out, and the LUNs that lose paths.

    `yes`: every LUN that loses a path keeps others that share no component. `without-spare`: it keeps another one.
    `no`: some lose the last (`lost`, `disks`), keep only `standby` or `unsteady` ones, or have none and wait for these
    components. `cannot-tell`: no loss is known, but there are `doubts`, or `unknown` nodes of which nothing is known
    now. `reason` says this in words.

    A node also gets `no` while it runs guests, while a reboot would lose what it needs, and while another node lacks
    LUNs that it needs. It gets `cannot-tell` if its guests are unknown.

    `repair_first`: ids of causes whose repair gives a better answer. `already_down`: components that carry nothing
    now, although they may run.
    `pathless`: their LUNs that have no path now. `leaving`: LUNs of nodes that are taken out. `limits`: what
    hosts cannot see, so that the answer does not cover it. `maintenance`: the windows whose components count as gone.
    `returning`: the answer can improve within seconds, because paths are returning after a repair.
    `pause`: the longest time in seconds that I/O is stalled before the failover to another path, null if none does or
    unknown. `users`: up to 200 guests, mounts and volume groups on the LUNs. `affected` has all of them in sentences.
    `users_unknown`: nodes that cannot report all of them. `in_use`: the volumes, mounts and processes that root finds
    on the `leaving` LUNs, as lines of text; null if that was not checked. `stopped`: up to 200 stopped guests of
    Proxmox VE that could not start; null if that was not checked. `stopped_unknown`: why others may be missing.
    `after_reboot`: what the nodes among the components lack after a reboot; null if none of them has LUNs.
    `after_reboot_unknown`: why more may be lacking.
    `destinations`: where up to 200 guests of these nodes have paths. It does not change the `answer`.
    `recent_failures`: with a safe answer, the components that were down in the last 24 hours and have all remaining
    paths of a LUN.

    `summary`: the answer for people, in a line or two. `cautions`: further sentences that bear on safety. Show them
    with the summary, and so `further-use` and `after_reboot`. `conditional`: the summary is a "yes, but", for example
    because mounts must stop first. `partner-question`: what an admin must check on the array, if only that leaves the
    answer for a controller open. The parameter `partner-online` answers it with yes.
    `past-outages`: those during earlier work that this work could repeat. They make the answer `no`.
    `further-use`: the lines of `in_use`, except those of LUNs that have only reported `users` or idle volumes.
    """

    components: tuple[str, ...]
    answer: Answer
    lost: tuple[Loss, ...] = ()
    single: tuple[Loss, ...] = ()
    reduced: tuple[Loss, ...] = ()
    repair_first: tuple[str, ...] = ()
    unknown: tuple[str, ...] = ()
    reason: str = ""
    standby: tuple[Loss, ...] = ()
    unsteady: tuple[Loss, ...] = ()
    pathless: tuple[Loss, ...] = ()
    leaving: tuple[Loss, ...] = ()
    disks: tuple[UsedDisk, ...] = ()
    already_down: tuple[str, ...] = ()
    doubts: tuple[Doubt, ...] = ()
    limits: tuple[str, ...] = ()
    maintenance: tuple[int, ...] = ()
    returning: bool = False
    pause: int | None = None
    users: tuple[AffectedUser, ...] = ()
    affected: tuple[str, ...] = ()
    users_unknown: tuple[str, ...] = ()
    in_use: tuple[str, ...] | None = None
    stopped: tuple[AffectedUser, ...] | None = None
    stopped_unknown: tuple[str, ...] = ()
    after_reboot: tuple[AfterReboot, ...] | None = None
    after_reboot_unknown: tuple[Doubt, ...] = ()
    destinations: tuple[Destinations, ...] = ()
    summary: str = ""
    cautions: tuple[str, ...] = ()
    recent_failures: tuple[RecentFailure, ...] = ()
    conditional: bool = False
    partner_question: str | None = None
    past_outages: tuple[PastOutage, ...] = ()
    further_use: tuple[str, ...] = ()

    @property
    def is_safe(self) -> bool:
        """Whether the answer allows the work."""
        return self.answer in ("yes", "without-spare")


def harmful_losses(impact: Impact) -> tuple[Loss, ...]:
    """Return the losses that leave LUNs no reliable path."""
    return impact.lost + impact.standby + impact.unsteady + impact.pathless


def nodes_of(entries: Iterable[Loss | Doubt]) -> set[str]:
    """Return all nodes of these losses or doubts."""
    return {node for entry in entries for node in entry.nodes}


def luns_of(losses: Iterable[Loss]) -> frozenset[str]:
    """Return all WWIDs of these losses."""
    return frozenset(wwid for loss in losses for wwid in loss.luns)
