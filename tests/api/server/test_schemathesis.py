"""A real server answers generated requests, the same ones each time, as the OpenAPI document specifies."""

from __future__ import annotations

import asyncio
import os
import threading
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

import pytest
import schemathesis
from hypothesis import HealthCheck, settings
from schemathesis import Case
from schemathesis.checks import not_a_server_error
from schemathesis.specs.openapi.checks import negative_data_rejection, positive_data_acceptance

from pathfleet.agent.report.loop import ALIVE_SECONDS
from pathfleet.api.server import auth
from pathfleet.cluster.store.tokens import Role
from pathfleet.core.storage import storagecfg
from tests.api.site import LUN1, LUN2, Site, Speech, site
from tests.fakes import Memory, MemoryStore

pytestmark = pytest.mark.system

STORAGE = f"""\
multipath: san
\tshared 1

lvm: vms
\tvgname vms
\tbase san:{LUN1}
\tshared 1
"""

DOCUMENT = Path(__file__).parents[3] / "ui/openapi.json"
#: The parameters with a rule that no schema can state: printable characters, a WWID unless a LUN has that name, and
#: a time that has passed.
IN_WORDS = {
    "POST /cluster/multipath/fabric/name": "name",
    "POST /storage": "wwid",
    "POST /cluster/multipath/alerts/routes": "url",
    "POST /cluster/multipath/maintenance": "reason",
    "GET /cluster/multipath/load/past": "at",
}


class Running:
    """A server in a thread of its own, since the client waits for its answers."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self._ready = threading.Event()
        self._loop = asyncio.new_event_loop()
        self._ended = asyncio.Event()
        self.here: Site | None = None
        self._thread = threading.Thread(target=lambda: self._loop.run_until_complete(self._serve()))

    def __enter__(self) -> Site:
        self._thread.start()
        assert self._ready.wait(20)
        assert self.here is not None
        return self.here

    def __exit__(self, *_: object) -> None:
        self._loop.call_soon_threadsafe(self._ended.set)
        self._thread.join(20)
        self._loop.close()

    async def _serve(self) -> None:
        memory = Memory()
        await Speech({LUN1: ("optimal", 2, 2), LUN2: ("failed", 0, 2)}).say(memory, "a")
        await Speech({LUN1: ("degraded", 1, 2)}).say(memory, "b")
        async with MemoryStore("a", memory) as store:
            await store.swap(storagecfg.FILE, STORAGE.encode(), None)
        async with site(directory=self._directory, memory=memory, reads_maps=True) as here:
            self.here = here
            self._ready.set()
            async with MemoryStore("a", memory) as a, MemoryStore("b", memory) as b:
                while not self._ended.is_set():  # some requests are refused once no node is online
                    await asyncio.gather(a.alive(), b.alive())
                    with suppress(TimeoutError):
                        await asyncio.wait_for(self._ended.wait(), ALIVE_SECONDS)


@pytest.fixture(scope="module")
def here(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Site]:
    with pytest.MonkeyPatch.context() as patch, Running(tmp_path_factory.mktemp("api")) as found:
        patch.setattr(auth, "FAILURES", 1_000_000)  # wrong secrets are among what is tried
        yield found


# A stream of events has no end to wait for; tests/api/view/test_events.py reads it.
described = schemathesis.openapi.from_path(DOCUMENT).exclude(path="/cluster/multipath/events")
is_fuzzing = "PATHFLEET_FUZZ_EXAMPLES" in os.environ
described.config.phases.update(phases=["examples", "fuzzing", *(["coverage"] if is_fuzzing else [])])


def _has_unsent_value(case):
    """An empty list is invalid as a single value, but adds nothing to the URL. So no server could reject it."""
    single = (found.name for found in case.operation.query if found.definition["schema"].get("type") != "array")
    return any((case.query or {}).get(name) in ([], {}) for name in single)


def _is_unreachable(case, response):
    """Node b has no API. The generator can learn its name from a reply."""
    is_for_b = (case.path_parameters or {}).get("node") == "b"
    return is_for_b and response.status_code == 503 and response.json()["code"] == "unreachable"


@described.parametrize()
@settings(
    max_examples=101 if is_fuzzing else 5,  # schemathesis takes 100 for unset, and would use the number for parsers
    derandomize=True,
    database=None,
    suppress_health_check=list(HealthCheck),
)
def test_responses_match_the_document(case: Case[Any], here: Site) -> None:
    request = {"base_url": f"{here.url}/api2/json", "headers": here.headers(Role.ADMIN), "timeout": 30}
    response = case.call(**request)
    in_words = IN_WORDS.get(case.operation.label)
    is_explained = in_words and response.status_code == 400 and [*response.json().get("errors", ())] == [in_words]
    excluded = [positive_data_acceptance] if is_explained else []
    if _has_unsent_value(case):
        excluded.append(negative_data_rejection)
    if _is_unreachable(case, response):
        excluded.append(not_a_server_error)
    case.validate_response(response, excluded_checks=excluded, headers=request["headers"], transport_kwargs=request)
