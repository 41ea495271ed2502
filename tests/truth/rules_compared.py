"""Feed the alert rules of 0.6 and the current ones the same generated histories, and compare what a pager gets.

`python -m tests.truth.rules_compared 200` fails if a first page is later, if a history has more pages, or if the judge
of the histories finds a violation.
"""

import argparse
import logging
import sys
from collections import Counter
from concurrent.futures import ProcessPoolExecutor
from multiprocessing import get_context

import pytest
from msgspec.structs import replace

from pathfleet.core.alerts.decision import follow
from pathfleet.core.alerts.record import Record
from pathfleet.core.alerts.until_0_6 import mixed
from tests.truth import histories


class Pager:
    """What one set of rules sends to the route `pager`. `opened` has the id of each open key."""

    def __init__(self, *, has_older_member):
        self._has_older_member = has_older_member
        self._record = Record()
        self.opened = {}
        self.counts = Counter()

    def take(self, now):
        """Return the ids of the alerts that page for the first time."""
        following = follow(self._record, replace(now, has_older_member=self._has_older_member))
        self._record = replace(following, messages=())
        first = set()
        for message in following.messages:
            if "pager" not in message.to:
                continue
            self.counts[message.event] += 1
            for item in message.alerts:
                if message.event == "end":
                    self.opened.pop(item.key, None)
                    continue
                if item.key not in self.opened:
                    first.add(item.id)
                self.opened[item.key] = item.id
        return first

    def has(self, name):
        """Return whether an alert is open. A better cause can continue a key without a message to the pager."""
        row = self._record.alerts.get(name)
        return name in self.opened.values() or bool(row and row.message and row.severity == "error")


def compared(seed):
    """Return the counts of both rules in a history, and what is wrong."""
    old, new, faults = Pager(has_older_member=True), Pager(has_older_member=False), []

    def follow_thrice(record, now):
        new.take(now)
        faults.extend(f"the first page of {name} is later" for name in old.take(now) if not new.has(name))
        return follow(record, now)

    logging.disable(logging.CRITICAL)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(mixed, "follow", follow_thrice)
        outcome = histories.outcome(seed, chapters=["faults"])
    faults += [f"{rule}: {text}" for rule, text in outcome.violations.items()]
    if new.counts["begin"] > old.counts["begin"]:
        faults.append(f"{new.counts['begin']} pages instead of {old.counts['begin']}")
    return old.counts, new.counts, [f"history {seed}: {fault}" for fault in faults]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("count", type=int)
    parser.add_argument("--first", type=int, default=0)
    parser.add_argument("--jobs", type=int, default=1)
    options = parser.parse_args()
    old_total, new_total, has_faults = Counter(), Counter(), False
    with ProcessPoolExecutor(options.jobs, mp_context=get_context("spawn")) as pool:
        for old, new, faults in pool.map(compared, range(options.first, options.first + options.count)):
            old_total += old
            new_total += new
            has_faults |= bool(faults)
            for fault in faults:
                print(fault, flush=True)
    for name, total in ("0.6", old_total), ("current", new_total):
        print(f"{name} rules: {total['begin']} pages, {total['end']} ends")
    sys.exit(has_faults)


if __name__ == "__main__":
    main()
