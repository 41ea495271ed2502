from __future__ import annotations

from pathlib import Path

import pytest
from hypothesis import given

from pathfleet.core.config.language.lint import FINDINGS_LIMIT, SIZE_LIMIT, lint
from pathfleet.core.config.language.syntax import Diagnostic, Tree, parse, render
from pathfleet.lab.maps import configuration
from tests.core.config.texts import flat, hostile, nearly_right, trees

DATA = Path(__file__).parents[3] / "data" / "conf"


def read(name: str) -> str:
    return (DATA / name).read_text("utf-8")


def errors(findings: tuple[Diagnostic, ...]) -> list[str]:
    return [each.code for each in findings if each.severity == "error"]


def warnings(findings: tuple[Diagnostic, ...]) -> list[str]:
    return [each.code for each in findings if each.severity == "warning"]


def test_valid_overrides_have_no_findings() -> None:
    luns = {"360014050001": "ACME Array 9"}
    assert lint(read("overrides.conf"), versions=["0.9.4", "0.15.1"], allow_listed=[*luns], arrays=luns) == ()


def test_all_misread_lines_are_reported() -> None:
    found = [f"{each.line}:{each.column} {each.severity} {each.code}" for each in lint(read("misread.conf"))]
    assert found == read("misread.findings").splitlines()


@pytest.mark.parametrize(
    ("text", "code"),
    [
        ("defaults {\n}", "defaults-not-here"),
        ("defaults {\npolling_interval 0\n}", "bad-value"),
        ("defaults {\nuser_friendly_names yes\n}", "fixed-value"),
        ("overrides {\nuser_friendly_names yes\n}", "fixed-value"),
        ("multipaths {\nmultipath {\nwwid x\nuser_friendly_names 1\n}\n}", "fixed-value"),
        ("nosuch {\nprio alua\n}", "unknown-section"),
        ("multipath {\nwwid x\n}", "unknown-section"),
        ("overrides {\ndevice {\n}\n}", "unknown-section"),
        ("overrides {\nno_such_keyword 1\n}", "unknown-keyword"),
        ("overrides {\nprotocol x\n}", "unknown-keyword"),
        ("overrides {\nvendor ACME\n}", "wrong-section"),
        ("overrides {\nprio alua\nprio const\n}", "duplicate-keyword"),
        ("overrides {\npath_checker tur\nchecker tur\n}", "duplicate-keyword"),
        ("overrides {\nno_path_retry never\n}", "bad-value"),
        ('blacklist {\ndevnode "^(sd[a"\n}', "bad-value"),
        ('blacklist {\nwwid "*"\n}', "bad-value"),
        ("multipaths {\nmultipath {\nalias x\n}\n}", "multipath-without-wwid"),
        ("devices {\ndevice {\nproduct x\n}\n}", "device-without-vendor"),
        ("devices {\ndevice {\nvendor x\n}\n}", "device-without-product"),
        ("blacklist {\ndevice {\n}\n}", "device-without-vendor"),
        ("blacklist {\ndevice {\nvendor x\n}\n}", "device-without-product"),
        ("overrides {\nprotocol {\ndev_loss_tmo 5\n}\n}", "protocol-without-type"),
        (
            "multipaths {\nmultipath {\nwwid a\nalias x\n}\nmultipath {\nwwid b\nalias x\n}\n}",
            "alias-repeated",
        ),
        ("overrides {\nprio alua", "unclosed-section"),
        ("#" + "x" * 1023, "line-too-long"),
    ],
)
def test_dangerous_text_is_an_error(text: str, code: str) -> None:
    assert code in errors(lint(text))


@pytest.mark.parametrize("version", ["", "0.8.5", "0.9.4", "0.15.0"])
@pytest.mark.parametrize("keyword", ["getuid_callout", "prio_callout", "multipath_dir"])
@pytest.mark.parametrize("section", ["overrides {{\n{}\n}}", "devices {{\ndevice {{\n{}\nvendor a\nproduct b\n}}\n}}"])
def test_keywords_that_run_programs_are_errors(version: str, keyword: str, section: str) -> None:
    found = errors(lint(section.format(f'{keyword} "/bin/sh"'), versions=(version,)))
    assert found == ["runs-program"]


@pytest.mark.parametrize("alias", ["control", ".", ".."])
def test_reserved_alias_is_an_error(alias: str) -> None:
    assert errors(lint(f"multipaths {{\nmultipath {{\nwwid a\nalias {alias}\n}}\n}}")) == ["bad-value"]


@pytest.mark.parametrize(
    ("text", "code"),
    [
        ("overrides {\nprio alua  \n}", "trailing-blanks"),
        ("overrides {\nprio alua\n}\noverrides {\n}", "section-repeated"),
        ("multipaths {\nmultipath {\nwwid a\n}\nmultipath {\nwwid a\n}\n}", "section-repeated"),
        ("devices {\ndevice {\nvendor a\nproduct b\nuser_friendly_names yes\n}\n}", "user-friendly-names"),
        ('multipaths {\nmultipath {\nwwid "3600"\npg_timeout none\n}\n}', "keyword-ignored"),
        ("multipaths {\nmultipath {\nwwid a\nreservation_key 0x1\n}\n}", "key-visible"),
        ('blacklist {\ndevnode "^sda$"\n}', "hides-by-name"),
        ('blacklist {\ndevnode "^sd[a-b]"\n}', "hides-by-name"),
        ("devices {\ndevice {\nvendor 'A'\nproduct B\n}\n}", "single-quotes"),
        ("overrides {\nfast_io_fail_tmo 15\ndev_loss_tmo 15\n}", "fast-io-fail-off"),
        ("overrides {\npath_grouping_policy multibus\nprio alua\n}", "multibus-with-alua"),
        ('blacklist {\ndevnode ".*"\n}', "hides-everything"),
        ('blacklist {\nwwid ""\n}', "hides-everything"),
        ('overrides {\nprotocol {\ntype "scsi:fcp"\n}\n}', "section-too-new"),
    ],
)
def test_risky_text_is_a_warning(text: str, code: str) -> None:
    findings = lint(text)
    assert errors(findings) == []
    assert warnings(findings) == [code]


def test_multibus_is_harmless_where_multipathd_detects_the_policy() -> None:
    text = "overrides {\npath_grouping_policy multibus\nprio alua\n}"
    assert lint(text, versions=["0.9.6"]) == ()
    assert warnings(lint(text, versions=["0.9.4", "0.9.6"])) == ["multibus-with-alua"]
    assert warnings(lint(text.replace("}", "detect_pgpolicy no\n}"), versions=["0.9.6"])) == ["multibus-with-alua"]


def test_message_suggests_a_similar_word() -> None:
    (finding,) = lint("overrides {\npath_grouping_policy group_by_prioo\n}")
    assert "did you mean group_by_prio?" in finding.message
    (finding,) = lint("devnode_blacklist {\n}")
    assert "its new name is blacklist" in finding.message


def test_settings_that_the_oldest_release_lacks_are_reported() -> None:
    text = "overrides {\neh_deadline 5\npath_grouping_policy group_by_tpg\n}"
    assert warnings(lint(text, versions=["0.8.5-2+deb11u1", "0.15.1"])) == ["keyword-too-new", "value-too-new"]
    assert lint(text, versions=["0.9.6"]) == ()


def test_settings_that_the_newest_release_ignores_are_reported() -> None:
    text = "overrides {\nrr_weight uniform\n}"
    assert warnings(lint(text, versions=["0.9.4", "0.15.0"])) == ["keyword-ignored"]
    assert lint(text, versions=["0.9.4", "no version"]) == lint(text) == ()


def test_protocol_section_is_an_error_before_0_9_0() -> None:
    text = 'overrides {\nprotocol {\ntype "scsi:fcp"\n}\n}'
    assert errors(lint(text, versions=["0.8.5"])) == ["section-too-new"]
    assert lint(text, versions=["0.9.0"]) == ()


@pytest.mark.parametrize(
    "setting",
    ["no_path_retry queue", 'features "1 queue_if_no_path"', 'features "3 queue_if_no_path pg_init_retries 5"'],
)
def test_indefinite_queueing_is_a_warning_about_fencing(setting: str) -> None:
    (finding,) = lint(f"overrides {{\n{setting}\n}}")
    assert (finding.severity, finding.code) == ("warning", "queues-for-ever")
    assert "fencing" in finding.message


@pytest.mark.parametrize("setting", ["no_path_retry 12", "no_path_retry fail", 'features "2 pg_init_retries 5"'])
def test_limited_queueing_has_no_findings(setting: str) -> None:
    assert lint(f"overrides {{\n{setting}\n}}") == ()


@pytest.mark.parametrize(
    ("blacklist", "exceptions", "told"),
    [
        ("^3600", "", ["hides-lun"]),
        ("00aa$", "", ["hides-lun"]),
        ("00AA", "", []),
        ("!^3600", "", []),
        ("!^eui", "", ["hides-lun"]),
        ("^3600", "^360014", []),
        ("^3600", "^eui", ["hides-lun"]),
        ("\\\\b3600", "", ["hiding-not-judged"]),
        ("^3600", "\\\\<36", ["hiding-not-judged"]),
    ],
)
def test_hidden_lun_of_the_allowlist_is_reported(blacklist: str, exceptions: str, told: list[str]) -> None:
    text = f'blacklist {{\nwwid "{blacklist}"\n}}\n'.replace("\\\\", "\\")
    if exceptions:
        text += f'blacklist_exceptions {{\nwwid "{exceptions}"\n}}\n'.replace("\\\\", "\\")
    assert warnings(lint(text, allow_listed=["36001405aa", "3600140500aa"])) == told


DEVICE = 'device {{\nvendor "{}"\nproduct "{}"\n}}'
ORDINARY = (
    'devnode "^(ram|zram|raw|loop|fd|md|dm-|sr|scd|st|dcssblk)[0-9]"',
    'devnode "^(td|hd|vd)[a-z]"',
    'devnode "^cciss!c[0-9]d[0-9]*"',
    'devnode "!^(sd[a-z]|dasd[a-z]|nvme[0-9])"',
    'protocol "scsi:(ata|usb)"',
    'protocol "scsi:sas"',
    'property "ID_ATA"',
    'property "ID_USB_.*"',
    'wwid "^1ATA"',
    DEVICE.format("DELL", "PERC.*"),
    DEVICE.format("LSI", ".*"),
    DEVICE.format(".*", "Virtual disk"),
    DEVICE.format("!NETAPP", ".*"),
    'devnode "!^(sd[a-z]|nvme[0-9])"',
    'wwid "!^3600"',
)


@pytest.mark.parametrize("entry", ORDINARY)
@pytest.mark.parametrize("arrays", [{}, {"3600a": "NETAPP LUN C-Mode"}, {"3600a": "NETAPP"}])
def test_common_blacklist_entries_have_no_findings(entry: str, arrays: dict[str, str]) -> None:
    if "Virtual" in entry and arrays.get("3600a") == "NETAPP":
        return  # the vendor alone does not identify the product
    assert lint(f"blacklist {{\n{entry}\n}}", allow_listed=["3600a"], arrays=arrays) == ()
    assert lint(f"blacklist {{\n{entry}\n}}", arrays=arrays) == ()


@pytest.mark.parametrize(
    ("entry", "code"),
    [
        ('protocol ".*"', "hides-everything"),
        ('protocol "!nosuch"', "hides-everything"),
        ('protocol "^scsi:"', "hides-all-of-a-kind"),
        ('property ".*"', "hides-everything"),
        ('property "^ID_SERIAL$"', "hides-everything"),
        ('property "!ID_WWN"', "hides-everything"),
        ('devnode "^(sd|nvme|dasd)"', "hides-everything"),
        ('devnode "^sd"', "hides-all-of-a-kind"),
        ('devnode "^sd[a-z]+$"', "hides-all-of-a-kind"),
        ('devnode "!^nvme"', "hides-all-of-a-kind"),
        (DEVICE.format(".*", ".*"), "hides-everything"),
        (DEVICE.format("", ""), "hides-everything"),
    ],
)
def test_entry_that_hides_all_disks_is_reported(entry: str, code: str) -> None:
    assert warnings(lint(f"blacklist {{\n{entry}\n}}")) == [code]


@pytest.mark.parametrize(
    ("entry", "exception"),
    [
        ('devnode "^sd"', 'devnode "^sdb$"'),
        ('protocol ".*"', 'protocol "scsi:fcp"'),
        ('property ".*"', 'property "ID_WWN"'),
        (DEVICE.format(".*", ".*"), DEVICE.format("NETAPP", "LUN.*")),
    ],
)
def test_entry_with_an_exception_may_hide_all_disks(entry: str, exception: str) -> None:
    text = f"blacklist {{\n{entry}\n}}\nblacklist_exceptions {{\n{exception}\n}}"
    assert lint(text, allow_listed=["3600a"], arrays={"3600a": "NETAPP LUN C-Mode"}) == ()


@pytest.mark.parametrize(
    ("wwids", "entry", "told"),
    [
        ([], 'devnode "^nvme"', []),
        (["3600a"], 'devnode "^nvme"', []),
        (["3600a"], 'devnode "^sd"', ["hides-all-of-a-kind"]),
        (["eui.00a1"], 'devnode "^sd"', []),
        (["IBM.750000000FRB71.1500.23"], 'devnode "!^dasd"', []),
        (["uuid.00a1"], 'devnode "^nvme"', ["hides-all-of-a-kind"]),
        (["3600a", "nvme.00a1"], 'protocol "^nvme"', ["hides-all-of-a-kind"]),
    ],
)
def test_entry_that_hides_only_unused_kinds_has_no_findings(wwids: list[str], entry: str, told: list[str]) -> None:
    assert warnings(lint(f"blacklist {{\n{entry}\n}}", allow_listed=wwids)) == told


@pytest.mark.parametrize(
    ("array", "device", "told"),
    [
        ("NETAPP LUN C-Mode", DEVICE.format("NETAPP", "LUN"), ["hides-lun"]),
        ("NETAPP LUN C-Mode", DEVICE.format("NETAPP", "INF-01"), []),
        ("NETAPP LUN C-Mode", DEVICE.format("!DELL", ".*"), ["hides-lun"]),
        ("NETAPP LUN C-Mode", DEVICE.format("!NETAPP", ".*"), []),
        ("NETAPP LUN C-Mode", DEVICE.format("NETAPP", "LUN\\>"), ["hiding-not-judged"]),
        ("NETAPP", DEVICE.format("NETAPP", ".*"), ["hides-lun"]),
        ("NETAPP", DEVICE.format("NETAPP", "LUN"), ["hiding-not-judged"]),
        ("NETAPP", DEVICE.format("DELL", "LUN"), []),
        ("\x1b" * 500, DEVICE.format("DELL", "PERC"), ["hiding-not-judged"]),
    ],
)
def test_hidden_array_of_a_lun_is_reported(array: str, device: str, told: list[str]) -> None:
    findings = lint(f"blacklist {{\n{device}\n}}", allow_listed=["3600a"], arrays={"3600a": array})
    assert warnings(findings) == told
    assert all("3600a" in finding.message for finding in findings)


MULTIPATH = "multipath {{\nwwid {}\nalias {}\n}}\n"


@pytest.mark.parametrize(
    ("luns", "refused"),
    [
        (MULTIPATH.format("b", "db"), True),
        (MULTIPATH.format("a", "db"), False),
        (MULTIPATH.format("b", "other"), False),
        (MULTIPATH.format("a", "other") + MULTIPATH.format("b", "db"), False),
    ],
)
def test_alias_of_another_configured_lun_is_an_error(luns: str, *, refused: bool) -> None:
    found = errors(lint(f"multipaths {{\n{luns}}}", aliases={"a": "db"}))
    assert found == (["alias-repeated"] if refused else [])


def test_an_alias_for_two_spellings_of_a_wwid_names_the_letter_case() -> None:
    found = lint(f"multipaths {{\n{MULTIPATH.format('36AB', 'db')}}}", aliases={"36ab": "db"})
    assert [each.code for each in found if "only in letter case" in each.message] == ["alias-repeated"]


def test_wwid_exception_allows_a_broad_pattern() -> None:
    text = 'blacklist {\nwwid ".*"\n}\nblacklist_exceptions {\nwwid "^3600"\n}'
    assert lint(text, allow_listed=["3600140500aa"]) == ()


def test_search_with_hostile_patterns_ends_and_is_reported() -> None:
    line = 'wwid "(' + "|".join(f"[^{digit}]*.?[0-9a-f]*" for digit in range(10)) + '){1,20}$"\n'
    luns = [f"3600140{number:025x}" for number in range(500)]
    findings = lint("blacklist {\n" + line * 20 + "}", allow_listed=luns)
    assert "hiding-not-judged" in warnings(findings)


def test_large_text_is_rejected_without_parsing() -> None:
    assert errors(lint("#" * (SIZE_LIMIT + 1))) == ["too-big"]
    assert errors(lint("é" * (SIZE_LIMIT // 2 + 1))) == ["too-big"]


@pytest.mark.parametrize("line", ["x y\n", "overrides {\nprioo alua\n}\n", "}\n", "x {\n", " \n", "rr_min_io 1\n"])
def test_errors_take_precedence_in_many_findings(line: str) -> None:
    body = line * (SIZE_LIMIT // 2 // len(line)) + "overrides {\nprio nosuch\n}\n"
    findings = lint(body)
    assert len(findings) <= FINDINGS_LIMIT
    assert errors(findings)


def test_message_truncates_a_long_value() -> None:
    (finding,) = lint(f"overrides {{\nprio {'x' * 1000}\n}}")
    assert len(finding.message) < 500


@given(hostile())
def test_any_text_can_be_linted_and_findings_are_sorted(text: str) -> None:
    findings = lint(
        text, versions=[text, "0.9.4"], allow_listed=[text, "3600"], arrays={"3600": text}, aliases={"3600": text}
    )
    assert [each.line for each in findings] == sorted(each.line for each in findings)


@given(nearly_right())
def test_text_that_the_simulated_daemon_misreads_is_an_error(text: str) -> None:
    if errors(lint(text)):
        return
    statements = configuration._sections(text)
    assert [(around, keyword, value) for around, keyword, value in statements if keyword] == flat(parse(text))


@given(trees())
def test_valid_settings_are_not_syntax_errors(tree: Tree) -> None:
    assert set(errors(lint(render(tree)))) <= {"defaults-not-here", "fixed-value", "alias-repeated"}


def test_queueing_raises_a_short_dev_loss_tmo():
    assert lint("overrides {\nno_path_retry 30\nfast_io_fail_tmo 15\ndev_loss_tmo 15\n}") == ()


@pytest.mark.parametrize(("version", "severity"), [("0.8.7", "warning"), ("0.8.5", "error")])
def test_rhel_has_protocol_sections(version, severity):
    (found,) = lint("overrides {\nprotocol {\ntype scsi:fcp\n}\n}", versions=[version])
    assert found.severity == severity


def test_file_of_a_node_may_have_what_the_overrides_may_not():
    text = (
        "\ufeffdefaults {\r\n\xa0user_friendly_names yes\nreservation_key 0x1\nmax_retries off\n}\n"
        'blacklist {\ndevice {\nvendor A\n}\n}\nmultipaths {\nmultipath {\nwwid "1A  2"\n}\n}\n'
    )
    assert lint(text, is_local=True) == ()
    assert "config set user-friendly" not in lint("defaults {\nuser_friendly_names yes\n}")[0].message
    assert errors(lint("defaults {\npath_selector round-robin 0\n}", is_local=True)) == ["bad-value", "extra-words"]
