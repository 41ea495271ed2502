"""One guest for all remedies. `make test-real PART=remedies` runs these tests."""

import pytest

from tests.vm import image
from tests.vm.machine import RebootingMachine
from tests.vm.messages.host import PACKAGES
from tests.vm.remedies.host import RepairedHost


@pytest.fixture(scope="session")
def installed(package, tmp_path_factory):
    built = image.with_package(image.image("trixie", rebooting=True, more=PACKAGES), package)
    with RebootingMachine(built, memory_mib=2048) as machine:
        started = RepairedHost(machine, built.key, tmp_path_factory.mktemp("remedies"))
        started.set_up()
        yield started


@pytest.fixture
def idle(installed):
    """The host with all its paths."""
    installed.heal()
    return installed


@pytest.fixture
def host(idle):
    """The same with reads and writes over iSCSI and NVMe, of which none may fail."""
    with idle.load("data", "flash"):
        yield idle
