from __future__ import annotations

from collections.abc import AsyncIterator

import httpx2
import pytest

from pathfleet.api.server.application import application
from pathfleet.api.server.web_ui import POLICY, Page

FILES = {
    "index.html": b"<!doctype html>" + b" " * 5000,
    "icon.svg": b"<svg/>",
    "assets/index-abc.js": b"1",
}


def asking(page: Page) -> httpx2.AsyncClient:
    """Return a client of the web UI only."""
    app = application(None, (), None, page)  # type: ignore[arg-type]
    return httpx2.AsyncClient(transport=httpx2.ASGITransport(app=app), base_url="http://agent")


@pytest.fixture
async def client() -> AsyncIterator[httpx2.AsyncClient]:
    async with asking(Page(FILES)) as found:
        yield found


async def test_the_web_ui_runs_only_its_own_scripts(client: httpx2.AsyncClient) -> None:
    response = await client.get("/")
    assert response.status_code == 200
    assert response.headers["content-type"].startswith("text/html")
    assert response.headers["content-security-policy"] == POLICY
    assert "unsafe" not in POLICY
    assert POLICY.startswith("default-src 'none'")
    assert "frame-ancestors 'none'" in POLICY
    assert response.headers["x-content-type-options"] == "nosniff"


async def test_browsers_cache_only_files_with_a_hash(client: httpx2.AsyncClient) -> None:
    assert (await client.get("/")).headers["cache-control"] == "no-store"
    assert "immutable" in (await client.get("/assets/index-abc.js")).headers["cache-control"]
    assert "immutable" not in (await client.get("/icon.svg")).headers["cache-control"]


async def test_files_have_their_media_types(client: httpx2.AsyncClient) -> None:
    assert "javascript" in (await client.get("/assets/index-abc.js")).headers["content-type"]
    assert (await client.get("/icon.svg")).headers["content-type"] == "image/svg+xml"


async def test_files_are_compressed_if_accepted(client: httpx2.AsyncClient) -> None:
    response = await client.get("/", headers={"accept-encoding": "gzip"})
    assert response.headers["content-encoding"] == "gzip"
    assert response.content == FILES["index.html"]
    plain = await client.get("/", headers={"accept-encoding": "identity"})
    assert "content-encoding" not in plain.headers
    assert plain.headers["vary"].lower() == "accept-encoding"


@pytest.mark.parametrize(
    "path", ["/nothing", "/assets/", "/index.html", "/sources.sha256", "/../pyproject.toml", "/assets/..%2findex.html"]
)
async def test_an_unknown_file_is_not_found(client: httpx2.AsyncClient, path: str) -> None:
    response = await client.get(path)
    assert (response.status_code, "not built" in response.text) == (404, False)


async def test_the_web_ui_only_supports_reads(client: httpx2.AsyncClient) -> None:
    assert (await client.head("/")).status_code == 200
    response = await client.post("/")
    assert response.status_code == 405
    assert response.headers["allow"] == "GET, HEAD"


async def test_an_unknown_api_path_is_an_api_error(client: httpx2.AsyncClient) -> None:
    response = await client.get("/api2/json/nothing")
    assert response.status_code == 404
    assert response.json()["data"] is None


async def test_a_missing_web_ui_names_the_build_command() -> None:
    async with asking(Page({})) as client:
        response = await client.get("/")
        assert response.status_code == 404
        assert "uv sync" in response.text
