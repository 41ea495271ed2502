"""Run the real agents on simulated hosts, and take orders to break and repair their SAN."""
