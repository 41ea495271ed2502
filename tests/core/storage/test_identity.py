"""Whether a path still leads to its LUN, by the page of identification (SPC-4, 7.8.6)."""

from pathfleet.core.storage.identity import answer, designators
from tests.core.tables import table

OURS, OTHER = "6001405" + "a" * 25, "6001405" + "b" * 25


def designator(code_set, kind, value):
    return bytes([code_set, kind, 0, len(value)]) + value


def naa(digits, *, of_port=False):
    return designator(1, 0x13 if of_port else 3, bytes.fromhex(digits))


def t10(text):
    return designator(2, 1, text.encode())


def page(*names, peripheral=0):
    body = b"".join(names)
    return bytes([peripheral, 0x83]) + len(body).to_bytes(2) + body


EUI = designator(1, 2, bytes.fromhex("0123456789abcdef"))


@table(
    ("content", "wwids"),
    {
        "NAA": (page(naa(OURS)), [f"3{OURS}"]),
        "EUI-64 and NAA": (page(EUI, naa(OURS)), ["20123456789abcdef", f"3{OURS}"]),
        "a vendor's text": (page(t10("LIO-ORG  disk\0")), ["1LIO-ORG_disk"]),
        "NAA as a SCSI name": (page(designator(3, 8, f"naa.{OURS.upper()}\0".encode())), [f"3{OURS}"]),
        "EUI-64 as a SCSI name": (page(designator(3, 8, b"eui.0123456789ABCDEF")), ["20123456789abcdef"]),
        "the name of a port": (page(naa("5001405000000001", of_port=True)), []),
        "an IQN": (page(designator(3, 8, b"iqn.2026-01.org.example")), []),
        "only zeros": (page(naa("0" * 32)), []),
        "an unmapped LUN number": (page(naa(OURS), peripheral=0x7F), []),
        "a disk that is not connected": (page(naa(OURS), peripheral=0x20), []),
        "a page that was cut off": (page(EUI, naa(OURS))[:-1], []),
        "a name that runs past the page": (page(naa(OURS)[:-4]) + b"junk", []),
        "no page": (b"", []),
    },
)
def test_only_the_names_of_a_connected_lun_count(content, wwids):
    assert designators(content) == wwids


@table(
    ("wwid", "now", "earlier", "expected"),
    {
        "the same LUN": (f"3{OURS}", page(EUI, naa(OURS)), b"", f"3{OURS}"),
        "its WWID is in capitals": (f"3{OURS.upper()}", page(naa(OURS)), b"", f"3{OURS.upper()}"),
        "another LUN": (f"3{OURS}", page(EUI, naa(OTHER)), b"", f"3{OTHER}"),
        "a name of another type proves nothing": (f"3{OURS}", page(EUI, naa("5001405000000001")), b"", None),
        "nor does an unmapped number": (f"3{OURS}", page(naa(OTHER), peripheral=0x7F), b"", None),
        "a custom WWID, and the kernel's page": ("serial1", page(naa(OURS)), page(naa(OURS)), "serial1"),
        "a custom WWID, and another page": ("serial1", page(naa(OTHER)), page(naa(OURS)), f"3{OTHER}"),
        "a custom WWID alone": ("serial1", page(naa(OTHER)), b"", None),
        "all LUNs share a text": ("serial1", page(t10("BOX"), naa(OTHER)), page(t10("BOX"), naa(OURS)), f"3{OTHER}"),
        "the array has only texts": ("1BOX_1", page(t10("BOX 2")), page(t10("BOX 1")), "1BOX_2"),
    },
)
def test_a_path_leads_to_another_lun_only_if_a_name_of_the_same_type_differs(wwid, now, earlier, expected):
    assert answer(wwid, now, earlier) == expected
