"""Generate multipath files: repeated keywords and sections, odd quotes and spaces, partial entries, lost braces."""

import random

ANYWHERE = {
    "no_path_retry": ("fail", "queue", "0", "12", "30", "030", "200000", "often"),
    "path_grouping_policy": ("multibus", "failover", "group_by_prio", "group_by_tpg"),
    "path_selector": ("round-robin 0", "service-time 0", "queue-length  0"),
    "prio": ("alua", "const", "ontap", "vendor_plugin"),
    "prio_args": ("exclusive_pref_bit", "", 'a "b" #c', "devname sda 5"),
    "failback": ("immediate", "manual", "15", "0"),
    "features": ("0", "1 queue_if_no_path", "2 pg_init_retries 50"),
    "flush_on_last_del": ("yes", "no", "1", "always", "unused", "never"),
    "user_friendly_names": ("yes", "no", "0"),
    "skip_kpartx": ("yes", "no", "1", "true"),
    "rr_min_io_rq": ("1", "16"),
    "max_sectors_kb": ("1024", "2"),
    "udev_dir": ("/dev",),
}
TIMEOUTS = {"fast_io_fail_tmo": ("5", "25", "off", "0"), "dev_loss_tmo": ("15", "600", "infinity", "60s")}
KEY = {"reservation_key": ("0x1", "0xABC:aptpl", "17", "file")}
OVERRIDES = (
    ANYWHERE | TIMEOUTS | {"path_checker": ("tur", "directio"), "checker": ("rdac",), "uid_attribute": ("ID_WWN",)}
)
DEVICE = OVERRIDES | {"hardware_handler": ("1 alua", "0"), "revision": ("1",), "getuid_callout": ("/bin/id",)}
DEFAULTS = {
    **OVERRIDES,
    **KEY,
    "find_multipaths": ("yes", "no", "on", "off", "1", "strict", "greedy", "smart"),
    "polling_interval": ("3", "10", "90"),
    "marginal_pathgroups": ("on", "off", "yes", "fpin"),
    "max_retries": ("off", "3"),
    "auto_resize": ("grow_only",),
}
ARRAYS = (("ACME", "Box"), ("ACME", "Box.*"), ("AC", "Big Box"), ("NETAPP", "LUN"), ("PURE", "FlashArray"))
WWIDS = ("3600a0980aaaa00000000000000000001", "3600A0980AAAA00000000000000000001", "eui.0025385b71b00a01", "1ACME  02")
LISTED = {"wwid": (".*", "^1ATA", "^36"), "devnode": ("^sda", "^(ram|loop)[0-9]*"), "property": ("ID_ATA",)}
ODD_VALUES = ('"{}",', '"{}" more', '"{}', "\u201c{}\u201d", "{} # note", "{}!note", '"{}" }}', "{}")
#: With an invalid value of these, multipath stops or loops, so the files have no meaning.
FATAL = ("reservation_key", "polling_interval")
FILES = ("multipath.conf", "multipath/conf.d/10-site.conf", "multipath/conf.d/Z.conf", "multipath/conf.d/array.conf")


def files(seed):
    """Return texts by their paths below /etc."""
    writer = _Writer(seed)
    return {name: writer.file() for name in writer.sample(FILES, writer.randint(1, 3))}


class _Writer(random.Random):
    def __init__(self, seed):
        super().__init__(seed)
        self.oddness = self.choice((0, 0.05, 0.3))
        # one for each case: multipath prints a lone vendor and then a lone product like a single device
        self.partial = self.choice((slice(1), slice(1, 2)))

    def odd(self, usual, *others, share=1.0):
        return self.choice(others) if self.random() < self.oddness * share else usual

    def file(self):
        names = self.choices(
            ("defaults", "devices", "multipaths", "overrides", "blacklist", "blacklist_exceptions"),
            (3, 3, 2, 2, 1, 1),
            k=self.randint(1, 6),
        )
        lines = [line for name in names for line in self.section(name, self.content(name))]
        end = self.odd("\n", "\r\n")
        return self.odd("", "\ufeff") + "".join(self.odd("", "\t", "\xa0 ", "\n# {\n") + line + end for line in lines)

    def content(self, name):
        lines = self.some({"defaults": DEFAULTS, "overrides": OVERRIDES}.get(name, LISTED if "list" in name else {}))
        for _ in range(0 if name == "defaults" else self.randint(0, 3)):
            if name == "overrides":
                lines += self.section(
                    "protocol", [f"type {self.choice(('scsi:fcp', 'scsi:iscsi'))}", *self.some(TIMEOUTS)]
                )
            elif name == "multipaths":
                own = ANYWHERE | KEY | {"alias": (f"lun{self.getrandbits(30)}",)}
                lines += self.section(
                    "multipath", [self.odd(self.line("wwid", self.choice(WWIDS)), ""), *self.some(own)]
                )
            else:
                array = [*map(self.line, ("vendor", "product"), self.choice(ARRAYS))]
                array = self.odd(array, array[self.partial])
                lines += self.section("device", array + self.some(DEVICE if name == "devices" else {}))
        return lines

    def section(self, name, lines):
        start = self.odd(" {", "{", "\n{", " { # note", " { prio emc", share=0.5)
        return [self.odd(name, name.title(), share=0.1) + start, *lines, self.odd("}", "", "}\n}", "} }", share=0.2)]

    def some(self, table):
        keywords = self.choices([*table], k=self.randint(0, len(table) // 2 + 1)) if table else ()
        return [self.line(keyword, self.choice(table[keyword])) for keyword in keywords]

    def line(self, keyword, value):
        usual = '"{}"' if " " in value or not value else self.choice(("{}", '"{}"'))
        form = self.odd(usual, *ODD_VALUES, *(() if keyword in FATAL else ("'{}'",)))
        return keyword + self.odd(" ", "\t\t", "\xa0", " \u2003") + form.format(value.replace('"', '""'))
