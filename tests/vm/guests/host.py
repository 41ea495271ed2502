"""A host with the Debian package, libvirt, a webhook, and a monitor that records the status."""

from contextlib import closing, contextmanager

from tests.patience import block_until
from tests.remedies.printed import commands_in
from tests.vm import following
from tests.vm.guest.routine import LASTING
from tests.vm.guest.target import wwid
from tests.vm.guests.writer import FIRMWARE, FIRMWARE_IMAGE
from tests.vm.routine.host import WorkingHost, device

#: Only a failure takes this time. The end of an alert waits a minute.
SECONDS = 240
#: How far `report` may be from the stopwatch.
TOLERANCE_SECONDS = 10
#: Its map queues I/O for only 20 s.
IMPATIENT = LASTING[1]
_FAILED_IO = "io-failed"
_FILES = {
    "/etc/libvirt/qemu.conf": 'security_driver = "none"\ncgroup_controllers = []\nstdio_handler = "file"\n',
    "/etc/multipath/conf.d/impatient.conf": (
        f"multipaths {{\n  multipath {{\n    wwid {wwid(IMPATIENT)}\n    no_path_retry 4\n  }}\n}}\n"
    ),
    # its questions and the nested guests share one emulated processor with the agent
    "/etc/systemd/system/monitor.service.d/rare.conf": "[Service]\nEnvironment=MONITOR_PAUSE_SECONDS=10\n",
    "/etc/modprobe.d/thin.conf": "options dm_thin_pool no_space_timeout=15\n",
}


def text_of(message):
    return f"{message['title']}\n{message['message']}"


def codes_of(message):
    return {alert["kind"] for alert in message["alerts"]}


class Hypervisor(WorkingHost):
    def set_up(self):
        for file in _FILES.items():
            self.write(*file)
        self.machine.put(FIRMWARE_IMAGE, FIRMWARE)
        self._connect_array()
        self.shell("systemctl start libvirtd monitor; virsh capabilities > /dev/null")
        self._start_pathfleet()

    @contextmanager
    def case(self):
        """Wait for the alerts of the last case to end. Afterward, print all that has happened."""
        with self.explaining():
            for problem in self.until("status")["problems"]:
                if problem["code"] == _FAILED_IO:
                    self.succeeds(f"pathfleet accept {problem['id']} --yes")  # it may have ended meanwhile
            self.until("alerts list", lambda listing: all(_FAILED_IO in row["id"] for row in listing["alerts"]))
            self._take_logs()
            yield
            self._take_logs()

    @contextmanager
    def volume_group(self, name, lun, *volumes):
        """Create a group. Each of `volumes` has the arguments of one `lvcreate`."""
        self.shell(f"vgcreate --yes {name} {device(lun)}")
        try:
            for arguments in volumes:
                self.shell(f"lvcreate --yes {arguments}")
            yield
        finally:
            self.succeeds(f"udevadm settle; timeout 100 vgremove --yes --force {name}")

    @contextmanager
    def running(self, guest):
        """Wait until a guest writes and pathfleet has found it. Remove it at the end."""
        with closing(guest):
            guest.until_it_writes()
            self.until(f"status {guest.name}")
            yield guest

    @contextmanager
    def unmapped(self, lun):
        self.array(f"unmap {lun}")
        try:
            yield
        finally:
            self.array(f"present {lun} {lun}")

    def message(self, event, fits):
        """Wait for the first message of an event that `fits`."""

        def fitting():
            return [message for message in self.messages() if message["event"] == event and fits(message)]

        first, *_ = block_until(fitting, seconds=SECONDS, every=5)
        print(f"\n{event}: {text_of(first)}")
        return first

    def page(self, code):
        return self.message("begin", lambda message: code in codes_of(message) and message["severity"] == "error")

    def end_of(self, page, code=None):
        """Wait for the message that ends an alert of a page, or the one with a code."""
        keys = {alert["key"] for alert in page["alerts"] if code in (None, alert["kind"])}
        return self.message("end", lambda message: keys & {alert["key"] for alert in message["alerts"]})

    def problem(self, code):
        """Wait for the only problem with a code."""

        def with_code(status):
            return [problem for problem in status["problems"] if problem["code"] == code]

        self.until_reading(lambda ids: any(name.startswith(code) for name in ids))
        (problem,) = with_code(self.until("status", with_code))
        print(f"\n{problem['title']}: {problem['action']}. {problem['remedy']}")
        return problem

    def until_gone(self, code):
        self.until_reading(lambda ids: not any(name.startswith(code) for name in ids))

    def until_reading(self, fits):
        """Wait until the IDs of the problems fit. Commands of pathfleet would take the processor from the agent."""

        def latest():
            return [problem["id"] for problem in self.readings()[-1]["problems"]]

        block_until(latest, fits, seconds=SECONDS, every=5)

    def follow(self, text, program):
        """Run the first printed command of a program unchanged."""
        commands = [command for command in commands_in(text) if command.startswith(f"{program} ")]
        assert commands, text
        following.run(self, commands[0])

    def reported_seconds(self, figure="without-io-seconds"):
        """Return a figure of each guest in `report`."""
        rows = self.until("report --since 1d")["availability"]["guests"]
        return {row["name"]: row[figure] for row in rows}

    def reported_misses(self, *guests):
        """Return the guests whose time without I/O in `report` is not that of their stopwatch, with both times."""
        reported = self.reported_seconds()
        misses = {}
        for guest in guests:
            seconds = reported.get(guest.title, 0)
            measured = guest.seconds_without_io()
            print(f"{guest.title}: report {seconds} s, stopwatch {measured:.0f} s")
            if abs(seconds - measured) > TOLERANCE_SECONDS:
                misses[guest.title] = (seconds, measured)
        return misses
