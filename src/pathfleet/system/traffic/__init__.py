"""Read the kernel's counters of I/O."""
