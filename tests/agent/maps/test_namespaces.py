"""The source of NVMe namespaces, on the recorded sysfs of a real kernel."""

from pathfleet.agent.maps.known_maps import KnownMaps
from pathfleet.agent.maps.namespaces import NvmeSource
from pathfleet.system.fabric.nvme import Namespaces
from pathfleet.system.maps.sysfs import Sysfs
from tests.system.nvme_recordings import restored


def test_only_another_number_of_expected_paths_makes_a_new_snapshot(tmp_path):
    restored("healthy", tmp_path)
    for file in tmp_path.glob("class/nvme/nvme1/nvme*/ana_state"):
        file.write_text("inaccessible\n")
    source = NvmeSource(Namespaces(Sysfs(tmp_path)), KnownMaps().for_namespaces(), None)
    source.look(0)
    lun = source.snapshot({}).verdicts[0]
    assert lun.active == 1

    source.configure(lambda: {lun.map.uuid: 1})
    with_standby = source.snapshot({})
    assert with_standby.verdicts[0].active == 2

    source.configure(lambda: {lun.map.uuid: 1})
    assert source.snapshot({}) is with_standby
