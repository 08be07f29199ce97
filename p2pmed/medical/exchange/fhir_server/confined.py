"""Programs that a person allowed to read one patient, and nobody else.

Rule of this file: a search looks at that patient's record and at what is about nobody, whatever it
names, so that its count tells nothing of others (``limit``). What is given out is checked once more
(``is_given``): an include, a page or the address of another record gives nothing. Of the directory,
where imports keep whatever names no patient, only who treats and with what is given.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import TYPE_CHECKING, Final

from p2pmed.medical.fhir.rest.outcomes import RestError
from p2pmed.medical.fhir.rest.parameters import parameters, types
from p2pmed.medical.fhir.rest.tables import Limit
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.exchange.fhir_server.requests import Asked

OPERATIONS: Final = frozenset({"$everything", "$summary"})
"""Those that are about one patient."""
KINDS: Final = frozenset((kind,) for kind in types())
REFERRED: Final = (
    *("HealthcareService", "Location", "Medication"),
    *("Organization", "Practitioner", "PractitionerRole"),
)
"""Types to which the resources of a patient refer, and that are about nobody."""
_limit: ContextVar[Limit | None] = ContextVar("limit", default=None)


def limit() -> Limit | None:
    """What the program that asks now may read; ``None``: all that its person may."""
    return _limit.get()


def is_given(patient: bytes, kind: str) -> bool:
    """Whether a resource of this type in the record of ``patient`` (empty: of nobody) may be given
    out to the requester.
    """
    found = _limit.get()
    return found is None or found.has(patient, kind)


@contextmanager
def reading_only(patient: bytes, directory: bytes | None) -> Iterator[None]:
    """While the block runs, nothing of another patient is given out; empty: no limit."""
    only = Limit(patient=patient, directory=directory or b"", types=REFERRED) if patient else None
    token = _limit.set(only)
    try:
        yield
    finally:
        _limit.reset(token)


def confined(asked: Asked, patient: bytes) -> Asked:
    """The request as it may be answered about ``patient``. Raises ``RestError``."""
    name, path = patient.hex(), asked.path
    searches = asked.method in ("GET", "HEAD") or path[-1:] == ("_search",)
    called = next((step for step in path if step.startswith("$")), "")
    other = path[:1] == ("Patient",) and len(path) > 1 and path[1] not in (name, "_search")
    if not searches or path[:1] not in KINDS or (called and called not in OPERATIONS) or other:
        raise RestError(403, "this program may read one patient, and nothing else")
    if len(path) == 1 or path[-1] == "_search":
        for own in ("_id",) if path[0] == "Patient" else ("patient", "subject"):
            if own in parameters(path[0]):
                return replace(asked, pairs=(*asked.pairs, (own, name)))
    return asked
