"""No script gives the disk of a guest to a second node, or frees it unasked."""

from tests.truth.admin import rehearse, site

RUNNING = "vm1:vm-102-disk-0"


def test_the_disk_of_a_running_guest_is_activated_only_for_a_migration():
    async def work(admin):
        refused = await admin.types(f"storage activate {RUNNING} --yes", code=69)
        assert "is in use on node pve2 by process kvm (guest 102)" in refused.err
        assert (await admin.types(f"storage activate {RUNNING} --dry-run", code=69)).out != "/dev/vm1/vm-102-disk-0\n"
        assert (await admin.types(f"storage activate {RUNNING} --shared")).out == "/dev/vm1/vm-102-disk-0\n"

    rehearse(site(hosts=2), work)


def test_a_failover_needs_a_fenced_node():
    async def work(admin):
        await admin.breaks("pve2", wait=45)
        assert "pve2 is offline" in (await admin.types(f"storage activate {RUNNING}", code=69)).err
        assert (await admin.types(f"storage activate {RUNNING} --fenced")).out == "/dev/vm1/vm-102-disk-0\n"

    rehearse(site(hosts=2), work)


def test_a_node_whose_agent_was_stopped_keeps_the_disks_of_its_guests():
    async def work(admin):
        await admin.breaks("pve2", "agent", wait=45)
        for line in (f"free {RUNNING}", "free vm1:vm-100-disk-0 --without pve2"):
            refused = (await admin.types(f"storage {line} --yes", code=69)).err
            assert "repair its agent, or verify that the node is off" in refused
            assert "--" not in refused

    rehearse(site(hosts=2), work)


def test_a_script_frees_a_volume_only_with_yes():
    async def work(admin):
        free = "storage free vm1:vm-100-disk-0"
        for line in (free, f"{free} -o json"):
            assert "--yes" in (await admin.types(line, code=69)).err
        assert "freed volume" in (await admin.types(f"{free} --yes")).out
        assert "no change" in (await admin.types(free)).err

    rehearse(site(hosts=2), work)


def test_a_refusal_to_free_a_disk_names_its_guest():
    async def work(admin):
        for volume, guest in ((RUNNING, "VM 102 (mail) on pve2"), ("vm1:vm-101-disk-0", "VM 101 (web) on pve1")):
            assert guest in (await admin.types(f"storage free {volume} --dry-run", code=69)).err

    rehearse(site(hosts=2), work)
