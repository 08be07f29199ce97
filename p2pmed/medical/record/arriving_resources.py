"""A resource of an imported file, while its restriction is being decided."""

from __future__ import annotations

from p2pmed.medical.fhir.resources import Resource
from p2pmed.values import Redacted


class ArrivingResource(Redacted, kw_only=True):
    """A resource of a file that is about to be written."""

    place: int
    """In its file."""
    resource: Resource
    url: str = ""
    """Its ``fullUrl``."""
    supersedes: bytes = b""

    @property
    def name(self) -> bytes:
        """What stands for its record, which has no id yet."""
        return self.place.to_bytes(4)
