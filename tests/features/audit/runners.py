"""The output of several hosts, as each program that runs a command on them prints it.

Each function gets the output by host. None stands for a host that cannot be reached.
"""

import json
from itertools import zip_longest

import yaml


def refused(host):
    return f"ssh: connect to host {host} port 22: No route to host"


def _result(host, text):
    if text is None:
        return {
            "changed": False,
            "msg": f"Failed to connect to the host via ssh: {refused(host)}",
            "unreachable": True,
        }
    text = text.rstrip("\n")
    return {"changed": True, "rc": 0, "stderr": "", "stdout": text, "stdout_lines": text.splitlines()}


def ad_hoc(outputs):
    return "".join(
        f"[ERROR]: Task failed\nOrigin: <adhoc>\n\n{host} | UNREACHABLE! => {_as_json(_result(host, text))}"
        if text is None
        else f"{host} | CHANGED | rc=0 >>\n{text}"
        for host, text in outputs.items()
    )


def one_line(outputs):
    escaped = {host: text and text.rstrip("\n").replace("\n", r"\n") for host, text in outputs.items()}
    return "".join(
        f"{host} | UNREACHABLE!: {refused(host)}\n" if text is None else f"{host} | CHANGED | rc=0 | (stdout) {text}\n"
        for host, text in escaped.items()
    )


def _as_json(value):
    return json.dumps(value, indent=4) + "\n"


def _as_yaml(value):
    return "\n" + "".join(f"    {line}" for line in yaml.safe_dump(value, width=60).splitlines(keepends=True))


def _playbook(shown, dump):
    def run(outputs):
        listed = "".join(
            f"fatal: [{host}]: UNREACHABLE! => {dump(_result(host, text))}" if text is None else f"changed: [{host}]\n"
            for host, text in outputs.items()
        )
        debug = "".join(
            f"ok: [{host}] => {dump(shown(_result(host, text)))}" for host, text in outputs.items() if text is not None
        )
        recap = "".join(f"{host:26} : ok=2    changed=1    unreachable=0    failed=0\n" for host in outputs)
        return f"\nPLAY [all] ***\n\nTASK [list] ***\n{listed}\nTASK [debug] ***\n{debug}\nPLAY RECAP ***\n{recap}"

    return run


def json_callback(outputs):
    task = {"hosts": {host: _result(host, text) for host, text in outputs.items()}, "task": {"name": "list"}}
    return _as_json({"plays": [{"tasks": [task]}], "stats": {host: {"ok": 1} for host in outputs}})


def _prefixed(error):
    def run(outputs):
        columns = [
            [f"{host}: {refused(host)}", error.format(host)]
            if text is None
            else [f"{host}: {line}" for line in text.splitlines()]
            for host, text in outputs.items()
        ]
        return "".join(f"{line}\n" for row in zip_longest(*columns) for line in row if line)

    return run


def _gathered(width):
    def run(outputs):
        alike = {}
        for host, text in outputs.items():
            alike.setdefault(text, []).append(host)
        failed, rule = alike.pop(None, []), "-" * width
        return "".join(
            [
                *(f"{host}: {refused(host)}\n" for host in failed),
                *(
                    f"{rule}\n{','.join(hosts)} ({len(hosts)})\n{rule}\n{text}"
                    for text, hosts in alike.items()
                    if text
                ),
                *(f"clush: {host}: exited with exit code 255\n" for host in failed),
            ]
        )

    return run


def pssh(outputs):
    return "".join(
        f"[{number}] 10:00:00 [FAILURE] {host} Exited with error code 255\nStderr: {refused(host)}\n"
        if text is None
        else f"[{number}] 10:00:00 [SUCCESS] root@{host}\n{text}"
        for number, (host, text) in enumerate(outputs.items(), 1)
    )


def salt(outputs):
    told = {host: "Minion did not return. [Not connected]" if text is None else text for host, text in outputs.items()}
    return "".join(
        f"{host}:\n" + "".join(f"    {line}\n" for line in text.splitlines()) for host, text in told.items()
    )


def headed(heading):
    def run(outputs):
        return "".join(
            f"{heading.format(host)}\n" + (f"{refused(host)}\n" if text is None else text)
            for host, text in outputs.items()
        )

    return run


_LOOP = "for h in {spaced}; do echo $h; ssh -o ConnectTimeout=5 root@$h {command}; done"
_ANSIBLE, _PLAYBOOK = "ansible all -b -a '{command}' -f 5", "ansible-playbook paths.yml"
_HEADINGS = ("=== {} ===", "--- {}", "##### {} #####", "# {}", "[{}]", "Host: {}", "{}:", "{}", "==> {}.txt <==")
#: The command line, and what it prints.
RUNNERS = {
    "ansible": (_ANSIBLE, ad_hoc),
    "ansible -o": (_ANSIBLE, one_line),
    "lines as JSON": (_PLAYBOOK, _playbook(lambda result: {"paths.stdout_lines": result["stdout_lines"]}, _as_json)),
    "message as JSON": (_PLAYBOOK, _playbook(lambda result: {"msg": result["stdout"]}, _as_json)),
    "lines as YAML": (_PLAYBOOK, _playbook(lambda result: {"msg": result["stdout_lines"]}, _as_yaml)),
    "result as YAML": (_PLAYBOOK, _playbook(lambda result: {"paths": result}, _as_yaml)),
    "JSON callback": (_PLAYBOOK, json_callback),
    "pdsh": ("pdsh -R ssh -w {commas} {command}", _prefixed("pdsh@desk: {}: ssh exited with exit code 255")),
    "clush": ("clush -w {commas} sudo {command}", _prefixed("clush: {}: exited with exit code 255")),
    "clush -b": ("clush -bw {commas} '{command}'", _gathered(15)),
    "dshbak": ("pdsh -w {commas} {command} | dshbak -c", _gathered(16)),
    "pssh": ("pssh -i -H '{spaced}' {command}", pssh),
    "salt": ("salt '*' cmd.run '{command}'", salt),
    "ssh": ("", headed("me@desk:~$ ssh -p 22 {} multipath -ll")),
    **{heading: (_LOOP, headed(heading)) for heading in _HEADINGS},
}


def session(runner, outputs, command="multipath -ll"):
    """Return the output with the prompt and the command line."""
    line, run = RUNNERS[runner]
    line = line.format(spaced=" ".join(outputs), commas=",".join(outputs), command=command)
    return f"me@desk:~$ {line}\n{run(outputs)}me@desk:~$ "
