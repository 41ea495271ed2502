"""All exceptions that the judges of the generated histories make.

`test_excuses.py` fails for an excuse that has no case there in which it must not apply.
"""

from __future__ import annotations

import math
from enum import Enum, unique

#: The ceilings are for this many histories.
_HISTORIES = 2000


@unique
class Excuse(Enum):
    """Why no program could do better. `ceiling`: how many histories may need it."""

    # states and causes
    STANDBY_RETURNED = 3, "the kernel has taken the standby paths of a failed LUN back, as at a boot"
    UNSEEN_CONTROLLER = 32, "no host can tell that the failed ports share a controller"
    # alerts
    REFUSED = 772, "the service refuses that very message"
    STAYS_DOWN = 4, "a part that came and went now stays down, and the alert about that is open"
    END_UNKNOWN = 438, "a node of the alert does not report, so its end is unknown"
    STILL_FAILS = 911, "the paths of the alert still fail, and a listed failure has some of them"
    UNSEEN_HARM = 54, "no agent could read the LUN while its I/O failed"
    NARROW_ESCAPE = 32, "the last path returned between two readings, as the queueing ran out"
    SHOWN_AGAIN = 44, "the store failed while failed I/O was shown, so its agent cannot know who has read it"
    # planned work
    CLOCKS_JUMPED = 14, "start cannot tell right after a jump of the clocks"
    LATER_FAULT = 5, "a fault began after start"
    UNNOTICED_AT_START = 13, "a fault could not be seen yet at start"
    UNNOTICED_AT_END = 4, "a fault could not be seen yet at end"
    MIMICKED_OUTAGE = 4, "a fault took all connections of a part before its restart"
    HIDDEN_OUTAGE = 13, "the other window hid the whole outage"
    AWAITS_HIDDEN_OUTAGE = 4, "a node needs a part whose outage no host could see"
    # removals
    NEVER_REPORTED = 170, "the guest began on a node that has not reported since, and the admin left that node out"

    def __init__(self, ceiling, reason):
        self.ceiling, self._reason = ceiling, reason

    def __str__(self):
        return self._reason

    def allowed_in(self, histories):
        """Return the ceiling for a run of so many histories."""
        return _scaled(self.ceiling, histories)

    def allowed_with_disks(self, histories):
        """Return the ceiling for the chapter `disks`, which every third history has.

        It keeps unmapping LUNs, so its faults overlap more often. The rules of 0.6 need that excuse equally often.
        """
        ceiling = 462 if self is Excuse.STILL_FAILS else math.ceil(self.ceiling / 3)
        return _scaled(ceiling, histories)


def _scaled(ceiling, histories):
    """Return the share of a ceiling. A short run gets three standard deviations more, since its count varies more."""
    if histories >= _HISTORIES:
        return ceiling * histories // _HISTORIES
    rate = ceiling / _HISTORIES
    # that of a sample from 2,000 histories, of which `ceiling` need the excuse
    variance = histories * rate * (1 - rate) * (1 - histories / _HISTORIES)
    return min(ceiling, math.ceil(histories * rate + 3 * math.sqrt(variance)))
