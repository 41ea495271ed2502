"""The SAN as the nodes see it: connections between ports, what broke, and what can be taken out."""
