"""An overloaded node must start a delivery within its deadline."""

import subprocess
import sys

import pytest
from apprise import Apprise

from pathfleet.system.alerts.services import instantiate


def test_a_webhook_loads_neither_the_rules_nor_all_services():
    command = sys.executable, "-X", "importtime", "-m", "pathfleet.system.alerts.delivery_process"
    letter = '{"url": "json://127.0.0.1/hook", "message": null}'
    ran = subprocess.run(command, input=letter, capture_output=True, text=True, check=True)
    assert '"error":null' in ran.stdout
    assert "pathfleet.core.doctor" not in ran.stderr
    assert "apprise.plugins.telegram" not in ran.stderr


@pytest.mark.filterwarnings("ignore:.imghdr. is deprecated")  # Apprise imports it if Python still has it
@pytest.mark.parametrize(
    "url",
    ["json://", "json://localhost?method=x", "jsons://u:p%40@localhost:8/a?+b=c&:d=e&rto=9", "json://localhost/#a"],
)
def test_a_webhook_is_read_as_apprise_reads_it(url):
    ours, theirs = instantiate(url), Apprise.instantiate(url)
    assert (ours and ours.url()) == (theirs and theirs.url())
