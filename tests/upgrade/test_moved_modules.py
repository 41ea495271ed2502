"""The old name of a module works in each form of an import."""

import asyncio
import logging
import pickle
import re
import subprocess
import sys
from importlib import import_module
from pathlib import Path

import msgspec
import pytest

import pathfleet
from pathfleet._released import MODULES
from pathfleet.core._matrix.matrix import State
from pathfleet.core._view import view
from tests.patience import until
from tests.system.receivers import webhook
from tests.upgrade import interface, previous
from tests.upgrade.records import RELEASES, recorded
from tests.upgrade.released import COMMITS, old

pytestmark = pytest.mark.quick

SOURCE = Path(pathfleet.__file__).parent


def python(code):
    return subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True).stdout.split()


def test_each_form_gives_the_module_at_its_new_place():
    for released, new in MODULES.items():
        package, _, name = f"pathfleet.{released}".rpartition(".")
        found = {}
        exec(
            f"import pathfleet.{released}; dotted = pathfleet.{released}; from {package} import {name} as named", found
        )
        assert found["dotted"] is found["named"] is import_module(f"pathfleet.{new or released}"), released
        assert found["named"].__spec__.name == found["named"].__name__ == f"pathfleet.{new or released}"


@pytest.mark.parametrize(
    "code",
    [
        "import pathfleet.core.view; print(pathfleet.core.view.View.__module__)",
        "from pathfleet.core import view; print(view.View.__module__)",
        "from pathfleet.core.view import View; print(View.__module__)",
        "from pathfleet.core.view import *; print(View.__module__)",
        "import pickle; print(pickle.loads(b'cpathfleet.core.view\\nView\\n.').__module__)",
    ],
)
def test_an_old_name_works_as_the_first_import(code):
    assert python(code) == [view.__name__]


def test_a_pickle_of_a_release_opens():
    assert pickle.loads(b"cpathfleet.core.matrix.matrix\nState\n(Vfailed\ntR.") is State.FAILED


def test_a_patch_through_an_old_name_reaches_the_code(monkeypatch):
    monkeypatch.setattr("pathfleet.core.view.View", None)
    assert view.View is None


def test_a_name_that_never_existed_stays_unknown():
    for name in ("core.config.absent", "core.absent", "core.view.absent"):
        with pytest.raises(ModuleNotFoundError):
            import_module(f"pathfleet.{name}")


async def test_an_agent_of_0_6_delivers_with_both_programs_of_this_release(caplog):
    """It starts them by their old names, which lead to this source."""
    caplog.set_level(logging.INFO)
    deliver, record = old("0.6", "system.deliver"), old("0.6", "core.alerts.record")
    message = record.Message("<1@x>", "begin", "error", 1_800_000_000, "pve3 has no path", "Text.", ("ops",))
    async with webhook() as (url, received), asyncio.TaskGroup() as tasks:
        route, standby = old("0.6", "core.alerts.routes").Route(url), deliver.new_standby()
        await deliver.deliver(route, message)
        running = tasks.create_task(standby.run(lambda: {"ops": route}))
        await until(lambda: "alert-standby-ready" in caplog.text, seconds=120)
        assert await standby.exchange(msgspec.json.encode(deliver.Letter(url, message)), 60)
        running.cancel()
    assert [each["title"] for each in received] == [message.title] * 2


def test_no_row_hides_a_module():
    places = (SOURCE / name.replace(".", "/") for name in MODULES)
    assert [each for each in places if each.with_suffix(".py").exists() or (each / "__init__.py").exists()] == []


def test_each_module_of_the_last_release_with_the_old_folders_is_found():
    source = previous.source(COMMITS["0.6"])
    for file in source.rglob("*.py"):
        name = ".".join(file.relative_to(source).with_suffix("").parts).removesuffix(".__init__")
        if "._" not in name:
            assert import_module(name)


def test_only_adapters_use_old_names():
    live = (file for file in SOURCE.rglob("*.py") if "_released" not in file.parts)
    named = {name for file in live for name in re.findall(r"\bpathfleet\.([\w.]*\w)", file.read_text())}
    assert {name for name in named if name in MODULES or name.rpartition(".")[0] in MODULES} == set()


def test_the_record_of_a_release_has_the_moved_modules():
    assert interface.python_names().keys() >= {
        each for each in recorded(RELEASES[-1], "python.txt") if ":" not in each
    }
