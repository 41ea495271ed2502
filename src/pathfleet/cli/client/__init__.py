"""How a command reaches the settings, the store and the other nodes."""
