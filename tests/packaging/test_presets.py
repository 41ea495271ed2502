"""Which services an installation enables and starts, with the real systemctl on the files below a directory."""

import re
import shutil
import subprocess
from pathlib import Path

import pytest

from tests.packaging.building import PACKAGING

UNITS = AGENT, EXECUTOR = "pathfleet-agent.service", "pathfleet-executor.service"
#: Replaces the steps that need an installed program or a running systemd.
STAND_INS = """
create_user() { :; }
compile_services() { :; }
compile_the_rest() { :; }
systemctl() {
    case " $* " in
    *" start "* | *" try-restart "* | *" daemon-reload "*) echo "$*" ;;
    *) command systemctl --root "$DPKG_ROOT" "$@" ;;
    esac
}
"""

pytestmark = pytest.mark.skipif(
    not shutil.which("deb-systemd-helper") or not shutil.which("systemctl"), reason="needs Debian with systemd"
)


@pytest.fixture
def root(tmp_path: Path) -> Path:
    for parent in ("etc", "usr/lib"):
        for name in ("system", "system-preset"):
            (tmp_path / parent / "systemd" / name).mkdir(parents=True)
    for unit in UNITS:
        shutil.copy(PACKAGING / unit, tmp_path / "usr/lib/systemd/system")
    (tmp_path / "bin").mkdir()
    (tmp_path / "bin/systemctl").touch(0o755)  # deb-systemd-helper uses presets only if this exists
    return tmp_path


def run(root: Path, script: str, *arguments: str) -> str:
    steps = (PACKAGING / "steps.sh").read_text() + STAND_INS
    text = re.sub(r"(?<![\w!])/(?!dev/null)", f"{root}/", (PACKAGING / script).read_text().replace("#STEPS#", steps))
    environment = {"PATH": "/usr/bin:/bin", "DPKG_ROOT": str(root), "DPKG_MAINTSCRIPT_PACKAGE": "pathfleet"}
    return subprocess.check_output(["sh", "-c", text, script, *arguments], env=environment, text=True)


def systemctl(root: Path, *words: str) -> list[str]:
    done = subprocess.run(["systemctl", "--root", root, *words], capture_output=True, text=True, check=False)
    return done.stdout.split()


def install_rpm(root: Path, releases: int = 1) -> list[str]:
    """Return the units that the scripts start."""
    (root / "run/systemd/system").mkdir(parents=True, exist_ok=True)
    (root / "usr/lib/systemd/system-preset/99-default-disable.preset").write_text("disable *\n")
    (place,) = re.findall(r"(?m)^/(.*\.preset)$", (PACKAGING / "rpm/pathfleet.spec").read_text())
    shutil.copy(PACKAGING / "rpm/pathfleet.preset", root / place)
    return re.findall(r"(?m)^start (.*)", run(root, "rpm/post", str(releases)) + run(root, "rpm/posttrans"))


def choose(root: Path, state: str) -> None:
    """Choose the state of the executor before the installation."""
    if state == "disabled":
        (root / "etc/systemd/system-preset/90-site.preset").write_text(f"disable {EXECUTOR}\n")
    elif state == "masked":
        (root / "etc/systemd/system" / EXECUTOR).symlink_to("/dev/null")


@pytest.mark.parametrize(("state", "started"), [("enabled", [*UNITS]), ("disabled", [AGENT]), ("masked", [AGENT])])
def test_the_rpm_enables_and_starts_what_the_site_allows(root: Path, state: str, started: list[str]) -> None:
    choose(root, state)
    assert install_rpm(root) == started
    assert systemctl(root, "is-enabled", *UNITS) == ["enabled", state]


def test_an_upgrade_of_the_rpm_keeps_choices_that_differ_from_the_presets(root: Path) -> None:
    choose(root, "disabled")
    install_rpm(root)
    systemctl(root, "disable", AGENT)
    systemctl(root, "enable", EXECUTOR)
    assert install_rpm(root, 2) == []
    assert systemctl(root, "is-enabled", *UNITS) == ["disabled", "enabled"]


@pytest.mark.parametrize("state", ["enabled", "disabled", "masked"])
def test_the_debian_package_enables_what_the_site_allows(root: Path, state: str) -> None:
    choose(root, state)
    for previous in ("", "0.4.0"):
        run(root, "debian/postinst", "configure", previous)
        assert systemctl(root, "is-enabled", *UNITS) == ["enabled", state]


def test_an_upgrade_on_debian_does_not_enable_a_service_that_was_only_unmasked(root: Path) -> None:
    choose(root, "masked")
    run(root, "debian/postinst", "configure", "")
    (root / "etc/systemd/system" / EXECUTOR).unlink()
    run(root, "debian/postinst", "configure", "0.4.0")
    assert systemctl(root, "is-enabled", *UNITS) == ["enabled", "disabled"]
