"""Decide whether all nodes can get a setting from the files of one node."""

from __future__ import annotations

from collections.abc import Mapping

from pathfleet.core.config import reservations
from pathfleet.core.config.language import syntax
from pathfleet.core.config.language.keywords import DEFAULTS, DEVICE, KEYWORDS, LUN, PROGRAMS, Place, places_of
from pathfleet.core.config.language.syntax import Assignment, Section, Tree
from pathfleet.core.config.releases import Release, release

STAYS = "it stays effective in the local file of this node"
#: Arguments of `prio weightedpath` that select paths by SCSI address, disk name or host adapter.
_OWN_PATHS = ("hbtl ", "devname ", "wwn ")


def why_not(place: Place, entry: Assignment, beside: Mapping[str, str], oldest: Release | None) -> str | None:
    """Return why a line is not imported and what becomes of it. `beside` has all values of its section.

    `oldest` is the oldest multipath-tools of the cluster, if known.
    """
    if (entry.keyword, entry.value) != (reservations.KEYWORD, reservations.HIDDEN) and (
        why := _why_invalid(place, entry)
    ):
        return why
    if reservations.is_key(entry.keyword, entry.value):
        return f"fence_mpath needs a different key on each node; {STAYS}"
    if entry.keyword in ("prio", "prio_args") and beside.get("prio_args", "").startswith(_OWN_PATHS):
        return f"prio_args names paths of this node; {STAYS}"
    if (entry.keyword, entry.value) == ("marginal_pathgroups", "fpin"):
        return "some builds lack it, such as that of Debian 12; try `pathfleet config set marginal-pathgroups=fpin`"
    keyword = KEYWORDS[place][entry.keyword]
    # each node renders properties for its own release, but all get the same overrides
    if place not in (DEFAULTS, LUN) and oldest and oldest < release(since := keyword.newer.get(entry.value, "0")):
        return f"some nodes have multipath-tools before {since}, which ignore this value; the setting stays local"
    if keyword.fixed not in (None, keyword.kind.canonical(entry.value)) and place != DEVICE:
        outcome = "the drop-in sets that, and maps keep their names" if place == DEFAULTS else STAYS
        return f"a cluster works with only `{keyword.fixed}`; {outcome}"
    return None


def _why_invalid(place: Place, entry: Assignment) -> str | None:
    if entry.keyword in PROGRAMS:
        return f"multipathd ignores it since 0.9.0, and ran a program as root before; {PROGRAMS[entry.keyword]}"
    keyword = KEYWORDS[place].get(entry.keyword)
    if keyword is None:
        where = f" in `{' '.join(place)}`" if places_of(entry.keyword) else ""
        return f"multipathd ignores it, because there is no such keyword{where}"
    if keyword.ignored and not keyword.help:
        return f"multipathd ignores it since {keyword.ignored}"
    if why := keyword.kind.why_not(entry.value):
        return f"the value is invalid ({why}), so the setting stays local; allowed: {keyword.kind.allowed}"
    written = syntax.render(Tree((Section(place[0], (Section(place[-1], (entry,)),)),)))
    if syntax.parse(written).problems:
        return f"the value is too long, or has characters that are not text; {STAYS}"
    return None
