"""The maps of one node: multipathd's reply, the health of each map, its ports, and the meaning of its states."""
