"""The commands about the parts of the SAN: what broke, what can be taken out, and their names."""
