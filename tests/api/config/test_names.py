"""Rename maps with the API: a dry run lists the renames, and the next request confirms them."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from pathfleet.cluster.config import config_files
from pathfleet.cluster.store.tokens import Role
from pathfleet.core.config import configuration, renames
from pathfleet.lab.storage.executor import counter
from tests.api.site import Site, site
from tests.executor.apply_bench import FRAGILE, Host, lab, wwid

ALIAS = "/cluster/multipath/wwid/{}/alias"


@pytest.fixture
async def host(tmp_path: Path) -> AsyncIterator[Host]:
    text = FRAGILE.replace("no_path_retry = 6", 'user_friendly_names = "yes"')
    async with (
        lab(tmp_path, text) as (found, _),
        counter(found.node, found.state, tmp_path / "sys").open(tmp_path / "executor"),
    ):
        yield found


async def confirmed(here: Site) -> renames.Confirmed:
    file = await here.store.read(renames.FILE)
    return renames.decode(file.content if file else None)


async def test_map_is_renamed_only_after_confirmation(host: Host, tmp_path: Path) -> None:
    lun = wwid(host, "vm1")
    async with site(name="pve1", executor=tmp_path / "executor") as here, here.connected(Role.ADMIN) as client:
        planned = await config_files.plan(here.store, lambda text: configuration.add_wwid(text, lun))
        await config_files.write(here.store, planned)
        body = {"alias": "db", "digest": (await config_files.read(here.store)).digest}

        async def post(**more: object) -> dict[str, object]:
            answer = await client.post(ALIAS.format(lun), json=body | more)
            assert answer.status_code == 200, answer.text
            found: dict[str, object] = answer.json()["data"]
            return found

        told = await post(**{"dry-run": True})
        review = told["review"]
        assert isinstance(review, dict)
        rename = {
            "node": "pve1",
            "wwid": lun,
            "before": "mpatha",
            "after": "db",
            "used-by": ["process fio on dm-0"],
            "needed-by": [],
        }
        assert review["renames"] == [rename]
        unconfirmed = await post()
        assert unconfirmed["written"]
        assert "maps keep their names" in unconfirmed["warnings"][-1]
        assert await confirmed(here) == {}
        body["digest"] = (await config_files.read(here.store)).digest
        assert (await post(renames=[f"pve1/{lun}/mpatha/db"]))["written"]
        assert await confirmed(here) == {"pve1": {lun: ("mpatha", "db")}}
