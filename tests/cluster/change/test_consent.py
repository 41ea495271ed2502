"""The two rules of consent, for a request to the API and for a command."""

import click
import pytest
from click.testing import CliRunner

from pathfleet.cli.terminal import confirm
from pathfleet.cluster.change.consent import Consent
from pathfleet.core.text.plan import ChangePlan, Dangerous
from pathfleet.errors import Refused

HARMLESS = ChangePlan(changes=("name it",))
ASKING = ChangePlan(changes=("free it",), question="Free it?")
DANGER = ChangePlan(changes=("free it",), question="Free it?", dangers=("VM 100 uses it",))
UNCHECKED = ChangePlan(changes=("free it",), unchecked=("pve3 was not checked",))
DONE = ChangePlan(no_change="it is gone")


def run(plan, *options):
    """Return whether a command without a terminal made the change, its error and its output."""
    made = []

    @click.command()
    @confirm.changes(force="Force it.")
    def command(consent):
        made.append(consent.allows(plan))

    result = CliRunner().invoke(command, options)
    return made == [True], result.exception and type(result.exception), result.output


@pytest.mark.parametrize(
    ("plan", "options", "is_made", "error"),
    [
        (HARMLESS, "", True, None),
        (HARMLESS, "--dry-run", False, None),
        (ASKING, "", False, Refused),
        (ASKING, "--force", False, Refused),
        (ASKING, "--yes", True, None),
        (ASKING, "--dry-run", False, None),
        (DANGER, "--yes", False, Dangerous),
        (DANGER, "--force", False, Refused),
        (DANGER, "--force --yes", True, None),
        (DANGER, "--dry-run", False, Dangerous),
        (DANGER, "--dry-run --force", False, None),
        (UNCHECKED, "--yes", False, Dangerous),
        (UNCHECKED, "--force", True, None),
        (DONE, "", False, None),
    ],
)
def test_a_script_changes_only_what_it_agreed_to(plan, options, is_made, error):
    assert run(plan, *options.split())[:2] == (is_made, error)


def test_a_command_shows_what_it_did_not_do_and_what_it_overrode():
    assert run(DONE)[2] == "no change: it is gone\n"
    assert run(ASKING)[2] == "free it\n"
    assert run(DANGER, "--force", "--yes")[2] == "forced: VM 100 uses it\n"


def test_a_request_answers_the_question_but_overrides_no_danger():
    assert Consent().allows(ASKING)
    assert Consent(force=True).allows(DANGER)
    assert not Consent(dry_run=True).allows(DANGER)
    with pytest.raises(Dangerous, match=r"^nothing was changed: VM 100 uses it$"):
        Consent().allows(DANGER)
