"""The SAN as the nodes see it: connections between ports, what broke, and what can be taken out.

A *connection* joins an initiator port and a target port, and carries at most one path of each LUN. All connections of
the cluster are numbered, so a set of them is an integer with one bit for each. A *part* (in the guides, a component),
such as a switch, is the set of connections that need it. A *cause* is one of the fewest parts that explain the failed
connections. Taking a part out subtracts its set.

A node reports one letter for each path, and the letters of one LUN are its *path pattern*. The LUNs of a node with
equal patterns form a `LunGroup`, which has a set of connections for each state. Only `model/path_states.py` decides
what these states mean. It also has the steps to add one.

`Fabric` in `san.py` takes the reports, follows time and makes a frozen `SanState`. Each question is a function of
that state. A layer imports only those below it:

| layer          | job                                                                 |
|----------------|---------------------------------------------------------------------|
| `san.py`       | `Fabric`, which changes in place and keeps results                  |
| `answers/`     | the questions, with one verdict for a single part and for all parts |
| `state/`       | `SanState`, and the steps to the next                               |
| `maintenance/` | which losses are planned, and when the work is over                 |
| `impact/`      | what LUNs and guests lose without a part                            |
| `causes/`      | which parts failed, and the words for that                          |
| `model/`       | connections, parts, path states and ids                             |

Above them, `ha/` and `impact_text.py` use the answers. Below them, modules such as `observation.py` and `windows.py`
have what nodes and admins store. `docs/development/causes.md` explains how causes are found.
"""
