"""How problems are made: the input of rules, the preconditions of remedies, and the words of a problem."""
