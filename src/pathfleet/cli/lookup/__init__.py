"""Print what any name stands for."""
