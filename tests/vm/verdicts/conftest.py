"""A guest with the Debian package, and an array behind two networks."""

import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.vm import image, machine
from tests.vm.machine import Machine
from tests.vm.verdicts.node import Node


@pytest.fixture(scope="session")
def installed(package: Path) -> Iterator[Node]:
    lacking = image.missing_tools() + machine.missing_tools()
    if lacking:
        pytest.skip(f"a virtual machine needs {', '.join(lacking)}: run tools/system_deps")
    suite = os.environ.get("PATHFLEET_VM_SUITE", "trixie")
    with Machine(image.with_package(image.image(suite, full_kernel=True), package), memory_mib=1024) as started:
        node = Node(started)
        node.set_up()
        yield node


@pytest.fixture
def node(installed: Node) -> Iterator[Node]:
    """The node with three healthy LUNs and no earlier outages. After the test, it must recover without help."""
    installed.forget_outages()
    installed.until_healthy()
    yield installed
    installed.repair()
    installed.until_healthy()
