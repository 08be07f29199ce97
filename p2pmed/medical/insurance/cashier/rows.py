"""The local rows of ``debts.py``. Every node loads this file, so it imports little."""

from __future__ import annotations

from typing import Final

from p2pmed.functions.local import LocalTable

SETTLED: Final = LocalTable(b"bills.settled", erased="never")
"""By the tag of a patient or prescription: the stamp, then the tags of its receipts and claims."""
LISTED_ON: Final = LocalTable(b"bills.listed", erased="never")
"""The day on which all debts were last listed."""
