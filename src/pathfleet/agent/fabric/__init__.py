"""The ports, connections and sessions of this node, including those that it has lost."""
