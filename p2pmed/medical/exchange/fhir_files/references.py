"""Finds what the references of exported records mean, as the FHIR server does.

A record keeps the references that its author wrote: this node's ids, a visit's id, or the names of
the document that it came in. Implements ``spec/fhir-files.md``, clause 24.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from typing import Final

import msgspec

from p2pmed.errors import InvalidTransaction
from p2pmed.medical.fhir.rest.reference_names import VISIT, Leading, Named, is_own
from p2pmed.medical.fhir.rest.served_resources import references
from p2pmed.medical.patient.summaries import skeleton_urls
from p2pmed.values import Redacted

_UNKNOWN_TYPE: Final = "Resource"


class _Head(Redacted):
    resourceType: str = _UNKNOWN_TYPE  # noqa: N815 (FHIR's own name)
    id: object = ""


def names_of_records(
    firsts: Mapping[bytes, bytes],
    resources: Mapping[bytes, bytes],
    skeletons: Mapping[bytes, bytes],
) -> dict[bytes, Named]:
    """By record, what one subject's resources are called, and those that came with them.

    ``firsts`` are their first versions.
    """
    origins: dict[bytes, tuple[bytes, str]] = {}
    for document, skeleton in skeletons.items():
        with suppress(InvalidTransaction):  # another version's
            origins |= {record: (document, url) for record, url in skeleton_urls(skeleton).items()}
    found = {}
    for record in {**origins, **resources}:
        first = firsts.get(record, record)
        document, url = origins.get(record) or origins.get(first, (b"", ""))
        head = _Head()
        with suppress(msgspec.DecodeError):  # any member's program may have written it
            head = msgspec.json.decode(resources.get(record, b"{}"), type=_Head)
        found[record] = Named(
            target=f"{head.resourceType}/{first.hex()}",
            type=head.resourceType,
            id=head.id if isinstance(head.id, str) else "",
            url=url,
            document=document,
        )
    return found


class ReferenceTargets:
    """Of one subject's records; ``shared`` are those of the directories, which are asked last."""

    def __init__(
        self, named: Mapping[bytes, Named], shared: Iterable[ReferenceTargets] = ()
    ) -> None:
        self._numbers = {record: number for number, record in enumerate(named)}
        self._leading, self._shared = Leading([*named.values()], self._called), [*shared]
        self._by_name: dict[str, set[str]] = {}
        for number, each in enumerate(named.values()):
            visit = filter(VISIT.fullmatch, [f"{each.type}/{each.id}"])
            for name in (*self._leading.names(number), *visit):
                self._by_name.setdefault(name, set()).add(each.target)

    def _called(self, names: Sequence[str]) -> str | None:
        for among in (self, *self._shared):
            if found := {target for name in names for target in among._by_name.get(name, ())}:
                return found.pop() if len(found) == 1 else None
        return None

    def of(self, record: bytes, resource: bytes) -> dict[str, str]:
        """By reference as it is written, ``Type/id`` as this node calls what it means.

        What was another program's name, and means nothing here, is left out.
        """
        written = references(resource)
        names = {each: each.partition("/_history/")[0] for each in written}
        own = {each: name for each, name in names.items() if is_own(name) or VISIT.fullmatch(name)}
        for among in (self, *self._shared):
            if record in among._numbers:
                return own | among._leading.led(among._numbers[record], written, {})
        return own
