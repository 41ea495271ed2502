"""Follow the journal, and find out why messages cannot arrive."""
