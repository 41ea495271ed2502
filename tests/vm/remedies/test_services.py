"""The remedies for daemons and units, also while no path works."""

from tests.remedies.printed import commands_in
from tests.vm.remedies.host import RECONFIGURE, port, sysfs
from tests.vm.verdicts.node import OWN, A, B


def test_stopped_daemons(host):
    stop = "systemctl stop multipathd.socket multipathd pathfleet-executor; kill $(pidof iscsid)"
    codes = "daemon-not-running", "iscsid-not-running", "executor-not-running"
    with host.planted(stop, "systemctl start multipathd iscsid pathfleet-executor"):
        host.until("status", lambda status: "executor-not-running" in str(status))  # that takes three minutes
        for remedy in host.remedies("doctor", *codes):
            host.follow(remedy, "systemctl")
        assert host.has_ended("doctor", *codes)


def test_a_command_that_needs_the_agent(host):
    command = "pathfleet alerts test hook"
    with host.planted("systemctl stop pathfleet-agent", "systemctl start pathfleet-agent"):
        host.follow(host.refusal(command), "systemctl start")
        host.wait(command)
    assert host.has_ended("status", "node-not-reporting", "report-stale")


def test_a_certificate_that_expires(host):
    file, settings = "/var/lib/pathfleet/api", "/etc/pathfleet/pathfleet.toml"
    fault = f"""openssl req -x509 -newkey ed25519 -nodes -days 2 -subj /CN=guest -keyout {file}.key -out {file}.crt
        chown pathfleet {file}.*; echo 'api-listen = "{OWN[A]}:8440"' > {settings}
        systemctl restart pathfleet-agent"""
    with host.planted(fault, f"rm {settings}"):
        remedy = host.remedy("status", "certificate-expires")
        host.run(f"rm {file}.crt")
        host.follow(remedy)
        host.until_healthy()
        assert host.has_ended("status", "certificate-expires")


def test_units_that_do_not_start_at_boot(host):
    units = "open-iscsi nvmf-autoconnect"
    fault = "systemctl --no-reload disable open-iscsi; systemctl --no-reload mask nvmf-autoconnect"
    with host.planted(fault, f"systemctl --no-reload unmask {units}; systemctl --no-reload enable {units}"):
        host.follow(host.remedy("doctor", "service-not-at-boot"))
        assert host.has_ended("doctor", "service-not-at-boot")
        assert host.run(f"systemctl is-enabled {units}").split() == ["enabled"] * 2


def test_each_reconfigure_waits_for_a_path_in_a_total_outage(host):
    with host.planted("iscsiadm -m node --logout", "iscsiadm -m node --login"):
        host.wait("multipathd show maps raw format '%n %N %Q' | grep -qx 'data 0 on'")
        host.wait(f'test -z "$(ls {sysfs("data")}/slaves 2>&1)"')  # a path fails before it is removed
        remedies = [problem["remedy"] for source in ("audit", "doctor", "status") for problem in host.problems(source)]
    reconfiguring = [remedy for remedy in remedies if RECONFIGURE in commands_in(remedy)]
    assert reconfiguring
    for remedy in reconfiguring:
        assert "First restore a path" in remedy.partition(RECONFIGURE)[0]
    host.until_whole()
    host.follow(reconfiguring[0], RECONFIGURE)


def test_multipathd_hangs_while_io_is_queued(host):
    switches = f"{port(A)}/enable {port(B)}/enable"
    with host.planted(f"echo 0 | tee {switches}", f"echo 1 | tee {switches}"):
        host.wait("dmsetup status data | grep -q ' F .* F '")
        with host.planted("kill -STOP $(pidof multipathd)", "kill -CONT $(pidof multipathd)"):
            remedy, pid = host.remedy("doctor", "daemon-cannot-tell"), host.run("pidof multipathd")
            host.follow(remedy, "systemctl kill")
            host.wait(f"test ! -e /proc/{pid}")
            host.follow(remedy, "systemctl start")
            assert host.has_ended("status", "daemon-cannot-tell")
    host.until_whole()
