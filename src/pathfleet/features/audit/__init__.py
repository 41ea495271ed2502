"""Read hosts that have no agent, from saved output, support reports and ssh, and compare them."""
