"""One host for all cases with guests. `make test-real PART=guests` runs these tests."""

import pytest

from tests.vm import image
from tests.vm.guests.host import Hypervisor
from tests.vm.machine import RebootingMachine
from tests.vm.messages.host import PACKAGES


@pytest.fixture(scope="module")
def host(package, tmp_path_factory):
    built = image.with_package(image.image("trixie", rebooting=True, more=PACKAGES), package)
    with RebootingMachine(built, memory_mib=2048) as machine:
        started = Hypervisor(machine, built.key, tmp_path_factory.mktemp("guests"))
        with started.explaining():
            started.set_up()
        yield started
