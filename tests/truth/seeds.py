"""Which histories a run takes: new ones, and each one that has found a fault."""

import random

#: Add the seed of each history that finds a fault, of pathfleet or of the judge.
PINNED = (
    *(122, 177, 183, 364, 485, 884, 928, 1904, 1983, 1995),  # in the chapter `faults`
    *(3, 22, 98, 114, 140, 307, 513, 526, 757, 764, 1201, 1660, 1990),  # in the chapter `admins`
)


def new_seeds(count, first=None):
    """Return consecutive seeds, so that each shape, chapter and case of `deadlines` gets its share."""
    if first is None:
        first = random.SystemRandom().randrange(10**4, 10**8)
    return range(first, first + count)


def with_pinned(seeds):
    """Return the pinned seeds that are not among these, and then these."""
    return [*(seed for seed in PINNED if seed not in seeds), *seeds]
