"""Further kinds of events in the year. Each chapter is a module of this folder with these two names:

* `EVENTS`: async functions of a `Story`. Each gets a day of its own, takes less than three hours, and repairs what it
  breaks. It can note what happened in `story.witness.truth.notes`. Only one array port may drop three times a month.
* `CHECKS`: functions of the truth, a report, and the start and end of its range, which yield what is wrong.

`test_year.py` plays each chapter alone for some days, and all of them within the whole year.
"""

from tests.truth.year import neighbors, shown_ids, stalls, stopped_agents

CHAPTERS = {
    "shown-ids": shown_ids,
    "neighbors": neighbors,
    "stalls": stalls,
    "stopped-agents": stopped_agents,
}
