"""The content of the Debian package."""

import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from pathfleet.cli import COMMANDS
from pathfleet.settings import Settings, load

PACKAGING = Path(__file__).parents[2] / "packaging"
LIBRARY = "usr/lib/pathfleet"

pytestmark = [
    pytest.mark.skipif(shutil.which("dpkg-deb") is None, reason="needs dpkg-deb"),
    pytest.mark.xdist_group("package"),  # built once
]


@pytest.fixture(scope="module")
def unpacked(package: Path, tmp_path_factory: pytest.TempPathFactory) -> Path:
    root = tmp_path_factory.mktemp("unpacked")
    subprocess.run(["dpkg-deb", "--extract", package, root], check=True)
    return root


def test_the_command_runs_with_the_packaged_dependencies_alone(unpacked: Path) -> None:
    launcher = (unpacked / "usr/bin/pathfleet").read_text().replace(f"/{LIBRARY}", str(unpacked / LIBRARY))
    # -S: without the packages of the virtual environment
    command = [sys.executable, "-ISB", "-c", launcher, "status", "--help"]
    ran = subprocess.run(command, capture_output=True, text=True, check=False)
    assert (ran.returncode, ran.stderr) == (0, "")
    assert "Show the health of every LUN" in ran.stdout


def test_the_package_has_compiled_code_for_each_python_that_it_accepts(package: Path, unpacked: Path) -> None:
    depends = subprocess.run(["dpkg-deb", "--field", package, "Depends"], capture_output=True, text=True, check=True)
    limits = re.match(r"python3 \(>= 3\.(\d+)\), python3 \(<< 3\.(\d+)\)", depends.stdout)
    assert limits is not None
    compiled = {file.name.split("-")[1] for file in unpacked.glob(f"{LIBRARY}/msgspec/*.so")}
    assert compiled == {f"3{minor}" for minor in range(int(limits[1]), int(limits[2]))}


def test_the_package_has_the_web_ui_the_guide_and_a_man_page_for_each_command(unpacked: Path) -> None:
    assert (unpacked / LIBRARY / "pathfleet/web/static/index.html").is_file()
    assert (unpacked / "usr/share/doc/pathfleet/guide.md").is_file()
    commands = {f"pathfleet-{name}" for group in COMMANDS.values() for name in group}
    pages = {file.name.removesuffix(".1.gz") for file in (unpacked / "usr/share/man/man1").iterdir()}
    assert pages == {"pathfleet", *commands}


def test_the_package_has_the_templates_for_proxmox_ve(unpacked: Path) -> None:
    names = {file.name for file in (unpacked / "usr/share/pve-manager/templates/default").iterdir()}
    assert names == {"pathfleet-subject.txt.hbs", "pathfleet-body.txt.hbs"}


def test_the_example_settings_are_the_defaults(tmp_path: Path) -> None:
    example = tmp_path / "pathfleet.toml"
    text = (PACKAGING / "pathfleet.toml").read_text()
    example.write_text(re.sub(r"^#(?=[a-z-]+ = )", "", text, flags=re.MULTILINE))
    assert "\nstore = " in example.read_text()
    assert load(example, {}) == Settings(store="sqlite:///var/lib/pathfleet/cluster.db", api_listen="127.0.0.1:8440")
