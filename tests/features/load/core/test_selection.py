"""What the argument of `top` stands for, and which nodes have its figures."""

import pytest

from pathfleet.errors import NotFound
from pathfleet.features.load.core.selection import nodes_to_ask, select
from tests.core.fabric.reports import NOW
from tests.core.tables import table
from tests.core.view.clusters import DB, ERP, WEB, cluster, host

STORAGES = f"multipath: san\n\nlvm: vms\n\tvgname vms\n\tbase san:{DB}\n\tshared 1\n"


def site():
    """Return nodes with both LUNs of one array, with one of them, and with none."""
    return cluster(STORAGES, both=host(ERP), web=host(db=None), none=host(db=None, web=None))


@table(
    ("name", "subject", "wwids", "asked"),
    {
        "no name": (None, "cluster", None, {"both", "web", "none"}),
        "a guest, whose neighbors on the array can slow it": ("erp", "guest", {DB}, {"both", "web"}),
        "a LUN": (WEB, "lun", {WEB}, {"both", "web"}),
        "a storage on one LUN": ("vms", "lun", {DB}, {"both", "web"}),
        "a node": ("node:web", "component", None, {"web"}),
        "a port": ("host-port:web/a", "component", {WEB}, {"web"}),
    },
)
def test_a_name_selects_its_luns_and_nodes(name, subject, wwids, asked):
    view = site()
    selection = select(view, name, NOW)
    assert (selection.subject, selection.wwids, nodes_to_ask(view, selection)) == (subject, wwids, asked)


def test_a_node_whose_luns_are_unknown_is_asked_too():
    view = cluster(n1=host(ERP), n2=host(db=None, web=None, age=181))
    assert nodes_to_ask(view, select(view, "erp", NOW)) == {"n1", "n2"}


def test_an_unknown_name_does_not_select_everything():
    with pytest.raises(NotFound):
        select(site(), "nonsense", NOW)
