"""A guest whose array answers and refuses. `make test-real PART=messages` runs these tests."""

import pytest

from tests.vm import image
from tests.vm.machine import RebootingMachine
from tests.vm.messages.host import PACKAGES, RefusedHost
from tests.vm.verdicts.route import MESSAGES


@pytest.fixture(scope="session")
def installed(package, tmp_path_factory):
    built = image.with_package(image.image("trixie", rebooting=True, more=PACKAGES), package)
    with RebootingMachine(built, memory_mib=2048) as machine:
        started = RefusedHost(machine, built.key, tmp_path_factory.mktemp("messages"))
        started.set_up()
        yield started


@pytest.fixture
def host(installed):
    """The sound host, without the messages and alerts of earlier tests."""
    installed.forget_outages()
    installed.until_healthy()
    installed.until_ok()
    installed.run(f": > {MESSAGES}")
    yield installed
    installed.succeeds("umount /mnt")
