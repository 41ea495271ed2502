"""A node uses iSCSI and native NVMe side by side."""

import pytest

from tests.truth.admin import rehearse
from tests.truth.receivers import add_pager

pytestmark = pytest.mark.system

SAN = """
    name = "site"
    switches = [{name = "switch-a", fabric = "a"}, {name = "switch-b", fabric = "b"}]
    arrays = [{name = "filer", transport = "iscsi"}, {name = "flash", transport = "nvme-tcp", native = true}]
    hosts = [{name = "pve", count = 1}]
    luns = [
        {name = "db", alias = "db", size = "9G", array = "filer"},
        {name = "fast", count = 3, size = "9G", array = "flash"},
    ]
    defaults = {no_path_retry = "queue"}
"""


def test_a_page_names_the_users_of_namespaces_while_multipathd_hangs(receivers):
    async def work(admin):
        await add_pager(admin)
        await admin.breaks("pve1", "hung", wait=20)
        await admin.breaks("flash", wait=50)
        (page,) = receivers.pages()
        assert page.topic.startswith("pve1 has no path to 3 LUNs: VM ")
        assert "volume group" in page.text
        assert page.text.startswith("pve1 has no path to 3 LUNs: VM ")
        assert "last known there: VM 101" in (await admin.types("status --details", code=None)).out

    rehearse(SAN, work)
