"""One guest in each worker for the tests of this directory. Each test leaves its SAN healthy."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.vm import image, installation, machine
from tests.vm.defaults import HEALTHY_SECONDS, LUNS, SIZE_MIB, SUITE
from tests.vm.machine import Machine

HERE = Path(__file__).parent
OLDEST_PYTHON = (3, 11)


@pytest.hookimpl(tryfirst=True)  # before xdist reads the groups
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    for item in items:
        if item.path.is_relative_to(HERE):
            half = "apply" if item.path.name == "test_apply.py" else "rest"  # they take about as long
            item.add_marker(pytest.mark.xdist_group(f"vm-{half}"))


@pytest.fixture(scope="session")
def guest() -> Iterator[Machine]:
    """A running guest with a healthy SAN of three LUNs with two paths each."""
    lacking = image.missing_tools() + machine.missing_tools()
    if lacking:
        pytest.skip(f"a virtual machine needs {', '.join(lacking)}: run tools/system_deps")
    with Machine(image.image(SUITE)) as started:
        installation.install_commands(started)
        started.run(f"san target {LUNS} {SIZE_MIB} && san login")
        started.run(f"san healthy {HEALTHY_SECONDS}")
        yield started


@pytest.fixture(name="machine")
def healthy_machine(guest: Machine) -> Iterator[Machine]:
    """The guest with a healthy SAN, which is restored after the test."""
    yield guest
    guest.run(f"san restore {HEALTHY_SECONDS}")


@pytest.fixture(scope="session")
def installed(guest: Machine) -> Machine:
    """The guest with the project and its units, which are not started."""
    version = installation.python_version(guest)
    if version < OLDEST_PYTHON:
        pytest.skip(f"the project does not support the guest's Python {version[0]}.{version[1]}")
    installation.install(guest)
    return guest
