"""Settings that multipathd accepts but that are risky in this cluster, because of its releases or its HA."""

from __future__ import annotations

from collections.abc import Iterator

from msgspec import Struct

from pathfleet.core.config import reservations
from pathfleet.core.config.language.keywords import (
    KEYWORDS,
    SECTION_SINCE,
    WITH_BACKPORTS,
    WITHOUT_EFFECT,
    Keyword,
    Place,
    canonical,
)
from pathfleet.core.config.language.syntax import Assignment, Diagnostic, Section, error, warning
from pathfleet.core.config.releases import Release, release

#: The effect of settings that `queues_indefinitely` finds. Whether nodes are fenced is unknown here.
QUEUEING = (
    "I/O is queued indefinitely while no path works; on nodes with fencing or HA, set a number of retries, so that "
    "I/O fails and services can fail over"
)


class Cluster(Struct, frozen=True):
    """The oldest and the newest multipath-tools in the cluster, None if unknown."""

    oldest: Release | None = None
    newest: Release | None = None


def queues_indefinitely(keyword: str, value: str) -> bool:
    """Return whether a value, as multipathd prints it, queues I/O indefinitely while no path works."""
    return (
        (keyword == "no_path_retry" and value == "queue")
        or (keyword == "features" and "queue_if_no_path" in value.split())
        or (keyword == "queue_without_daemon" and value == "yes")
    )


def advice(section: Section, place: Place, cluster: Cluster) -> Iterator[Diagnostic]:
    """Yield the findings about a section and its keywords, but not those about its subsections."""
    yield from _section_since(section, place, cluster)
    yield from _timeouts(section)
    yield from _one_group_with_alua(section, cluster)
    for entry in section.assignments:
        keyword = KEYWORDS[place].get(entry.keyword)
        if keyword is None:
            continue
        value = canonical(place, keyword.name, entry.value)
        yield from _by_release(entry, keyword, cluster)
        yield from _fixed(entry, place, value)
        if queues_indefinitely(keyword.name, value):
            yield warning(entry, "queues-for-ever", QUEUEING)
        if entry.value.startswith("'") and entry.value.endswith("'"):
            message = "single quotes are a part of the value, so a pattern never matches; write double quotes"
            yield warning(entry, "single-quotes", message)
        if reservations.is_key(entry.keyword, value):
            message = f"every local user can read it, here and from multipathd, and {reservations.SHARED}"
            yield warning(entry, "key-visible", message)


def _timeouts(section: Section) -> Iterator[Diagnostic]:
    """Warn as sysfs_set_scsi_tmo in libmultipath/discovery.c decides. Queueing raises dev_loss_tmo first."""
    fast, loss = (_number(section.value(keyword)) for keyword in ("fast_io_fail_tmo", "dev_loss_tmo"))
    retry = section.value("no_path_retry")
    if 0 < loss <= fast and retry != "queue" and _number(retry) <= fast:
        unless = "" if retry in ("fail", "0") else ", unless no_path_retry raises that"
        message = (
            f"multipathd turns fast_io_fail_tmo off, because it is not less than dev_loss_tmo {loss}{unless}; lower it"
        )
        entry = next(each for each in reversed(section.assignments) if each.keyword == "fast_io_fail_tmo")
        yield warning(entry, "fast-io-fail-off", message)


def _one_group_with_alua(section: Section, cluster: Cluster) -> Iterator[Diagnostic]:
    """Warn unless `detect_pgpolicy` replaces the policy on all nodes (select_pgpolicy in libmultipath/propsel.c)."""
    if section.value("path_grouping_policy") != "multibus" or section.value("prio") != "alua":
        return
    all_can_detect = cluster.oldest is not None and cluster.oldest >= release("0.9.6")
    if all_can_detect and section.value("detect_pgpolicy") not in ("no", "0"):
        return
    message = (
        "multibus ignores the priorities of ALUA, so it also sends I/O over non-optimized paths; "
        "set group_by_prio, which gives one group too if all paths are optimized"
    )
    entry = next(each for each in reversed(section.assignments) if each.keyword == "path_grouping_policy")
    yield warning(entry, "multibus-with-alua", message)


def _number(value: str | None) -> int:
    return int(value) if value and value.isdecimal() and len(value) <= 10 else 0


def _section_since(section: Section, place: Place, cluster: Cluster) -> Iterator[Diagnostic]:
    since = SECTION_SINCE.get(place)
    if since is None or (cluster.oldest is not None and cluster.oldest >= release(since)):
        return
    message = (
        f"multipath-tools before {since} read the content of {section.name} as a part of {place[0]}, except on RHEL; "
        "set it for all protocols, or upgrade these nodes"
    )
    yield (warning if cluster.oldest in (None, *WITH_BACKPORTS) else error)(section, "section-too-new", message)


def _by_release(entry: Assignment, keyword: Keyword, cluster: Cluster) -> Iterator[Diagnostic]:
    for code, since, what in (
        ("keyword-too-new", keyword.since, keyword.name),
        ("value-too-new", keyword.newer.get(entry.value), f"{keyword.name} {entry.value}"),
    ):
        if since is not None and cluster.oldest is not None and cluster.oldest < release(since):
            verb = "may ignore" if cluster.oldest in WITH_BACKPORTS else "ignore"
            yield warning(entry, code, f"some nodes have multipath-tools before {since}, which {verb} {what}")
    ignored = keyword.ignored
    if ignored is None:
        return
    # a keyword that never had an effect loses none, so it only matters where multipathd complains
    is_ignored = cluster.newest >= release(ignored) if cluster.newest else keyword.name not in WITHOUT_EFFECT
    if is_ignored:
        message = f"multipath-tools {ignored} and later ignore {keyword.name}; remove it"
        yield warning(entry, "keyword-ignored", message)


def _fixed(entry: Assignment, place: Place, value: str) -> Iterator[Diagnostic]:
    if entry.keyword == "user_friendly_names" and value == "yes":
        message = "each node would choose its own names and rename maps in use; use `pathfleet config alias` instead"
        if place == ("devices", "device"):
            yield warning(entry, "user-friendly-names", message)
        else:
            yield error(entry, "fixed-value", message)
