"""Check, back up and restore the store, whatever its engine, and keep tokens and locks in it."""
