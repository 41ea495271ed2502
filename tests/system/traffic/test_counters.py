"""Counters and timers in sysfs."""

from math import inf
from threading import Event

from pathfleet.core.report.fabric import Initiator, PhysicalPort
from pathfleet.system.maps.sysfs import Sysfs
from pathfleet.system.traffic.counters import Counters


def test_only_supported_values_of_ports_with_link_are_read(tmp_path):
    host, remote = "class/fc_host/host1", "class/fc_remote_ports/rport-1:0-2"
    disk = "devices/pci0000:3a/0000:3b:00.0/host1/rport-1:0-2/target1:0:0/1:0:0:1/block/sda"
    for directory, files in {
        host: {"port_name": "0x21", "port_state": "Online", "speed": "16 Gbit"},
        f"{host}/statistics": {"invalid_crc_count": "0x1f", "error_frames": "0xffffffffffffffff"},
        "class/fc_host/host2": {"port_name": "0x22", "port_state": "Linkdown", "speed": "unknown"},
        remote: {"port_name": "0x50", "port_state": "Marginal", "fast_io_fail_tmo": "off", "dev_loss_tmo": "30"},
        f"{remote}/statistics": {"fpin_li": "0x2"},
        "class/net/eth0": {"speed": "1000"},
        "class/net/eth1": {"speed": "-1"},
        disk: {},
        "block": {},
    }.items():
        (tmp_path / directory).mkdir(parents=True)
        for name, text in files.items():
            (tmp_path / directory / name).write_text(f"{text}\n")
    (tmp_path / "block/sda").symlink_to(f"../{disk}")
    counters = Counters(Sysfs(tmp_path))
    bond = Initiator("10.0.0.1", "iscsi", physical=(PhysicalPort("eth0"), PhysicalPort("eth1")))
    assert counters.errors() == {"0x21": {"invalid_crc_count": 31}, "0x50": {"fpin_li": 2}}
    assert counters.speeds([bond]) == {"0x21": 1.6e9, "10.0.0.1": 125e6}
    assert counters.timers("sda") == {"fast_io_fail_tmo": inf, "dev_loss_tmo": 30}
    assert (counters.timers("sdb"), counters.stat("sdb")) == ({}, None)


def test_the_timers_of_iscsi_are_those_of_the_session_and_its_connection(tmp_path):
    disk = "devices/platform/host2/session3/target2:0:0/2:0:0:1/block/sda"
    connection, session = "class/iscsi_connection/connection3:0", "class/iscsi_session/session3"
    for directory in (disk, connection, session, "block"):
        (tmp_path / directory).mkdir(parents=True)
    (tmp_path / "block/sda").symlink_to(f"../{disk}")
    timers = {"recv_tmo": 5, "ping_tmo": 10, "recovery_tmo": 15}
    for name, seconds in timers.items():
        (tmp_path / (session if name == "recovery_tmo" else connection) / name).write_text(f"{seconds}\n")
    assert Counters(Sysfs(tmp_path)).timers("sda") == timers


def test_an_adapter_that_hangs_is_neither_awaited_nor_asked_again(tmp_path):
    answers, requests = Event(), []

    class Hanging(Sysfs):
        def content(self, path):
            if "/statistics/" in path:
                requests.append(path)
                answers.wait()
            return b"Online" if path.endswith("port_state") else b"0x21"

    (tmp_path / "class/fc_host/host1").mkdir(parents=True)
    counters = Counters(Hanging(tmp_path), slow_seconds=0)
    assert counters.errors() == counters.errors() == {}
    answers.set()
    counters._error_reader.join()
    assert len(requests) == 1
