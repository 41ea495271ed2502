"""The facts that only a node itself can read, as values. `system/facts/` reads them, and the rules judge them.

To add a fact, give a struct of `node_facts.py` a field, and fill it in `system/facts/`. The field needs a default that
raises no problem, because a node with the previous release does not send it, and an audit may not know it.
"""
