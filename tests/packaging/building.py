"""Build the Debian package and its repository for tests."""

import os
import subprocess
import sys
from pathlib import Path
from tempfile import TemporaryDirectory

from tests.vm.image import cache_directory, lock

REPOSITORY = Path(__file__).parents[2]
PACKAGING = Path(__file__).parents[2] / "packaging"


def package_in(parent: Path, architecture: str = "") -> Path:
    """Return the package, by default for this machine. Runs with the same PATHFLEET_RUN directory share it."""
    architecture = architecture or _own_architecture()
    directory = Path(os.environ.get("PATHFLEET_RUN", parent), f"package-{architecture}")
    command = [sys.executable, "tools/build_deb.py", str(directory), architecture]
    # After a commit of tests alone, the package is the same, so the images that have it are used again.
    changed = subprocess.check_output(["git", "log", "-1", "--format=%ct", "src"], cwd=REPOSITORY, text=True)
    quick = {**os.environ, "DPKG_DEB_COMPRESSOR_LEVEL": "0", "SOURCE_DATE_EPOCH": changed.strip()}
    with lock(directory):
        if not any(directory.glob("*.deb")):
            subprocess.run(command, cwd=REPOSITORY, env=quick, check=True, timeout=600)
    (built,) = directory.glob("*.deb")
    return built


def released_package(commit: str) -> Path:
    """Return the package of a release for this machine, as that release's own tools build it."""
    directory = cache_directory() / f"released-{commit}"
    with lock(directory), TemporaryDirectory() as clone:
        if not any(directory.glob("*.deb")):
            subprocess.run(["git", "clone", "--quiet", "--shared", "--no-checkout", REPOSITORY, clone], check=True)
            subprocess.run(["git", "checkout", "--quiet", commit], cwd=clone, check=True)
            Path(clone, ".uv").symlink_to(REPOSITORY / ".uv")
            environment = {**os.environ, "DPKG_DEB_COMPRESSOR_LEVEL": "0", "PYTHONPATH": f"{clone}/src"}
            command = [sys.executable, "tools/build_deb.py", directory, _own_architecture()]
            subprocess.run(command, cwd=clone, env=environment, check=True, timeout=600)
    (built,) = directory.glob("*.deb")
    return built


def _own_architecture() -> str:
    return subprocess.check_output(["dpkg", "--print-architecture"], text=True).strip()


def build_repository(directory: Path, url: str, key: str) -> None:
    command = [sys.executable, "tools/build_repository.py", str(directory), url, key]
    ran = subprocess.run(command, cwd=REPOSITORY, capture_output=True, text=True, check=False)
    assert ran.returncode == 0, ran.stderr
