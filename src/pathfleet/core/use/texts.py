"""The use of LUNs in words."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping
from itertools import islice
from typing import Final

from pathfleet.core.text.typed_names import in_order
from pathfleet.core.text.words import listed
from pathfleet.core.use.states import Need, NeedKind, Use, UseEvidence, use_of

_NEEDS: Final[Mapping[NeedKind, str]] = {
    "ended-user": "by {}, which used it last",
    "former-user": "by {}, which used it before the boot",
    "storage": "by storage {}",
    "setting": "by multipath.cfg",
    "fstab": "by {} in /etc/fstab",
    "stopped-guest": "by stopped {}",
    "standby": "as a standby for {}",
}
#: A failure of more cells gets no sentence, which keeps the view of a large cluster quick.
_MOST_CELLS: Final = 64


def reason(use: Use) -> str | None:
    """Return a note on a LUN without a known user, such as `not in use, but needed by storage prod`."""
    if use.state == "unused":
        return "not in use"
    if use.state == "needed":
        return f"not in use, but {needed(use.needs)}"
    return needed(use.needs) if use.needs and use.state == "unknown" and not use.users else None


def idle_sentence(
    lost: Iterable[tuple[str, Collection[str]]], evidence: UseEvidence, label: Callable[[str], str]
) -> str:
    """Return a sentence about LUNs, given with their nodes, if it is certain that none is in use. Else it is empty."""
    cells = list(islice(((node, wwid) for node, luns in lost for wwid in luns), _MOST_CELLS + 1))
    if not 0 < len(cells) <= _MOST_CELLS:
        return ""
    needs: list[Need] = []
    for node, wwid in cells:
        use = use_of(wwid, node, evidence)
        if use.state in ("in-use", "unknown"):
            return ""
        needs += use.needs
    labels = in_order({label(wwid) for _, wwid in cells})
    subject = f"LUNs {listed(labels)} are" if labels[1:] else f"LUN {labels[0]} is"
    nodes = listed(in_order({node for node, _ in cells}))
    return f"{subject} not in use on {nodes}" + (f", but {needed(needs)}." if needs else ".")


def needed(needs: Collection[Need]) -> str:
    """Return needs in words, such as `needed by storage prod`."""
    names = {kind: in_order({need.name for need in needs if need.kind == kind}) for kind in _NEEDS}
    if names["storage"]:  # that says the same
        del names["standby"]
    return "needed " + ", and ".join(_NEEDS[kind].format(listed(of)) for kind, of in names.items() if of)
