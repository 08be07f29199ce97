"""Why an answer about many patients is incomplete.

It stands apart from ``completeness.py``, since the command line prints it without loading msgspec.
"""

from enum import StrEnum


class Incomplete(StrEnum):
    """A reason why an answer about many patients may leave some out."""

    MORE = "more"
    """More were found than are listed: ask for the next page, or narrow the search."""
    LOADING = "loading"
    """Records are here, and are still being read: ask again shortly."""
    KEYS_AWAITED = "keys-awaited"
    """This device waits to be admitted, or for a colleague to share its patients' keys."""
    RECORDS_AWAITED = "records-awaited"
    """Entries of a colleague, the county or a lost laptop have not arrived, or may be lost."""
    NO_ACCESS = "no-access"
    """This device may not read some patients' records, or parts of them."""
