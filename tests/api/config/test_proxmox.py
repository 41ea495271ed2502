"""The API in a cluster that Proxmox VE configures."""

from __future__ import annotations

import time
from pathlib import Path

import pytest

from pathfleet.cluster.platform import proxmox_change
from pathfleet.cluster.platform.proxmox_change import Timing
from pathfleet.core.config import configuration
from pathfleet.store import File
from tests.api.executors import served
from tests.api.site import Site
from tests.cluster.hosts import WWID, San
from tests.proxmox import value
from tests.proxmox.pvesh import Pvesh

DEFAULTS, OVERRIDES = "/cluster/multipath/defaults", "/cluster/multipath/overrides"


@pytest.fixture(autouse=True)
def quick(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(proxmox_change, "TIMING", Timing(watched=0, steady=10, pause=0.01))


def on_proxmox(here: Site, san: San) -> None:
    for node in san.hosts:
        here.memory.values.setdefault(node, {})["multipath"] = value(time.time())
    san.pvesh = Pvesh(here.store)


async def test_defaults_are_written_to_the_overrides_of_proxmox_ve(tmp_path: Path) -> None:
    san = San()
    async with served(tmp_path, san) as here:
        on_proxmox(here, san)
        index = (await here.client.get("/cluster/multipath")).json()["data"]
        assert index["by-proxmox"] == 1
        answer = await here.client.put(DEFAULTS, json={"digest": index["digest"], "no-path-retry": 7})
        assert answer.status_code == 200, answer.text
        assert answer.json()["data"]["by-proxmox"] == 1
        assert (await here.client.get(DEFAULTS)).json()["data"]["no-path-retry"] == "7"
        text = (await here.client.get(OVERRIDES)).json()["data"]["content"]
    assert text == "defaults {\n\tno_path_retry 7\n}\n"


async def test_a_rename_needs_a_confirmation_because_proxmox_ve_renames_every_map(tmp_path: Path) -> None:
    san = San()
    san.hosts["b"].active.add("vm-100-disk-0")
    async with served(tmp_path, san) as here:
        on_proxmox(here, san)
        digest = configuration.digest(here.memory.files["multipath.cfg"].content)
        body = {"digest": digest, "alias": "other"}
        path = f"/cluster/multipath/wwid/{WWID}/alias"
        refused = await here.client.post(path, json=body)
        assert (refused.status_code, "confirm these renames" in refused.text) == (400, True)
        seen = (await here.client.post(path, json={**body, "dry-run": True})).json()["data"]["review"]["renames"]
        renames = ["/".join((each["node"], each["wwid"], each["before"], each["after"])) for each in seen]
        assert len(renames) == 2
        done = await here.client.post(path, json={**body, "renames": renames})
        assert done.status_code == 200, done.text
        assert b"alias other" in here.memory.files["multipath.cfg"].content


async def test_the_removal_of_a_lun_can_confirm_its_renames(tmp_path: Path) -> None:
    san = San()
    async with served(tmp_path, san) as here:
        on_proxmox(here, san)
        content = f"wwid: {WWID}\n\talias db\n".encode()
        here.memory.files["multipath.cfg"] = File(content, "9")
        path, query = f"/cluster/multipath/wwid/{WWID}", {"digest": configuration.digest(content), "force": 1}
        assert (await here.client.delete(path, params=query)).status_code == 400
        renames = [f"{node}/{WWID}/db/{WWID}" for node in san.hosts]
        done = await here.client.delete(path, params={**query, "renames": renames})
        assert done.status_code == 200, done.text


async def test_an_unconfirmed_rename_through_nodes_is_a_warning(tmp_path: Path) -> None:
    san = San()
    async with served(tmp_path, san) as here:
        on_proxmox(here, san)
        content = f"wwid: {WWID}\n\talias db\n".encode()
        here.memory.files["multipath.cfg"] = File(content, "9")
        body = {"digest": configuration.digest(content), "nodes": "a"}
        done = (await here.client.put(f"/cluster/multipath/wwid/{WWID}", json=body)).json()["data"]
    assert "Proxmox VE renames maps without a confirmation: db on b" in done["warnings"]
