"""One guest for all routine work. `make test-real PART=routine` runs these tests."""

import pytest

from tests.vm import image
from tests.vm.machine import RebootingMachine
from tests.vm.messages.host import PACKAGES
from tests.vm.routine.host import WorkingHost


@pytest.fixture(scope="session")
def installed(package, tmp_path_factory):
    built = image.with_package(image.image("trixie", rebooting=True, more=PACKAGES), package)
    # busy loops make only a slow agent late
    with RebootingMachine(built, memory_mib=2048, is_emulated=True) as machine:
        started = WorkingHost(machine, built.key, tmp_path_factory.mktemp("routine"))
        with started.explaining():
            started.set_up()
        yield started


@pytest.fixture
def host(installed):
    """The healthy host. pathfleet keeps its records of earlier acts, unless one has left something behind."""
    if installed.is_spoiled:
        with installed.explaining():
            installed.start_over()
    return installed
