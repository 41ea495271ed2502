"""Rules for the sources of the web UI."""

from __future__ import annotations

import re
from graphlib import TopologicalSorter
from pathlib import Path

import msgspec
import pytest

from pathfleet.api.server import openapi
from pathfleet.core.maps.health import WORST_FIRST
from pathfleet.routes import OPERATIONS

UI = Path(__file__).parents[2] / "ui"
COMPONENTS = sorted((UI / "src").rglob("*.svelte"))


def test_the_openapi_file_is_up_to_date() -> None:
    made = msgspec.json.decode(msgspec.json.encode(openapi.document(OPERATIONS)))
    kept = msgspec.json.decode((UI / "openapi.json").read_bytes())
    assert kept == made, "`.venv/bin/python tools/write_openapi.py` updates ui/openapi.json"


def test_no_modules_import_each_other_even_only_for_types() -> None:
    def imported(file):
        return {f"{name}.ts" for name in re.findall(r'from "\./([^"]+)"', file.read_text("utf-8"))}

    imports = {file.name: imported(file) for file in (UI / "src/lib").glob("*.ts")}
    order = [*TopologicalSorter(imports).static_order()]
    assert order.index("texts.ts") < order.index("api.ts") < order.index("status.svelte.ts")


def test_states_have_the_order_of_the_api() -> None:
    (order,) = re.findall(r"WORST_FIRST: State\[\] = (\[.*\]);", (UI / "src/lib/status.svelte.ts").read_text("utf-8"))
    assert tuple(msgspec.json.decode(order)) == WORST_FIRST


@pytest.mark.parametrize("file", COMPONENTS, ids=lambda file: file.relative_to(UI / "src").as_posix())
def test_a_component_has_less_than_150_lines_and_no_text(file: Path) -> None:
    text = file.read_text("utf-8")
    assert text.count("\n") < 150
    assert "{@html" not in text
    assert re.search(r'\sstyle="', text) is None, "the policy blocks style attributes: use style:PROPERTY"
    words = re.findall(r"[^\W\d_]{2,}", _between_tags(text))
    assert words == [], "texts are in lib/texts.ts"


def _between_tags(text: str) -> str:
    """Return a component without scripts, styles, comments, expressions, commands and tags."""
    for pattern in (r"<script.*?</script>", r"<style.*?</style>", r"<code.*?</code>", r"<!--.*?-->"):
        text = re.sub(pattern, "", text, flags=re.DOTALL)
    while (shorter := re.sub(r"\{[^{}]*\}", "", text)) != text:
        text = shorter
    return re.sub(r"<[^>]*>", "", text)
