"""`pathfleet completion`: scripts that let a shell complete commands, options and WWIDs."""

from __future__ import annotations

import click
from click.shell_completion import BashComplete, get_completion_class

#: bash splits words at colons, which ids of the SAN and volumes have. So such a line is split at blanks here, and the
#: replies have only the part after the last colon.
_BASH = r"""%(complete_func)s() {
    local IFS=$'\n' line=${COMP_LINE:0:COMP_POINT} words=("${COMP_WORDS[@]}") number=$COMP_CWORD before="" type value
    if [[ ${line##*[[:blank:]]} == *:* && $COMP_WORDBREAKS == *:* ]]; then
        IFS=$' \t\n' read -ra words <<< "$line"
        number=$((${#words[@]} - 1))
        before=${words[number]%%:*}:
    fi
    COMPREPLY=()
    while IFS=, read -r type value; do
        case $type in
            dir) compopt -o dirnames ;;
            file) compopt -o default ;;
            plain) COMPREPLY+=("${value#"$before"}") ;;
        esac
    done < <(COMP_WORDS="${words[*]}" COMP_CWORD=$number %(complete_var)s=bash_complete "$1")
}
complete -o nosort -F %(complete_func)s %(prog_name)s
"""


class _Bash(BashComplete):
    """The script for bash."""

    source_template = _BASH


@click.command()
@click.argument("shell", type=click.Choice(("bash", "zsh", "fish")))
@click.pass_context
def completion(ctx: click.Context, shell: str) -> None:
    """Print the completion script for a shell.

    bash: `pathfleet completion bash > /etc/bash_completion.d/pathfleet`; zsh: `… zsh > "${fpath[1]}/_pathfleet"`;
    fish: `… fish > ~/.config/fish/completions/pathfleet.fish`.
    """
    kind = _Bash if shell == "bash" else get_completion_class(shell)
    assert kind is not None  # noqa: S101 - the three are click's own
    script = kind(ctx.find_root().command, {}, "pathfleet", "_PATHFLEET_COMPLETE").source()
    # The script for fish cuts descriptions at their first comma.
    click.echo(script.replace("string split ", "string split --max 1 "))
