"""Data of earlier releases in, current data out. Nothing else knows a release, or reads one of its sentences.

To change a stored format, write a function here that takes the data of any release and returns the current form. The
reader of that data calls it once, and `core/` never does. A feature keeps the migration of its own data.
"""
