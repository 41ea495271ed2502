"""Guests use KVM only where it boots their kernel. A script stands in for QEMU, so no guest starts."""

import os
import shutil

import pytest

from tests.vm import kvm

pytestmark = pytest.mark.skipif(not shutil.which("setpriv"), reason="needs setpriv: run tools/system_deps")

BOOTS = "echo 'Kernel panic - not syncing: VFS: Unable to mount root fs on unknown-block(0,0)'"
KVM = ("-accel", "kvm", "-cpu", "host")
EMULATION = ("-accel", "tcg,thread=multi,tb-size=64")


@pytest.fixture
def choose(tmp_path, monkeypatch):
    """Give a function that returns the options on a host with /dev/kvm, whose QEMU runs a line of shell."""
    (tmp_path / "kvm").touch()
    monkeypatch.setattr(kvm, "DEVICE", tmp_path / "kvm")
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    monkeypatch.delenv("PATHFLEET_VM_EMULATE", raising=False)

    def options(script, *, is_emulated=False):
        qemu = tmp_path / "qemu-system-x86_64"
        qemu.write_text(f"#!/bin/sh\necho >> {tmp_path}/probes\n{script}\n")
        qemu.chmod(0o755)
        return kvm.accelerator(tmp_path / "vmlinuz", 64, is_emulated=is_emulated)

    return options


@pytest.mark.parametrize(
    ("qemu", "options"),
    [
        pytest.param(BOOTS, KVM, id="the kernel boots"),
        pytest.param("echo 'failed to set MSR 0x10a' >&2; exit 134", EMULATION, id="QEMU aborts"),
        pytest.param("exit 0", EMULATION, id="the guest resets before its kernel runs"),
        pytest.param("echo 'Kernel panic - not syncing: Fatal exception'", EMULATION, id="the kernel crashes"),
        pytest.param(f"{BOOTS}; exit 1", EMULATION, id="QEMU fails at the reset"),
    ],
)
def test_kvm_needs_a_probe_that_boots(choose, qemu, options):
    assert choose(qemu) == options


def test_a_probe_that_hangs_is_stopped(choose, monkeypatch):
    monkeypatch.setattr(kvm, "PROBE_SECONDS", 0.05)
    assert choose("exec sleep 600") == EMULATION


def test_a_kernel_is_probed_once(choose, tmp_path):
    assert choose(BOOTS) == choose(BOOTS) == KVM
    assert (tmp_path / "probes").read_text() == "\n"


@pytest.mark.parametrize("reason", ["no device", "test", "variable"])
def test_no_probe_runs_if_the_guest_must_be_emulated(choose, reason, tmp_path, monkeypatch):
    if reason == "no device":
        kvm.DEVICE.unlink()
    if reason == "variable":
        monkeypatch.setenv("PATHFLEET_VM_EMULATE", "1")
    assert choose(BOOTS, is_emulated=reason == "test") == EMULATION
    assert not (tmp_path / "probes").exists()
