"""What a patient's records say when they are read together: each may name a drug that another is.

Rule of this file: records that came in one document belong together, and an import's skeleton says
which did; what was retracted or superseded explains nothing. The words are
``medical/fhir/display``'s.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Final, Protocol, cast

import msgspec

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.aio.threads import LIGHT, LONG_BYTES, in_thread, in_thread_if_many
from p2pmed.errors import InvalidTransaction
from p2pmed.medical.fhir.display import ResourceDescription
from p2pmed.medical.fhir.display.references import Filed, References
from p2pmed.medical.fhir.json import json_members_of
from p2pmed.medical.fhir.resources import SKELETON_TYPE
from p2pmed.medical.patient.importing.shared_drugs import POINTERS, with_shared_drugs
from p2pmed.values import Redacted

if TYPE_CHECKING:
    from p2pmed.medical.access_context import RecordAccess
    from p2pmed.medical.care.terminology import Terminology
    from p2pmed.medical.patient.timelines.answers import TimelineItem
    from p2pmed.medical.patient.timelines.service import Timelines

    class _SummaryContext(RecordAccess, Protocol):
        codes: Terminology
        timelines: Timelines


DESCRIBED_AT_ONCE: Final = 64
PARSED_AT_ONCE: Final = 200


class Origin(Redacted, kw_only=True):
    """The document that a record came in."""

    document: bytes = b""
    """Id of its skeleton; empty for a record that came alone."""
    url: str = ""
    """The record's ``fullUrl`` there."""
    identifier: dict[str, Any] | None = None
    """The document's own."""


ALONE: Final = Origin()


class _Read(Redacted):
    """What ``read_together`` keeps beside a kept timeline."""

    library: int
    """Its ``changes`` when the codes got their names."""
    members: dict[bytes, dict[str, Any]]
    pointing: dict[bytes, dict[str, Any]]
    """Those that may refer to a drug in the directory."""
    named: dict[bytes, dict[str, Any]]
    """The same with the drugs' names."""
    references: References[Filed]


def came_with(items: Iterable[TimelineItem]) -> dict[bytes, Origin]:
    """By record: where it came from. ``items`` are a timeline's with its ``bundles``."""
    found: dict[bytes, Origin] = {}
    for item in items:
        if item.kind == SKELETON_TYPE and item.resource is not None:
            from p2pmed.medical.patient.summaries import skeleton_head

            with contextlib.suppress(InvalidTransaction):  # another version's
                urls, identifier = skeleton_head(item.resource)
                for record, url in urls.items():
                    found[record] = Origin(document=item.id, url=url, identifier=identifier)
    return found


class Said(Mapping[bytes, tuple[ResourceDescription, dict[str, Any]]]):
    """As ``describe_items`` answers, but a record is put into words only when it is asked for."""

    def __init__(
        self, references: References[Filed], items: Iterable[TimelineItem], today: str
    ) -> None:
        self.references, self.today = references, today
        self._described: dict[bytes, ResourceDescription] = {}
        self.members = {e.id: references.named(references[e.id]) for e in items if _is_read(e)}
        """By record, without any words."""

    def checksum(self) -> object:
        """A value that is another once somebody has changed ``members``."""
        try:
            return hash(msgspec.json.encode([*self.members.values()], enc_hook=repr))
        except ValueError, TypeError, RecursionError:  # such as half a surrogate pair
            return object()

    def __getitem__(self, record: bytes) -> tuple[ResourceDescription, dict[str, Any]]:
        members, references = self.members[record], self.references
        if record not in self._described:
            self._described[record] = references.describe(references[record], self.today)
        return self._described[record], members

    def __contains__(self, record: object) -> bool:
        return record in self.members

    def __iter__(self) -> Iterator[bytes]:
        return iter(self.members)

    def __len__(self) -> int:
        return len(self.members)


async def said_of(node: _SummaryContext, items: Sequence[TimelineItem], today: str) -> Said:
    """What ``items`` say on ``today``; the same object for as long as their timeline is kept.

    Callers get its members as plain dictionaries. If one of them has changed any, all that was
    made of the timeline is made again, so that no later check goes by the change.
    """
    derived = node.timelines.kept.derived(items)
    said, checksum = derived.get("said", (None, None))
    if said is not None and said.checksum() != checksum:
        derived.clear()
    references = await read_together(node, items)
    if said is None or said.references is not references or said.today != today:
        said = await in_thread_if_many(len(items) // LIGHT, Said, references, items, today)
        derived["said"] = said, said.checksum()
    return cast("Said", said)


async def describe_items(
    node: _SummaryContext, items: Sequence[TimelineItem], today: str
) -> dict[bytes, tuple[ResourceDescription, dict[str, Any]]]:
    """By record: what it says on ``today``, and its members, for all that is open here."""
    references = await read_together(node, items)
    found = {}
    for number, item in enumerate(filter(_is_read, items)):
        if not number % DESCRIBED_AT_ONCE:
            await yield_to_loop()  # a long life must not hold the loop
        filed = references[item.id]
        found[item.id] = references.describe(filed, today), references.named(filed)
    return found


async def read_together(node: _SummaryContext, items: Sequence[TimelineItem]) -> References[Filed]:
    """All of ``items`` that is open here, each with what it refers to."""
    derived, library = node.timelines.kept.derived(items), node.desk.library.changes
    before: _Read | None = derived.get("read")
    if before and before.library == library:
        read, pointing = before.members, before.pointing
    else:
        read, before = await _parsed(items), None
        pointing = {key: each for key, each in read.items() if not each.keys().isdisjoint(POINTERS)}
    named = await with_shared_drugs(node, pointing)  # other records, so they are read each time
    if before and named == before.named:
        return before.references
    references = await _references(node, items, read | named)
    derived["read"] = _Read(library, read, pointing, named, references)
    return references


async def _parsed(items: Iterable[TimelineItem]) -> dict[bytes, dict[str, Any]]:
    """The members of each readable resource, by record; a long one is parsed in a thread."""
    found = {}
    for number, item in enumerate(filter(_is_read, items), 1):
        raw = item.resource or b""
        found[item.id] = (
            json_members_of(raw) if len(raw) < LONG_BYTES else await in_thread(json_members_of, raw)
        )
        if not number % PARSED_AT_ONCE:
            await yield_to_loop()
    return found


async def _references(
    node: _SummaryContext, items: Sequence[TimelineItem], read: Mapping[bytes, dict[str, Any]]
) -> References[Filed]:
    documents = came_with(items)
    current: list[Filed] = []
    others: list[Filed] = []
    for item in items:
        if not _is_read(item):
            continue
        origin = documents.get(item.id, ALONE)
        filed = Filed(
            record=item.id,
            members=read[item.id],
            url=origin.url,
            document=origin.document,
        )
        (others if item.retracted or item.superseded else current).append(filed)
    await node.codes.name(filed.members for filed in (*current, *others))
    return await in_thread_if_many(len(items) // LIGHT, References, current, others)


def _is_read(item: TimelineItem) -> bool:
    """Whether it is a FHIR resource that this device may read."""
    return item.resource is not None and "/" not in item.kind


def describe_together(
    resources: Sequence[bytes],
) -> list[tuple[ResourceDescription, dict[str, Any]]]:
    """The same of resources that somebody sent together, in their order."""
    filed = [
        Filed(record=b"%d" % number, members=json_members_of(raw), document=b"sent")
        for number, raw in enumerate(resources)
    ]
    references = References(filed)
    return [(references.describe(each), each.members) for each in filed]
