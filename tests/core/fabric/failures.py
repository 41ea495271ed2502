"""Nodes with the four connections of `reports.fc`, whose failures are written as one letter for each."""

from msgspec.structs import replace

from pathfleet.core.fabric.causes import entries, watch
from pathfleet.core.fabric.model.building import build
from pathfleet.core.fabric.model.naming import Names
from pathfleet.core.facts.boot.left_out import NotLoggedIn
from tests.core.fabric.reports import NOW, fc, node

NAMES = Names({}.get, {})
PORT = "host-port:n1/a"
CONNECTION = "connection:n1/a>array-a1"
TARGET = "array-port:array-a1"
CONTROLLER = "controller:array/1"
SWITCH = "switch:A/1"


def host(name, db="uuuu", web=None, *, pairs=None, current=True, **fields):
    """Return a node with these patterns. `x`: the connection is down. `X`: port a has no link either."""
    patterns = {"db": db, "web": web}
    luns = {wwid: pattern.lower().replace("x", "d") for wwid, pattern in patterns.items() if pattern}
    down = [place for place, letter in enumerate(db) if letter in "xX"]
    reported = node(name, pairs or fc("down" if "X" in db else "up"), luns, down=down, **fields)
    return replace(reported, current=current, stalled=frozenset(luns if fields.get("stalled") else ()))


def san(*patterns, **first):
    """Return the graph of n1, n2 and so on. `duuu/uuuu` has the LUNs db and web. `first` has the fields of n1."""
    nodes = []
    for number, pattern in enumerate(patterns, 1):
        fields = first if number == 1 else {}
        nodes.append(host(f"n{number}", *pattern.split("/"), **fields))
    return build(nodes)


def with_ports(pairs=None, **fields):
    """Return pairs whose initiator ports have these fields."""
    return [(replace(port, **fields), target) for port, target in pairs or fc()]


def sessions(graph, state):
    """Return a graph whose failed sessions have another state."""
    connections = [replace(old, session=state) if old.session == "down" else old for old in graph.connections]
    return replace(graph, connections=tuple(connections))


def not_logged_in(graph, **fields):
    """Return a graph in which the boot of n1 left out the logins of all paths that are gone."""
    groups = tuple(replace(group, untried=group.gone) for group in graph.luns)
    return replace(graph, luns=groups, left_out={"n1": NotLoggedIn((), (), iscsi=True, **fields)})


def shown(graph, names=NAMES):
    """Return the causes as the API lists them."""
    return entries.entries(watch.follow(watch.Seen(), graph, NOW), graph, names, NOW)


def ids(graph):
    return sorted(cause.id for cause in watch.follow(None, graph, NOW).causes)
