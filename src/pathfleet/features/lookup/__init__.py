"""Find what any name stands for, for the commands and the search of the web UI."""
