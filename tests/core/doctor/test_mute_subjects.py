"""The subject of a mute is stored as findings spell it, or else the mute would cover nothing."""

import pytest
from msgspec.structs import replace

from pathfleet.core.doctor.mute_subjects import meant
from pathfleet.core.report.detail import MapDetail
from pathfleet.core.storage import storagecfg
from pathfleet.errors import BadRequest
from tests.core.doctor.published import cause, published
from tests.core.examined import OTHER, WWID, column
from tests.core.tables import table

CLUSTER = published(
    column("pve1", details={WWID: MapDetail(name="db")}),
    causes=(replace(cause("switch:A/1", WWID), name="rack-3"),),
    storages=storagecfg.parse("lvm: san\n\tvgname san\n\nlvm: db\n\tvgname db\n"),
    lun_labels={WWID: "erp#7"},
)


@table(
    ("typed", "code", "subject", "warns"),
    {
        "a node": ("pve1", "clock-skew", "pve1", False),
        "the cluster": ("cluster", "version-spread", "cluster", False),
        "a WWID": (WWID, "single-path", WWID, False),
        "an alias": ("db", "luns-degraded", WWID, False),
        "a storage": ("san", "lvm-autoactivation", "san", False),
        "a storage with the name of a LUN": ("db", "lvm-autoactivation", "db", True),
        "a cause": ("switch:A/1", "part-down", "switch:A/1", False),
        "the name of a component": ("rack-3", "part-down", "switch:A/1", False),
        "a LUN that can appear later": (OTHER, "single-path", OTHER, True),
        "a typing error": ("pve11", "clock-skew", "pve11", True),
    },
)
def test_the_subject_of_what_an_admin_types(typed, code, subject, warns):
    stored, warning = meant(typed, code, CLUSTER)
    assert stored == subject
    assert bool(warning) == warns


def test_a_label_is_refused_because_it_can_change():
    with pytest.raises(BadRequest, match=WWID):
        meant("erp#7", "single-path", CLUSTER)
