"""Agents confirm two writers to each other, however far their clocks are apart."""

import asyncio
import time

import pytest

from pathfleet.agent.use.contents import ContentsPublisher
from pathfleet.core.report import lun_contents
from pathfleet.core.report.lun_contents import LUN, LunObject
from pathfleet.core.use.writers import conflicts
from tests.core.examined import column

MOUNT = LunObject(LUN, "data", ("36001",), file_system="ext4")


class Node:
    """An agent with its own clock. It is also its part of the store, and `published` is that of all nodes."""

    def __init__(self, name, published, monkeypatch, *, offset=0, has_view=True):
        self.name, self.published, self.monkeypatch, self.offset = name, published, monkeypatch, offset
        self.publisher = ContentsPublisher(name, self.columns if has_view else lambda: None)

    def columns(self):
        return [column(name, contents=contents) for name, contents in self.published.items()]

    async def put(self, _key, value):
        self.published[self.name] = lun_contents.decode(value)

    def reads(self, second, *objects):
        self.monkeypatch.setattr(time, "time", lambda: 1_000_000 + second + self.offset)
        self.publisher.begin_reading()
        asyncio.run(self.publisher.publish(self, {}, 1, objects))


@pytest.mark.parametrize("offset", [-100, 0, 100])
@pytest.mark.parametrize("has_moved", [False, True])
def test_only_a_reading_after_the_rival_proves_two_writers(monkeypatch, offset, has_moved):
    published = {}
    first, second = Node("a", published, monkeypatch, offset=offset), Node("b", published, monkeypatch)
    first.reads(0, MOUNT)
    first.reads(500, MOUNT, LunObject(LUN, "other", ("36002",), file_system="xfs"))
    second.reads(505, MOUNT)
    second.reads(508, MOUNT)
    assert not [*conflicts(published)]
    first.reads(509, *(() if has_moved else (MOUNT,)))
    assert bool([*conflicts(published)]) != has_moved


def test_nodes_without_a_view_repeat_their_claims(monkeypatch):
    published = {}
    first, second = (Node(name, published, monkeypatch, has_view=False) for name in "ab")
    first.reads(0, MOUNT)
    first.reads(480, MOUNT)
    second.reads(505, MOUNT)
    second.reads(535, MOUNT)
    assert not [*conflicts(published)]
    first.reads(540, MOUNT)
    assert [*conflicts(published)]
