"""A node without the view of a large cluster cannot know its rivals, so it dates its claims."""

import pytest

from pathfleet.agent.use.contents import ContentsPublisher
from pathfleet.core.report import lun_contents
from pathfleet.core.report.lun_contents import LUN, LunObject
from pathfleet.store import open_store


@pytest.mark.parametrize(
    ("columns", "file_system", "is_dated"), [(None, "xfs", True), (None, "gfs2", False), ((), "xfs", False)]
)
async def test_only_claims_without_a_view_are_dated(tmp_path, columns, file_system, is_dated):
    publisher = ContentsPublisher("a", lambda: columns)
    objects = (LunObject(LUN, "data", ("36001",), file_system=file_system),)
    async with open_store(f"sqlite://{tmp_path}/store.db", node="a") as store:
        for _ in range(2):
            publisher.begin_reading()
            await publisher.publish(store, await store.values("a"), 1, objects)
        contents = lun_contents.decode((await store.values("a"))[lun_contents.KEY])
    assert bool(contents.time) == is_dated
