"""One text with several hosts, commands or reports. Nothing in it is dropped."""

import random
import tempfile
import textwrap
from pathlib import Path

import pytest

from pathfleet.features.audit.audit import Audited
from pathfleet.features.audit.outputs import commands
from pathfleet.features.audit.outputs.pieces import Budget
from pathfleet.lab.fabric import san_file
from pathfleet.lab.fabric.faults import inflict
from pathfleet.system.maps.multipathd import Multipathd
from tests.features.audit.hosts import DOWN, UP, audit_of, audited, captured, cells, listing, of_lab, scripted
from tests.features.audit.runners import RUNNERS, refused, session
from tests.lab import shapes
from tests.truth import timelapse
from tests.truth.stepped import stepped

GOOD, HALF, LOGS = listing(UP, UP), listing(UP, DOWN), listing(UP, DOWN, lun=2, name="logs")
SUBSYSTEM = """nvme-subsys1 - NQN=nqn.2020-01.com.example:box
\\
 +- nvme1 tcp traddr=192.0.2.10,trsvcid=4420 live optimized
"""
SECOND = " +- nvme2 tcp traddr=192.0.2.11,trsvcid=4420 live optimized\n"


def columns(text):
    """Return the paths of each node, or `?` if it is unknown."""
    found = captured(file=text)
    assert len({each.node for each in found}) == len(found)
    counts = cells(Audited(found).document())
    return {
        each.node: "?"
        if each.trouble
        else " ".join(cell.split()[1] for (_, node), cell in sorted(counts.items()) if node == each.node)
        for each in found
    }


def on(host, command, output=""):
    return f"root@{host}:~# {command}\n{output}"


@pytest.fixture(scope="module")
def lab_outputs():
    """Listings and runs of the script on the hosts of a lab, before and after a fault."""

    async def look(directory):
        found = []
        async with stepped(san_file.load(shapes.SHAPES["core-edge"]), directory) as lab:
            for step in ("before", "after"):
                await lab.after(1, 30, 30)
                scripts = await of_lab(lab.san, directory / step)
                replies = [await Multipathd(node.multipathd_socket).maps() for node in lab.san.nodes.values()]
                found.append((replies, scripts))
                inflict(
                    lab.san, "break", next(name for name, of in lab.san.components().items() if of == "controller")
                )
        return found

    with tempfile.TemporaryDirectory() as directory:
        return timelapse.run(look(Path(directory)))


def as_listing(maps):
    return "".join(
        listing(
            *(f"{path.dm_st} {path.chk_st} {path.dev_st}" for group in each.path_groups for path in group.paths),
            lun=lun,
            name=each.name,
        )
        for lun, each in enumerate(maps, 1)
    )


@pytest.mark.system
@pytest.mark.parametrize("runner", RUNNERS)
def test_hosts_in_one_text_give_the_result_of_separate_files(runner, lab_outputs):
    listings = [as_listing(maps) for replies, _ in lab_outputs for maps in replies]
    assert len({*listings}) > 1
    for seed in range(6):
        chance = random.Random(seed)
        hosts = chance.sample(["n1", "n2", "db-07", "nvme3.example.org", "192.0.2.7", "n10"], chance.randint(2, 5))
        outputs = {host: chance.choice([*listings, None, None, ""]) for host in hosts[1:]}
        outputs = dict(chance.sample([*outputs.items(), (hosts[0], chance.choice(listings))], len(hosts)))
        answered = {host: text for host, text in outputs.items() if text != ""}
        texts = [(session(runner, outputs), outputs)]
        if len(answered) > 1:
            texts.append((RUNNERS[runner][1](answered), answered))
        for printed, given in texts:
            text = printed.replace("\n", "\r\n") if seed % 3 == 0 else printed
            together, apart = audit_of(file=text), audit_of(**{host: text or "" for host, text in given.items()})
            assert {row.node: row.maps_known for row in together.nodes} == {h: bool(t) for h, t in given.items()}, text
            assert (together.result, cells(together)) == (apart.result, cells(apart)), text


@pytest.mark.parametrize("runner", ["ansible", "lines as JSON", "pdsh", "clush -b", "pssh", "=== {} ==="])
def test_the_script_can_run_through_these_programs(runner, lab_outputs):
    scripts = lab_outputs[1][1]
    *found, lost = captured(file=session(runner, scripts | {"n9": None}, "sh capture.sh"))
    assert found == captured(**scripts)
    assert (lost.node, "No route to host" in lost.trouble) == ("n9", True)


@pytest.mark.parametrize("runner", RUNNERS)
def test_hosts_that_all_failed_are_named(runner):
    assert columns(session(runner, {"n1": None, "n2": None})) == {"n1": "?", "n2": "?"}


def test_a_failed_host_gives_exit_code_3_and_its_reason():
    code, found = audited("-", stdin=session("ssh", {"n1": GOOD, "n2": None}).encode())
    assert (code, [each["node"] for each in found["captures"]]) == (3, ["n1", "n2"])
    assert refused("n2") in str(found["problems"])


@pytest.mark.parametrize(
    "error",
    [
        "",
        "ssh: Could not resolve hostname b: Name or service not known\n",
        "root@192.0.2.2: Permission denied (publickey).\n",
        "Host key verification failed.\n",
        "Authorized use only.\nbash: multipath: command not found\n",
        f"{GOOD}client_loop: send disconnect: Broken pipe\n",
        f"{GOOD}Connection to b closed by remote host.\n",
    ],
)
def test_a_host_without_a_whole_answer_is_unknown(error):
    text = f"$ ssh a multipath -ll\n{GOOD}$ ssh -i key -l root b 'sudo multipath -ll'\n{error}"
    assert columns(text) == {"a": "2/2", "b": "?"}
    assert columns(f"{text}$ ssh b multipath -ll\n{GOOD}") == {"a": "2/2", "b": "2/2"}


@pytest.mark.parametrize(
    ("prompt", "node"),
    [
        ("sh-5.1# ", "file"),
        ("-bash-4.2$ ", "file"),
        ("/ # ", "file"),
        ("➜  ~ ", "file"),
        ("[10:43 xen1 ~]# ", "xen1"),
        ("(env) root@a:~# ", "a"),
        ("[root@a /etc]# ", "a"),
        ("a:/etc # ", "a"),
        ("┌──(root㉿a)-[~]\n└─# ", "a"),
    ],
)
def test_prompts_end_an_output(prompt, node):
    text = f"{prompt}multipath -ll\n{HALF}Connection to a closed.\n{prompt}uptime\n up 3 days\n{prompt}exit\n"
    assert columns(text) == {node: "1/2"}


@pytest.mark.parametrize(
    "other",
    [
        on("b", "uptime", " up 3 days\n"),
        on("b", "ssh c uptime", f"{refused('c')}\n"),
        on("b", "ssh a", "Last login: today\n"),
        on("b", "multipath -ll > saved.txt"),
        on("b", "ansible all -m ping", 'c | UNREACHABLE! => {"msg": "no"}\nd | SUCCESS => {"ping": "pong"}\n'),
        on("b", "pdsh -w c,d uptime", "c: up 3 days\n"),
        on("a", "dmesg", "sd1:\nsd2:\n=== x1 ===\n=== x2 ===\n"),
        on("a", "multipath -ll^C"),
        on("a", "multipath -l -v1", "db\n"),
        on("a", "multipathd show maps stats", "name path_faults\ndb 0\n"),
        on("a", "multipath -ll", "bash: multipath: command not found\n"),
        on("b", "pdsh -w a 'multipath -ll | grep failed'"),
        on("a", "multipath -ll | grep -c failed", "0\n"),
        on("a", "multipathd show paths", "hcil    dev dev_t pri dm_st\n7:0:0:1 sdb 8:16  50  active\n"),
    ],
    ids=range(14),
)
def test_what_asks_for_no_listing_raises_no_alarm(other):
    assert columns(other + on("a", "multipath -ll", GOOD) + other) == {"a": "2/2"}


@pytest.mark.parametrize(
    ("text", "found"),
    [
        (f"$ for i in {{1..3}}; do echo $i; ssh n$i multipath -ll; done\n1\n{GOOD}2\n3\n{HALF}", "n1 2/2,n2 ?,n3 1/2"),
        (f"$ for h in a b\n> do\n> ssh $h 'hostname; multipath -ll'\n> done\na.lan\n{GOOD}", "a.lan 2/2,b ?"),
        (f"$ for h in $(cat all); do echo $h; ssh $h multipath -ll; done\nred\n{GOOD}blue\n", "red 2/2,blue ?"),
        (f"$ for h in a b; do ssh $h multipath -ll; done\n{GOOD}", "file ?,a ?,b ?"),
        (f"$ for h in $(cat all); do ssh $h multipath -ll; done\n{GOOD}{GOOD}", "file ?"),
        (f"$ ssh a multipath -ll; ssh b multipath -ll\n{GOOD}", "file ?,a ?,b ?"),
        (f"$ ssh gate ssh b multipath -ll\n{GOOD}", "b 2/2"),
        (f"+ ssh a multipath -ll\n{GOOD}+ ssh b multipath -ll\n", "a 2/2,b ?"),
        (
            f"$ oc debug node/a -- chroot /host multipath -ll\n{GOOD}$ kubectl exec -it b -- multipath -ll\n",
            "a 2/2,b ?",
        ),
        (f"=== red ===\n{GOOD}=== blue ===\nneed to be root\n", "red 2/2,blue ?"),
        (f"red\n{GOOD}blue\n", "red 2/2,blue ?"),
        (f"--- paths on n1 (192.0.2.1) ---\n{GOOD}--- paths on n2 (192.0.2.2) ---\n", "n1 2/2,n2 ?"),
        (f"Checking host n1...\n{GOOD}Checking host n2...\nsudo: a password is required\n", "n1 2/2,n2 ?"),
        (f"Output from n1:\n{GOOD}Output from n2:\n{HALF}", "n1 2/2,n2 1/2"),
        (
            f"n1 | CHANGED | rc=0 >>\n{GOOD}2001:db8::2 | UNREACHABLE!: no notification target\n",
            "n1 2/2,2001:db8::2 ?",
        ),
        (f"{'-' * 15}\nn1\n{'-' * 15}\n{GOOD}n2: {refused('n2')}\n", "n1 2/2,n2 ?"),
        (f"It works on RHEL8\n{GOOD}It fails on RHEL9\n", "file 2/2"),
        (f"=== uptime ===\n up\n=== multipath ===\n{GOOD}=== df ===\n", "file 2/2"),
        (on("a", "multipath -ll", GOOD) + on("a", "", LOGS), "a 2/2+1/2"),
        (on("a", "multipath -ll", GOOD) + on("b", "", HALF), "a 2/2,file 1/2"),
        (f"## Problem\n{GOOD}## Logs\n", "file 2/2"),
        (f"{GOOD}{refused('b')}\n", "file 2/2,b ?"),
        (
            f"$ clush -b -w n[08-11] -x n10 multipath -ll\n{'-' * 15}\nn[08-09] (2)\n{'-' * 15}\n{GOOD}",
            "n08 2/2,n09 2/2,n11 ?",
        ),
        (f"n1: {GOOD}[1] 10:00:00 [SUCCESS] n1\nn2: {HALF}[2] 10:00:00 [SUCCESS] n2\n", "n1 2/2,n2 1/2"),
        (f"n1 | CHANGED | rc=0 >>\n{HALF[:-1]}Mar 02 10:00:01 | sdc: prio = const\n", "n1 1/2"),
        (f"n1 | FAILED | rc=137 >>\n{GOOD}", "n1 ?"),
        (f'n1 | CHANGED | rc=0 >>\n{GOOD}n2 | CHANGED => {{\n "stdout": "db', "n1 2/2,n2 ?"),
        (
            f"[WARNING]: Could not match supplied host pattern, ignoring: n2\nn1 | SUCCESS | rc=0 >>\n{GOOD}",
            "n1 2/2,n2 ?",
        ),
        (f"=== n1 ===\n# multipath -ll\n{GOOD}=== n2 ===\n# multipath -ll\n", "n1 2/2,n2 ?"),
        (f"# hostname\na\n# multipath -ll\n{GOOD}# hostname\nb\n# multipath -ll\n{HALF}", "a 2/2,b 1/2"),
        (f"$ ssh a\n$ multipath -ll\n{GOOD}$ exit\n$ ssh b\n{refused('b')}\n", "a 2/2,b ?"),
        (f"=== multipath ===\n{GOOD}=== lsblk ===\n=== uptime ===\n up\n", "file 2/2"),
        (f"Hello\n\nmultipath -ll\n{GOOD}\nThanks\nBob\n", "file 2/2"),
        (on("a", "multipath -ll", HALF.replace("  `-", "# see this one\n  `-")), "a 1/2"),
        (on("a", "hostname; sudo -i multipath -ll 2>&1 | tee out", f"a\n{HALF}"), "a 1/2"),
    ],
    ids=range(35),
)
def test_each_named_host_has_a_column(text, found):
    assert columns(text) == dict(each.replace("+", " ").split(maxsplit=1) for each in found.split(","))


@pytest.mark.parametrize(
    ("steps", "found"),
    [
        ([("multipath -ll db", GOOD), ("multipath -ll logs", LOGS)], "2/2 1/2"),
        ([("multipath -ll", HALF + LOGS), ("multipath -ll db", GOOD)], "2/2 1/2"),
        ([("multipath -ll db", GOOD), ("multipath -ll", HALF + LOGS)], "1/2 1/2"),
        ([("multipath -ll", HALF), ("multipath -ll", GOOD)], "2/2"),
        ([("multipath -ll", GOOD), ("multipath -ll", HALF)], "1/2"),
        ([("multipath -ll", GOOD), ("multipath -ll", listing(UP)), ("multipath -ll", GOOD)], "2/2"),
        ([("multipath -ll", ""), ("multipath -ll", GOOD)], "2/2"),
        ([("multipath -ll", HALF[:70] + "\n"), ("multipath -ll", GOOD)], "2/2"),
        ([("multipath -r", f"reload: {HALF}"), ("multipath -ll", GOOD)], "2/2"),
        ([("multipath -ll", GOOD), ("multipath -l", listing("active undef running", "active undef running"))], "2/2"),
        ([("multipath -ll", GOOD), ("reboot", ""), ("multipath -ll", "")], "?"),
        ([("multipath -ll", GOOD), ("multipath -ll db", "")], "?"),
        ([("multipath -ll", GOOD), ("multipath -ll typo", "")], "2/2"),
        ([("multipath -ll", GOOD + LOGS), ("multipath -ll", GOOD)], "?"),
        ([("multipath -ll", listing(UP, UP, UP, UP)), ("multipath -ll", GOOD)], "?"),
        ([("multipath -ll", GOOD), ("multipath -ll | grep failed", HALF.splitlines()[-1] + "\n")], "?"),
        ([("multipath -ll", HALF), ("multipath -ll | grep failed", HALF.splitlines()[-1] + "\n")], "1/2"),
        ([("multipath -ll", GOOD), ("multipathd show paths", "hcil dev dev_t\n7:0:0:1 sdb 8:16 50 failed\n")], "?"),
        ([("nvme list-subsys", SUBSYSTEM), ("nvme list-subsys", SUBSYSTEM + SECOND)], "2/2"),
        ([("nvme list-subsys", SUBSYSTEM + SECOND), ("nvme list-subsys", SUBSYSTEM)], "?"),
        ([("multipath -ll", GOOD), ("nvme list-subsys", SUBSYSTEM), ("nvme list-subsys", "")], "?"),
    ],
    ids=range(21),
)
def test_listings_of_one_host_add_up_or_replace_each_other(steps, found):
    assert columns("".join(on("a", *step) for step in steps)) == {"a": found}


def test_listings_that_can_be_from_two_hosts_must_agree():
    assert columns(f"# multipath -ll\n{GOOD}# multipath -ll\n{GOOD}") == {"file": "2/2"}
    assert columns(f"# multipath -ll\n{HALF}# multipath -ll\n{GOOD}") == {"file": "?"}


def test_the_maps_that_no_argument_names_are_not_examined():
    assert "multipath maps" in [each.what for each in audit_of(a=on("a", "multipath -ll db", GOOD)).not_examined]


def pvereport(host, maps):
    return (
        f"==== general system info ====\n\n# hostname\n{host}\n\n"
        f"==== info about disks ====\n\n# multipath -ll\n{maps}\n"
        "==== info about volumes ====\n\n# cat /etc/pve/qemu-server/100.conf\n#pathfleet test guest\n# vgs\nnone\n"
    )


def supportconfig(host, maps):
    outputs = {"/bin/uname -a": f"Linux {host} 6.4\n", "/sbin/multipath -ll": maps, "/bin/lsmod": "none\n"}
    return "".join(f"#==[ Command ]======#\n# {command}\n{text}\n" for command, text in outputs.items())


def test_every_part_of_a_text_is_read(tmp_path):
    kinds = [
        lambda host, maps: scripted(tmp_path / host, host, maps),
        pvereport,
        supportconfig,
        lambda host, maps: on(host, "multipath -ll", maps),
        lambda host, maps: f"$ ssh {host} multipath -ll\n{maps}",
    ]
    firsts, seconds = [kind("a", GOOD) for kind in kinds], [kind("b", HALF) for kind in kinds]
    for first in firsts:
        for second in seconds:
            assert columns(first + second) == {"a": "2/2", "b": "1/2"}, first + second
    for document in firsts[:3]:
        assert columns(document + HALF) == columns(HALF + document) == {"a": "2/2", "file": "1/2"}
        assert columns(f"{document}{refused('b')}\n") == {"a": "2/2", "b": "?"}
    cut = firsts[0].partition("#pathfleet mounts")[0]
    assert columns(cut + seconds[0]) == {"a": "?", "b": "1/2"}
    assert columns(seconds[0] + firsts[0][40:]) == {"b": "1/2", "file": "?"}


def test_ranges_of_hosts_are_written_out_up_to_a_limit():
    assert commands.expanded("r[1-2]n[09-10],db,n[1-5/2]", Budget()) == [
        "r1n09",
        "r1n10",
        "r2n09",
        "r2n10",
        "db",
        "n1",
        "n3",
        "n5",
    ]
    rule = "-" * 15
    for hosts, text in (("n[1-999999999999]", GOOD), ("r[1-99]n[1-99]", GOOD), ("n[1-2000]", GOOD * 200)):
        (found,) = captured(file=f"{rule}\n{hosts}\n{rule}\n{text}")
        assert "limit" in found.trouble


def quoted(text):
    return "".join(f"> {line}\n" for line in text.splitlines())


@pytest.mark.parametrize(
    "thread",
    [
        lambda new, old: f"See:\n{new}\nAnn wrote:\n{quoted(old)}",
        lambda new, old: f"Ann wrote:\n{quoted(old)}\nSee:\n{new}",
        lambda new, old: f"{new}\n-----Original Message-----\nFrom: Ann\nSent: Monday\n\n{old}",
        lambda new, old: f"{new}\nFrom: Ann\nSent: Monday\n\n{old}\nFrom: Bob\nSent: Sunday\n\n{new}",
        lambda new, old: "Please look.\n" + quoted(f"{new}\nAnn wrote:\n{quoted(old)}"),
    ],
)
def test_what_a_mail_quotes_is_older_wherever_it_stands(thread):
    good, half = on("n1", "multipath -ll", GOOD), on("n1", "multipath -ll", HALF)
    assert columns(thread(half, good)) == {"n1": "1/2"}
    assert columns(thread(good, half)) == {"n1": "2/2"}


def test_a_doubt_in_a_quoted_mail_names_its_line():
    cut = "".join(LOGS.splitlines(keepends=True)[:-1])
    text = on("n1", "multipath -ll", GOOD) + "Ann wrote:\n" + quoted(on("n2", "multipath -ll", cut))
    assert {each.node: each.trouble for each in captured(file=text)} == {
        "n1": None,
        "n2": "line 12: the map is cut off",
    }


@pytest.mark.parametrize(
    "end", ["^C", "^Z", "Killed", "Segmentation fault (core dumped)", "--More--(40%)", "lines 1-23", "Terminated"]
)
@pytest.mark.parametrize(("command", "output"), [("multipath -ll", GOOD), ("nvme list-subsys", SUBSYSTEM + SECOND)])
def test_a_listing_that_breaks_off_is_not_healthy(command, output, end):
    assert audit_of(file=on("n1", command, f"{output}{end}\n") + on("n1", "")).result == "unknown"


def test_a_key_at_the_next_prompt_does_not_break_a_listing_off():
    assert columns(on("n1", "multipath -ll", GOOD) + on("n1", "^C") + on("n1", "")) == {"n1": "2/2"}


@pytest.mark.parametrize(("day", "expected"), [("Tue Mar  5", "2/2"), ("Sun Mar  3", "?")])
def test_the_last_listing_counts_only_if_the_dates_agree(day, expected):
    first = on("n1", "date", "Mon Mar  4 09:00:00 CET 2024\n") + on("n1", "multipath -ll", HALF)
    date, second = on("n1", "date", f"{day} 09:00:00 CET 2024\n"), on("n1", "multipath -ll", GOOD)
    assert columns(first + date + second) == columns(first + second + date) == {"n1": expected}


@pytest.mark.parametrize(("first", "is_told"), [(HALF, True), (GOOD, False)])
def test_a_listing_that_is_set_aside_is_named(first, is_told):
    found = audit_of(file=on("n1", "multipath -ll", first) + on("n1", "multipath -ll", GOOD))
    assert any("earlier listings" in each.what for each in found.not_examined) == is_told


@pytest.mark.parametrize(
    "arrival", [lambda name: on("n1", "hostname -f", f"{name}\n"), lambda name: on("jump", f"ssh {name}")]
)
def test_full_names_tell_hosts_with_one_prompt_apart(arrival):
    visits = [("n1.east", GOOD), ("n1.west", GOOD), ("n1.east", HALF)]
    text = "".join(arrival(name) + on("n1", "multipath -ll", output) for name, output in visits)
    assert columns(text) == {"n1": "1/2", "n1.west": "2/2"}


@pytest.mark.parametrize("width", range(36, 64, 3))
def test_the_words_of_a_narrow_text_are_no_hosts(width):
    lines = (listing(UP, DOWN, name="data") + LOGS + listing(UP, UP, lun=3, name="temp")).splitlines()
    assert columns("".join(f"{textwrap.fill(line, width)}\n" for line in lines)) == {"file": "1/2 1/2 2/2"}


@pytest.mark.parametrize(
    "form",
    [
        "{host}:\n```{text}```\n",
        "{host}:\n```text\n{text}\n```\n",
        "h2. {host}\n{{code:none}}{text}{{code}}\n",
        "\u279c  ~ ssh {host} sudo multipath -ll\n{text}\n",
        "\u279c  ops git:(main) \u2717 ssh {host} multipath -ll\n{text}\n",
        "\u279c ssh {host} multipath -ll\n{text}\n",
        "PS C:\\> plink -batch -l root {host} multipath -ll\n{text}\n",
        "$ tsh ssh root@{host} multipath -ll\n{text}\n",
    ],
)
def test_chats_tickets_and_other_shells_name_their_hosts(form):
    text = form.format(host="n1", text=GOOD.rstrip()) + form.format(host="n2", text=HALF.rstrip())
    assert columns(text) == {"n1": "2/2", "n2": "1/2"}


def test_a_silent_failure_under_ansible_shows_its_exit_code():
    (found,) = captured(file=f"n1 | FAILED | rc=124 >>\n{GOOD}non-zero return code\n")
    assert found.trouble == "the command failed: 'exit code 124'"


@pytest.mark.parametrize(
    ("run", "stop", "missing"),
    [
        (
            f"$ ansible all -a 'multipath -ll'\nn1 | CHANGED | rc=0 >>\n{GOOD}",
            "^C [ERROR]: User interrupted execution",
            ["file"],
        ),
        (f"n1 | CHANGED | rc=0 >>\n{GOOD}", " [ERROR]: User interrupted execution", ["file"]),
        (f"{'-' * 15}\nn1\n{'-' * 15}\n{GOOD}", "Keyboard interrupt (n[2-3] did not complete).", ["n2", "n3"]),
        (textwrap.indent(GOOD, "n1: "), "^CKeyboard interrupt.", ["file"]),
        (textwrap.indent(GOOD, "n1: "), "^C", ["file"]),
    ],
)
def test_an_interrupted_run_lacks_hosts(run, stop, missing):
    assert columns(f"{run}{stop}\n") == {"n1": "2/2"} | dict.fromkeys(missing, "?")


def test_a_run_that_is_repeated_to_its_end_lacks_no_hosts():
    run = f"$ ansible all -a 'multipath -ll'\nn1 | CHANGED | rc=0 >>\n{GOOD}"
    assert columns(f"{run}^C [ERROR]: User interrupted execution\n{run}") == {"n1": "2/2"}


@pytest.mark.parametrize(
    "second",
    [
        f"{GOOD}Failed to scan topology: No such file or directory\n",
        f"{GOOD}sh: 1: nvme: not found\n",
        f"sudo: multipath: command not found\n{SUBSYSTEM}{SECOND}",
    ],
)
def test_an_error_in_place_of_luns_that_others_list_is_no_absence(second):
    found = audit_of(file=f"=== n1 ===\n{GOOD}{SUBSYSTEM}{SECOND}=== n2 ===\n{second}")
    assert "n2 is known only in part" in [each.title for each in found.problems]
    assert found.result == "unknown"


def test_hosts_without_nvme_need_no_program_for_it():
    text = "".join(f"=== {host} ===\n{GOOD}sh: 1: nvme: not found\n" for host in ("n1", "n2"))
    assert columns(text) == {"n1": "2/2", "n2": "2/2"}


@pytest.mark.parametrize(
    ("maps", "state", "expected"), [(GOOD, "FAILED", "?"), (GOOD, "LOGGED_IN", "2/2"), (HALF, "FAILED", "1/2")]
)
def test_a_failed_session_speaks_against_healthy_maps(maps, state, expected):
    sessions = on(
        "n1", "iscsiadm -m session -P 1", f"Target: iqn.2020-01.a:b\n\tSID: 3\n\tiSCSI Session State: {state}\n"
    )
    assert columns(on("n1", "multipath -ll", maps) + sessions) == {"n1": expected}


@pytest.mark.parametrize("banner", ["\n#### WARNING ####\nKeep out.\n\n", "This system is monitored.\n"])
def test_a_banner_hides_no_heading(banner):
    assert columns(f"n1\n{banner}{HALF}n2\n{banner}{GOOD}") == {"n1": "1/2", "n2": "2/2"}


@pytest.mark.parametrize(
    ("command", "table"),
    [
        ("pvs", "  PV        VG   Fmt  Attr PSize PFree\n  /dev/sdba data lvm2 a--  500g  0\n"),
        ("lsblk", "NAME MAJ:MIN RM SIZE RO TYPE MOUNTPOINT\nsdba 8:0 0 500G 0 disk /srv\n"),
    ],
)
def test_a_table_needs_no_prompt_of_its_own(command, table):
    def found(text):
        audit = audit_of(file=text)
        return audit.result, [each.code for each in (*audit.problems, *audit.advice)]

    expected = found(on("n1", "multipath -ll", GOOD) + on("n1", command, table))
    assert expected[0] == "error"
    assert found(on("n1", f"multipath -ll; {command}", GOOD + table)) == expected
    assert found(f"n1 | CHANGED | rc=0 >>\n{table}{GOOD}") == expected


def test_a_map_that_is_asked_for_and_not_there_is_a_doubt():
    text = on("n1", "multipath -ll logs") + on("n1", "multipath -ll db", GOOD)
    assert [each.trouble for each in captured(file=text)] == ["line 1: no map has the name in this command"]
    assert columns(text + on("n1", "multipath -ll", GOOD)) == {"n1": "2/2"}


@pytest.mark.parametrize(("one", "expected"), [(GOOD, []), (HALF, [("2/2", "1/2")])])
def test_a_listing_of_one_map_is_compared_with_that_map(one, expected):
    whole, part = captured(a=on("n1", "multipath -ll", GOOD + LOGS)), captured(a=on("n1", "multipath -ll db", one))
    assert [(each.before, each.after) for each in Audited(part, whole).document().changes] == expected
    assert [(each.after, each.before) for each in Audited(whole, part).document().changes] == expected


def test_times_before_the_lines_hide_no_prompt():
    assert columns(textwrap.indent(on("n1", "multipath -ll", HALF), "[2024-03-04 09:00:01.5] ")) == {"n1": "1/2"}


@pytest.mark.parametrize("between", ["# second card\nin slot 2\n", "# date\nMonday\n", "# a\n# b\nc\n"])
def test_controllers_after_a_prompt_are_not_dropped(between):
    text = SUBSYSTEM + SECOND + between + SECOND.replace("nvme2", "nvme3").replace("live", "connecting")
    assert columns(text) == {"file": "?"}


*START, LAST = GOOD.splitlines(keepends=True)


@pytest.mark.parametrize(
    "text",
    [
        f"{GOOD}=== n2 ===\n",
        f"{GOOD}=== n2 ===\nbash: multipath: command not found\n",
        f"{GOOD}bash: line 1: multipath: command not found\n",
        f"{GOOD}Host: mail\n",
        f"{SUBSYSTEM}{SECOND}n2:\n",
        f"=== Web ===\n{GOOD}=== Mail ===\n",
        f"=== Web ===\n=== Mail ===\n{GOOD}",
        f"=== web ===\n{GOOD}=== mail ===\n(nothing)\n",
        f"{GOOD}<<< web\n{LAST}<<< mail\n{GOOD}",
        f"{''.join(START)}<<< here\n{LAST}<<< web\n{GOOD}",
        *(f"{GOOD}{heading}\n{LAST}" for heading in ("<<< web", "<-- web", "--> web", "=== n2 ===", "web:")),
        *(f"{GOOD}{lead} web\n" for lead in ("-->", "---", "##", "***")),
    ],
    ids=range(19),
)
def test_a_line_that_may_stand_for_another_host_is_named(text):
    found = audit_of(file=text)
    assert found.result == "unknown"
    assert found.problems[0].seen.startswith("line ")


@pytest.mark.parametrize("end", ["Thanks,\nKim\n", "-- Kim\n", "It runs on RHEL9\n", "**Help**\n", "<-- this\n"])
def test_greetings_and_sentences_stand_for_no_host(end):
    assert audit_of(file=f"=== Web ===\n{GOOD}{end}").result == "healthy"
