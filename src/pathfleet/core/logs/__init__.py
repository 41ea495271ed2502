"""The messages of the kernel, multipathd and iscsid as values. Agents and audits read them with the same code."""
