"""Evidence that failover works: when each part was last down, and how long I/O paused (docs/development/io.md).

Each node measures the pause whenever paths go or return, and keeps it in a file of its own (`meter.py`). A query joins
these figures with the causes of the history (`core/evidence.py`).
"""
