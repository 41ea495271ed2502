"""Have the executors of several nodes do a task."""
