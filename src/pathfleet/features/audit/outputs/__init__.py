"""Split a pasted text or a terminal session into the outputs of commands on hosts."""
