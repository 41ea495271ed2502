"""The commands that list and accept problems, and the lines in which all commands print them."""
