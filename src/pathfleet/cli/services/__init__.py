"""The commands that systemd starts, and their log."""
