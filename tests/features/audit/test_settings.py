"""The settings of a host compared with their effect, from the script and from a pasted listing."""

import msgspec
import pytest

from tests.features.audit.hosts import UP, audit_of, listing, scripted, wwid

BUILT_IN = 'devices {\ndevice {\nvendor "ACME"\nproduct "Box"\nno_path_retry 18\nprio "alua"\n}\n}\n'


def defaults(line):
    return f"defaults {{\npolling_interval 5\n{line}\n}}\n"


def advice(text, code):
    audit = audit_of(a=text)
    assert audit.result == "healthy"
    return [problem.seen for problem in audit.advice if problem.code == code]


def script_output(root, *, queueing, file="", config="", vendors=("ACME",), **fields):
    maps = []
    for lun, vendor in enumerate(vendors):
        paths = [{"dev": f"sd{'ab'[lun]}{letter}", "dm_st": "active", "chk_st": "ready"} for letter in "ab"]
        features = "0" if queueing in ("-", "off") else "1 queue_if_no_path"
        names = {"name": f"lun{lun}", "uuid": wwid(lun), "vend": vendor, "prod": "Box"}
        maps.append(names | {"queueing": queueing, "features": features, "path_groups": [{"paths": paths}]} | fields)
    (root / "etc").mkdir()
    (root / "etc/multipath.conf").write_text(file)
    return scripted(root, "a", msgspec.json.encode({"maps": maps}).decode(), config or defaults(""))


@pytest.mark.parametrize(
    ("queueing", "fields", "is_advised"),
    [
        ("-", {}, True),
        ("off", {}, False),
        ("12 chk", {}, False),
        ("-", {"features": "1 queue_if_no_path"}, False),
        ("-", {"features": ""}, False),
    ],
    ids=["not set", "fail", "a number", "the feature", "unknown"],
)
def test_a_map_without_no_path_retry_is_advice(tmp_path, queueing, fields, is_advised):
    seen = advice(script_output(tmp_path, queueing=queueing, **fields), "never-queues")
    assert seen == ["no_path_retry is not set on a"] * is_advised


@pytest.mark.parametrize(
    ("config", "is_advised"), [(defaults(""), True), (defaults("no_path_retry fail"), False), ("", False)]
)
def test_a_listing_needs_the_settings_to_tell_that_from_fail(config, is_advised):
    text = f"root@a:~# multipath -ll\n{listing(UP, UP, features='0')}"
    if config:
        text += f"root@a:~# multipathd show config\n{config}"
    assert len(advice(text, "never-queues")) == is_advised


SIXTY = defaults("no_path_retry 60")
OVERRIDES = "overrides {\nno_path_retry 60\n}\n"


@pytest.mark.parametrize(
    ("file", "config", "vendors", "is_advised"),
    [
        (SIXTY, SIXTY + BUILT_IN, ["ACME"], True),
        (SIXTY, SIXTY + BUILT_IN, ["OTHER"], False),
        (SIXTY, SIXTY + BUILT_IN, ["ACME", "OTHER"], False),
        (SIXTY + BUILT_IN, SIXTY + BUILT_IN, ["ACME"], False),
        (SIXTY + OVERRIDES, SIXTY + BUILT_IN + OVERRIDES, ["ACME"], False),
        (SIXTY, defaults("") + BUILT_IN, ["ACME"], False),
        (defaults("no_path_retry 18"), defaults("no_path_retry 18") + BUILT_IN, ["ACME"], False),
        (defaults("prio const"), defaults("prio const") + BUILT_IN, ["ACME"], False),
    ],
    ids=[
        *("outranked", "no entry", "a fallback for another array", "an entry of the admin", "also in overrides"),
        *("not read yet", "equal", "the array needs its value"),
    ],
)
def test_a_default_that_a_built_in_entry_outranks_is_advice(tmp_path, file, config, vendors, is_advised):
    text = script_output(tmp_path, queueing="18 chk", file=file, config=config, vendors=vendors)
    assert advice(text, "default-outranked") == ["no_path_retry is 60 in `defaults` but the maps use 18"] * is_advised
