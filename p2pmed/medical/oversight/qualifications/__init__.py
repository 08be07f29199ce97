"""What staff are qualified to do: issued, suspended, revoked.

The types of transactions are in ``qualifications.py``.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from p2pmed.exports import lazy_exports
from p2pmed.functions.function import Function

if TYPE_CHECKING:  # what other functions may import
    from p2pmed.medical.oversight.qualifications.answers import KnownQualification

__all__ = ["FUNCTION", "KnownQualification"]
if not TYPE_CHECKING:
    __getattr__ = lazy_exports(globals())

FUNCTION: Final = Function(
    name="qual",
    help="what staff are qualified to do",
    service="p2pmed.medical.oversight.qualifications.service:Qualifications",
    attribute="qualifications",
    public=True,
    context="records",
)
