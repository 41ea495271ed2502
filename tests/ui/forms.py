"""Every form of the web UI, in an order in which an admin can save them all on one simulated cluster."""

from __future__ import annotations

import asyncio
import time
from typing import Any

from pathfleet.lab.fabric import san_file
from tests.ui.walk import (
    CLUSTER,
    Button,
    Fact,
    Form,
    OtherAdmin,
    Step,
    Walk,
    append,
    check,
    choose,
    click,
    enter,
    has,
    lab,
    lacks,
    link,
    once,
    reaches,
    search,
    sees,
    tab,
)

SAN = """
name = "walk"
defaults = { no_path_retry = 12 }
switches = [{ name = "switch-a", fabric = "a" }, { name = "switch-b", fabric = "b" }]
arrays = [{ name = "array1", controllers = 2, ports = 2 }]
hosts = [{ name = "pve", count = 2 }]
luns = [
  { name = "vm", size = "500G", alias = "vm" },
  { name = "spare", size = "100G", alias = "spare", in-use = false },
  { name = "old", size = "100G", alias = "old", in-use = false },
  { name = "gone", size = "100G", alias = "gone", in-use = false },
  { name = "plain", size = "100G", in-use = false },
  { name = "new", size = "100G", listed = false, in-use = false },
]
"""
WWID = {lun.name: lun.wwid for lun in san_file.load(SAN).luns}
STATUS, FABRIC, CHANGES = f"{CLUSTER}/status", f"{CLUSTER}/fabric", f"{CLUSTER}/changes"
OVERRIDES, WINDOWS, MUTES = f"{CLUSTER}/overrides", f"{CLUSTER}/maintenance", f"{CLUSTER}/doctor/mutes"
ALERTS, CAUSES, VOLUMES = f"{CLUSTER}/alerts", f"{CLUSTER}/causes", "/nodes/pve1/storage/pool/content"
DOWN = '"state":"down"'
THEIR_TEXT = "# bob was here\n"


def sets_defaults(**more: str) -> OtherAdmin:
    async def other(walk: Walk) -> Fact:
        digest = (await walk.ask("GET", CLUSTER))["digest"]
        await walk.ask("PUT", f"{CLUSTER}/defaults", digest=digest, uxsock_timeout=str(walk.count), force=True, **more)
        return has(f"{CLUSTER}/defaults", f'"{walk.count}"')

    return other


async def writes_overrides(walk: Walk) -> Fact:
    await walk.ask("PUT", OVERRIDES, digest=(await walk.ask("GET", OVERRIDES))["digest"], content=THEIR_TEXT)
    return has(OVERRIDES, THEIR_TEXT.strip())


async def names_a_fabric(walk: Walk) -> Fact:
    await walk.ask("POST", f"{FABRIC}/name", component="fabric:B", name=f"bob{walk.count}")
    await once(named := has(FABRIC, f"bob{walk.count}"))(walk)
    return named


async def extends_the_window(walk: Walk) -> Fact:
    window = (await walk.ask("GET", WINDOWS))[0]["id"]
    extended = await walk.ask("POST", f"{WINDOWS}/extend", id=window, seconds=3 * 3600)

    async def lasts(_: Walk) -> bool:
        return bool((await walk.ask("GET", WINDOWS))[0]["until"] >= extended["until"])

    return lasts


async def lasts_all_day(walk: Walk) -> bool:
    return bool((await walk.ask("GET", WINDOWS))[0]["until"] > time.time() + 7 * 3600)


async def mutes(walk: Walk) -> Fact:
    tomorrow, reason = int(time.time()) + 86400, f"bob{walk.count}"
    await walk.ask("POST", MUTES, code="recheck-wwid-off", subject=None, until=tomorrow, reason=reason)
    return has(MUTES, reason)


async def adds_a_target(walk: Walk) -> Fact:
    await walk.ask(
        "POST", f"{ALERTS}/routes", name=f"bob{walk.count}", url=f"{walk.hook}{walk.count}", only_errors=True
    )
    return has(ALERTS, f"bob{walk.count}")


async def adds_a_storage(walk: Walk) -> Fact:
    await walk.ask("POST", "/storage", storage=f"bob{walk.count}", type="multipath")
    return has("/storage", f"bob{walk.count}")


async def edits_the_storage(walk: Walk) -> Fact:
    await walk.ask("PUT", "/storage/pool", saferemove=True)
    return has("/storage/pool", '"saferemove":"1"')


async def allocates(walk: Walk) -> Fact:
    await walk.ask("POST", VOLUMES, vmid=walk.count, size="1G")
    return has(VOLUMES, f"vm-{walk.count}-disk-0")


async def add_an_alias_to_the_file(walk: Walk) -> None:
    (file,) = await asyncio.to_thread(lambda: [*walk.directory.glob("**/pve1/**/etc/multipath.conf")])
    section = f"multipaths {{\n multipath {{\n wwid {WWID['plain']}\n alias ledger\n }}\n}}\n"
    file.write_text(file.read_text() + section)


async def enter_the_hook(walk: Walk) -> None:
    await enter("URL", walk.hook.replace("json:", "http:"))(walk)


async def flap(walk: Walk) -> None:
    for _ in range(3):
        await walk.do(lab("break", "pve2-hba0"), once(has(FABRIC, DOWN)))
        await walk.do(lab("mend", "pve2-hba0"), once(lacks(FABRIC, DOWN)))


async def has_a_long_outage(walk: Walk) -> bool:
    """A loss within the failover time of 5 s is harmless. Nodes record it in whole seconds."""
    return any(outage["start"] + 7 < time.time() for outage in (await walk.ask("GET", WINDOWS))[0]["outages"])


async def lose_paths_in_a_window(walk: Walk) -> None:
    await walk.ask("POST", WINDOWS, components=["switch:A/1"], seconds=3600, reason="firmware", force=True)
    await walk.do(lab("break", "switch-a"), lab("break", "pve2-hba1"), once(has_a_long_outage))
    await walk.do(lab("mend", "switch-a"), lab("mend", "pve2-hba1"), once(lacks(STATUS, '"paths-active":[0-3]')))
    window = (await walk.ask("GET", WINDOWS))[0]["id"]
    await walk.ask("POST", f"{WINDOWS}/end", id=window, force=True)


def reviewed(name: str, *saved: Fact, other: OtherAdmin | None = None, opener: str = "Review", **rest: Any) -> Form:
    """Return a form that changes the configuration. Its comment must reach the list of changes."""
    entries = *rest.pop("entries", ()), enter("Comment for others", f"about {name}")
    facts = *saved, has(CHANGES, f'"about {name}"')
    return Form(
        name,
        opener=opener,
        verb=rest.pop("verb", "Save and roll out"),
        saved=facts,
        other=other or sets_defaults(),
        entries=entries,
        **rest,
    )


def lun(name: str) -> tuple[Step, ...]:
    return tab("Storage"), link(name)


def part(name: str) -> tuple[Step, ...]:
    return tab("Fabric"), click(name)


CONFIGURATION, SETTINGS = (tab("Configuration"),), (tab("Settings"),)
STORAGES, NEW_LUNS = (tab("Storage"), link("Storages")), (tab("Storage"), click("Add LUN"))
POOL, PROBLEMS = (*STORAGES, link("pool")), (tab("Cluster"), link("All problems.*"))
TAKE_OUT = tab("Fabric"), choose("Can a component be taken out now?", "Switch 1")
IS_ROLLED_OUT = once(lacks(STATUS, '"code":"(rollout|config-not-applied)"'))

FORMS: tuple[Form | Button, ...] = (
    reviewed(
        "import",
        has(CLUSTER, '"alias":"ledger"'),
        given=(add_an_alias_to_the_file,),
        place=CONFIGURATION,
        opener="Import…",
    ),
    Form(
        "name of the cluster",
        place=(tab("Fabric"),),
        opener="Name cluster",
        entries=(enter("Name", "east"),),
        verb="Name cluster",
        saved=(has(FABRIC, '"east"'),),
        other=names_a_fabric,
    ),
    Form(
        "name of a component",
        place=part("Array "),
        opener="Set name",
        entries=(enter("Name", "vault"),),
        verb="Set name",
        saved=(has(FABRIC, '"vault"'),),
        other=names_a_fabric,
    ),
    Form(
        "name of a LUN",
        place=lun("gone"),
        opener="Set name",
        entries=(enter("Name", "archive"),),
        verb="Set name",
        saved=(has(STATUS, '"archive"'),),
        other=names_a_fabric,
    ),
    Form(
        "join",
        place=(*part("Controller 1"), click("Controller 2", shift=True)),
        opener="Join hardware",
        verb="Join hardware",
        saved=(has(FABRIC, r'"joined":\["'),),
        other=names_a_fabric,
    ),
    Form(
        "split",
        place=part("Controller"),
        opener="Split hardware",
        verb="Split hardware",
        saved=(lacks(FABRIC, r'"joined":\["'),),
        other=names_a_fabric,
    ),
    Form(
        "mute",
        place=SETTINGS,
        opener="Mute",
        entries=(choose("Problem", "has no map"), enter("Reason", "not ours")),
        verb="Mute",
        saved=(has(MUTES, "not ours"),),
        other=mutes,
    ),
    Form(
        "end of a mute",
        place=SETTINGS,
        opener="Undo.*has no map",
        verb="Undo",
        saved=(lacks(MUTES, "not ours"),),
        other=mutes,
    ),
    Form(
        "acknowledgment",
        place=PROBLEMS,
        opener="Acknowledge.*has no map",
        entries=(enter("Reason", "next week"),),
        verb="Acknowledge problem",
        saved=(has(MUTES, "next week"),),
        other=mutes,
    ),
    Form(
        "end of an acknowledgment",
        place=PROBLEMS,
        opener="Undo.*has no map",
        verb="Undo",
        saved=(lacks(MUTES, "next week"),),
        other=mutes,
    ),
    Form(
        "new target",
        place=SETTINGS,
        opener="Add target",
        entries=(enter("Name", "ops"), check("Webhook"), enter_the_hook),
        verb="Add",
        saved=(has(ALERTS, '"name":"ops"'),),
        other=adds_a_target,
    ),
    Button("test of a target", place=SETTINGS, verb="Test ops", result=sees("ops accepted the test message")),
    Form(
        "removal of a target",
        place=SETTINGS,
        opener="Remove… ops",
        verb="Remove",
        saved=(lacks(ALERTS, '"name":"ops"'),),
        other=adds_a_target,
    ),
    Form(
        "rename",
        place=lun("vault#4"),
        opener="Rename map",
        verb="Rename and roll out",
        saved=(lacks(STATUS, '"wanted":"ledger"'),),
        other=sets_defaults(),
    ),
    Form(
        "new storage",
        place=STORAGES,
        opener="New storage",
        entries=(enter("Name", "pool"), choose("LUN", "spare")),
        verb="Create storage",
        saved=(has("/storage", '"storage":"pool"'),),
        other=adds_a_storage,
    ),
    Form(
        "new volume",
        place=POOL,
        opener="New volume",
        entries=(enter("Size", "2G"), enter("Guest", "200")),
        verb="Create volume",
        saved=(has(VOLUMES, "vm-200-disk-0"), lacks(VOLUMES, "vm-200-disk-1")),
        other=allocates,
    ),
    Form(
        "larger volume",
        place=POOL,
        opener="Grow vm-200-disk-0",
        entries=(enter("New size", "3G"),),
        verb="Grow",
        saved=(has(VOLUMES, f'"size":{3 << 30}'),),
        other=allocates,
    ),
    Form(
        "larger LUN",
        given=(lab("break", "spare", fault="resize", value="200G"),),
        place=POOL,
        opener="Grow the LUN",
        verb="Grow on all nodes",
        evidence="200 GiB",
        saved=(has("/nodes/pve1/storage/pool/status", r'"total":2\d{11}'),),
        other=allocates,
    ),
    Form(
        "settings of a storage",
        place=POOL,
        opener="Settings…",
        entries=(enter("Content", "images"),),
        verb="Save settings",
        saved=(has("/storage/pool", '"content":"images"'),),
        other=edits_the_storage,
    ),
    Form(
        "removal of a storage",
        place=POOL,
        opener="Remove…",
        verb="Remove storage",
        saved=(lacks("/storage", '"storage":"pool"'),),
        other=adds_a_storage,
    ),
    Form(
        "retirement",
        place=lun("old"),
        opener="Retire the LUN",
        entries=(enter(f"Type {WWID['old']} to continue", WWID["old"]),),
        verb="Retire on all nodes",
        saved=(lacks(CLUSTER, WWID["old"]),),
        other=sets_defaults(),
    ),
    reviewed(
        "defaults",
        has(f"{CLUSTER}/defaults", '"no-path-retry":"24"'),
        place=CONFIGURATION,
        edits=(enter("no_path_retry", "24"),),
        other=sets_defaults(no_path_retry="18"),
        merge=(check("Yours for no_path_retry: 24"), click("Use these values")),
    ),
    reviewed(
        "revert",
        lacks(f"{CLUSTER}/defaults", '"no-path-retry":"24"'),
        place=(*CONFIGURATION, link("History")),
        opener="Revert",
        verb="Revert and roll out",
    ),
    reviewed(
        "custom configuration",
        has(OVERRIDES, "fast_io_fail_tmo 7"),
        place=(*CONFIGURATION, link("Custom configuration")),
        edits=(append("Custom configuration", "overrides {\n\tfast_io_fail_tmo 7\n}\n"),),
        other=writes_overrides,
        merge=(sees(THEIR_TEXT.strip()), append("Custom configuration", THEIR_TEXT), click("Keep my text")),
    ),
    reviewed(
        "settings of a LUN",
        has(f"{CLUSTER}/wwid/{WWID['spare']}", '"no-path-retry":"30"'),
        place=lun("spare"),
        edits=(search("no_path_retry"), click("Set no_path_retry"), enter("no_path_retry", "30")),
    ),
    Button("scan", place=NEW_LUNS, verb="Find new LUNs", result=reaches("Choose")),
    reviewed(
        "new LUN",
        has(CLUSTER, '"alias":"fresh"'),
        place=NEW_LUNS,
        opener=f"Add {WWID['new']}",
        entries=(enter("Alias", "fresh"), click("Review")),
    ),
    reviewed("removal of a LUN", lacks(CLUSTER, WWID["new"]), place=lun("fresh"), opener="Remove from allowlist"),
    Form(
        "start of a window",
        place=TAKE_OUT,
        opener="Start maintenance",
        entries=(enter("Reason", "new firmware"),),
        verb="Start maintenance",
        saved=(has(WINDOWS, "new firmware"),),
        other=names_a_fabric,
    ),
    Form(
        "longer window",
        place=(tab("Fabric"),),
        opener="Extend window",
        entries=(enter("Hours from now", "8"),),
        verb="Extend window",
        saved=(lasts_all_day,),
        other=extends_the_window,
    ),
    Form(
        "end of a window",
        place=(tab("Fabric"),),
        opener="End maintenance",
        entries=(check("The work is canceled"),),
        verb="End maintenance",
        saved=(lacks(WINDOWS, '"state":"active"'),),
        other=names_a_fabric,
    ),
    Form(
        "missing LUN",
        given=(IS_ROLLED_OUT, lab("break", "gone", fault="detach", value="pve1")),
        place=lun("archive"),
        opener="Decommission LUN",
        verb="Decommission LUN",
        saved=(lacks("/nodes/pve1/multipath/expected", WWID["gone"]),),
        other=mutes,
    ),
    Form(
        "replaced component",
        given=(flap,),
        place=part("pve2 host1"),
        opener="Mark as replaced",
        verb="Mark as replaced",
        saved=(lacks(CAUSES, '"id":"unsteady:'),),
        other=names_a_fabric,
    ),
    Form(
        "outage in a window",
        given=(lose_paths_in_a_window,),
        place=TAKE_OUT,
        opener="Confirm that the cause is gone",
        entries=(enter("Reason", "a loose cable"),),
        verb="Confirm that the cause is gone",
        saved=(lacks(STATUS, '"code":"maintenance-outage"'),),
        other=names_a_fabric,
    ),
)
