"""Find the errors that have reached the users of LUNs, each with the reason that the array gave."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Sequence
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.logs.kinds import RESERVED, STOPPED, UNMAPPED, is_answer, kind_of, rank
from pathfleet.core.report.log_events import Event
from pathfleet.core.report.users import MOUNT, POOL, User

_POOL_FULL: Final = "pool-full"
_TARGET_STATUS: Final = "critical target"
#: The statuses of the block layer that name their reason.
KIND_OF_STATUS: Final = {
    "critical space allocation": _POOL_FULL,
    "critical medium": "medium-error",
    "critical nexus": RESERVED,
    "reservation conflict": RESERVED,
}
#: NVMe gives "read only" and "access denied" the status of a medium error (the kernel's `nvme_error_status`).
_LIKE_MEDIUM_ERROR: Final = ("sct 0x1 / sc 0x82", "sct 0x2 / sc 0x86")
_FINAL_STATUSES: Final = (*KIND_OF_STATUS, _TARGET_STATUS, "protection", "operation not supported")
#: No sound LUN gives these answers, whoever asks.
_DEFECTS: Final = (_POOL_FULL, "medium-error", "back-end-fails", "nvme-internal-error")
#: The answers to a command that the array does not support begin like this.
_UNSUPPORTED: Final = ("Invalid", "ASC=0x20", "ASC=0x24", "ASC=0x26")
#: The kernel limits answers and errors separately, each within this time.
_BURST_SECONDS: Final = 5
_NEAR_SECONDS: Final = 60


class LunError(Struct, frozen=True):
    """The `harm` to the users of one LUN, and the array's `answer` if that is known.

    `counted_from`: the time of the first message in the count of a `harm` that has only the times of its new messages.
    """

    lun: str
    harm: Event
    answer: Event | None = None
    counted_from: int | None = None

    @property
    def reason(self) -> str:
        """The kind of the answer, empty without one."""
        return self.answer.kind if self.answer else ""

    @property
    def events(self) -> tuple[Event, ...]:
        """Its events, about this LUN alone."""
        harm = replace(self.harm, first=self.counted_from or self.harm.first)
        return tuple(replace(event, luns=(self.lun,)) for event in (self.answer, harm) if event)

    @property
    def fits_lost_paths(self) -> bool:
        """Whether a LUN without a path gives the same error."""
        if self.harm.kind == _POOL_FULL:
            return False
        return self.reason == UNMAPPED or self.harm.code not in _FINAL_STATUSES

    @property
    def is_unclear(self) -> bool:
        """Whether neither an operation nor an answer shows that the request was needed."""
        return may_be_optional(self.harm) and self.answer is None

    def without_old_answer(self) -> LunError:
        """Return it without an answer from long before its harm, unless its status shows that the array refused."""
        if self.answer is None or self.harm.code in _FINAL_STATUSES or are_near(self.harm, self.answer):
            return self
        return replace(self, answer=None)

    def counts(self, users: Collection[User]) -> bool:
        """Return whether it is more than a failed probe. udev and LVM read every LUN, but they write none."""
        is_write = self.harm.operation in ("WRITE", "FLUSH") or self.harm.kind in (STOPPED, "write-lost")
        if is_write or self.reason in _DEFECTS:
            return True
        if self.reason == RESERVED:  # a cluster of guests locks its hosts out by design
            return any(user.kind in (MOUNT, POOL) for user in users)
        return bool(users)


def lun_errors(events: Sequence[Event]) -> list[LunError]:
    """Return the errors in bound events."""
    return [error for error in possible_errors(events) if not error.is_unclear]


def possible_errors(events: Sequence[Event]) -> list[LunError]:
    """Return the errors in bound events, with the unclear ones."""
    answers = defaultdict[str, list[Event]](list)
    harms = [event for event in events if kind_of(event).role == "harm"]
    for event in events:
        if is_answer(event):
            for lun in event.luns:
                answers[lun].append(event)
    errors = []
    for harm in harms:
        for lun in _failed_luns(harm, harms):
            error = LunError(lun, harm, _answer(harm, answers[lun]))
            if not _is_optional(error):
                errors.append(error)
    return errors + _refusals_for_space(events, errors)


def shows_failure(event: Event) -> bool:
    """Return whether an event can be an error without a further message."""
    return kind_of(event).role == "harm" or _lacks_space(event)


def _lacks_space(event: Event) -> bool:
    return _POOL_FULL in (event.kind, KIND_OF_STATUS.get(event.code))


def _refusals_for_space(events: Iterable[Event], errors: Iterable[LunError]) -> list[LunError]:
    """Return those that the errors lack. No other path repeats such a request, and the map's line may be missing."""
    known = defaultdict[str, list[Event]](list)
    for error in errors:
        if error.reason == _POOL_FULL:
            known[error.lun].append(error.harm)
    refusals = []
    for event in sorted(filter(_lacks_space, events), key=rank):
        if kind_of(event).role == "harm":
            continue
        answer, last_message = replace(event, kind=_POOL_FULL), replace(event, first=event.last)
        for lun in event.luns:
            if not any(are_near(last_message, harm, _BURST_SECONDS) for harm in known[lun]):
                known[lun].append(answer)
                refusals.append(LunError(lun, answer, answer))
    return refusals


def are_near(one: Event, other: Event, seconds: int = _NEAR_SECONDS) -> bool:
    """Return whether two events are from about the same time, or may be."""
    if one.first is None or one.last is None or other.first is None or other.last is None:
        return True
    return one.first - seconds <= other.last and other.first - seconds <= one.last


def _failed_luns(harm: Event, harms: Iterable[Event]) -> Sequence[str]:
    """Return the LUNs of an event. Of those below a volume, only one may have failed."""
    if len(harm.luns) <= 1:
        return harm.luns
    failed = {other.luns[0] for other in harms if len(other.luns) == 1 and are_near(harm, other)}
    return sorted(failed.intersection(harm.luns)) or harm.luns


def _answer(harm: Event, answers: Iterable[Event]) -> Event | None:
    """Return the best reason for a failed request. Other harm follows one, or is not the array's fault."""
    if harm.kind == STOPPED:
        return None
    last_message = replace(harm, first=harm.last)
    near = [answer for answer in answers if are_near(harm, answer)]
    near.sort(key=lambda answer: (not are_near(last_message, answer, _BURST_SECONDS), rank(answer)))
    kind = KIND_OF_STATUS.get(harm.code)
    if kind == "medium-error" and near and looks_like_medium_error(near[0]):
        return near[0]
    if kind:
        fitting = (answer for answer in near if answer.kind in (kind, "other-answer"))
        return replace(next(fitting, harm), kind=kind)
    # a conflict has its own status, and clusters cause many that harm nobody
    return next((answer for answer in near if answer.kind != RESERVED), None)


def looks_like_medium_error(answer: Event) -> bool:
    """Return whether requests with this answer fail like those for damaged blocks, although none are damaged."""
    return answer.code in _LIKE_MEDIUM_ERROR


def may_be_optional(harm: Event) -> bool:
    """Return whether it may be a WRITE SAME or a discard, on a kernel that names no operation."""
    return harm.code == _TARGET_STATUS and not harm.operation


def _is_optional(error: LunError) -> bool:
    return may_be_optional(error.harm) and error.answer is not None and is_unsupported(error.answer)


def is_unsupported(answer: Event) -> bool:
    """Return whether an event says that a disk lacks a command."""
    return answer.code.replace(" ", "").startswith(_UNSUPPORTED)  # a wrapped line can add a space
