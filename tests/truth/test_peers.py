"""A node that differs from its peers, or a setting without effect, is advice until its repair. Neither needs load."""

import asyncio

import pytest

from tests.features.audit.hosts import audit_of, of_lab
from tests.truth.admin import FC, ISCSI, NVME, rehearse, site


def lacks(code):
    return lambda problems: all(problem["code"] != code for problem in problems)


@pytest.mark.parametrize(
    ("array", "fault", "code", "seen"),
    [
        (FC, "speed", "link-slow", "runs at 4 Gb/s where its peers have 32 Gb/s"),
        (ISCSI, "speed", "link-slow", "runs at 100 Mb/s where its peers have 25 Gb/s"),
        (NVME, "speed", "link-slow", "runs at 100 Mb/s where its peers have 25 Gb/s"),
        (ISCSI, "routed", "portal-routed", "and direct for pve1"),
        (NVME, "routed", "portal-routed", "and direct for pve1"),
    ],
)
def test_agents_name_the_port_that_differs(array, fault, code, seen):
    async def work(admin):
        await asyncio.sleep(30)
        assert await admin.problems(code) == []
        await admin.breaks("pve2-hba0", fault)
        problem = await admin.problem(code)
        assert (problem["nodes"], problem["advice"], await admin.verdict()) == (["pve2"], True, "OK")
        assert problem["seen"].endswith(seen)
        await admin.repairs("pve2-hba0", fault)
        await admin.until(lacks(code))

    rehearse(site(array, hosts=2), work)


def test_the_script_prints_the_speed_of_fibre_channel():
    async def work(admin):
        await admin.breaks("pve2-hba0", "speed", wait=0)
        audit = audit_of(**await of_lab(admin.demo.san, admin.directory / "captures"))
        (advice,) = (problem for problem in audit.advice if problem.code == "link-slow")
        assert (advice.nodes, advice.seen) == (("pve2",), "host1 runs at 4 Gb/s where its peers have 32 Gb/s")

    rehearse(site(hosts=2), work)


@pytest.mark.parametrize(
    ("array", "retry", "codes"),
    [
        (FC, None, {"never-queues"}),
        (FC, '"fail"', set()),
        (FC, "60", set()),
        (NVME, None, set()),
        ('vendor = "LIO-ORG"', None, set()),
        ('vendor = "LIO-ORG"', "60", {"default-outranked"}),
    ],
)
def test_agents_compare_no_path_retry_with_its_effect(array, retry, codes):
    async def work(admin):
        await asyncio.sleep(30)
        shown = {problem["code"] for problem in await admin.problems()}
        assert shown & {"never-queues", "default-outranked"} == codes
        assert await admin.verdict() == "OK"

    rehearse(site(array, hosts=2) + (f"[defaults]\nno_path_retry = {retry}" if retry else ""), work)
