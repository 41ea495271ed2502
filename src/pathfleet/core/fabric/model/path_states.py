"""Which paths of a group of LUNs count for what. No other layer decides that.

Each function returns a set of connections, as `graph` describes it.

| a path that is                    | `working` | `fit` | `steady` | `reliable` | `back`           | `lost` |
|-----------------------------------|-----------|-------|----------|------------|------------------|--------|
| sound                             | yes       | yes   | yes      | yes        | yes              |        |
| standby                           | yes       | yes   | yes      |            | yes              |        |
| slow or flapping                  | yes       | yes   |          |            | yes              |        |
| marginal                          | yes       | yes   |          |            | if it was before |        |
| hanging                           | yes       |       |          |            |                  |        |
| suspected of rejecting requests   | yes       |       |          |            | if it was before |        |
| of size 0                         |           |       |          |            | if it was before |        |
| returning, or awaiting its login  |           |       |          |            |                  |        |
| failed, or its connection is down |           |       |          |            |                  | yes    |

A path in `Graph.held_up` is not `back` either. Callers count it as unsteady, unless their removal frees it.

| the paths that are | decide                                           |
|--------------------|--------------------------------------------------|
| `working`          | whether a LUN has an outage                      |
| `fit`              | how many paths a failure leaves                  |
| `steady`           | their word in the list of paths                  |
| `reliable`         | whether a part may go, and where a guest can run |
| `back`             | whether a maintenance window can end             |

To add a state:

1. Give it a letter in `core/report/fabric.py`, also in `USABLE` if the path passes its check. A reader that does not
   know a letter takes it for a failed path.
2. Choose the letter in `core/fabric/observation.py`: in `_letter`, in the shortcut of `ways`, and in `_BEST_FIRST`.
3. Add a field to `LunGroup` in `graph.py`, and fill it in `group_of` of `lun_groups.py`.
4. Subtract it here in the first definition that it must fail. Add a row to the table above, and to that of
   `tests/core/fabric/model/test_path_states.py`.

All decisions then follow. To name the state in their reasons, extend `core/fabric/impact/reasons.py` and
`core/fabric/maintenance/missing.py`. The health of a map is decided apart, in `core/maps/health.py`.
"""

from __future__ import annotations

from msgspec.structs import replace

from pathfleet.core.fabric.model.graph import Graph, LunGroup
from pathfleet.core.fabric.model.parts import ConnectionSet


def passing(group: LunGroup) -> ConnectionSet:
    """Return the paths that pass the check of multipathd. That lags behind a lost link, so prefer `working`."""
    return group.usable


def failed(group: LunGroup) -> ConnectionSet:
    """Return the paths that fail the check of multipathd, or are gone."""
    return group.paths & ~passing(group)


def passing_normally(group: LunGroup) -> ConnectionSet:
    """Return the paths that pass the check of multipathd, and that it does not call marginal."""
    return passing(group) & ~group.marginal


def failed_while_connected(group: LunGroup, graph: Graph) -> ConnectionSet:
    """Return the failed paths whose connection is up, unless a recent repair or their size explains the failure."""
    return failed(group) & ~graph.down & ~group.returning & ~group.empty


def working(group: LunGroup, graph: Graph) -> ConnectionSet:
    """Return the paths that I/O can take, if need be after a failover."""
    return working_without(group, graph.down)


def working_without(group: LunGroup, down: ConnectionSet) -> ConnectionSet:
    """Return the `working` paths by a single report, in which these connections are down."""
    return passing(group) & ~down & ~group.empty


def lacking(group: LunGroup, graph: Graph) -> ConnectionSet:
    """Return the paths that have failed, or whose connection is down."""
    return failed(group) | (group.paths & graph.down)


def active(group: LunGroup, graph: Graph) -> ConnectionSet:
    """Return the working paths that need no failover."""
    return working(group, graph) & ~group.standby


def fit(group: LunGroup, graph: Graph) -> ConnectionSet:
    """Return the working paths, except those that pass their check but may not complete a request."""
    return working(group, graph) & ~graph.hanging & ~group.rejecting


def steady(group: LunGroup, graph: Graph, unsteady: ConnectionSet = 0) -> ConnectionSet:
    """Return the working paths that show no fault. `unsteady`: the connections of parts that are slow or flap."""
    return fit(group, graph) & ~group.marginal & ~graph.unsteady & ~unsteady


def reliable(group: LunGroup, graph: Graph, unsteady: ConnectionSet = 0) -> ConnectionSet:
    """Return the steady, active paths, on which a guest may depend. `unsteady`: slow or flapping connections."""
    return steady(group, graph, unsteady) & active(group, graph)


def back(
    group: LunGroup, graph: Graph, worked_before: ConnectionSet, rejected_before: ConnectionSet = 0
) -> ConnectionSet:
    """Return the paths for which a maintenance window need not wait.

    A marginal path is awaited only if its connection is in `worked_before`, so was sound when the window began.
    The paths in `rejected_before` may still reject requests, unless that leaves the LUNs no working path.
    """
    if rejected_before and working(group, graph):
        group = replace(group, rejecting=group.rejecting & ~rejected_before, empty=group.empty & ~rejected_before)
    newly_marginal = group.marginal & worked_before
    return fit(group, graph) & ~newly_marginal & ~graph.held_up


def returning(group: LunGroup, graph: Graph) -> ConnectionSet:
    """Return the paths whose connection was repaired, and that multipathd has not checked since."""
    return group.returning & ~graph.down


def awaiting_login(group: LunGroup, graph: Graph) -> ConnectionSet:
    """Return the paths that lack only the login which the boot of their node left out."""
    return group.untried & ~graph.unlinked


def lost(group: LunGroup, graph: Graph) -> ConnectionSet:
    """Return the lacking paths that need a repair."""
    return lacking(group, graph) & ~returning(group, graph) & ~awaiting_login(group, graph)


def after_failure(group: LunGroup, connections: ConnectionSet) -> LunGroup:
    """Return a group as its node would report it after these connections have failed."""
    return replace(group, usable=group.usable & ~connections)
