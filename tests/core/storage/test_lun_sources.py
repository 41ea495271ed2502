import pytest

from pathfleet.core.storage import storagecfg
from pathfleet.core.storage.lun_sources import own_users


@pytest.mark.parametrize(
    ("line", "places"),
    [
        ("", ["/srv/san/vm", "/srv/san", "/srv"]),
        ("is_mountpoint no", ["/srv/san/vm", "/srv/san", "/srv"]),
        ("is_mountpoint yes", ["/srv/san/vm"]),
        ("is_mountpoint /srv/san", ["/srv/san"]),
    ],
)
def test_a_parent_mount_does_not_stand_for_a_declared_mount_point(line, places):
    (storage,) = storagecfg.parse(f"dir: vm\n\tpath /srv/san/vm\n\t{line}\n").storages.values()
    assert [place for _, place in own_users(storage)] == places
