"""The API operations that break and repair the lab of a demo."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from pathfleet.cluster.store.tokens import Role
from pathfleet.lab.demo import panel
from pathfleet.lab.demo.control import Control
from pathfleet.lab.fabric.faults import FAULTS
from pathfleet.lab.fabric.topology import Applied
from pathfleet.routes import OPERATIONS
from tests.api.site import Site, site
from tests.lab.bench import Bench


@pytest.fixture
def bench() -> Bench:
    """A small lab."""
    return Bench()


@pytest.fixture
async def here(bench: Bench, tmp_path: Path) -> AsyncIterator[Site]:
    """The API of its first host."""
    control = Control(bench.san, tmp_path / "control", lambda: None)
    async with site(
        name="pve1", operations=(*OPERATIONS, *panel.operations(control, bench.san, panel.Link()))
    ) as served:
        yield served


async def reply(here: Site, method: str, path: str, **body: str) -> tuple[int, dict[str, object]]:
    """Return the status and the document for an administrator."""
    headers = here.headers(Role.ADMIN)
    response = await here.client.request(method, path, headers=headers, json=body or None)
    return response.status_code, response.json()


async def test_it_returns_every_component_and_every_possible_fault(here: Site, bench: Bench) -> None:
    status, answer = await reply(here, "GET", "/lab")
    shown = answer["data"]
    assert isinstance(shown, dict)
    assert (status, shown["node"], shown["faults"]) == (200, "pve1", [])
    assert shown["components"] == {**bench.san.components(), "vm1": "lun", "vm2": "lun", "vm3": "lun"}
    assert shown["luns"] == {lun.name: lun.wwid for lun in bench.san.topology.luns}
    assert [each["name"] for each in shown["possible"]] == [*FAULTS]


async def test_a_component_stays_broken_until_it_is_repaired(here: Site, bench: Bench) -> None:
    assert (await reply(here, "POST", "/lab/break", component="switch-a"))[0] == 200
    assert bench.san.applied == [Applied("break", "switch-a")]
    status, answer = await reply(here, "POST", "/lab/mend", component="switch-a")
    assert (status, bench.san.applied) == (200, [])
    assert isinstance(answer["data"], dict)
    assert answer["data"]["faults"] == []


async def test_a_fault_can_have_a_value(here: Site, bench: Bench) -> None:
    await reply(here, "POST", "/lab/break", component="vm1", fault="resize", value="20G")
    assert bench.san.applied == [Applied("resize", "vm1", "20G")]


async def test_a_repair_without_a_component_ends_all_faults(here: Site, bench: Bench) -> None:
    await reply(here, "POST", "/lab/break", component="switch-a")
    await reply(here, "POST", "/lab/break", component="pve2", fault="dead")
    await reply(here, "POST", "/lab/mend")
    assert bench.san.applied == []


@pytest.mark.parametrize(
    ("body", "reason"),
    [
        ({"component": "switch-x"}, "switch-x"),
        ({"component": "switch-a", "fault": "resize"}, "resize needs lun"),
        ({"component": "vm1", "fault": "resize"}, "add SIZE"),
    ],
)
async def test_an_impossible_fault_is_rejected_with_a_reason(here: Site, body: dict[str, str], reason: str) -> None:
    status, answer = await reply(here, "POST", "/lab/break", **body)
    assert status == 400
    assert reason in str(answer["errors"])


async def test_a_host_does_not_power_itself_off(here: Site, bench: Bench) -> None:
    status, answer = await reply(here, "POST", "/lab/break", component="pve1")
    assert (status, bench.san.applied) == (409, [])
    assert "use another host" in str(answer["message"])


@pytest.mark.parametrize("role", [Role.AUDITOR, Role.OPERATOR])
async def test_only_administrators_have_access(here: Site, bench: Bench, role: Role) -> None:
    headers = here.headers(role)
    assert (await here.client.get("/lab", headers=headers)).status_code == 403
    broken = await here.client.post("/lab/break", headers=headers, json={"component": "switch-a"})
    assert (broken.status_code, bench.san.applied) == (403, [])


async def test_a_real_cluster_has_no_lab_operations() -> None:
    assert not [each.path for each in OPERATIONS if each.path.startswith("/lab")]
    async with site(name="pve1") as real:
        assert (await reply(real, "GET", "/lab"))[0] == 404
