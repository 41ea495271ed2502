"""A guest with I/O over iSCSI and NVMe/TCP. `make test-real PART=traffic` runs these tests."""

from pathlib import Path

import pytest

from tests.vm import image, machine
from tests.vm.defaults import SUITE
from tests.vm.machine import Machine
from tests.vm.traffic.node import LOG, Node


@pytest.hookimpl(tryfirst=True)  # before xdist reads the groups
def pytest_collection_modifyitems(items):
    """The quiet test takes as long as all others, so it gets a guest of its own."""
    for item in items:
        if item.path.parent == Path(__file__).parent:
            item.add_marker(pytest.mark.xdist_group("quiet" if item.path.stem == "test_quiet" else "traffic"))


@pytest.fixture(scope="session")
def installed(request):
    if lacking := image.missing_tools() + machine.missing_tools():
        pytest.skip(f"a virtual machine needs {', '.join(lacking)}: run tools/system_deps")
    with Machine(
        image.with_package(image.image(SUITE, more=("fio",)), request.getfixturevalue("package")), memory_mib=1024
    ) as started:
        node = Node(started)
        node.set_up()
        yield node


@pytest.fixture
def node(installed, tmp_path):
    """The node with steady I/O and no earlier outages. The raw counters of the test end up in `tmp_path`."""
    installed.until_healthy()
    installed.forget_outages()
    installed.start_load()
    installed.until_healthy()
    yield installed
    installed.repair()
    (tmp_path / "load.jsonl").write_bytes(installed.machine.get(LOG))
