"""The resolver merges device entries with the hardware table as the real multipath does."""

import random

import pytest

from pathfleet.core.config.language.effective import Resolver, layered, merged, of_text
from pathfleet.core.maps.maps import Model
from tests.meaning import real

ONTAP, LIO = Model("NETAPP", "LUN C-Mode", "9800"), Model("LIO-ORG", "disk", "4.0")
MODELS = ONTAP, LIO, Model("NETAPP", "LUN", "8200"), Model("PURE", "FlashArray", "8888"), Model("EXAMPLE", "A", "1")
VALUES = {"no_path_retry": ["fail", "queue", "7", "30"], "failback": ["manual", "15"], "dev_loss_tmo": ["60", "90"]}
ENTRIES = (
    'vendor "NETAPP"\nproduct "LUN"',
    'vendor "NETAPP"\nproduct "LUN.*"',
    'vendor "NETAPP"\nproduct "LUN"\nrevision "^9"',
    'vendor "(LIO-ORG|SUSE)"\nproduct ".*"',
    'vendor ".*"\nproduct ".*"',
    'vendor "PURE"',
)


def drawn_file(draw):
    def lines():
        return "".join(f"{key} {draw.choice(VALUES[key])}\n" for key in draw.sample([*VALUES], draw.randint(1, 2)))

    devices = "".join(f"device {{\n{entry}\n{lines()}}}\n" for entry in draw.choices(ENTRIES, k=3))
    return f"defaults {{\n{lines()}}}\ndevices {{\n{devices}}}\n"


def chosen(settings):
    resolver = Resolver(settings)
    return {(model, keyword): resolver.choose("w", model, keyword).value for model in MODELS for keyword in VALUES}


@pytest.mark.parametrize("suite", real.SUITES)
def test_files_on_top_of_the_hardware_table_give_the_values_that_multipath_prints(suite):
    if not real.is_possible():
        pytest.skip("needs mmdebstrap, and root or user namespaces")
    with real.root_of(suite) as root:
        built_in = of_text(real.printed(root, {}))
        assert [chosen(built_in)[model, "no_path_retry"] for model in (ONTAP, LIO)] == ["queue", "12"]
        for seed in range(40):
            draw = random.Random(seed)
            files = {"multipath.conf": drawn_file(draw), "multipath/conf.d/a.conf": drawn_file(draw)}
            predicted = chosen(layered(built_in, merged(files.values())))
            assert predicted == chosen(of_text(real.printed(root, files))), files
