"""The command `config`, with a module for each group of its subcommands."""
