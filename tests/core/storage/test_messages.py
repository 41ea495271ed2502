from __future__ import annotations

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st

from pathfleet.core.storage import messages, tasks
from pathfleet.core.storage.messages import Reply
from pathfleet.core.storage.store_tasks import SetValue, SwapFile
from pathfleet.core.storage.tasks import Holder, MapUse, PathSeen
from pathfleet.errors import (
    BadRequest,
    BadValue,
    Busy,
    CannotTell,
    Malformed,
    NeedsRoot,
    NotFound,
    NotInstalled,
    PathfleetError,
    Refused,
    Unreachable,
)

TASKS = (
    tasks.Holders("3600a"),
    tasks.DeletePaths("3600a", (PathSeen("sda", "0:0:0:1", 1),)),
    tasks.CreateGroup("3600a", "vms"),
    tasks.CheckNewGroup("3600a", "vms"),
    tasks.CreateVolume("vms", "vm-100-disk-0", 1 << 20, ("pve-vm-100",)),
    tasks.ZeroVolume("vms", "del-a", 512),
    tasks.ActivateMap("3600a", 1.5),
)


@pytest.mark.parametrize("task", TASKS, ids=lambda task: type(task).__name__)
def test_a_task_survives_encoding(task: tasks.AnyTask) -> None:
    assert messages.read(msgspec.json.encode(task)) == task


@pytest.mark.parametrize(
    "document",
    [
        b"",
        b"{}",
        b'{"task":"format-everything"}',
        b'{"task":"holders","wwid":"3600a","more":1}',
        b'{"task":"holders","wwid":"../sda"}',
        b'{"task":"holders","wwid":"3600a\\n"}',
        b'{"task":"holders","wwid":"a b"}',
        b'{"task":"create-group","wwid":"3600a","vgname":"--force"}',
        b'{"task":"create-volume","vgname":"v","name":"a","size":1}',
        b'{"task":"create-volume","vgname":"v","name":"a","size":512,"tags":["@x y"]}',
        b'{"task":"zero-volume","vgname":"v","name":"vm-100-disk-0"}',
        b'{"task":"delete-paths","wwid":"3600a","paths":[{"device":"../x","hctl":null,"size":null}]}',
    ],
)
def test_an_invalid_task_is_refused(document: bytes) -> None:
    with pytest.raises(Malformed):
        messages.read(document)


@given(st.binary(max_size=200))
def test_any_bytes_are_refused_without_a_crash(document: bytes) -> None:
    with pytest.raises(Malformed):
        messages.read(document)


@pytest.mark.parametrize(
    "error",
    [
        Busy("a"),
        CannotTell("b"),
        NotFound("c"),
        Refused("d"),
        Unreachable("e"),
        PathfleetError("f"),
        NeedsRoot("g"),
        NotInstalled("h"),
        BadRequest({"size": "is invalid"}),
    ],
)
def test_an_error_keeps_its_type(error: PathfleetError) -> None:
    sent = msgspec.json.decode(msgspec.json.encode(messages.failed(error)), type=Reply)
    with pytest.raises(type(error)) as caught:
        messages.answer_in(sent, tasks.Holders("3600a"), "node b")
    assert str(caught.value) == f"node b: {error}"


def test_an_invalid_value_stays_a_bad_request() -> None:
    with pytest.raises(BadRequest, match="vgname: 'a b' is invalid") as caught:
        messages.answer_in(messages.failed(BadValue("vgname", "a b", "a name")), tasks.Holders("3600a"), None)
    assert caught.value.status == 400


def test_a_result_of_another_type_is_refused() -> None:
    use = MapUse("dm-3", 1 << 30, (PathSeen("sda", None, 1 << 30),), 1, (Holder("mount", "/srv", "dm-3"),))
    sent = msgspec.json.decode(msgspec.json.encode(Reply(use)), type=Reply)
    assert messages.answer_in(sent, tasks.Holders("3600a"), None) == use
    with pytest.raises(Malformed, match="invalid result"):
        messages.answer_in(sent, tasks.Volumes("vms"), None)


def test_unused_partitions_and_groups_do_not_use_a_map() -> None:
    held = MapUse("dm-3", holders=(Holder("partition", "a1", "dm-3"), Holder("group", "vms (1 volumes)", "dm-3")))
    assert held.users == ()


@pytest.mark.parametrize("task", [SetValue("name", b"secret"), SwapFile("name", b"secret", None)])
def test_a_task_on_the_store_comes_only_from_its_own_node_and_logs_no_content(task):
    document = msgspec.json.decode(messages.request(task), type=messages.TaskRequest).document.encode()

    assert messages.read_local(document) == task
    with pytest.raises(Malformed):
        messages.read(document)
    assert "name" in str(task)
    assert "secret" not in str(task)
