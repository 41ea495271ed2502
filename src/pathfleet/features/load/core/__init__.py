"""The load and the latency of guests, their disks and LUNs, and where a slow guest's time goes."""
