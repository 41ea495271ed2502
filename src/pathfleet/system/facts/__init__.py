"""Read the facts of this node that only the doctor's rules need."""
