"""Install the project in a guest: its locked dependencies, a new wheel, its units and the programs of the tests."""

import hashlib
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from tests.vm.guest import preloaded
from tests.vm.image import cache_directory, lock
from tests.vm.machine import PRELOADED, Guest

REPOSITORY = Path(__file__).parents[2]
HOME = "/opt/pathfleet"
PACKAGED = "/usr/lib/pathfleet"
GUEST_HOME = "/opt/bench"
PROGRAMS = Path(__file__).parent / "guest"
PROJECT_PROGRAMS = [PROGRAMS / f"{name}.py" for name in ("values", "latency", "interrupted", "unchecked")]
STEP_SECONDS = 600
#: What the two units allow for their starts.
START_SECONDS = 600
# The oldest C library among the suites that a supported Python comes from is Debian 12's 2.36.
PLATFORM = "x86_64-manylinux_2_28"
LAUNCHER = """#!/usr/bin/python3
import sys

sys.path.insert(0, "{home}")

from {module} import main

sys.exit(main())
"""
PROGRAM = f"""#!/usr/bin/python3
import runpy
import sys

sys.path.insert(0, "{HOME}")
runpy.run_path("{GUEST_HOME}/{{name}}.py", run_name="__main__")
"""
PRELOAD = (
    f"systemctl stop preloaded 2> /dev/null; rm -f {preloaded.ADDRESS};"
    f" systemd-run --quiet --collect --unit=preloaded --working-directory={GUEST_HOME}"
    f" python3 -m guest.preloaded {HOME} {GUEST_HOME} && until test -e {preloaded.ADDRESS}; do sleep 0.1; done"
)


class InstallationError(Exception):
    """A step on the host failed. The message has its output."""


def install_commands(machine: Guest) -> None:
    """Install `san` and `ask`, which need only the standard library, and run Python commands preloaded."""
    with tempfile.TemporaryDirectory() as directory:
        tree = Path(directory)
        shutil.copytree(PROGRAMS, tree / f".{GUEST_HOME}/guest")
        for name in ("san", "ask"):
            launcher = LAUNCHER.format(home=GUEST_HOME, module=f"guest.{name}")
            _add_command(tree, f"/usr/local/sbin/{name}", launcher)
        _add_stand_in(tree, "/usr/bin/pathfleet")
        machine.put_tree(tree, "/")
    machine.run(f"if test -d {PACKAGED}; then ln -sfn {PACKAGED} {HOME}; else rm {PRELOADED}/pathfleet; fi; {PRELOAD}")


def start_package(machine: Guest) -> None:
    """Start the services of an image that has the package, now and at each boot. The tests are its monitoring."""
    machine.run("systemctl enable --now pathfleet-agent pathfleet-executor", deadline=START_SECONDS)
    machine.run("pathfleet doctor mute no-notification-target --days 365 --reason polled", deadline=START_SECONDS)


def replace_package(machine: Guest, package: Path) -> None:
    """Install another version of the Debian package, with all of its scripts. Raises InstallationError.

    They find its modules compiled, if we have the guest's Python. Compiling starves an emulated agent for minutes.
    """
    machine.put(package, "/run/pathfleet.deb")
    machine.run("dpkg --unpack /run/pathfleet.deb && rm /run/pathfleet.deb", deadline=STEP_SECONDS)
    if compiler := _compiler(".".join(map(str, python_version(machine)))):
        _put_bytecode(machine, package, compiler)
    machine.run("dpkg --configure pathfleet", deadline=STEP_SECONDS + START_SECONDS)
    machine.run(PRELOAD, deadline=STEP_SECONDS)


def _compiler(version: str) -> str | None:
    """Return a program of this machine that is the same Python as that of a guest, such as 3.11."""
    return shutil.which(f"python{version}", path=f"{Path(sys.executable).parent}:/usr/bin")


def _put_bytecode(machine: Guest, package: Path, compiler: str) -> None:
    with tempfile.TemporaryDirectory() as directory:
        modules = Path(directory, f".{PACKAGED}")
        _run("dpkg-deb", "--extract", package, directory)
        # Each file names the time of its source, which dpkg keeps.
        _run(compiler, "-m", "compileall", "-q", "--invalidation-mode", "timestamp", "-d", PACKAGED, modules)
        for file in [*modules.rglob("*")]:
            if file.is_file() and file.suffix != ".pyc":
                file.unlink()
        machine.put_tree(modules, PACKAGED)


def install_programs(machine: Guest, *programs: Path) -> None:
    """Install programs of the tests in an image that has the package."""
    with tempfile.TemporaryDirectory() as directory:
        _add_programs(Path(directory), *programs)
        machine.put_tree(Path(directory), "/")


def install(machine: Guest, *programs: Path) -> None:
    """Install the project with its units, not started, and the programs that tests run beside it.

    Raises InstallationError.
    """
    python = ".".join(map(str, python_version(machine)))
    with tempfile.TemporaryDirectory(prefix="pathfleet-wheel-") as directory:
        tree = Path(directory) / "tree"
        shutil.copytree(_dependencies(python), tree / f".{HOME}")
        _add_project(python, Path(directory), tree / f".{HOME}")
        _add_command(tree, "/usr/local/bin/pathfleet", LAUNCHER.format(home=HOME, module="pathfleet.cli"))
        _add_programs(tree, *programs)
        _add_units(tree)
        machine.put_tree(tree, "/")
    if not _compiler(python):  # services cannot write compiled modules, and would compile them at every start
        machine.run(f"python3 -m compileall -q {HOME}")
    machine.run(f"systemd-sysusers && systemctl daemon-reload; {PRELOAD}")


def configure_executor(machine: Guest, *, storage: bool) -> None:
    """Use the drop-in that turns storage tasks off, unless `storage`."""
    drop_ins = "/etc/systemd/system/pathfleet-executor.service.d"
    machine.run(f"rm -rf {drop_ins} && mkdir {drop_ins}")
    if not storage:
        machine.put(REPOSITORY / "packaging/without-storage-tasks.conf", f"{drop_ins}/without-storage-tasks.conf")
    machine.run("systemctl daemon-reload")


def _add_programs(tree: Path, *programs: Path) -> None:
    for program in (*PROJECT_PROGRAMS, *programs):
        _add_program(tree / f".{GUEST_HOME}/{program.name}", program.read_text())
        _add_command(tree, f"/usr/local/sbin/{program.stem}", PROGRAM.format(name=program.stem))


def _add_command(tree: Path, path: str, launcher: str) -> None:
    """Add a Python command, and its stand-in that runs it preloaded."""
    _add_program(tree / f".{path}", launcher)
    _add_stand_in(tree, path)


def _add_stand_in(tree: Path, path: str) -> None:
    _add_program(tree / f".{PRELOADED}/{Path(path).name}", preloaded.CLIENT.format(program=path))


def _add_program(file: Path, text: str) -> None:
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(text)
    file.chmod(0o755)


def _add_units(tree: Path) -> None:
    units, users = tree / "etc/systemd/system", tree / "usr/lib/sysusers.d"
    units.mkdir(parents=True)
    users.mkdir(parents=True)
    for unit in (*(REPOSITORY / "packaging").glob("*.service"), *(REPOSITORY / "packaging").glob("*.target")):
        shutil.copy(unit, units)
    shutil.copy(REPOSITORY / "packaging/pathfleet.sysusers", users / "pathfleet.conf")


def python_version(machine: Guest) -> tuple[int, int]:
    """Return the major and minor version of the guest's own Python."""
    printed = machine.run("python3 -c 'import sys; print(*sys.version_info[:2])'").stdout
    major, minor = printed.split()
    return int(major), int(minor)


def _dependencies(python: str) -> Path:
    locked = hashlib.sha256((REPOSITORY / "uv.lock").read_bytes()).hexdigest()[:12]
    directory = cache_directory() / f"python{python}-{locked}-compiled"
    with lock(directory):
        if not directory.exists():
            with tempfile.TemporaryDirectory(dir=directory.parent) as work:
                requirements = Path(work) / "requirements.txt"
                _uv("export", "--frozen", "--no-dev", "--no-emit-project", "--output-file", requirements)
                _pip_install(python, Path(work) / "tree", "--requirement", requirements)
                (Path(work) / "tree").rename(directory)
    return directory


def _add_project(python: str, work: Path, target: Path) -> None:
    _uv("build", "--wheel", "--out-dir", work)
    (wheel,) = work.glob("*.whl")
    _pip_install(python, work / "project", "--no-deps", wheel)
    shutil.copytree(work / "project", target, dirs_exist_ok=True)


def _pip_install(python: str, target: Path, *what: str | Path) -> None:
    options = ("--python-version", python, "--python-platform", PLATFORM, "--only-binary", ":all:")
    _uv("pip", "install", "--python", sys.executable, "--target", target, *options, *what)
    if compiler := _compiler(python):
        _run(compiler, "-m", "compileall", "-q", "--invalidation-mode", "unchecked-hash", target)


def _uv(*arguments: str | Path) -> None:
    _run(shutil.which("uv") or REPOSITORY / ".uv/bin/uv", "--quiet", *arguments)


def _run(*command: str | Path) -> None:
    done = subprocess.run(
        command,
        cwd=REPOSITORY,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        timeout=STEP_SECONDS,
        check=False,
    )
    if done.returncode:
        raise InstallationError(f"{' '.join(map(str, command))}\n{done.stdout}")
