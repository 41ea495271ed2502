"""The settings of each map that decide about failover, for the comparison of nodes."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping
from functools import cache, lru_cache
from typing import Final

from pathfleet.capture.model import paths
from pathfleet.core.config import effective
from pathfleet.core.config.ere import why_refused
from pathfleet.core.config.search import Searcher
from pathfleet.core.paths.health import usable
from pathfleet.core.paths.maps import Map

KEYWORDS: Final = (
    *("no_path_retry", "failback", "path_grouping_policy", "path_selector", "path_checker", "prio"),
    *("polling_interval", "fast_io_fail_tmo", "dev_loss_tmo"),
)


def of_maps(
    maps: Iterable[Map], config: str, shown: Mapping[str, Mapping[str, str]]
) -> tuple[tuple[dict[str, str], tuple[str, ...]], ...]:
    """Return settings with their WWIDs. `config` is the reply to `show config`, and `shown` has further ones by WWID.

    A map without a usable path has none, because multipathd changes them then.
    """
    sections = defaultdict[tuple[str, ...], dict[str, str]](dict)
    for key, value in effective.of_text(config).items():
        if key[-1] in KEYWORDS:
            sections[key[:-1]][key[-1]] = value

    @cache
    def of_array(*identity: str) -> dict[str, str]:
        found = dict.fromkeys(KEYWORDS, "unset") | sections.get(("defaults",), {})
        for place, values in sections.items():
            if place[:1] == ("devices",) and all(map(_matches, place[1:], identity)):
                found |= values
        return found | sections.get(("overrides",), {})

    alike = defaultdict[tuple[tuple[str, str], ...], list[str]](list)
    for map_ in maps:
        if any(map(usable, paths(map_))):
            own = {"queue_if_no_path": "on" if "queue_if_no_path" in map_.features else "off"}
            if sections:
                own |= of_array(map_.vend.strip(), map_.prod.strip(), "") | sections.get(("multipaths", map_.uuid), {})
            alike[(*own.items(), *shown.get(map_.uuid, {}).items())].append(map_.uuid)
    return tuple((dict(values), tuple(wwids)) for values, wwids in alike.items())


@lru_cache(maxsize=4096)
def _matches(pattern: str, text: str) -> bool:
    return not pattern or (why_refused(pattern) is None and Searcher(pattern).finds(text[:64]))
