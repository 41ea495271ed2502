"""The I/O of ports, LUNs and guests in the last day, and why a guest is slow.

Only the node that measures decides that a time was slow (`core/slow_watch.py`). Histories copy its facts, and `top`
words them. Ports and guests share one ring for a day of samples (`core/ring.py`).
"""
