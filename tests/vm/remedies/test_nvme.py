"""The remedies for NVMe/TCP."""

from pathfleet.features.audit.sources import ssh
from tests.vm.guest.nvmet import ROOT
from tests.vm.guest.refusing import NQN
from tests.vm.guest.target import PORTALS
from tests.vm.messages.host import device
from tests.vm.reboot.host import DISCOVERY
from tests.vm.verdicts.node import A, B

NAMESPACE = f"{ROOT}/subsystems/{NQN}/namespaces/1"


def disconnect(portal):
    return f"nvme disconnect -d $(grep -l traddr={PORTALS[portal]}, /sys/class/nvme/*/address | cut -d/ -f5)"


def test_a_controller_that_is_gone(host):
    host.until_healthy()
    host.run(disconnect(B))
    host.follow(host.remedy("doctor", "nvme-controller-gone"), "nvme connect")
    host.until_whole()
    assert host.has_ended("status", "nvme-controller-gone")


def test_controllers_that_would_not_return(host):
    codes = "nvme-ctrl-loss-tmo", "nvme-connect-not-at-boot"
    host.run(f"echo 600 | tee /sys/class/nvme/*/ctrl_loss_tmo; sed -i /{PORTALS[B]}/d {DISCOVERY}")
    for remedy in host.remedies("doctor", *codes):
        host.follow(remedy)
    assert host.has_ended("doctor", *codes)
    host.run(f"{disconnect(B)}; systemctl restart nvmf-autoconnect")
    host.until_whole()


def test_controllers_without_a_namespace(idle):
    """With its asynchronous events turned off, the array does not announce the namespace."""
    controllers = "$(ls /sys/class/nvme-fabrics/ctl | grep nvme)"
    silence = f"for name in {controllers}; do nvme set-feature /dev/$name --feature-id=0xb --value=0; done"
    with idle.load("data"), idle.cleanup(f"nvme disconnect -n {NQN}"):
        with idle.planted(f"echo 0 > {NAMESPACE}/enable", f"{silence}; echo 1 > {NAMESPACE}/enable"):
            remedy = idle.remedy("audit", "nvme-without-namespace")
        assert not idle.is_whole()
        idle.follow(remedy)
        idle.until_whole()


def test_a_volume_on_a_removed_disk(idle):
    create = f"vgcreate --setautoactivation n fast {device('flash')} && lvcreate -L 8M -n volume fast"
    with idle.load("data"), idle.planted(create, f"dmsetup remove fast-volume; wipefs -a {device('flash')}"):
        idle.run(f"nvme disconnect -n {NQN} && nvme connect-all")
        idle.until_whole()
        idle.follow(idle.remedy("doctor", "nvme-dead-disk"), "dmsetup", "vgchange")
        assert idle.has_ended("doctor", "nvme-dead-disk")
        assert idle.succeeds("dd if=/dev/fast/volume of=/dev/null iflag=direct bs=4k count=1")


def test_a_clone_with_the_same_host_nqn(host, tmp_path):
    """New connections stand in for the restart."""

    def shared():
        problems = host.audit("ssh://root@guest", tmp_path / "twin")["problems"]
        return [problem["remedy"] for problem in problems if problem["code"] == "nvme-host-nqn-shared"]

    with host.planted("hostname twin", "hostname guest"):
        (tmp_path / "twin").write_bytes(host.machine.run("sh -s", stdin=ssh.script()).stdout)
    (remedy,) = shared()
    host.follow(remedy)
    for portal in (A, B):
        host.run(f"{disconnect(portal)}; nvme connect -t tcp -a {PORTALS[portal]} -s 4420 -n {NQN}")
        host.until_whole()
    assert shared() == []
