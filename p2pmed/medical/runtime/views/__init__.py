"""The read model: SQL tables that functions declare, and that only this package writes.

``service`` is ``node.views``. ``store`` holds the tables. For views of records, ``following``
deletes what no longer holds and queues what is new, and ``feeding`` opens and maps what is queued.
``state`` and ``transactions`` keep the public views.
"""
