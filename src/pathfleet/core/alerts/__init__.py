"""Which alerts are due, for whom, and what was sent.

The life of an alert, of which `decision.follow` makes one step:

1. A problem of `status` becomes a *condition* (`from_problems`). It has *settled* once its cause is certain.
2. It gets a *row* in the stored *record* (`rows`), and waits there for its delay.
3. A message *announces* it (`news`). The first message about an error is its *page*.
4. While it is open, it can get worse, get a better cause, be muted, or become *part of* a wider alert.
5. A minute after its problem has gone, or has become a warning, it gets its end (`ends`).
6. Each message waits in the record until its *routes*, the notification targets, have accepted it (`outbox`).

An *outage* leaves LUNs without I/O. Its *impact* has the affected nodes, LUNs and *users* (guests, mounts, pools),
each as a short hash, a *mark*. An outage is *overdue* if it cannot wait longer for its cause (`deadline`).
An *item* is the entry of an alert in a message. Its *key* lets a receiver match the end to the beginning.
A row *covers* an outage if it has paged for all its marks, so that the outage needs no further page.
A *pager* is a route that gets only errors. A *finding* is a problem that blames no part of the SAN, unlike a *cause*.
A *last report* is the one before a node fell silent. A *large* record has dropped details to fit into the store.
A *column* has all that one node reports, and a *silent* node reports nothing now.
"""
