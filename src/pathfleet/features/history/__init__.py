"""The past of the cluster: changes, outages, incidents, availability and daily figures.

* A cause is one episode from its beginning to its end, and its entries are derived (`core/episodes.py`).
* Users with the same times share one list, and each duration is a union of these spans (`core/hits.py`).
* Each node measures its share of a day. All keep the best sum, and add the shares that it lacks (`core/days/rows.py`).
"""
