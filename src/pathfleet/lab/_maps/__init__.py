"""The simulated multipathd."""
