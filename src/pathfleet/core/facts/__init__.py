"""The facts that only a node itself can read, as values. `system/facts/` reads them, and the rules judge them."""
