"""A real multipath reads and prints every value of a property, and none of them is reported as drift."""

import io
import tarfile

import pytest

from pathfleet.core.config import drift, properties
from pathfleet.core.config.configuration import Configuration
from pathfleet.core.config.node_setup import DropIns
from pathfleet.core.config.properties import Property
from pathfleet.core.config.render import render
from pathfleet.core.maps import maps
from tests.vm.machine import Machine
from tests.vm.reading import lun

#: Values that are neither words nor numbers. `fpin` is missing: Debian builds multipath-tools without it.
TEXTS = {
    "marginal-pathgroups": ["yes", "no"],
    "alias": ["db"],
    "nodes": ["pve1,pve2"],
    "features": ["0", "1 queue_if_no_path", "3 queue_if_no_path queue_mode bio", "2 pg_init_retries 50"],
    "prio-args": ["exclusive_pref_bit", "io_num=20 base_num=10"],
    "reservation-key": ["0x1", "0xABCDEF0123456789", "0x5:aptpl", "file"],
    "mode": ["0660", "0000", "0777"],
}
#: Replaces our drop-in with each file in turn, and prints the effective values.
READ_EACH = """
cd $(mktemp -d) && tar x
for file in *; do
    cp $file /etc/multipath/conf.d/zz-pathfleet-10-baseline.conf
    timeout 20 multipath -t 2> /dev/null > printed && mv printed $file
done
rm /etc/multipath/conf.d/zz-pathfleet-10-baseline.conf
tar c *
"""


@pytest.mark.real
def test_no_value_is_reported_as_drift(machine: Machine) -> None:
    version = maps.version_in(machine.run("ask help").stdout)
    most = max(len(values(row)) for row in properties.PROPERTIES)
    written = {f"{turn:02}": render(configuration(turn), "", "0", version=version) for turn in range(most)}
    printed = machine.run(READ_EACH, stdin=packed(written)).stdout
    with tarfile.open(fileobj=io.BytesIO(printed)) as archive:
        for name, drop_ins in written.items():
            file = archive.extractfile(name)
            assert file is not None
            assert drift.differences(drop_ins, file.read().decode()) == []


def values(row: Property) -> list[str]:
    """Return every word, and the two lowest, a middle and the highest number."""
    if row.fixed is not None:
        return [row.fixed]
    numbers = []
    if row.minimum is not None and row.maximum is not None:
        numbers = [row.minimum, row.minimum + 1, (row.minimum + row.maximum) // 2, row.maximum]
    return TEXTS.get(row.name) or [*row.words, *map(str, numbers)]


def configuration(turn: int) -> Configuration:
    """Return a configuration with all properties. Each turn has other values."""
    defaults = {row.name: values(row)[turn % len(values(row))] for row in properties.PROPERTIES if row.in_defaults}
    of_lun = {row.name: values(row)[(turn + 1) % len(values(row))] for row in properties.PROPERTIES if row.in_wwid}
    longest = max(int(defaults["polling-interval"]), int(defaults["max-polling-interval"]))
    return Configuration({**defaults, "max-polling-interval": str(longest)}, {lun(0): of_lun}, has_defaults=True)


def packed(written: dict[str, DropIns]) -> bytes:
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as archive:
        for name, drop_ins in written.items():
            content = (drop_ins.baseline or "").encode()
            member = tarfile.TarInfo(name)
            member.size = len(content)
            archive.addfile(member, io.BytesIO(content))
    return buffer.getvalue()
