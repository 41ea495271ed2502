"""The rules of consent, for a request to the API and for a command."""

import click
import pytest
from click.testing import CliRunner
from msgspec.structs import replace

from pathfleet.cli.terminal import confirm
from pathfleet.cluster.change.consent import Consent
from pathfleet.core.text.plan import ChangePlan, Dangerous, PlanChanged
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


SHOWN = ChangePlan(
    changes=(
        "free vm:a of 8 MiB",
        "hold 20:00:00:25:b5:00:10:11 until 2027-01-09 23:59 UTC",
        "queue I/O for 60 s",
        "seen 9 s ago, vm:b",
    ),
    affected=("VM 100", "VM 101"),
    dangers=("pve2 has had no path for 59 s, since 22:10:05",),
    question="Free it?",
    identity=("uuid-1",),
    reasons=("paths are down on pve1", "paths are down on pve2"),
)


def reworded(old, new):
    changes = tuple(step.replace(old, new) for step in SHOWN.changes)
    return replace(SHOWN, changes=changes, dangers=(SHOWN.dangers[0].replace(old, new),))


@pytest.mark.parametrize(
    ("second", "news"),
    [
        (SHOWN, None),
        (reworded("2027-01-09 23:59", "2027-01-10 00:01"), None),
        (reworded("59 s", "1 h 2 min"), None),
        (reworded("9 s ago", "2 min ago"), None),
        (reworded("22:10:05", "22:10:06"), None),
        (replace(SHOWN, warnings=("pve3 is in maintenance",)), None),
        (replace(SHOWN, changes=SHOWN.changes[:1], affected=("VM 101",), dangers=()), None),
        (replace(SHOWN, reasons=SHOWN.reasons[1:]), None),
        (DONE, None),
        (replace(SHOWN, reasons=("paths are down on pve3",)), "paths are down on pve3"),
        (reworded("8 MiB", "64 MiB"), "free vm:a of 64 MiB"),
        (reworded("10:11", "10:12"), "hold 20:00:00:25:b5:00:10:12"),
        (reworded("60 s", "5 s"), "queue I/O for 5 s"),
        (reworded("pve2", "pve3"), "pve3 has had no path"),
        (replace(SHOWN, unchecked=("pve3 was not checked",)), "pve3 was not checked"),
        (replace(SHOWN, affected=("VM 102",)), "it affects VM 102"),
        (replace(SHOWN, identity=("uuid-2",)), "no longer the same"),
        (replace(SHOWN, question="Free it and its snapshots?"), "its snapshots"),
    ],
)
@pytest.mark.parametrize("reader", [{"yes": False}, {"digest": SHOWN.digest}], ids=["person", "request"])
def test_a_yes_covers_only_the_plan_that_was_shown(second, news, reader):
    consent = Consent(force=True, **reader)
    assert consent.allows(SHOWN)
    if news:
        with pytest.raises(PlanChanged, match=f"(?s)^nothing was changed.*again.*{news}"):
            consent.check(second)
    else:
        consent.check(second)


def test_a_client_that_has_read_no_plan_is_stopped_only_by_a_danger_or_an_open_question():
    other = ChangePlan(changes=("name it twice",), affected=("VM 100",))
    for consent, first in ((Consent(), ASKING), (Consent(yes=False), HARMLESS)):
        assert consent.allows(first)
        consent.check(other)
        with pytest.raises(Dangerous):
            consent.check(DANGER)
    with pytest.raises(PlanChanged, match="it asks: Free it"):
        consent.check(ASKING)


def test_a_request_is_refused_unless_its_digest_names_the_plan():
    assert Consent(force=True, digest=SHOWN.digest).allows(reworded("59 s", "1 min"))
    assert not Consent(digest=SHOWN.digest).allows(DONE)
    with pytest.raises(PlanChanged) as refusal:
        Consent(digest=SHOWN.digest).allows(ASKING)
    assert refusal.value.plan == ASKING


def test_a_digest_covers_fewer_reasons_to_ask_but_no_other():
    consent = Consent(force=True, digest=SHOWN.digest)
    assert consent.allows(replace(SHOWN, reasons=SHOWN.reasons[1:]))
    assert consent.allows(replace(SHOWN, reasons=(), question=None))
    for other in (replace(SHOWN, reasons=("paths are down on pve3",)), replace(SHOWN, question="Free all?")):
        with pytest.raises(PlanChanged):
            consent.allows(other)
