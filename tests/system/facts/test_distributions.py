"""What differs between distributions."""

import platform
from pathlib import Path

import pytest

from pathfleet.features.etcd_setup.etcd_service import environment_file
from pathfleet.store import open_store
from pathfleet.store.sqlite import database
from pathfleet.system.facts.packages import install_hint


@pytest.mark.parametrize(
    ("line", "file"),
    [
        ("EnvironmentFile=-/etc/default/%p", "/etc/default/etcd"),
        ("EnvironmentFile=-/etc/etcd/etcd.conf", "/etc/etcd/etcd.conf"),
        ("#EnvironmentFile=/etc/other", "/etc/default/etcd"),
    ],
)
def test_the_settings_of_etcd_go_where_its_unit_reads_them(tmp_path, line, file):
    (tmp_path / "unit").write_text(f"[Service]\n{line}\n")
    assert environment_file((tmp_path / "none", tmp_path / "unit")) == Path(file)


@pytest.mark.parametrize(
    ("release", "hint"),
    [
        ({"ID": "debian"}, "apt install etcd-server"),
        ({"ID": "rocky", "ID_LIKE": "rhel centos fedora"}, "dnf install etcd"),
        ({"ID": "sles", "ID_LIKE": "suse"}, "zypper install etcd"),
        ({"ID": "arch"}, "install the package etcd"),
    ],
)
def test_a_hint_names_the_package_manager(monkeypatch, release, hint):
    monkeypatch.setattr(platform, "freedesktop_os_release", lambda: release)
    assert install_hint("etcd", debian="etcd-server") == hint


async def test_a_store_for_an_old_sqlite_has_no_strict_tables(tmp_path, monkeypatch):
    monkeypatch.setattr(database, "_HAS_STRICT", False)
    async with open_store(f"sqlite://{tmp_path}/db", node="a") as store:
        await store.put("multipath", b"x")
    content = (tmp_path / "db").read_bytes()
    assert (b"CREATE TABLE" in content, b"STRICT" in content) == (True, False)
