"""The operations that find what any name stands for."""
