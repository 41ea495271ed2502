"""The LUNs of a volume group by LVM's backup."""

import pytest

from pathfleet.core.facts.node_facts import GroupBackup
from pathfleet.system.facts.examine_lvm import group_backups

BACKUP = """\
description = "Created *after* executing 'vgreduce prod /dev/mapper/old'"
creation_time = 1513047712\t# Tue Dec 12 03:01:52 2017

prod {
    id = "of-group"

    physical_volumes {

        pv0 {
            id = "first"
            device_id = "mpath-a"
        }

        pv1 {
            id = "second"
        }
    }

    logical_volumes {

        vm-100-disk-0 {
            id = "of-volume"
            creation_time = 1400000000
        }
    }
}
""".replace("    ", "\t")
VOLUMES = {"a": "first", "b": "second", "old": "third"}


@pytest.mark.parametrize(
    ("text", "volumes", "backups"),
    [
        (BACKUP, VOLUMES, {"prod": GroupBackup(1513047712, ("a", "b"))}),
        (BACKUP, VOLUMES | {"b": ""}, {}),
        (BACKUP, VOLUMES | {"copy": "first"}, {}),
        (BACKUP.partition("pv1")[0], VOLUMES, {}),
    ],
    ids=["whole", "unknown-to-udev", "cloned", "cut"],
)
def test_a_backup_counts_only_if_all_its_luns_are_certain(tmp_path, text, volumes, backups):
    (tmp_path / "etc/lvm/backup").mkdir(parents=True)
    (tmp_path / "etc/lvm/backup/prod").write_text(text)
    assert group_backups(tmp_path, volumes) == backups
