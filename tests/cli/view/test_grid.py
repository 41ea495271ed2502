from pathfleet.cli.view.grid import grid
from tests.cli.documents import cell, document, lun


def lines(*luns):
    found = document(*luns)
    return ["".join(text for text, _ in line) for line in grid(found.luns, found, 80, None).lines[1:]]


def test_a_lun_that_only_some_nodes_of_a_column_have_shows_their_number():
    half = cell("degraded", 2, 4)
    everywhere, few = lines(lun("all", **{f"pve{n}": half for n in range(1, 17)}), lun("few", pve1=half, pve2=half))
    assert (" on " in everywhere, "2/4 on 2 of 16" in few) == (False, True)


def test_long_wwids_of_namespaces_keep_their_end():
    assert [line.split()[0][-2:] for line in lines(*(lun(f"eui.{n:032x}", a=cell()) for n in (1, 2)))] == ["01", "02"]
