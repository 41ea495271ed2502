"""Read the logins in iSCSI's node records and NVMe's files. Only named keys are kept, and no error quotes a file."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import Final

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.facts.boot.facts import ENTRIES, ISCSI, ONE_RECORD, Login, Session, ip_of
from pathfleet.core.facts.boot.outlook import ISCSID_CONF
from pathfleet.system.boot.files import CONFIG, DATABASES, DISCOVERY, FABRICS

#: `TARGET/ADDRESS,PORT,TPGT/IFACE`, or the old `TARGET/ADDRESS,PORT` (open-iscsi, usr/idbm.c).
_RECORD: Final = re.compile(
    rf"(?:{'|'.join(DATABASES)})/([^/]{{1,255}})/([^/,]{{1,255}}),([0-9]{{1,5}})(?:,-?[0-9]+)?(?:/([^/]{{1,64}}))?"
)
_KEY: Final = re.compile(
    r"^[ \t]*(node\.(?:name|startup|conn\[0\]\.(?:startup|address|port)|leading_login|session\.(?:nr_sessions|scan))"
    r"|iface\.iscsi_ifacename)[ \t]+=[ \t]*(\S{1,255})[ \t\r]*$",
    re.MULTILINE,
)
#: open-iscsi skips a line without a blank before `=`, or without its end (`idbm_recinfo_config`).
_SESSION_KEY: Final = re.compile(
    r"^[ \t]*node\.session\.(nr_sessions|auth\.username|auth\.password)[ \t]+=(.*)\n", re.MULTILINE
)
_OPTIONS: Final = {"t": "transport", "a": "traddr", "s": "trsvcid", "f": "host-iface", "w": "host-traddr", "n": "nqn"}
#: Values, and the options of nvme-cli 2, which skips a line with another. `features/audit/script.sh` has them too.
_KNOWN: Final = re.compile(
    r"(?!-).*|-.?|-.?[0-9].*|-[a-zA-Z]-[0-9].*|-t(tcp|rdma)|--?("
    r"transport|nqn|traddr|trsvcid|host-traddr|host-iface|hostnqn|hostid|dhchap-secret|"
    r"dhchap-ctrl-secret|keyring|tls-key|tls_key|tls-key-identity|nr-io-queues|nr-write-queues|"
    r"nr-poll-queues|queue-size|keep-alive-tmo|reconnect-delay|ctrl-loss-tmo|fast_io_fail_tmo|"
    r"tos|duplicate-connect|disable-sqflow|hdr-digest|data-digest|tls|concat|output-format|raw|"
    r"persistent|quiet|verbose|force)"
)
#: The form of each value, so that a line with a misplaced secret gives none away.
_FORMS: Final = {
    "transport": re.compile(r"tcp|rdma|fc|loop"),
    "traddr": re.compile(r"(?!DHHC|NVMeTLS)[\w.:%-]{1,253}", re.ASCII),
    "trsvcid": re.compile(r"[0-9]{0,5}|none"),
    "host-iface": re.compile(r"[\w.:@-]{0,15}", re.ASCII),
    "host-traddr": re.compile(r"(?!DHHC|NVMeTLS)[\w.:%-]{0,253}", re.ASCII),
}
#: `nvmf_get_default_trsvcid` of libnvme, for a discovery controller.
_PORTS: Final = {"tcp": "8009", "rdma": "4420"}


class _Port(Struct):
    transport: str = ""
    traddr: str = ""
    trsvcid: str | int = ""
    host_iface: str = ""
    host_traddr: str = ""


class _Subsystem(Struct):
    ports: tuple[_Port, ...] = ()
    application: str = "autoconnect"


class _Host(Struct):
    subsystems: tuple[_Subsystem, ...] = ()


def records(texts: Mapping[str, str], unread: dict[str, str]) -> Iterator[Login]:
    """Yield the node records. Adds to `unread` if one is not understood."""
    defaults = _session_settings(texts[ISCSID_CONF]) if ISCSID_CONF in texts else None
    for path, text in sorted(texts.items()):
        if found := _RECORD.fullmatch(path):
            keys = dict(_KEY.findall(text))
            target, address, port, iface = found.groups()
            # either key is enough (`match_startup_mode`)
            words = {keys.get("node.startup"), keys.get("node.conn[0].startup")}
            known = ("automatic", "onboot", *(["manual"] if keys.get("node.startup") == "manual" else []))
            named = {"node.name": target, "node.conn[0].address": address, "node.conn[0].port": port}
            is_moved = any(_plain(keys[key]) != _plain(named[key]) for key in named.keys() & keys.keys())
            startup = "" if is_moved else next((word for word in known if word in words), "")
            login = Login(
                Session(ISCSI, target, address, port, iface or keys.get("iface.iscsi_ifacename", "default")[:64]),
                path,
                startup,
                keys.get("node.leading_login") == "Yes",
                _count(keys.get("node.session.nr_sessions", "")),
                keys.get("node.session.scan") != "manual",
            )
            yield login if defaults is None else _compared(login, _session_settings(text), defaults)
            if words.isdisjoint(known):
                unread.setdefault(ONE_RECORD, f"{path} has no valid node.startup")
            elif is_moved:
                unread.setdefault(ONE_RECORD, f"{path} names another target or portal than its path")


def _count(text: str) -> int:
    return max(1, int(text)) if re.fullmatch(r"[0-9]{1,4}", text) else 1


def _session_settings(text: str) -> dict[str, str]:
    return {key: value.strip() for key, value in _SESSION_KEY.findall(text) if value.strip()}


def _compared(login: Login, own: Mapping[str, str], defaults: Mapping[str, str]) -> Login:
    """Return a record with its differences from iscsid.conf. A password turns CHAP on, whatever `authmethod` is."""
    count = _count(defaults.get("nr_sessions", ""))
    if count != login.count:
        login = replace(login, default_count=count)
    if "auth.password" not in own:
        return login
    if "auth.password" not in defaults:
        return replace(login, has_only_chap=True)
    differs = any(own.get(key) != defaults.get(key) for key in ("auth.username", "auth.password"))
    return replace(login, has_other_chap=differs)


def _plain(name: str) -> str:
    return ip_of(name) or name.lower()


def entries(texts: Mapping[str, str], unread: dict[str, str]) -> Iterator[Login]:
    """Yield the ports that `nvme connect-all` asks. Adds to `unread` what is not understood."""
    ports = [(DISCOVERY, f"line {number} of {DISCOVERY}", line) for number, line in _lines(texts.get(DISCOVERY, ""))]
    ports += [(CONFIG, f"a port in {CONFIG}", port) for port in _configured_ports(texts.get(CONFIG, ""), unread)]
    for file, where, options in ports:
        if options.get("transport") in ("fc", "loop", "pcie"):
            continue
        if session := _discovery_session(options):
            yield Login(session, file)
        else:
            unread.setdefault(ENTRIES, f"{where} is not understood")
    for path, text in texts.items():
        if path.startswith(FABRICS) and re.search(r"^\s*[^#;\s]", text, re.MULTILINE):
            unread.setdefault(ENTRIES, f"{path} is not understood")


def _configured_ports(text: str, unread: dict[str, str]) -> Iterator[dict[str, str]]:
    """Yield the options of each port in config.json. Adds to `unread` what is not understood."""
    try:
        hosts = msgspec.json.decode(text.strip().encode() or b"[]", type=tuple[_Host, ...])
    except (msgspec.DecodeError, UnicodeError):
        unread.setdefault(ENTRIES, f"{CONFIG} is not understood")
        return
    for subsystem in (subsystem for host in hosts for subsystem in host.subsystems):
        if subsystem.application != "autoconnect":
            unread.setdefault(ENTRIES, f"{CONFIG} leaves a subsystem to another program")
            continue
        for port in subsystem.ports:
            yield {key: str(getattr(port, key.replace("-", "_"))) for key in _FORMS}


def _discovery_session(options: Mapping[str, str]) -> Session | None:
    """Return the session to the discovery controller with these options, None if they describe none."""
    if "discovery" not in options.get("nqn", "discovery"):
        return None  # with the name of a subsystem, `connect-all` finds no discovery log
    if not all(form.fullmatch(options.get(key, "")) for key, form in _FORMS.items()):
        return None
    transport, address, port, iface, source = (options.get(key, "") for key in _FORMS)
    iface, source = ("" if value == "none" else value for value in (iface, source))
    return Session(transport, "", address, port or _PORTS[transport], iface, ip_of(source) or source)


def _lines(text: str) -> Iterator[tuple[int, dict[str, str]]]:
    """Yield the options of each line of discovery.conf with its number. An unclear line has no address.

    A line without a port gets the default only at first. Later it gets what an earlier line has left in the buffer
    (`discover_from_conf_file`).
    """
    earlier = None
    for number, line in enumerate(text.split("\n"), 1):
        # only the first column starts a comment, and a line without options does nothing
        if not line.startswith("#") and ((options := _options(line)) or line.strip()[:1] not in ("", "#")):
            default = _PORTS.get(options.get("transport", ""))
            earlier = options.get("trsvcid") or earlier or default
            yield number, options if "trsvcid" in options or earlier == default else {**options, "traddr": ""}


def _options(line: str) -> dict[str, str]:
    """Return the options of a line, which nvme-cli splits at blanks and `=` and passes to getopt_long_only."""
    words, found = re.split("[ =]", line), {}
    for word, following in zip(words, [*words[1:], ""], strict=True):
        name = word.lstrip("-") if word.startswith("-") else ""
        if name in _OPTIONS or name in _OPTIONS.values():
            found[_OPTIONS.get(name, name)] = following
        elif re.fullmatch(r"-[as][0-9].*|-t(tcp|rdma)", word):
            found[_OPTIONS[word[1]]] = word[2:]
    is_wrong = re.search(r"[\x00-\x1f\x7f]", line) or not all(map(_KNOWN.fullmatch, words))
    return {**found, "traddr": ""} if found and is_wrong else found
