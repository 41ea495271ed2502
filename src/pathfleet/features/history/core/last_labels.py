"""What texts called LUNs, arrays and ports last, so that the history can name those that are gone."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping

from msgspec import Struct

from pathfleet.core.matrix.labels import told_apart


class LastLabels(Struct, frozen=True):
    """The labels of `luns` by WWID, and of arrays and ports (`parts`) by id. `arrays`: the id of each LUN's array."""

    luns: Mapping[str, str] = {}
    parts: Mapping[str, str] = {}
    arrays: Mapping[str, str] = {}


def with_former(present: Mapping[str, str], recorded: Mapping[str, str]) -> dict[str, str]:
    """Return the present labels, and the recorded ones of what is gone.

    A replacement often inherits a label. What is gone then gets the end of its id.
    """
    labels = {**recorded, **present}
    namesakes = defaultdict[str, list[str]](list)
    for key, label in labels.items():
        namesakes[label.casefold()].append(key)
    for key in recorded.keys() - present.keys():
        labels[key] = told_apart(recorded[key], key, namesakes[recorded[key].casefold()])
    return labels
