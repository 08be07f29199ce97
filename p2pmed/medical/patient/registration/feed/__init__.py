"""The feeds of records for programs: ``patients.changes``, and what ``follow`` is made of."""
