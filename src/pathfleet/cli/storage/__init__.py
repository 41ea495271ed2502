"""The command `storage`, with a module for each group of its subcommands."""
