"""The socket that breaks and repairs a running lab."""

from __future__ import annotations

import asyncio
import contextlib
import os
import stat
from collections.abc import AsyncIterator
from pathlib import Path

import msgspec
import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from pathfleet.errors import SettingsError
from pathfleet.lab.demo import control
from pathfleet.lab.demo.client import Answer, Question, ask
from pathfleet.lab.demo.control import Control
from pathfleet.lab.fabric.faults import FAULTS
from pathfleet.lab.fabric.san import San
from pathfleet.lab.fabric.topology import Applied
from tests import hostile
from tests.fakes import open_descriptors
from tests.hostile import needs_root
from tests.lab.bench import Bench
from tests.patience import until

ANSWER_SECONDS = 5


@pytest.fixture
async def address(tmp_path: Path, san: San) -> AsyncIterator[Path]:
    """The control socket of a running lab."""
    async with Control(san, tmp_path / "control", lambda: None).serving():
        yield tmp_path / "control"


async def answer_to(address: Path, question: Question) -> Answer:
    return await asyncio.to_thread(ask, address, question)


async def raw(address: Path, line: bytes) -> bytes:
    """Return the lab's reply to these bytes."""
    reader, writer = await asyncio.open_unix_connection(address)
    try:
        writer.write(line)
        async with asyncio.timeout(ANSWER_SECONDS):
            return await reader.read()
    finally:
        writer.close()
        await writer.wait_closed()


async def test_show_returns_every_component_and_no_fault_at_first(address: Path, san: San) -> None:
    answer = await answer_to(address, Question("show"))
    assert (answer.components, answer.faults) == (san.components(), ())
    assert answer.components["switch-a"] == "switch"
    assert answer.components["store"] == "store"


async def test_a_fault_is_listed_until_it_is_repaired(address: Path, san: San) -> None:
    answer = await answer_to(address, Question("break", "switch-a"))
    assert answer.faults == (Applied("break", "switch-a"),)
    answer = await answer_to(address, Question("break", "vm1", "resize", "20G"))
    assert answer.faults == (Applied("break", "switch-a"), Applied("resize", "vm1", "20G"))
    assert san.fabric.broken == {"switch-a"}
    answer = await answer_to(address, Question("repair", "switch-a"))
    assert (answer.faults, san.fabric.broken) == ((Applied("resize", "vm1", "20G"),), set())


async def test_a_timeline_starts_at_once(address: Path, san: San) -> None:
    steps = '[[steps]]\nat = 0\nbreak = "switch-a"\n[[steps]]\nat = 1\nmarginal = "switch-b"\n'
    await answer_to(address, Question("run", text=steps))
    await until(lambda: Applied("marginal", "switch-b") in san.applied)
    assert Applied("break", "switch-a") in san.applied


def controlled(bench: Bench, changes: list[None] | None = None) -> Control:
    return Control(bench.san, Path("nowhere"), lambda: (changes if changes is not None else []).append(None))


def line(question: Question) -> bytes:
    return msgspec.json.encode(question) + b"\n"


def test_repair_all_ends_every_fault() -> None:
    bench = Bench()
    lab = controlled(bench)
    for component, fault, value in (("switch-a", "break", ""), ("vm1", "resize", "20G"), ("pve1", "dead", "")):
        lab.answer(line(Question("break", component, fault, value)))
    assert lab.answer(line(Question("repair-all"))) == Answer(bench.san.components())
    assert (bench.san.fabric.broken, bench.san.node("pve1").daemon.alive) == (set(), True)


def test_repair_all_continues_after_a_fault_whose_device_is_gone() -> None:
    bench = Bench()
    lab = controlled(bench)
    lab.answer(line(Question("break", "pve1:sda", "offline")))
    lab.answer(line(Question("break", "pve1-hba0", "logout")))
    lab.answer(line(Question("break", "switch-b", "break")))
    bench.san.applied.remove(Applied("logout", "pve1-hba0"))  # so that the device stays absent
    assert lab.answer(line(Question("repair-all"))) == Answer(bench.san.components())
    assert bench.san.fabric.broken == set()


def test_the_callback_runs_after_changes_only() -> None:
    changes: list[None] = []
    lab = controlled(Bench(), changes)
    for question, count in (
        (Question("show"), 0),
        (Question("break", "nothing"), 0),
        (Question("break", "switch-a"), 1),
        (Question("repair", "switch-a"), 2),
        (Question("repair-all"), 3),
    ):
        lab.answer(line(question))
        assert len(changes) == count


@pytest.mark.parametrize(
    ("question", "reason"),
    [
        (Question("explode"), "unknown request 'explode'"),
        (Question("break", "nothing"), "this lab has no LUN 'nothing'"),
        (Question("break", "switch-a", "boom"), "there is no fault 'boom'"),
        (Question("break", "vm1", "resize"), "add SIZE"),
        (Question("run", text="[[steps]]\nat = 1"), "step 1: name one of"),
    ],
)
async def test_an_impossible_request_is_rejected_with_a_reason(address: Path, question: Question, reason: str) -> None:
    with pytest.raises(SettingsError, match=reason):
        await answer_to(address, question)
    assert (await answer_to(address, Question("show"))).faults == ()


@pytest.mark.system
@settings(max_examples=300)
@given(st.binary() | st.text().map(str.encode))
@example(b"")
@example(b"\n")
@example(b"[" * 100_000)
@example(b'{"do":"show"')
@example(b'{"do":"show","x":1}')
@example(b'{"do":"\xff"}')
@example(b'{"do":"\\ud800"}')
def test_any_bytes_get_an_answer(sent: bytes) -> None:
    answer = controlled(Bench()).answer(sent)
    assert (answer.error or "").strip()
    assert answer.components == {}


COMPONENTS = [*sorted(Bench().san.components()), "pve1:sda", "pve1-hba0>array1-ct0-p0", "pve1:", ">", ":", "é\x00\n"]
WORDS = (
    st.sampled_from(["", "20G", "vm2", "array1=standby", "pve1=standby", "nowhere=standby", "pve2", "="]) | st.text()
)


@pytest.mark.system
@settings(max_examples=300)
@given(
    st.lists(
        st.builds(
            Question,
            do=st.sampled_from(["show", "break", "repair", "repair-all", "run"]) | st.text(),
            component=st.sampled_from(COMPONENTS) | st.text(),
            fault=st.sampled_from(sorted(FAULTS)) | st.text(),
            value=WORDS,
            text=st.text(),
        ),
        max_size=6,
    )
)
@example([Question("run", text="a = " + "[" * 100_000)])
@example([Question("run", text="seed = " + "9" * 10_000)])
@example([Question("run", text='[[steps]]\nat = 1e999\nbreak = "switch-a"')])
@example([Question("run", text=f'[[steps]]\nat = 1{"0" * 400}\nbreak = "switch-a"')])
def test_repair_all_ends_every_fault_after_any_sequence_of_requests(
    questions: list[Question],
) -> None:
    bench = Bench()
    lab = controlled(bench)
    for question in questions:
        assert lab.answer(line(question)).components or question.do != "show"
    assert lab.answer(line(Question("repair-all"))) == Answer(bench.san.components())
    assert lab.answer(line(Question("show"))).error is None


async def test_invalid_bytes_get_an_error(address: Path) -> None:
    answer = msgspec.json.decode(await raw(address, b"\xff\xfe\n"), type=Answer)
    assert answer.error
    assert (await answer_to(address, Question("show"))).error is None


async def test_a_client_that_leaves_early_does_not_affect_others(address: Path) -> None:
    _, writer = await asyncio.open_unix_connection(address)
    writer.close()
    await writer.wait_closed()
    assert (await answer_to(address, Question("show"))).error is None


async def test_only_the_owner_can_use_the_socket(address: Path) -> None:
    assert stat.S_IMODE(address.stat().st_mode) == 0o600
    before = os.umask(0o022)
    os.umask(before)
    assert before != 0o177


async def test_a_silent_client_is_disconnected_and_does_not_block_others(
    address: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(control, "DEADLINE_SECONDS", 0.3)
    reader, writer = await asyncio.open_unix_connection(address)
    writer.write(b'{"do":')
    assert (await answer_to(address, Question("show"))).error is None
    async with asyncio.timeout(ANSWER_SECONDS):
        assert await reader.read() == b""
    writer.close()
    await writer.wait_closed()


async def test_an_endless_request_is_disconnected(address: Path) -> None:
    with contextlib.suppress(ConnectionError):  # the lab can disconnect it before the end
        assert await raw(address, b" " * (3 << 20)) == b""
    assert (await answer_to(address, Question("show"))).error is None


async def test_waiting_clients_are_disconnected_at_the_end(tmp_path: Path, san: San) -> None:
    descriptors = open_descriptors()
    async with asyncio.timeout(ANSWER_SECONDS):
        async with Control(san, tmp_path / "control", lambda: None).serving():
            reader, writer = await asyncio.open_unix_connection(tmp_path / "control")
            await answer_to(tmp_path / "control", Question("show"))  # so that the lab accepted both
        assert await reader.read() == b""
    writer.close()
    await writer.wait_closed()
    await asyncio.sleep(0)
    assert open_descriptors() == descriptors


async def test_an_unavailable_socket_is_named(tmp_path: Path, san: San) -> None:
    (tmp_path / "control").touch()
    descriptors = open_descriptors()
    with pytest.raises(SettingsError, match=r"control socket = .*control: this is not a socket"):
        async with Control(san, tmp_path / "control", lambda: None).serving():
            pass
    assert open_descriptors() == descriptors


@pytest.mark.parametrize("name", ["absent", "x" * 200])
def test_the_error_without_a_lab_names_the_next_step(tmp_path: Path, name: str) -> None:
    with pytest.raises(SettingsError, match=r"no lab responds at .*; start one with `pathfleet demo`, or name it"):
        ask(tmp_path / name, Question("show"))


def test_a_request_above_the_limit_is_not_sent(tmp_path: Path) -> None:
    with pytest.raises(SettingsError, match="the limit is 1048576 bytes"):
        ask(tmp_path / "absent", Question("run", text=" " * (1 << 20)))


async def test_an_invalid_answer_is_an_error(tmp_path: Path) -> None:
    async def say(_: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write(b"hello\n")
        writer.close()

    async with await asyncio.start_unix_server(say, tmp_path / "control"):
        with pytest.raises(SettingsError, match="no lab responds"):
            await answer_to(tmp_path / "control", Question("show"))


@needs_root
async def test_another_users_lab_gets_no_request(open_place: Path) -> None:
    open_place.chmod(0o777)
    listen = """
        import os, socket, sys
        s = socket.socket(socket.AF_UNIX)
        s.bind(sys.argv[1])
        s.listen()
        print("there", flush=True)
        print(s.accept()[0].recv(100), flush=True)
    """
    async with hostile.running(listen, open_place / "control") as attacker:
        assert await attacker.line() == "there"
        with pytest.raises(SettingsError, match=f"belongs to user {hostile.USER}"):
            await answer_to(open_place / "control", Question("show"))
        assert await attacker.line() == "b''"


async def test_a_component_is_found_in_another_spelling(address, san):
    lun = san.topology.luns[0]
    await answer_to(address, Question("break", "Switch-A"))
    answer = await answer_to(address, Question("break", f"naa.{lun.wwid[1:]}", "unmap"))
    assert [each.component for each in answer.faults] == ["switch-a", lun.name]
