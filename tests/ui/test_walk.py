"""An admin signs in once, moves only by clicks, and saves each form on its second visit, always with one mishap.

A new form needs a row in `forms.py`.
"""

from __future__ import annotations

import asyncio
import json
import re
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from pathlib import Path
from urllib.parse import urlsplit

import httpx2
import pytest
from playwright.async_api import Locator, Page, Request, Route, expect

from tests.api.site import BASE
from tests.cli.commands import run
from tests.patience import until
from tests.system import receivers
from tests.ui.forms import FORMS, SAN
from tests.ui.pages import is_change
from tests.ui.running_demo import SOON_MS, SOON_SECONDS, Running, all_are
from tests.ui.walk import Button, Form, Walk, click, tab

UI = Path(__file__).parents[2] / "ui"
#: It only reads, although it is a POST.
LINT = "/cluster/multipath/overrides/lint"
FAILURE = re.compile("Rejected|Failed:|Not possible|did not accept|could not be scanned")
_VALUES = "all => all.map(one => ['checkbox', 'radio'].includes(one.type) ? one.checked : one.value)"
Mishap = Callable[[Walk, Form | Button], Awaitable[None]]


@pytest.fixture
def san_file(tmp_path: Path) -> str:
    (file := tmp_path / "walk.toml").write_text(SAN)
    return str(file)


def new_token(directory: Path, name: str) -> str:
    return run("--config", str(directory / "lab/pve1.toml"), "token", "add", name, "--role", "admin").out.split()[0]


def changes(request: Request) -> bool:
    return is_change(request) and not request.url.endswith(LINT)


#: These save nothing. The web UI only previews the removal of a volume, because that needs root.
_ONLY_READ = (("post", LINT), ("delete", "/nodes/{node}/storage/{storage}/content/{volume}"))


def routes_of_the_source() -> set[tuple[str, str]]:
    """Return the operations of the API that change something, and that the source of the UI names."""
    source = "".join(file.read_text() for file in (UI / "src").rglob("*.*") if file.name != "schema.d.ts")
    calls = re.findall(r"""(?i)\b(post|put|del)(?:ete)?(?:"\s*,|\()\s*["`](/[^"`]+)""", source)
    operations = json.loads((UI / "openapi.json").read_text())["paths"]
    return {
        (method.upper(), path)
        for verb, written in calls
        for path, methods in operations.items()
        for method in methods
        if method.startswith(verb.lower()) and (method, path) not in _ONLY_READ and is_named(path, written)
    }


def is_named(path: str, written: str) -> bool:
    """Return whether a string of the source can be this path. A variable in it can be any word."""
    return bool(re.fullmatch(r"\w+".join(map(re.escape, re.split(r"\$\{\w+\}", written))), path))


def fits(route: str, path: str) -> bool:
    return bool(re.fullmatch(re.sub(r"\{\w+\}", "[^/]+", route), path))


@asynccontextmanager
async def intercepted(walk: Walk, handle: Callable[[Route], Awaitable[object]]) -> AsyncIterator[list[str]]:
    """Pass each change that the page sends to `handle`, and give the list of their URLs."""
    sent: list[str] = []

    async def on_change(route: Route) -> None:
        sent.append(route.request.url)
        await handle(route)

    walk.on_change = on_change
    try:
        yield sent
    finally:
        walk.on_change = Route.fallback


async def drop_the_answer(route: Route) -> None:
    response = await route.fetch(timeout=2 * SOON_MS)
    if response.status == 409 and (refusal := await response.json())["code"] == "plan-changed":
        # The rollout of the previous form has moved on since the preview. Only the answer to a success is to be lost.
        url = re.sub(r"plan-digest=[^&]*", f"plan-digest={refusal['plan-digest']}", route.request.url)
        await route.fetch(url=url, timeout=2 * SOON_MS)
    await route.abort("connectionreset")


def button(where: Page | Locator, name: str) -> Locator:
    return where.get_by_role("button", name=name, exact=True)


def results_of(page: Page) -> Locator:
    return page.get_by_role("region", name="Results of changes")


async def is_saved(walk: Walk, form: Form) -> bool:
    return all([await fact(walk) for fact in form.saved])


async def fill_in(walk: Walk, form: Form) -> None:
    await click(form.opener)(walk)
    await expect(walk.dialog).to_be_visible()
    await walk.do(*form.entries)
    await expect(button(walk.dialog, form.verb)).to_be_enabled()


async def settled(walk: Walk, unless: Callable[[], object] = bool) -> None:
    busy = walk.dialog.locator("form[aria-busy=true]")

    async def is_over() -> bool:
        return bool(unless()) or not await busy.count()

    await until(is_over, seconds=SOON_SECONDS)


async def send(walk: Walk, form: Form, sent: list[str]) -> None:
    """Press the verb. A small form shows its plan only then, and may need a second press."""
    for _ in range(2):
        await button(walk.dialog, form.verb).click()
        await settled(walk, unless=lambda: sent)
        if sent:
            return
    raise AssertionError("nothing was sent")


async def ends_as_saved(walk: Walk) -> None:
    """Wait for the dialog to go, or close it once it says that the change is saved."""
    await expect(walk.dialog.locator("form:not([data-phase=saved])")).to_have_count(0, timeout=SOON_MS)
    await expect(walk.dialog.filter(has_text=FAILURE)).to_have_count(0)
    await walk.page.keyboard.press("Escape")
    await expect(walk.dialog).to_have_count(0)


async def with_a_lost_answer(walk: Walk, form: Form | Button) -> None:
    async with intercepted(walk, drop_the_answer) as sent:
        if isinstance(form, Button):
            await button(walk.page, form.verb).click()
            await expect(walk.page.get_by_role("main")).to_contain_text("The result is unknown")
            await expect(walk.page.get_by_role("main")).not_to_contain_text(FAILURE)
            return
        await fill_in(walk, form)
        async with walk.page.expect_event("requestfailed", changes, timeout=2 * SOON_MS):
            await send(walk, form, sent)
    assert len(sent) == 1
    if form.evidence:
        await expect(walk.dialog.get_by_role("alert")).to_contain_text("Repeat the change", timeout=SOON_MS)
        await expect(walk.dialog.get_by_role("table")).to_contain_text(form.evidence)
        await button(walk.dialog, form.verb).click()
    await ends_as_saved(walk)
    # a change can remove its own dialog from the page
    if await (results := results_of(walk.page)).count():
        await expect(results).to_contain_text("The answer was lost, but", timeout=SOON_MS)
        await results.get_by_role("button", name="Dismiss").click()
    await expect(walk.page.get_by_text("The result is unknown")).to_have_count(0)


async def with_cancel(walk: Walk, form: Form | Button) -> None:
    may_go = asyncio.Event()

    async def hold(route: Route) -> None:
        await may_go.wait()
        await route.fallback()

    async with intercepted(walk, hold) as sent:
        if isinstance(form, Button):
            await button(walk.page, form.verb).click()
            await until(lambda: sent)
            await expect(button(walk.page, "Cancel")).to_have_count(0)
            may_go.set()
            await form.result(walk)
            return
        await fill_in(walk, form)
        await button(walk.dialog, "Cancel").click()
        await expect(walk.dialog).to_have_count(0)
        await fill_in(walk, form)
        assert not sent
        assert not await is_saved(walk, form)
        await send(walk, form, sent)
        await expect(button(walk.dialog, "Cancel")).to_have_count(0)
        await button(walk.dialog, "Close").click()
        await expect(walk.dialog).to_have_count(0)
        may_go.set()
        results = results_of(walk.page)
        await expect(results).to_contain_text("Saved.", timeout=SOON_MS)
        await results.get_by_role("button", name="Dismiss").click()
    assert len(sent) == 1


async def beside_another_admin(walk: Walk, form: Form | Button) -> None:
    if isinstance(form, Button):
        await button(walk.page, form.verb).click()
        await form.result(walk)
        return
    await fill_in(walk, form)
    fields = walk.dialog.locator("form :is(input, select)")
    draft = await fields.evaluate_all(_VALUES)
    walk.count += 1
    theirs = await form.other(walk)
    await button(walk.dialog, form.verb).click()
    await settled(walk)
    if form.merge:
        await expect(walk.dialog).to_have_count(0)
        assert not await is_saved(walk, form)
        await walk.do(*form.merge, click(form.opener))
    if await walk.dialog.locator("form:not([data-phase=saved])").count() or form.merge:
        await expect(button(walk.dialog, form.verb)).to_be_enabled()
        assert await fields.evaluate_all(_VALUES) == draft
        await button(walk.dialog, form.verb).click()
    await ends_as_saved(walk)
    await until(lambda: is_saved(walk, form), seconds=SOON_SECONDS)
    assert await theirs(walk), "the other admin's change is lost"


async def save(walk: Walk, form: Form | Button, mishap: Mishap) -> None:
    if isinstance(form, Form):
        await walk.do(*form.given)
    await walk.do(*form.place, tab("Nodes"), *form.place)
    if isinstance(form, Button):
        return await mishap(walk, form)
    await walk.do(*form.edits)
    await walk.page.get_by_role("button", name=re.compile(f"^{form.opener}")).first.wait_for(timeout=SOON_MS)
    assert not await is_saved(walk, form)
    await mishap(walk, form)
    await until(lambda: is_saved(walk, form), seconds=SOON_SECONDS)
    return None


@pytest.mark.long_table
@pytest.mark.usefixtures("san_file")
@pytest.mark.parametrize("mishap", [with_a_lost_answer, with_cancel, beside_another_admin])
async def test_every_form_saves_on_its_second_visit(page: Page, demo: Running, tmp_path: Path, mishap: Mishap) -> None:
    requests: list[Request] = []
    page.on("request", lambda request: requests.append(request))  # noqa: PLW0108 - it takes no builtin
    ann, bob = [await asyncio.to_thread(new_token, tmp_path, name) for name in ("ann", "bob")]
    url = f"http://{urlsplit(demo.link).netloc}"
    base, headers = url + BASE, {"Authorization": f"Bearer {bob}"}
    async with (
        receivers.webhook() as (hook, _),
        httpx2.AsyncClient(base_url=base, headers=headers, timeout=SOON_SECONDS, trust_env=False) as api,
    ):
        walk = Walk(page, api, tmp_path / "lab", hook)
        await until(lambda: api.get("/nodes"), lambda response: response.is_success)
        # a request can hang if its route is removed, so one route stays
        await page.route(
            f"**{BASE}/**", lambda route: walk.on_change(route) if changes(route.request) else route.fallback()
        )
        await page.goto(url)
        await page.get_by_label("Token").fill(ann)
        await button(page, "Sign in").click()
        await page.get_by_text("Live", exact=True).wait_for()
        await all_are(page, "optimal")
        for form in FORMS:
            try:
                await save(walk, form, mishap)
            except Exception as error:
                error.add_note(f"in the form: {form.name}")
                raise
        async with intercepted(walk, drop_the_answer if mishap is with_a_lost_answer else Route.fallback):
            await button(page, "Sign out").click()
            await expect(page.get_by_label("Token")).to_be_visible()
    assert sum(request.is_navigation_request() for request in requests) == 1
    sent = {(each.method, urlsplit(each.url).path.removeprefix(BASE)) for each in requests if changes(each)}
    unvisited = {
        (method, route)
        for method, route in routes_of_the_source()
        if not any(method == used and fits(route, path) for used, path in sent)
    }
    assert unvisited == set()
