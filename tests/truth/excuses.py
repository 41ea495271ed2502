"""All exceptions that the judges of the generated histories make.

`test_excuses.py` fails for an excuse that has no case there in which it must not apply.
"""

from __future__ import annotations

from enum import Enum, unique

#: The ceilings are for this many histories.
_HISTORIES = 2000


@unique
class Excuse(Enum):
    """Why no program could do better. `ceiling`: how many histories may need it."""

    # states and causes
    STANDBY_RETURNED = 30, "the kernel has taken the standby paths of a failed LUN back, as at a boot"
    ONE_DISK_SEEN = 5, "since its upgrade from 0.3, the node has had only one disk of the LUN without a map"
    UNSEEN_CONTROLLER = 150, "no host can tell that the failed ports share a controller"
    # alerts
    REFUSED = 1000, "the service refuses that very message"
    SETTLES_AGAIN = 150, "another cause began or ended at this very reading, so all settle again"
    STAYS_DOWN = 180, "a part that came and went now stays down, and the alert about that is open"
    END_UNKNOWN = 700, "a node of the alert does not report, so its end is unknown"
    STILL_FAILS = 1150, "the paths of the alert still fail, as part of another failure"
    UNSEEN_HARM = 150, "no agent could read the LUN while its I/O failed"
    UNNOTED_HARM = 6, "only an agent of release 0.3 read the LUN while its I/O failed"
    OLD_NAME_CONFLICT = 8, "an agent of release 0.3 runs, for which equal names of boot LUNs are a conflict"
    NARROW_ESCAPE = 150, "the last path returned between two readings, as the queueing ran out"
    SHOWN_AGAIN = 100, "the store failed while failed I/O was shown, so its agent cannot know who has read it"
    # planned work
    CLOCKS_JUMPED = 150, "start cannot tell right after a jump of the clocks"
    LATER_FAULT = 90, "a fault began after start"
    UNNOTICED_AT_START = 90, "a fault could not be seen yet at start"
    UNNOTICED_AT_END = 90, "a fault could not be seen yet at end"
    MIMICKED_OUTAGE = 90, "a fault took all connections of a part before its restart"
    HIDDEN_OUTAGE = 150, "the other window hid the whole outage"
    AWAITS_HIDDEN_OUTAGE = 90, "a node needs a part whose outage no host could see"
    # removals
    NEVER_REPORTED = 300, "the guest began on a node that has not reported since, and the admin left that node out"

    def __init__(self, ceiling, reason):
        self.ceiling, self._reason = ceiling, reason

    def __str__(self):
        return self._reason

    def allowed_in(self, histories):
        """Return the ceiling for a run. A short one has the whole ceiling, since it can have all the rare cases."""
        return self.ceiling * max(histories, _HISTORIES) // _HISTORIES
