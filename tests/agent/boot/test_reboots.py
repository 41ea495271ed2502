"""Two reboots in a row are routine, and more are a loop."""

from pathfleet.agent.boot.reboots import Reboots
from pathfleet.core.maps.maps import Daemon
from pathfleet.core.report.node_reading import NodeReading
from pathfleet.core.report.users import Users
from tests.core.tables import table


@table(
    ("uptimes", "is_routine"),
    {
        "no earlier boot is known": ([], False),
        "one reboot": ([9000], True),
        "two in a row": ([9000, 60], True),
        "three in a row": ([9000, 60, 599], False),
        "the node stayed up before the third": ([9000, 60, 600], True),
        "it stayed up after a loop": ([9000, 60, 60, 60, 600], True),
    },
)
async def test_a_boot_is_routine_unless_it_is_part_of_a_loop(tmp_path, uptimes, is_routine):
    for boot, seconds in enumerate(uptimes):
        earlier = Reboots(tmp_path, str(boot), uptime=lambda seconds=seconds: seconds)
        earlier.see(NodeReading(Daemon.RUNNING), Users())
        await earlier.keep()
    assert Reboots(tmp_path, "last", uptime=lambda: 30).is_booting == is_routine


@table(
    ("is_clean", "uptime", "is_unannounced"),
    {"a crash": (False, 30, True), "a clean shutdown": (True, 30, False), "the boot is over": (False, 200, False)},
)
async def test_only_a_clean_shutdown_announces_a_boot(tmp_path, is_clean, uptime, is_unannounced):
    earlier = Reboots(tmp_path, "first")
    await (earlier.note_clean_shutdown() if is_clean else earlier.keep())
    assert Reboots(tmp_path, "second", uptime=lambda: uptime).is_booting_unannounced == is_unannounced
