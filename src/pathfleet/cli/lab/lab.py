"""`pathfleet lab`: break and repair a running simulated SAN, and import a real one.

The table of faults loads the whole simulation, so it is imported late.
"""
# ruff: noqa: PLC0415

from __future__ import annotations

import os
import tempfile
from functools import cached_property
from pathlib import Path

import click
from click.shell_completion import CompletionItem

from pathfleet import saved
from pathfleet.cli.terminal import render
from pathfleet.cli.terminal.lazy_group import LazyGroup
from pathfleet.errors import PathfleetError
from pathfleet.lab import MARKER
from pathfleet.lab.demo.client import LINE_LIMIT, Answer, GuestChange, Question, ask


def default_directory() -> Path:
    """Return this user's directory for a demo, which does not survive a reboot."""
    runtime = os.environ.get("XDG_RUNTIME_DIR")
    return Path(runtime, "pathfleet-demo") if runtime else Path(tempfile.gettempdir(), f"pathfleet-demo-{os.getuid()}")


def _control(ctx: click.Context, _: click.Parameter, named: Path | None) -> Path:
    """Return the socket of the lab in --directory, beside the settings file in use, or in the default directory."""
    config: Path | None = ctx.find_root().params.get("config_file")
    if named is None and config is not None and _may_be_of_demo(config):
        return config.parent / "control"
    return (named or default_directory()) / "control"


def _may_be_of_demo(config: Path) -> bool:
    """Return whether a settings file can be that of a demo, even of one that has stopped or was deleted."""
    try:
        return (config.parent / MARKER).exists() or not config.exists()
    except PermissionError:  # this user can read the directories of their own demos
        return False


_directory = click.option(
    "--directory",
    "control",
    type=click.Path(file_okay=False, path_type=Path),
    callback=_control,
    help="The directory of the demo. Default: that of PATHFLEET_CONFIG, or the default of `pathfleet demo`.",
)


@click.group(cls=LazyGroup, lazy={"import": "lab.importing:import_"})
def lab() -> None:
    """Break and repair the simulated SAN of a running demo."""


def _complete_component(ctx: click.Context, _: click.Parameter, incomplete: str) -> list[CompletionItem]:
    try:
        components = ask(ctx.params["control"], Question("show")).components
    except PathfleetError:
        return []
    return render.completions(components, incomplete)


class _FaultName(click.Choice[str]):
    """The name of a fault. The default is valid without a look at the table."""

    def __init__(self) -> None:
        self.case_sensitive = True

    @cached_property
    def choices(self) -> tuple[str, ...]:  # type: ignore[override]
        from pathfleet.lab.fabric.faults import FAULTS

        return tuple(FAULTS)

    def convert(self, value: object, param: click.Parameter | None, ctx: click.Context | None) -> str:
        return "break" if value == "break" else super().convert(value, param, ctx)


_fault_option = click.option(
    "--fault",
    type=_FaultName(),
    default="break",
    show_default=True,
    help="The fault; `pathfleet lab faults` explains each.",
)
_component = click.argument("component", metavar="COMPONENT", shell_complete=_complete_component)
_value = click.argument("value", default="")


@lab.command("break")
@_component
@_value
@_fault_option
@_directory
def break_(component: str, value: str, fault: str, control: Path) -> None:
    """Break a component of the lab.

    COMPONENT is a name that `pathfleet lab show` prints, HOST:sda for a path device, or 'PORT>PORT' for the path from
    an initiator to a target port. `pathfleet lab faults` lists the faults of each kind and those that need a VALUE.
    """
    _print_faults(ask(control, Question("break", component, fault, value)))


@lab.command("mend")
@click.argument("component", metavar="[COMPONENT]", default="", shell_complete=_complete_component)
@_value
@_fault_option
@click.option("--all", "everything", is_flag=True, help="Repair everything.")
@_directory
def mend(component: str, value: str, fault: str, control: Path, *, everything: bool) -> None:
    """Repair a component, or everything with --all."""
    if bool(component) == everything:
        raise click.UsageError("name the component to repair, or use --all")
    question = Question("repair-all") if everything else Question("repair", component, fault, value)
    _print_faults(ask(control, question))


@lab.command("attach")
@click.argument("lun", shell_complete=_complete_component)
@click.argument("host", shell_complete=_complete_component)
@_directory
def attach(lun: str, host: str, control: Path) -> None:
    """Attach a LUN to a host as a storage plug-in does."""
    ask(control, Question("attach", lun, value=host))
    render.print_line(f"attached {lun} to {host}")


@lab.command("detach")
@click.argument("lun", shell_complete=_complete_component)
@click.argument("host", shell_complete=_complete_component)
@_directory
def detach(lun: str, host: str, control: Path) -> None:
    """Detach a LUN from a host as a storage plug-in does.

    That removes its map, deletes its disks, and unmaps it.
    """
    ask(control, Question("detach", lun, value=host))
    render.print_line(f"detached {lun} from {host}")


_guest = click.argument("guest", type=click.IntRange(100, 999_999_999))
_plugin = click.option("--plugin", "by_plugin", is_flag=True, help="Attach the LUN only where the guest runs.")


@lab.command("add-disk")
@_guest
@click.argument("lun", shell_complete=_complete_component)
@_plugin
@_directory
def add_disk(guest: int, lun: str, control: Path, *, by_plugin: bool) -> None:
    """Add a disk to a running guest.

    It is a volume if the LUN has a volume group, or else the whole LUN.
    """
    _change_guest(control, GuestChange("add-disk", guest, lun=lun, by_plugin=by_plugin))
    render.print_line(f"added a disk on {lun} to VM {guest}")


@lab.command("move-disk")
@_guest
@click.argument("source", shell_complete=_complete_component)
@click.argument("lun", shell_complete=_complete_component)
@_plugin
@_directory
def move_disk(guest: int, source: str, lun: str, control: Path, *, by_plugin: bool) -> None:
    """Move a disk of a running guest to another LUN.

    Its old volume on the LUN SOURCE stays active.
    """
    _change_guest(control, GuestChange("move-disk", guest, lun=lun, source=source, by_plugin=by_plugin))
    render.print_line(f"moved a disk of VM {guest} from {source} to {lun}")


@lab.command("stop-guest")
@_guest
@_directory
def stop_guest(guest: int, control: Path) -> None:
    """Stop a guest, and detach the LUNs that it has from a plug-in."""
    _change_guest(control, GuestChange("stop", guest))
    click.echo(f"stopped VM {guest}")


@lab.command("start-guest")
@_guest
@click.argument("host", default="", shell_complete=_complete_component)
@_directory
def start_guest(guest: int, host: str, control: Path) -> None:
    """Start a stopped guest on HOST, or on its last host."""
    _change_guest(control, GuestChange("start", guest, host=host))
    click.echo(f"started VM {guest}")


@lab.command("pause-guest")
@_guest
@click.option("--io-error", is_flag=True, help="Pause it as QEMU does after an I/O error.")
@_directory
def pause_guest(guest: int, control: Path, *, io_error: bool) -> None:
    """Pause a guest, as `qm suspend` does."""
    _change_guest(control, GuestChange("set-status", guest, status="io-error" if io_error else "paused"))
    click.echo(f"paused VM {guest}")


@lab.command("resume-guest")
@_guest
@_directory
def resume_guest(guest: int, control: Path) -> None:
    """Resume a guest, as `qm resume` does. If its writes still fail, it pauses again."""
    _change_guest(control, GuestChange("set-status", guest, status="running"))
    click.echo(f"resumed VM {guest}")


def _change_guest(control: Path, change: GuestChange) -> None:
    ask(control, Question("guest", guest=change))


@lab.command("run")
@click.argument("timeline", type=click.Path(exists=True, dir_okay=False, path_type=Path))
@_directory
def run(timeline: Path, control: Path) -> None:
    """Run the faults of a timeline file in the lab. Returns immediately."""
    text = saved.read_text(timeline, LINE_LIMIT)
    ask(control, Question("run", text=text))
    click.echo(f"started {timeline}; `pathfleet lab show` shows the current faults")


@lab.command("show")
@render.output_option()
@_directory
def show(output: str, control: Path) -> None:
    """Show the components and current faults of the lab."""
    answer = ask(control, Question("show"))
    faulty: dict[str, list[str]] = {}
    for fault in answer.faults:
        faulty.setdefault(fault.component, []).append(f"{fault.fault} {fault.value}".strip())
    shown = {name: f"{name} ({device})" for name, device in answer.devices.items()}
    rows = [(shown.get(name, name), kind, ", ".join(faulty.pop(name, ()))) for name, kind in answer.components.items()]
    rows += [(name, "", ", ".join(those)) for name, those in faulty.items()]
    render.show(answer, output, lambda: render.print_table(("COMPONENT", "KIND", "FAULT"), rows))


@lab.command("faults")
@render.output_option()
def faults(output: str) -> None:
    """List the faults with their components and values."""
    from pathfleet.lab.fabric.faults import FAULTS

    document = [
        {"fault": name, "applies-to": fault.applies_to, "value": fault.value or None, "help": fault.help}
        for name, fault in FAULTS.items()
    ]
    rows = [(name, ", ".join(fault.applies_to), fault.value, fault.help) for name, fault in FAULTS.items()]
    render.show(document, output, lambda: render.print_table(("FAULT", "OF", "VALUE", "MEANS"), rows))


def _print_faults(answer: Answer) -> None:
    if not answer.faults:
        click.echo("nothing is broken")
    for fault in answer.faults:
        render.print_line(f"now: {fault.fault} {fault.component} {fault.value}".rstrip())
