"""Per-request state for decrypting patient records and logging that access.

It is ``RequestContext.reading``.
The dispatcher, the pages and the FHIR server begin a request; the reader (``reader.py``) and the
opener are the only ones that look at it. Who asks is known to ``node.sessions``.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator, Mapping
from typing import Any, ClassVar, Final, TypeAlias

from p2pmed.medical.record.consent import Purpose
from p2pmed.medical.record.keys.key_custody import PatientSecrets
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.searches import TagKey
from p2pmed.request import change, current_request
from p2pmed.values import Redacted, replace

Audited: TypeAlias = tuple[bytes, bytes, Purpose, bool]
"""A record for which an audit entry is durable, and what that entry says of the reading: who read,
the purpose, and whether it names the patient."""


class Request(Redacted, kw_only=True):
    """One piece of work that reads records. A task that it starts inherits only the last two."""

    running_task: ClassVar[Callable[[], object]] = object
    """The opener supplies it, since this module knows no event loop."""

    task: object = None
    nameless: bool = False
    """Its readings are audited as a person's, also in background work."""
    by_patient: bool = False
    """It shows patients their own record."""
    audits_each: bool = False
    """No audit entry is shared by several patients."""
    audited: set[Audited] | None = None
    """What it has audited so far, if it audits each record once."""
    tag_keys: Mapping[tuple[bytes, Category], TagKey] | None = None
    """By patient and category, the keys that audit the copies which it is reading."""
    cards: tuple[PatientSecrets, ...] = ()
    """The keys of the patients' cards that were presented, the newest first."""
    lasting: bool = False
    """What it reads will be stored, so cards, emergencies and passphrases open nothing."""


_BLANK: Final = Request()


def request() -> Request:
    """The request of the running task."""
    found: Request = current_request().reading or _BLANK
    if found is _BLANK or found.task is Request.running_task():
        return found
    return Request(cards=found.cards, lasting=found.lasting)


def amend(**changes: Any) -> None:
    """Change fields of the running task's request."""
    change(reading=replace(request(), task=Request.running_task(), **changes))


@contextlib.contextmanager
def requesting(**changes: Any) -> Iterator[None]:
    """Within the block, the request has these fields. Blocks need not be nested."""
    before = {name: getattr(request(), name) for name in changes}
    amend(**changes)
    try:
        yield
    finally:
        amend(**before)
