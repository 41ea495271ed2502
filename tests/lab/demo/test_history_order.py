"""The history has the end of a cause after its last change."""

import pytest

from tests.truth.admin import rehearse, site

pytestmark = pytest.mark.system


def test_a_cause_that_changes_just_before_its_end_does_not_stay_open():
    async def work(admin):
        await admin.breaks("switch-a", wait=60)
        await admin.breaks("switch-a", "logout", wait=0)
        await admin.repairs("switch-a", wait=8)
        await admin.repairs("switch-a", "logout", wait=90)
        causes = [each for each in (await admin.reads("history --each"))["entries"] if each["kind"] == "cause"]
        assert any(each["before"] and each["after"] for each in causes)
        assert causes[0]["after"] is None

    rehearse(site(hosts=2), work)
