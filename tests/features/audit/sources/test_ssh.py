"""Hosts that fail, with the real ssh. Its proxy command stands for the network. tests/vm/audit has a real sshd."""

import shutil

import pytest

from tests.cli.commands import run
from tests.features.audit.hosts import UP, audited, listing


@pytest.mark.skipif(not shutil.which("ssh"), reason="ssh is not installed")
def test_a_host_that_fails_or_hangs_is_an_unknown_column(tmp_path):
    (tmp_path / "ssh").write_text("Host hangs\nProxyCommand sed -n ''\nHost *\nProxyCommand sed -n q\n")
    (tmp_path / "hosts").write_text("\ufeff# all\r\n me@closes:2222 # old\r\n\r\n")
    options = ("-", "--ssh-config", tmp_path / "ssh")
    for host, reason in ((["--hosts", tmp_path / "hosts"], "closed"), (["ssh://hangs", "--timeout=1"], "within 1 s")):
        code, found = audited(*options, *host, stdin=listing(UP, UP).encode())
        assert (code, [each["state"] for each in found["nodes"]]) == (3, ["unknown", "optimal"])
        assert reason in found["nodes"][0]["reason"]


@pytest.mark.skipif(not shutil.which("ssh"), reason="ssh is not installed")
def test_the_reason_of_a_jump_host_is_kept(tmp_path):
    (tmp_path / "ssh").write_text("ProxyCommand sh -c 'read version; echo Host key verification failed. >&2'\n")
    _, found = audited("-", "--ssh-config", tmp_path / "ssh", "ssh://inner", stdin=listing(UP, UP).encode())
    assert "Host key verification failed" in found["nodes"][0]["reason"]


@pytest.mark.parametrize("host", ["-V", "a b", "a;b", "", "me:secret@a"])
def test_only_a_name_is_a_host(host, monkeypatch):
    monkeypatch.setenv("PATH", "/nonexistent")
    assert run("audit", f"ssh://{host}").code == 64
