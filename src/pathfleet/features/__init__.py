"""The optional jobs, each in one folder. The rest of the product does not know that they exist.

A feature imports the layers, and the features below it in the contract of `pyproject.toml`. Only the commands, the lab
and the wiring import a feature. Its commands stay in `cli/`, because one page can show several features.

A larger feature has `core/` for its pure decisions, `agent/` for its tasks and `api/` for its routes. To add one:

1. Write a function `set_up` that adds its tasks to `AgentParts`, and call it in `member.py`.
2. Pass the object that it returns to `Service.features`, where its routes find it.
3. List its routes in `routes.py`, and give it a place in the contract.
"""
