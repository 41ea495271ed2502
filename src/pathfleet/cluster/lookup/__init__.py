"""Find what any name stands for, in the whole cluster."""
