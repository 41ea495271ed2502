"""The documentation covers every command, setting, state, operation and metric."""

import re
import tomllib
from pathlib import Path

import click
import msgspec
import pytest
from tools import man_pages, write_reference

from pathfleet.core.doctor.rules import BY_CODE
from pathfleet.core.maps.health import Flag, Health
from pathfleet.core.maps.maps import Daemon
from pathfleet.settings import Settings
from tests.manual.contents import DOCS, ROOT, commands

API = (DOCS / "reference/api.md").read_text()


@pytest.mark.parametrize("page", write_reference.PAGES)
def test_the_generated_reference_is_current(page: str) -> None:
    is_current = (DOCS / "reference" / page).read_text() == write_reference.current(page)
    assert is_current, f"{page} is outdated; run `.venv/bin/python tools/write_reference.py`"


def test_the_notes_on_problems_name_known_codes() -> None:
    notes = (DOCS / "reference/findings.md").read_text().partition("\n## Notes\n")[2]
    codes = re.findall(r"^\| `(.*?)`", notes, re.MULTILINE)
    assert codes
    assert {*codes} - {*BY_CODE} == set()


@pytest.mark.parametrize(("name", "command"), [*commands()], ids=lambda value: value if isinstance(value, str) else "")
def test_every_command_has_a_help_text(name: str, command: click.Command) -> None:
    assert command.help, name


def test_the_man_pages_have_every_command() -> None:
    text = "".join(page for _, page in man_pages.pages()).replace("\\-", "-")
    assert [name for name, _ in commands() if f"\n.B {name}\n" not in text] == []


def test_every_setting_is_in_the_reference_with_its_variable() -> None:
    text = (DOCS / "reference/settings.md").read_text()
    for field in msgspec.structs.fields(Settings):
        assert f"`{field.encode_name}`" in text
        assert f"`PATHFLEET_{field.name.upper()}`" in text


@pytest.mark.parametrize("word", [*Flag, *Health, *Daemon])
def test_every_state_and_flag_is_in_the_documentation(word: str) -> None:
    texts = (DOCS / "reference/states.md").read_text() + (DOCS / "development/wire.md").read_text()
    assert f"`{word}`" in texts


@pytest.mark.parametrize("document", [*sorted(ROOT.glob("*.md")), *sorted(DOCS.rglob("*.md"))], ids=str)
def test_every_link_leads_to_a_file_and_its_heading(document: Path) -> None:
    for link, anchor in re.findall(r"\]\(([^)#:]*)(?:#([^)]*))?\)", document.read_text()):
        target = document.parent / link if link else document
        assert target.exists(), link
        if anchor:
            headings = re.findall(r"^#+ (.*)", target.read_text().lower(), re.MULTILINE)
            headings += re.findall(r'<a id="(.*?)">', target.read_text())  # former headings
            assert anchor in {re.sub(r"[^\w -]", "", each).replace(" ", "-") for each in headings}, link


def test_the_architecture_has_the_folders_of_the_core_in_their_order() -> None:
    shown = re.findall(r"^\| `core/(\w+)/` ", (DOCS / "development/architecture.md").read_text(), re.MULTILINE)
    contracts = tomllib.loads((ROOT / "pyproject.toml").read_text())["tool"]["importlinter"]["contracts"]
    (contract,) = (contract for contract in contracts if contract.get("containers") == ["pathfleet.core"])
    assert shown == contract["layers"][::-1]


def test_the_modules_of_the_architecture_exist() -> None:
    for module in re.findall(r"`([a-z_/]+(?:\.py|/))`", (DOCS / "development/architecture.md").read_text()):
        assert (ROOT / "src/pathfleet" / module).exists() or (DOCS / "development" / module).exists(), module


def test_every_metric_is_in_the_reference() -> None:
    golden = (ROOT / "tests/api/metrics/metrics.txt").read_text()
    for name in re.findall(r"^# HELP (\S+)", golden, re.MULTILINE):
        last = name.removeprefix("pathfleet_multipath_device")
        assert f"`{name}`" in API or f"`{name}_info`" in API or f"`{name}_total`" in API or f"`{last}`" in API, name


def test_the_make_targets_of_the_readme_exist() -> None:
    makefile = (ROOT / "Makefile").read_text()
    for target in re.findall(r"^make ([a-z]+)", (ROOT / "README.md").read_text(), re.MULTILINE):
        assert re.search(rf"^{target}:", makefile, re.MULTILINE), target


def test_contributing_lists_all_make_targets():
    pages = ROOT / "CONTRIBUTING.md", DOCS / "development/tests.md", DOCS / "development/release.md"
    targets = re.findall(r"^([a-z-]+):", (ROOT / "Makefile").read_text(), re.MULTILINE)
    assert {*targets} == {*re.findall(r"`make ([a-z-]+)`", "".join(page.read_text() for page in pages))}
