"""What an outage has meant for its users: how long their I/O waited, and which of them need a check."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from typing import Final, NamedTuple

from msgspec.structs import replace

from pathfleet.core.alerts.aftermath import Aftermath, luns_of
from pathfleet.core.alerts.conditions import Condition, makes_luns_unusable, overlap
from pathfleet.core.alerts.interruptions import GUESTS_NAMED, joined
from pathfleet.core.alerts.record import Alert, Interruption
from pathfleet.core.alerts.situation import Now
from pathfleet.core.alerts.text import guest_outcome
from pathfleet.core.doctor.rules.failed_io import to_check
from pathfleet.core.text.quantities import duration_text
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.text.words import listed

#: Up to this time, a duration is in seconds, because timeouts are too.
_EXACT_SECONDS: Final = 300


class Outcome(NamedTuple):
    """The first lines of an end. `headline`: what its subject must add, because the admin is not done.

    `lead`: how its subject must begin, because guests still do no I/O.
    """

    sentences: tuple[str, ...] = ()
    headline: str = ""
    lead: str = ""


def of(rows: Collection[Alert], now: Now) -> Outcome:
    """Return what the end of some rows says first: what became of their I/O and guests. Empty without an outage."""
    io = _io_outcome(rows, now)
    by_state = guest_outcome.by_state(rows, now)
    sentences = (*io.sentences, *guest_outcome.sentences(by_state, rows))
    return Outcome(sentences, io.headline, guest_outcome.lead(by_state))


def _io_outcome(rows: Iterable[Alert], now: Now) -> Outcome:
    """Return the sentences of an end about the I/O of some rows: how long it waited, and whether it failed.

    They also name the nodes that still have an outage. Where that concerns the same LUNs, there is no outcome yet.
    """
    interrupted = [row for row in rows if row.interruption]
    if not interrupted:
        return Outcome()
    whole = joined([row.interruption for row in interrupted if row.interruption])
    is_timed = not any(row.is_mistimed for row in interrupted)
    # the nodes of the interruption that still have an outage, of any LUNs and of the same LUNs
    with_any_outage = set[str]()
    with_same_outage = set[str]()
    for outage in filter(makes_luns_unusable, now.conditions):
        nodes = {*whole.nodes, *whole.silent}.intersection(_nodes_without_io(outage))
        with_any_outage.update(nodes)
        with_same_outage.update(node for node in nodes if _may_share_luns(outage, whole, node))
    if with_same_outage:  # only the other nodes have an outcome yet
        headline = f"There is still an outage on {listed(in_order(with_any_outage))}"
        recovered = tuple(node for node in whole.nodes if node not in with_same_outage)
        silent = {node: guests for node, guests in whole.silent.items() if node not in with_same_outage}
        others = replace(whole, nodes=recovered, guests=(), silent=silent)
        outcome = _recovered_outcome(others, now, is_timed=is_timed) if recovered or silent else Outcome()
        return Outcome((f"{headline}. See `pathfleet status`.", *outcome.sentences), headline)
    outcome = _recovered_outcome(whole, now, is_timed=is_timed)
    if with_any_outage:
        headline = f"Other LUNs still have an outage on {listed(in_order(with_any_outage))}"
        return Outcome((*outcome.sentences, f"{headline}. See `pathfleet status`."), outcome.headline or headline)
    return outcome


def _may_share_luns(outage: Condition, interruption: Interruption, node: str) -> bool:
    """Return whether a lasting outage can be the rest of an interruption on a node."""
    own = luns_of(interruption, node)
    has_unnamed_disks = outage.impact is not None and node in outage.impact.without_map
    return own is None or not outage.luns or has_unnamed_disks or overlap(own, outage.luns)


def _recovered_outcome(interruption: Interruption, now: Now, *, is_timed: bool) -> Outcome:
    """Return the outcome for nodes whose outage is over: I/O has failed, that is unknown, or it was only queued."""
    all_nodes = tuple(in_order({*interruption.nodes, *interruption.silent}))
    aftermath = now.aftermath(replace(interruption, nodes=all_nodes))
    unwatched = [node for node in interruption.nodes if node in aftermath.unwatched]
    interruption = _with_failures(interruption, aftermath)
    if not interruption.nodes:  # all of its nodes were silent
        return Outcome(_unknown_sentences((), interruption.silent))

    users = _users(interruption)
    duration = _duration(interruption, now) if is_timed else "an unknown time, because a clock was set"
    extent = f"on and off for {duration}" if interruption.is_intermittent else f"for {duration}"
    interrupted = f"I/O {users} was interrupted {extent}."
    if aftermath.failed:
        failed = f"Some of it failed. {to_check(aftermath.failed)}"
        sentences = (interrupted, failed, *_unknown_sentences(unwatched, interruption.silent))
        return Outcome(sentences, headline="I/O failed: check the guests and mounts")

    was_queued_from_start = interruption.was_queued and not interruption.is_start_unseen
    if not unwatched and not was_queued_from_start:
        unwatched = list(interruption.nodes)  # no failure is known, but only such a queue proves that there was none
    if unwatched or interruption.silent:
        return Outcome((interrupted, *_unknown_sentences(unwatched, interruption.silent)))
    hosts = "hosts" if len(interruption.nodes) > 1 else "host"  # a guest's own timeout can still have run out
    return Outcome((f"I/O {users} was queued {extent}. None failed on the {hosts}.",))


def _with_failures(interruption: Interruption, aftermath: Aftermath) -> Interruption:
    """Return an interruption corrected by the failed I/O that its nodes have reported since."""
    # a silent node that reports failed I/O was certainly affected
    nodes = tuple(in_order({*interruption.nodes, *aftermath.failed}))
    silent = {node: guests for node, guests in interruption.silent.items() if node not in aftermath.failed}
    guests = interruption.guests
    with_failed_io = {user.name for failure in aftermath.failed.values() for user in failure.users}
    if aftermath.failed and with_failed_io.isdisjoint(guests):
        guests = ()  # "some of it failed" is not true of these, so the text names the nodes
    return replace(interruption, nodes=nodes, silent=silent, guests=guests)


def _nodes_without_io(outage: Condition) -> Collection[str]:
    return outage.impact.nodes_without_io if outage.impact else outage.nodes


def _users(interruption: Interruption) -> str:
    if 0 < len(interruption.guests) <= GUESTS_NAMED:
        return f"of {listed(interruption.guests)}"
    return f"on {listed(interruption.nodes)}"


def _duration(interruption: Interruption, now: Now) -> str:
    """Return a text such as `about 40 s`, which admits if no agent has seen the start or the end."""
    if interruption.is_start_unseen and interruption.is_end_unseen:
        return "an unknown time"
    seconds = (interruption.end or now.time) - interruption.start
    text = f"{max(seconds, 1)} s" if seconds <= _EXACT_SECONDS else duration_text(seconds)
    if interruption.is_start_unseen:
        return f"at least {text}"
    return f"up to about {text}" if interruption.is_end_unseen else f"about {text}"


def _unknown_sentences(unwatched: Collection[str], silent: Mapping[str, Iterable[str]]) -> tuple[str, ...]:
    """Return the sentence about nodes on which I/O may have failed unnoticed, or none without such nodes."""
    nodes = in_order({*unwatched, *silent})
    if not nodes:
        return ()
    guests = [f"{guest} on {node}" for node in nodes for guest in silent.get(node, ())]
    including = f", including {listed(guests[:GUESTS_NAMED])}" if guests else ""
    return (f"It is unknown whether I/O failed on {listed(nodes)}. Check the guests and mounts there{including}.",)
