from __future__ import annotations

import pytest
from msgspec.structs import replace

from pathfleet.core.matrix.published import CUT, Published, read
from pathfleet.core.report import examination, report, users
from pathfleet.core.report.detail import MapDetail
from pathfleet.core.wire import wire
from tests.core.matrix.columns import FAILED, NOW, OPTIMAL
from tests.core.matrix.reports import MISLED
from tests.proxmox import status

HEALTHY, BROKEN = {"w": OPTIMAL}, {"w": FAILED}


def info(release="0.6.0", **more):
    return {
        "pathfleet": wire.stamp({"multipathd": "running", "start": 5, "versions": {"pathfleet": release}, **more}, NOW)
    }


def maps(found=HEALTHY, key="multipath"):
    return {key: report.plain(found, NOW)}


def details(of=HEALTHY, *, key="multipath-detail", name="db", age=0, **more):
    return {
        key: wire.stamp({"maps": {"w": {"name": name}}, "report": of and report.fingerprint(of), **more}, NOW - age)
    }


def used(name="/data", start=5):
    return {users.KEY: users.encode([users.User("mount", name, frozenset("w"))], start)}


WITH_NVME = info(nvme={"version": 1})


@pytest.mark.parametrize(
    ("values", "torn"),
    [
        pytest.param(maps() | details(), False, id="unchanged"),
        pytest.param(maps(BROKEN) | details(BROKEN, name="new"), False, id="both changed"),
        pytest.param(maps(BROKEN) | details(), True, id="report is ahead"),
        pytest.param(maps() | details(BROKEN, name="new"), True, id="details are ahead"),
        pytest.param(maps(BROKEN) | details(None), False, id="older release"),
        pytest.param(details(), False, id="no report"),
        pytest.param(maps(), False, id="no details"),
        pytest.param(WITH_NVME | maps(key="pathfleet-nvme"), False, id="namespaces fit"),
        pytest.param(
            WITH_NVME | maps(BROKEN, "pathfleet-nvme") | details(key="pathfleet-nvme-detail"),
            True,
            id="namespaces are ahead",
        ),
    ],
)
def test_details_of_another_report_mean_that_the_node_is_still_writing(values, torn):
    assert read(values).torn is torn
    assert read(values, read(maps() | details())).torn is torn


@pytest.mark.parametrize(
    ("values", "known"),
    [
        pytest.param(info(), True, id="no details"),
        pytest.param(info() | details(age=180), True, id="details 180 s apart"),
        pytest.param(info() | details(age=181), False, id="details 181 s apart"),
        pytest.param(info() | {"multipath-detail": b"{"}, False, id="invalid details"),
        pytest.param(info() | details(cut=1), False, id="details were cut"),
        pytest.param(details(), False, id="no agent"),
    ],
)
def test_names_are_known_only_with_complete_details(values, known):
    assert read(maps() | values).has_names is known


def test_no_values_are_neither_torn_nor_named():
    assert (Published().torn, Published().has_names) == (False, False)


def test_a_new_name_replaces_the_earlier_one():
    assert read(maps() | details(name="new"), read(maps() | details())).details == {"w": MapDetail(name="new")}


def test_flags_that_did_not_fit_count_once_their_report_arrives():
    both = {"v": OPTIMAL, "w": OPTIMAL}
    short = details(both, cut=1, kinds={"a": {"flags": ["suspended"]}, "b": {}}, letters="ab")
    early = read(maps({"u": OPTIMAL, "w": OPTIMAL}) | short)
    assert [*early.details] == ["w"]
    assert read(maps(both) | short, early).details["v"].flags == ("suspended",)


@pytest.mark.parametrize(
    ("values", "names"),
    [
        pytest.param(info() | used(), ["/data"], id="unchanged"),
        pytest.param(info() | used("/srv"), ["/srv"], id="changed"),
        pytest.param(info(), None, id="removed"),
        pytest.param(info(start=6) | used(), None, id="of an earlier start"),
        pytest.param(used(), None, id="no agent"),
    ],
)
def test_only_the_current_users_of_the_running_agent_count(values, names):
    found = read(values, read(info() | used())).users
    assert (found and [user.name for user in found.users]) == names


@pytest.mark.parametrize(
    ("release", "version", "found"),
    [
        pytest.param("0.4.0", 1, MISLED, id="current"),
        pytest.param("0.6.0", 2, None, id="later form"),
    ],
)
def test_an_examination_counts_only_if_its_agent_keeps_it_up_to_date(release, version, found):
    value = examination.encode(replace(MISLED, version=version))
    assert read(info(release) | {examination.KEY: value}).examination == found


ALL_CONNECTIONS = {"pathfleet-nvme-fabric": wire.stamp({"of": "all"}, NOW)}


@pytest.mark.parametrize(
    ("values", "counted"),
    [
        pytest.param(WITH_NVME | ALL_CONNECTIONS, "all", id="with namespaces"),
        pytest.param(WITH_NVME, "maps", id="without namespaces"),
        pytest.param(info() | ALL_CONNECTIONS, "maps", id="left by a downgrade"),
        pytest.param(info(nvme={"version": 2}) | ALL_CONNECTIONS, "maps", id="later form"),
    ],
)
def test_connections_include_namespaces_only_if_the_agent_reads_them(values, counted):
    assert read({"pathfleet-fabric": wire.stamp({"of": "maps"}, NOW)} | values).fabric.of == counted


def test_invalid_namespaces_keep_the_last_valid_ones():
    found = read(WITH_NVME | {"pathfleet-nvme": b"{"}, read(WITH_NVME | maps(key="pathfleet-nvme")))
    assert (found.doubt, found.nvme.doubt.kind, found.nvme.report.maps) == (None, "error", HEALTHY)


def test_details_that_were_cut_are_no_invalid_value():
    found = read(WITH_NVME | maps() | details(cut=1) | {"pathfleet-nvme-detail": b"{"})
    (invalid,) = found.invalid
    assert found.warnings == (CUT, invalid)


@pytest.mark.parametrize(
    ("published", "kind"),
    [
        pytest.param(Published(trouble="invalid"), "error", id="other words"),
        pytest.param(Published(trouble="full", trouble_kind="unaccepted"), "unaccepted", id="the kind counts"),
    ],
)
def test_trouble_is_an_error_unless_the_store_rejects_reports(published, kind):
    assert published.doubt.kind == kind


def test_a_new_report_of_proxmox_ve_replaces_the_earlier_one():
    old, new = ({"multipath": status.value(NOW, [{"wwid": "w", "state": state}])} for state in ("optimal", "failed"))
    assert read(new, read(old)).proxmox.report.maps["w"].state == "failed"
