"""Readings of multipathd for the collector and the publisher."""

from __future__ import annotations

import msgspec

from pathfleet.core.maps import maps
from pathfleet.core.maps.health import Facts, judge
from pathfleet.core.maps.maps import Daemon, Map, Path, PathGroup
from pathfleet.core.report.node_reading import NodeReading
from tests.replies import group, map_, path, reply

WWID = "3600a098038314c6c6e3f4b6f4c6c5a30"
TWO = reply(map_(WWID, group(path("sda"), path("sdb"))))


class Told:
    """A multipathd with given replies."""

    def __init__(self, *answers: bytes | Exception) -> None:
        self.answers = list(answers)
        self.version_answer: str | Exception = "0.9.4"
        self.asked_version = 0

    async def maps(self) -> tuple[Map, ...]:
        answer = self.answers.pop(0) if len(self.answers) > 1 else self.answers[0]
        if isinstance(answer, Exception):
            raise answer
        return maps.decode(answer)

    async def version(self) -> str | None:
        self.asked_version += 1
        if isinstance(self.version_answer, Exception):
            raise self.version_answer
        return self.version_answer


def reading(queueing, state="active"):
    group = PathGroup(paths=tuple(Path(dev, state, "running", "ready") for dev in ("sda", "sdb")))
    return NodeReading(
        Daemon.RUNNING, verdicts=(judge(Map("a", "a", "dm-0", queueing, path_groups=(group,)), Facts()),)
    )


def seen(*replied: bytes) -> NodeReading:
    return NodeReading(Daemon.RUNNING, None, tuple(judge(m, Facts()) for text in replied for m in maps.decode(text)))


def many(count: int, *, first: str = "ready") -> NodeReading:
    """Return a snapshot of maps that differ in their WWIDs, and in the path checker of the first one."""
    found = seen(reply(*(map_("x", group(path("sda", chk=chk))) for chk in (first, "ready"))))
    verdicts = [found.verdicts[min(number, 1)] for number in range(count)]
    replace = msgspec.structs.replace
    wwids = (f"3600a0980{number * 7919:023x}" for number in range(count))
    named = (
        replace(each, map=replace(each.map, uuid=wwid, name=wwid)) for each, wwid in zip(verdicts, wwids, strict=True)
    )
    return replace(found, verdicts=tuple(named))
