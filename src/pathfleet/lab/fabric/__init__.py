"""The simulated SAN: its topology, its state, its faults and its clock."""
