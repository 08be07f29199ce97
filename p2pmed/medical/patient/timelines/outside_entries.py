"""Timeline entries that functions keep outside the record, each under keys of its own.

Whoever reads a patient's record also reads what was found at the hospital, done in the theatre or
handed out at the counter, as far as keys here open it. Each function opens its own entries by its
``timeline`` hook and announces the reading; what it returns is FHIR.
"""

from __future__ import annotations

import logging
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

from p2pmed.aio.threads import in_thread_if_large
from p2pmed.errors import P2pmedError, traceback_places
from p2pmed.functions.hooks import Result, TimelineSource, load
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.fhir.json import encode_json, parse_json
from p2pmed.medical.fhir.labels import (
    labelled_category,
    labels_in,
    with_category_label,
    without_secrecy,
)
from p2pmed.medical.functions import functions
from p2pmed.medical.record.access import lookups
from p2pmed.medical.record.access.opener import parse_record
from p2pmed.medical.record.access.record_category import carried_category
from p2pmed.medical.record.access.refiled_categories import filing_of, is_shut
from p2pmed.medical.record.access.role_limit import role_shows
from p2pmed.medical.record.category_changes import REFILE
from p2pmed.medical.record.keys.category_keys import CategoryKey
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.patient.timelines.context import TimelinesContext

log = logging.getLogger(__name__)


class Apart:
    """The timeline sources of all of a node's functions, those of applications included."""

    def __init__(self, node: TimelinesContext) -> None:
        self._node = node
        self._sources: list[tuple[TimelineSource, Any]] = [
            (load(each.timeline), node.context_of(each))
            for each in (*functions(), *node.functions)
            if each.timeline
        ]
        self._applications = [load(each.timeline) for each in node.functions if each.timeline]
        sources = [source for source, _ in self._sources]
        self.kinds = frozenset(kind for each in sources for kind in each.kinds)
        """Types that their function opens, and not the keys of the record."""
        self.nameless = frozenset(kind for each in sources if each.find for kind in each.kinds)
        """Those whose envelopes name nobody: the patient's keys find them."""

    def entries(self, patient: bytes) -> list[Entry]:
        """A patient's nameless entries, as far as this device may know them."""
        return [
            entry
            for source, context in self._sources
            if source.find
            for entry in source.find(context, patient)
        ]

    async def open(self, patient: bytes, entries: Sequence[Entry]) -> list[Result]:
        """What ``entries`` say of ``patient``, as far as this device may read them."""
        found: list[Result] = []
        entries = self._shown(entries)
        paced = self._node.desk.paced(entries, 100)
        shut = {each.id async for each in paced if is_shut(self._node, patient, each)}
        for source, context in self._sources:
            given = (each for each in entries if source.redacts or each.id not in shut)
            if own := [entry for entry in given if entry.kind in source.kinds]:
                try:
                    found += await source.open(context, patient, own)
                except P2pmedError:
                    raise
                except Exception as error:
                    if source not in self._applications:
                        raise
                    # Its entries are shown as closed, and the rest of the record stays readable.
                    name, where = type(error).__name__, traceback_places(error)
                    log.error("a timeline hook failed: %s at %s", name, where)
        found = [each for each in found if each.is_redacted or each.id not in shut]
        by_id = {entry.id: entry for entry in entries}
        results = self._node.desk.paced(found, 100)
        found = [await self._as_filed(patient, by_id.get(e.id), e) async for e in results]
        await self._audit_closed(patient, found)
        return found

    def _shown(self, entries: Sequence[Entry]) -> list[Entry]:
        """Those that functions open, unless the role's limit allows only the patient's identity."""
        return [e for e in entries if e.kind in self.kinds] if role_shows(Category.GENERAL) else []

    async def _audit_closed(self, patient: bytes, results: Sequence[Result]) -> None:
        """A function announces its entries before it knows which of them are closed."""
        node = self._node
        labelled = (each for each in results if b'"security"' in (each.resource or b""))
        closed = [
            labelled_category(labels_in(await parse_record(each.resource)))
            async for each in node.desk.paced(labelled, 50)
            if (entry := node.find(each.id)) and not node.reader.is_own(entry)
        ]
        await node.reader.reading(
            lines=((patient, each) for each in closed if each and role_shows(each))
        )

    async def _as_filed(self, patient: bytes, entry: Entry | None, result: Result) -> Result:
        """With the label of what was closed since: what is made of it is then as closed."""
        filing = filing_of(self._node, patient, entry) if entry and result.resource else None
        if filing is None or result.is_redacted:
            return result
        raw = result.resource or b""
        return replace(
            result, resource=await in_thread_if_large(len(raw), _labelled, raw, filing.category)
        )

    async def category_of(self, entry: Entry, resource: bytes) -> Category | None:
        """The confidential category of an opened entry, if it has one.

        A nameless entry has a label, and one under the record's keys has their category. A case's
        key tells none, so what came under it carries its own.
        """
        sealed = None if entry.kind in self.nameless else lookups.category_of(self._node, entry)
        if sealed in RESTRICTED_CATEGORIES:
            return sealed
        if entry.kind in self.nameless:
            return labelled_category(labels_in(await parse_record(resource)))
        return await in_thread_if_large(len(resource), carried_category, resource)

    def are_versions(self, one: Entry, other: Entry) -> bool:
        """Whether two nameless entries tell of the same, as a form and its correction do."""
        for source, context in self._sources:
            if source.matter and {one.kind, other.kind} <= source.kinds:
                return source.matter(context, one) == source.matter(context, other) != b""
        return False

    def changed_by(self, entry: Entry) -> list[bytes]:
        """The ids of the nameless entries whose FHIR a transaction may change."""
        if entry.kind == REFILE:
            return [*entry.envelope.refs]
        return [
            name
            for source, context in self._sources
            if source.changed_by
            for name in source.changed_by(context, entry)
        ]

    def recipients(self, entry: Entry) -> list[str]:
        """Who reads a nameless entry also when it is closed, besides the place that wrote it."""
        return [
            name
            for source, context in self._sources
            if source.recipients and entry.kind in source.kinds
            for name in source.recipients(context, entry)
        ]

    def own_key(self, entry: Entry, key: CategoryKey) -> bytes | None:
        """The key of a nameless entry, if it was made from the patient's ``key``; else empty.

        ``None`` for a type that is never sealed as a secret.
        """
        for source, context in self._sources:
            if entry.kind in source.kinds and source.own_key:
                return source.own_key(context, entry, key)
        return None


def _labelled(raw: bytes, category: Category) -> bytes:
    return encode_json(with_category_label(without_secrecy(parse_json(raw, "record")), category))
