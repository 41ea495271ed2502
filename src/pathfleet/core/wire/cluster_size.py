"""The sizes at which a cluster works in another way."""

from typing import Final

#: Up to this number of nodes, each of them holds the view of the cluster.
SMALL: Final = 32
#: The number of nodes that hold the view of a larger cluster.
HOLDERS: Final = 3
#: etcd is made for this number of voting members at most.
MOST_VOTERS: Final = 7
