"""The contract of all engines, and the parts that several of them use."""
