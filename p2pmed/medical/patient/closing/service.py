"""``node.closing``: who will read an entry, and closing or opening one that is written.

An entry is closed by a new version under another key. The earlier ciphertext stays in the ledger:
p2pmed shows it no longer to whoever lacks the new key, and only an erasure destroys it. A
prescription, a booking or a pack has no versions: ``unlinkable_entries.py``.
"""

from __future__ import annotations

from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from functools import partial
from typing import TYPE_CHECKING, Annotated, Final, TypeAlias

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.aio.threads import in_thread_if_large
from p2pmed.errors import INPUT_ERRORS, Denied, Invalid, NotFound
from p2pmed.functions.argument_types import Card, Patient, PatientRecord
from p2pmed.functions.function import Says, act
from p2pmed.functions.lock_modes import TurnMode
from p2pmed.functions.partly_saved import note_saved_so_far
from p2pmed.functions.purposes import reads_to
from p2pmed.functions.roles import ALL_STAFF, CARE
from p2pmed.functions.wide_parameters import OneOrMore
from p2pmed.identity.keys import short_id
from p2pmed.kinds.fields import DAY_MS
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.argument_types import CategoryName
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.fhir.categories import FINDINGS
from p2pmed.medical.fhir.labels import NARROWEST_CATEGORY
from p2pmed.medical.fhir.resources import Resource, reread_resource
from p2pmed.medical.fhir.secrecy import (
    RestrictedWords,
    hinted_restriction,
    restricted_category_of,
    with_restriction_choices,
)
from p2pmed.medical.patient.chart import ORDERS, TOLD_IN, restricted_visits, with_restriction
from p2pmed.medical.patient.closing import formatters
from p2pmed.medical.patient.closing.answers import (
    Audiences,
    Exposed,
    ExposedEntry,
    Refiled,
    Remedy,
    StillRead,
    TextAudience,
)
from p2pmed.medical.patient.closing.copies import (
    Source,
    diagnosed_on,
    pregnancy_ended_by,
    prescribed_before,
    resembles,
    sent_to,
)
from p2pmed.medical.patient.closing.earlier.reasons import exposed_reasons
from p2pmed.medical.patient.closing.earlier.returned_results import exposed_results
from p2pmed.medical.patient.closing.findings import SOURCES, derived_from
from p2pmed.medical.patient.closing.letters import letters_with
from p2pmed.medical.patient.closing.new_categories import (
    Steps,
    follow_up_versions,
    secret_by_names,
    secret_category,
    unlabelled_resource,
)
from p2pmed.medical.patient.closing.pregnancy_ends import (
    ends_among,
    is_pregnancy_end,
    new_versions,
    standing_members,
    with_ends,
)
from p2pmed.medical.patient.closing.saved_visits import SplitEntry, revealing_entries
from p2pmed.medical.patient.closing.unlinkable_entries import NamelessEntries
from p2pmed.medical.patient.timelines import heirs_of, inherited_among, order_history
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.medicine_names import open_category_keys, restricted_category_keys
from p2pmed.medical.record.access.open_details import open_secrets
from p2pmed.medical.record.access.opener import REFILED, parse_record
from p2pmed.medical.record.access.patient_keys import opened_by_card
from p2pmed.medical.record.access.pieces import must_be_whole
from p2pmed.medical.record.access.record_batch import RecordBatch
from p2pmed.medical.record.access.record_category import decide_categories, with_chosen_category
from p2pmed.medical.record.access.refiled_categories import file_for_this_place, filing_of
from p2pmed.medical.record.arriving_resources import ArrivingResource
from p2pmed.medical.record.category_changes import REFILE
from p2pmed.medical.record.consent import Purpose
from p2pmed.medical.record.facilities import holders_named
from p2pmed.medical.record.keys.keyring import Category, KeyRing
from p2pmed.medical.record.links import linked_pseudonyms
from p2pmed.medical.record.origins import origin_event_in
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES
from p2pmed.medical.record.records import (
    RecordAmend,
    all_record_versions,
    later_record_versions,
    record_row,
)
from p2pmed.medical.record.retractions import amendment, sealed_ahead
from p2pmed.mesh.membership import member
from p2pmed.request import changed_request, current_request
from p2pmed.sentences import say
from p2pmed.values import Moment, replace

if TYPE_CHECKING:
    from p2pmed.medical.patient.closing.context import ClosingContext
    from p2pmed.medical.patient.timelines import TimelineItem

TEXTS_MAX: Final = 200
PREVIEW_CHARS_MAX: Final = 65_536
"""Of all texts of one preview, which are judged without a pause."""
ELSEWHERE: Final = "only the place that wrote it can close or open it"


Texts: TypeAlias = Annotated[
    OneOrMore[str],
    Says(help="a reason, diagnosis, test or note", limit=10_000, items=TEXTS_MAX),
]
Medicines: TypeAlias = Annotated[
    OneOrMore[str], Says(option="medicine", help="a medicine, or its directions", items=TEXTS_MAX)
]


class Closing:
    """``node.closing``: see who can read a record, and make it confidential or ordinary again."""

    def __init__(self, node: ClosingContext) -> None:
        self._node = node
        self._nameless = NamelessEntries(node)

    @act(
        ALL_STAFF,
        example="3f2a 'HIV test: negative' Cough",
        reads=True,
        previews=True,
        words=formatters.audience,
        reads_to="show",
    )
    def audience(
        self, patient: Patient, texts: Texts = (), *, medicines: Medicines = ()
    ) -> Audiences:
        """Show who could read these texts if they were written now; nothing is saved."""
        if sum(map(len, (*texts, *medicines))) > PREVIEW_CHARS_MAX:
            raise Invalid(say("{0}: longer than {1} characters", "texts", PREVIEW_CHARS_MAX))
        if len(texts) > TEXTS_MAX:
            raise Invalid(say("more than {0} values", TEXTS_MAX))
        node, judged = self._node, _judged(texts, medicines, RestrictedWords())
        # That a text repeats a diagnosis which was closed by hand tells that diagnosis.
        if node.desk.reads_records() and (closed := node.restricted.known(patient)).words:
            by_words, judged = judged, _judged(texts, medicines, closed)
            if judged != by_words:
                node.reader.reading_soon([(patient, NARROWEST_CATEGORY)])
        needed = sorted(
            {
                Category.GENERAL,
                NARROWEST_CATEGORY,
                *(secret or usual for _, secret, usual in judged),
            }
        )
        readers = {each: self.readers(patient, each) for each in needed}
        held = {each for each in needed if any(open_category_keys(self._node, patient, each))}
        return Audiences(
            open_to=readers[Category.GENERAL],
            closed_to=readers[NARROWEST_CATEGORY],
            corrections_to=self._referred_to(patient),
            texts=tuple(
                TextAudience(
                    text=text,
                    category=secret or usual,
                    closed=secret is not None,
                    readers=readers[secret or usual],
                    can_write=(secret or usual) in held,
                )
                for text, secret, usual in judged
            ),
        )

    def readers(self, patient: bytes, category: Category, record: bytes = b"") -> tuple[str, ...]:
        """Names of those who can read a category now, or got ``record``, besides the patient."""
        rows = self._node.consent.readers_of(patient, category, record)
        if category in RESTRICTED_CATEGORIES and not any(
            open_category_keys(self._node, patient, category)
        ):
            own = {each.id for each in self._node.opener.grants(patient)}
            rows = tuple(row for row in rows if row.grant not in own)
        names = (e.name or say("unknown reader {0}", short_id(e.grant)[:9]) for e in rows)
        return tuple(dict.fromkeys(names))

    def _referred_to(self, patient: bytes) -> tuple[str, ...]:
        rows = self._node.consent.overview(patient).readers
        open_ones = (each for each in rows if each.basis == "referral" and not each.is_ended)
        return tuple(dict.fromkeys(each.name or "" for each in open_ones))

    @act(CARE, example="3f2a 77c0", words=formatters.refiled, does="Close", reads_to="show")
    async def close(
        self,
        patient: Patient,
        record: PatientRecord,
        *,
        category: Annotated[
            CategoryName | None, Says(help="if empty, the category is chosen from the entry's text")
        ] = None,
        card: Card | None = None,
    ) -> Refiled:
        """Make an entry confidential: only those with access to confidential parts can see it.

        Another facility's entry only stays off this facility's own pages and papers.
        """
        if category is not None and category not in RESTRICTED_CATEGORIES:
            raise Invalid.of(
                "category",
                "that is not one of the choices",
                hint=say("one of {0}", ", ".join(sorted(RESTRICTED_CATEGORIES))),
            )
        with opened_by_card(self._node, patient, card):
            raw = await self._resource(patient, record)
            chosen = (
                category
                or await in_thread_if_large(len(raw), secret_category, raw)
                or NARROWEST_CATEGORY
            )
            note_saved_so_far(
                say("making some entries confidential"),
                say("make the earlier entries of this illness confidential too"),
            )
            return await self._with_copies(patient, record, raw, chosen)

    @act(CARE, example="3f2a 77c0", words=formatters.refiled, does="Open", reads_to="show")
    async def open(
        self, patient: Patient, record: PatientRecord, *, card: Card | None = None
    ) -> Refiled:
        """Make a confidential entry visible to everyone who can read the record."""
        with opened_by_card(self._node, patient, card):
            raw = await self._resource(patient, record)
            raw, usual = await in_thread_if_large(len(raw), unlabelled_resource, raw)
            return await self._with_copies(patient, record, raw, usual)

    @act(
        CARE,
        example="--close",
        words=formatters.exposed,
        does="Look",
        reads_to="list",
        turn=TurnMode.NONE,
    )
    async def exposed(
        self,
        *,
        patient: Patient | None = None,
        close: Annotated[bool, Says(help="make all the entries found confidential")] = False,
    ) -> Exposed:
        """Find entries that reveal a confidential condition but are not marked confidential.

        ``close`` moves them into a confidential category. Public reasons that name a secret are
        listed too; nothing closes them.
        """
        self._node.sessions.must_be_open()
        found = []
        for each in [patient] if patient else self._node.patients.known():
            ours = {entry.id for entry in self._node.timelines.entries(each)}
            only = self._left_open(each)
            items = await self._node.timelines.held_items(each, only=only, purpose=Purpose.UPKEEP)
            restricted = await self._node.restricted.words(each)
            with restricted.in_force():
                named = await self._exposed(items)
            named |= await self._exposed_findings(each, ours, items, named)
            named = await self._exposed_heirs(each, only) | named
            for record, (item, secret) in named.items():
                newest = later_record_versions(self._node.state(), record)[-1]  # it may be a copy
                why_not = self._why_not(newest) or self._is_missing_key(each, secret)
                closed = close and not why_not
                if closed and not self.is_closed(newest, each):
                    await self.close(each, newest, category=secret)
                found.append(
                    ExposedEntry(
                        patient=each,
                        record=record,
                        kind=item.kind,
                        category=secret,
                        closed=closed,
                        why_not=why_not,
                    )
                )
            found += await self._exposed_pregnancy(each, ours, items, {*named}, close=close)
            found += await self._exposed_complaints(each, {*named}, close=close)
            found += await self._resembling(each, items, restricted, {e.record for e in found})
            with restricted.in_force():
                found += await self._exposed_details(each)
            found += await exposed_results(self._node, each)
            await yield_to_loop()
        # The answer tells whose secret of which kind each is: that is a reading.
        for reported in found:
            if self._nameless.entry(reported.record):
                await self._node.timelines.held_items(reported.patient, only=(reported.record,))
        records = (each.record for each in found if not self._nameless.entry(each.record))
        shown = filter(None, map(self._node.find, records))
        reasons = await exposed_reasons(self._node, patient)
        async with self._node.reader.reading(shown):
            return Exposed((*found, *reasons))

    def _left_open(self, patient: bytes) -> set[bytes]:
        """A registration's open entries that nobody has closed or opened by hand."""
        records = {e.id for e in self._node.timelines.entries(patient) if self._is_open(e.id)}
        return records | self._nameless.left_open(patient)

    async def _resembling(
        self, patient: bytes, items: list[TimelineItem], own: RestrictedWords, listed: set[bytes]
    ) -> list[ExposedEntry]:
        """This facility's ``items`` that only resemble a restricted diagnosis; a person decides."""
        advice = say(
            "this entry looks like a confidential diagnosis: read it, then decide whether to "
            "make it confidential"
        )
        return [
            ExposedEntry(
                patient=patient,
                record=item.id,
                kind=item.kind,
                category=NARROWEST_CATEGORY,
                closed=False,
                why_not=advice,
            )
            for item in (items if own.words else ())
            if (raw := item.resource) and item.id not in listed and self.can_refile(item.id)
            if await in_thread_if_large(len(raw), resembles, own, raw)
        ]

    async def _exposed_pregnancy(
        self,
        patient: bytes,
        records: set[bytes],
        items: list[TimelineItem],
        listed: set[bytes],
        *,
        close: bool,
    ) -> list[ExposedEntry]:
        """Those of the open ``items`` that speak for a pregnancy with a recent, closed end."""
        node, found = self._node, []
        if not (secret := await self._closed_among(records)):
            return []
        closed = await node.timelines.held_items(patient, only=secret, purpose=Purpose.UPKEEP)
        for end in closed:
            if end.superseded or end.retracted or not (end.resource and end.kind in TOLD_IN):
                continue
            if not await is_pregnancy_end(self._node, end.resource, only_recent=True):
                continue
            to = secret[end.id]
            for item, steps in await self._of_pregnancy([*items, *closed], end.resource, to):
                if item.id in listed:
                    continue
                listed.add(item.id)
                why_not = self._why_not(item.id)
                is_done = close and not await self._refile_copy(patient, item, steps)
                found.append(
                    ExposedEntry(
                        patient=patient,
                        record=item.id,
                        kind=item.kind,
                        category=to,
                        closed=is_done,
                        why_not=why_not,
                    )
                )
        return found

    async def _exposed_details(self, patient: bytes) -> list[ExposedEntry]:
        """The patient's current details, if they name a secret; only a correction removes it."""
        with reads_to("select"):
            raw = await self._node.people.known(patient)
        return [
            ExposedEntry(
                patient=patient,
                record=self._node.people.newest(patient),
                kind="Patient",
                category=secret,
                closed=False,
                why_not=say(
                    "move it into a confidential note: `p2pmed patient correct`, with no change"
                ),
            )
            for secret in list((await open_secrets(raw or b"{}")).values())[:1]
        ]

    def is_closed(self, record: bytes, patient: bytes = b"") -> bool:
        """Whether a record that this device can read is in a confidential category.

        A prescription, a booking or a pack needs its ``patient``.
        """
        return self._category(record, patient) in RESTRICTED_CATEGORIES

    def readers_of(self, record: bytes, patient: bytes = b"") -> tuple[str, ...]:
        """Names of those who can read a record that this device reads."""
        entry, category = self._node.find(record), self._category(record, patient)
        if entry is None or category is None:
            return ()
        if nameless := self._nameless.entry(record):
            return self._readers_of_nameless(patient, nameless, category)
        return self.readers(entry.envelope.subject, category, record)

    def _readers_of_nameless(
        self, patient: bytes, entry: Entry, category: Category
    ) -> tuple[str, ...]:
        """The place that wrote it reads it, also when it is closed; so do its recipients."""
        place = self._node.desk.describe(entry.author).place
        writers = (
            [holders_named(self._node.state(), place)] if place else []
        )  # as its facility's grant is named
        writers += self._node.timelines.apart.recipients(entry)
        return tuple(dict.fromkeys([*self.readers(patient, category), *writers]))

    def _category(self, record: bytes, patient: bytes) -> Category | None:
        if entry := self._nameless.entry(record):
            # Only its patient's keys tell, and a vault's process refuses a request for nobody's.
            return self._nameless.category(patient, entry) if patient else None
        return self._node.patients._category_of(self._node.find(record))

    def can_refile(self, record: bytes) -> bool:
        """Whether this device may move a record into or out of a confidential category."""
        return not self._why_not(record)

    def can_keep_off(self, record: bytes, patient: bytes) -> bool:
        """Whether this device may restrict another facility's entry for its own facility."""
        return self._is_anothers(record) and any(restricted_category_keys(self._node, patient))

    def _is_anothers(self, record: bytes) -> bool:
        entry = self._node.find(record)
        if entry is None or self._node.people.is_about(entry):
            return False
        return bool(self._why_not(record)) and not clinic_of(self._node.desk).shares_place(
            entry.author
        )

    def _is_open(self, record: bytes) -> bool:
        """Whether it is a record in an open category that nobody has closed or opened by hand."""
        state = self._node.state()
        if record_row(state, record) is None:
            return False
        if self._node.patients._category_of(self._node.find(record)) in (
            None,
            *RESTRICTED_CATEGORIES,
        ):
            return False
        versions = filter(None, map(self._node.find, later_record_versions(state, record)))
        bodies = map(self._node.body, versions)
        return not any(isinstance(each, RecordAmend) and each.reason == REFILED for each in bodies)

    async def _exposed(
        self, items: list[TimelineItem]
    ) -> dict[bytes, tuple[TimelineItem, Category]]:
        """By the newest version: closing that one closes those before it too."""
        found, judge = {}, partial(secret_by_names, await self._node.codes.current())
        for item in items:
            if (raw := item.resource) and (
                secret := await in_thread_if_large(len(raw), judge, raw)
            ):
                entry = self._nameless.entry(item.id)
                newest = (
                    entry.id if entry else later_record_versions(self._node.state(), item.id)[-1]
                )
                found[newest] = item, secret
        return found

    async def _exposed_findings(
        self,
        patient: bytes,
        records: set[bytes],
        items: list[TimelineItem],
        named: dict[bytes, tuple[TimelineItem, Category]],
    ) -> dict[bytes, tuple[TimelineItem, Category]]:
        """Those of the open ``items`` that derive from a closed record, or from one ``named``."""
        node, findings = self._node, {each.id: each for each in items if each.kind in FINDINGS}
        if not findings:
            return {}
        sources = await self._closed_among(records)
        sources |= {record: secret for record, (_, secret) in named.items()}
        if not sources:
            return {}
        with reads_to("select"):
            every = await node.timelines.held_items(
                patient, only=records, bundles=True, purpose=Purpose.UPKEEP
            )
        found = await derived_from(node, every, sources)
        return {name: (findings[name], to) for name, to in found.items() if name in findings}

    async def _exposed_heirs(
        self, patient: bytes, records: set[bytes]
    ) -> dict[bytes, tuple[TimelineItem, Category]]:
        """Those of the open ``records`` whose origin is restricted, such as an old refill."""
        node = self._node
        if not (node.restricted.has_any(patient) or node.referrals.all(patient=patient)):
            return {}
        with reads_to("select"):
            items = await node.timelines.held_items(patient, person=True, purpose=Purpose.UPKEEP)
        entries = await heirs_of(node, items, records)
        found = await inherited_among(node, entries)
        # Another facility's entry is restricted here already, but still open to other readers.
        return {
            each.id: (each, category)
            for each in self._each_once(each for each in items if each.id in records)
            if (category := found.get(each.id) or each.restriction)
        }

    async def with_record(
        self, patient: bytes, arriving: Sequence[ArrivingResource]
    ) -> list[Resource]:
        """Assign each imported resource its final access category, given the patient's record.

        Stored findings whose closed source is in the file are closed now, as far as this device
        may, and so are the stored entries of a pregnancy whose closed end is in it.
        """
        filed = await self._with_sources(patient, arriving)
        arriving = [replace(e, resource=now) for e, now in zip(arriving, filed, strict=True)]
        replaced = {each.supersedes for each in arriving}
        await self._close_ended(patient, filed, only_recent=True, beside=replaced)
        return await self.with_pregnancy_ends(patient, arriving)

    async def with_pregnancy_ends(
        self,
        patient: bytes,
        arriving: Sequence[ArrivingResource],
        *,
        is_new: bool = False,
        only_recent: bool = True,
    ) -> list[Resource]:
        """Restrict the decided resources that speak for a pregnancy with a restricted end."""
        return await with_ends(
            self._node, patient, arriving, is_new=is_new, only_recent=only_recent
        )

    async def _with_sources(
        self, patient: bytes, arriving: Sequence[ArrivingResource]
    ) -> list[Resource]:
        """The record is read only if a finding or a closed source arrives."""
        node = self._node
        resources = await decide_categories(node, patient, [each.resource for each in arriving])
        arriving = [replace(e, resource=now) for e, now in zip(arriving, resources, strict=True)]
        kinds = {(each.type, each.category in RESTRICTED_CATEGORIES) for each in resources}
        brings_source = any(kind in SOURCES for kind, is_closed in kinds if is_closed)
        if not brings_source and not any(kind in FINDINGS for kind, _ in kinds):
            return resources
        await node.desk.find_parts(patient)
        records = {entry.id for entry in node.timelines.entries(patient)}
        sources = await self._closed_among(records)
        if not (sources or brings_source):
            return resources
        with reads_to("select"):
            items = await node.timelines.held_items(
                patient, only=records, bundles=True, purpose=Purpose.UPKEEP
            )
        with (await node.restricted.words(patient)).in_force():
            found = await derived_from(node, items, sources, arriving=arriving)
        for item in items:
            if item.id in found and item.resource and self._is_open(item.id):
                await self._refile_copy(patient, item, [(item.resource, found[item.id])])
        return [
            replace(each.resource, category=found.get(each.name, each.resource.category))
            for each in arriving
        ]

    async def _closed_among(self, records: Iterable[bytes]) -> dict[bytes, Category]:
        node, found, rings = self._node, {}, dict[bytes, KeyRing]()
        async for entry in node.desk.paced(filter(None, map(node.find, records)), 50):
            if (patient := entry.envelope.subject) not in rings:
                try:
                    rings[patient] = node.opener.ring(patient)
                except Denied, NotFound:
                    continue
            category = node.opener.category_of(entry, rings[patient])
            if category is not None and category in RESTRICTED_CATEGORIES:
                found[entry.id] = category
        return found

    def _is_missing_key(self, patient: bytes, category: Category) -> str:
        held = any(open_category_keys(self._node, patient, category))
        return "" if held else "this computer has no access to that part of the patient's record"

    def _why_not(self, record: bytes) -> str:
        if entry := self._nameless.entry(record):
            return "" if clinic_of(self._node.desk).shares_place(entry.author) else ELSEWHERE
        state = self._node.state()
        row, me = record_row(state, record), member(state, self._node.key)
        if row is None or self._node.people.is_about(self._node.find(record)):
            return say("you cannot change who reads this kind of entry")
        if row.retracted:
            return say("this entry was withdrawn, but can still be read until it is erased")
        if row.superseded_by:
            return say("this entry has been replaced by a newer version")
        if row.author != self._node.key and not (me and row.place and row.place == me.place):
            return ELSEWHERE
        return ""

    async def _resource(self, patient: bytes, record: bytes) -> bytes:
        if (why_not := self._why_not(record)) and not self.can_keep_off(record, patient):
            raise (Invalid if self._node.find(record) else NotFound)(why_not)
        for item in await self._node.timelines.held_items(patient, person=True, only=(record,)):
            if item.resource is not None:
                return item.resource
        raise Denied("this computer has no access to this entry", hint="ask the patient for access")

    async def _with_copies(
        self, patient: bytes, record: bytes, raw: bytes, to: Category
    ) -> Refiled:
        """Refile an entry, and then those that repeat it."""
        node, copies, reported = self._node, 0, list[StillRead]()
        with reads_to("select"):
            every = await node.timelines.held_items(patient, person=True, bundles=True)
        items = [each for each in every if "/" not in each.kind]
        others = await self._repeating(items, record, raw, to)
        if to in RESTRICTED_CATEGORIES:
            heirs = await self._heirs(every, record, raw, to) - {each.id for each, _ in others}
            others += [(e, [(e.resource, to)]) for e in items if e.resource and e.id in heirs]
        # A nameless entry beside one with the pseudonym, or beside another, would say whose it is.
        done = await self._refile(patient, record, raw, to, beside_others=bool(others))
        for item, steps in others:
            if left := await self._refile_copy(patient, item, steps):
                reported.append(self._still_read(item, left))
            else:
                copies += 1
        await node.restricted.words(patient)  # for the next preview
        if to not in RESTRICTED_CATEGORIES:
            return replace(done, copies=copies)
        reported += await self._split_visits(patient, await _visits_of(raw, others, to))
        left_open, stay = len(reported), {each.record for each in reported}
        refiled = {record, *(item.id for item, _ in others)} - stay
        sent = [await self._sent(each) for each in items if each.id in refiled]
        reported += filter(None, sent)
        versions = {
            each for name in refiled for each in (name, *all_record_versions(node.state(), name))
        }
        reported += await letters_with(node, patient, Source(await parse_record(raw), ()), versions)
        return replace(done, copies=copies, left_open=left_open, still_read=tuple(reported))

    async def _heirs(
        self, items: list[TimelineItem], record: bytes, raw: bytes, to: Category
    ) -> set[bytes]:
        """The open findings that derive from ``record``.

        A panel that is closed for no cause but somebody's choice is itself the secret, so its
        members follow it. One that only lists a closed result leaves the others open.
        """
        node = self._node
        is_panel = b'"result"' in raw or b'"hasMember"' in raw
        is_chosen = is_panel and not await in_thread_if_large(len(raw), secret_category, raw)
        if is_chosen:
            closed = await self._closed_among(each.id for each in items if each.id != record)
            is_chosen = record not in await derived_from(node, items, closed)
        found = await derived_from(node, items, {record: to}, with_members=is_chosen)
        return found.keys() - await self._closed_among(found)

    async def _repeating(
        self, items: list[TimelineItem], record: bytes, raw: bytes, to: Category
    ) -> list[tuple[TimelineItem, Steps]]:
        """The entries that repeat ``record``; of a prescription's entries only the first."""
        versions, apart = (
            all_record_versions(self._node.state(), record),
            self._node.timelines.apart,
        )
        source, own = Source(await parse_record(raw), versions), self._nameless.entry(record)
        found: dict[bytes, tuple[TimelineItem, Steps]] = {}
        async for item in self._node.desk.paced(items, 50):
            if item.resource is None or item.superseded or item.retracted or item.id in versions:
                continue
            first = self._nameless.entry(item.id)
            if own and first and own.id != first.id and apart.are_versions(own, first):
                if to in RESTRICTED_CATEGORIES and not self.is_closed(item.id, item.patient):
                    found.setdefault(first.id, (item, [(item.resource, to)]))
                continue
            if own and first and own.envelope.subject == first.envelope.subject:
                continue  # what stands under its name follows it by itself
            if first:
                await yield_to_loop()  # its key is searched among all the patient's names
            is_closed = self.is_closed(item.id, item.patient)
            judge = partial(follow_up_versions, is_closed=is_closed, is_nameless=first is not None)
            with with_restriction_choices():  # by the words alone
                steps = await in_thread_if_large(
                    len(item.resource), judge, source, item.kind, item.resource, to
                )
            if steps:
                found.setdefault(first.id if first else item.id, (item, steps))
        if to in RESTRICTED_CATEGORIES:
            sources, ended = (
                _with_ids(record, found.values()),
                await self._of_pregnancy(items, raw, to),
            )
            for item, steps in (*ended, *await self._following(items, sources, to)):
                if item.id not in versions:
                    found.setdefault(item.id, (item, steps))
        return list(found.values())

    async def _following(
        self, items: list[TimelineItem], sources: set[bytes], to: Category
    ) -> list[tuple[TimelineItem, Steps]]:
        """The open entries whose origin is among ``sources``: a visit's parts, and refills."""
        node = self._node
        chosen = [replace(e, restriction=to if e.id in sources else None) for e in items]
        entries = await heirs_of(node, chosen, await self._never_refiled(items))
        ordered = dict.fromkeys(await self._new_treatments(items, prescribed_before(entries)), to)
        entries = with_restriction(entries, ordered)
        found = ordered | await inherited_among(node, entries)
        heirs = found.keys() - sources
        wanted = self._each_once(each for each in items if each.id in heirs)
        return [(e, [(e.resource, to)]) for e in wanted if e.resource and not e.is_restricted]

    async def _never_refiled(self, items: list[TimelineItem]) -> set[bytes]:
        """The entries that nobody has closed or opened by hand. A prescription has no versions."""
        found = set[bytes]()
        async for item in self._node.desk.paced(items, 50):
            first = self._nameless.entry(item.id)
            if not (
                filing_of(self._node, item.patient, first) if first else item.reason == REFILED
            ):
                found.add(item.id)
        return found

    async def _new_treatments(self, items: list[TimelineItem], orders: list[bytes]) -> set[bytes]:
        """Those of the ``orders`` that refill no earlier one."""
        links = (await order_history(self._node, items)).links() if orders else ()
        return {*orders} - {each.order.names[0] for each in links if each.refilled}

    def _each_once(self, items: Iterable[TimelineItem]) -> Iterator[TimelineItem]:
        """Those that stand, without what was given for a prescription: that follows it."""
        for each in (each for each in items if not (each.retracted or each.superseded)):
            if (first := self._nameless.entry(each.id)) is None or first.id == each.id:
                yield each

    async def restricted_today(self, patient: bytes) -> Category | None:
        """The category of a restricted diagnosis of one of today's visits at this place."""
        node, day = self._node, str(clinic_today(self._node))
        entries = (
            e
            for each in linked_pseudonyms(node.state(), patient)
            for e in node.timelines.entries(each)
        )
        recent = (e.id for e in entries if e.envelope.wall >= node.desk.now_ms() - 2 * DAY_MS)
        closed = await self._closed_among(each for each in recent if not self._why_not(each))
        for item in (
            await node.timelines.held_items(patient, person=True, only=closed) if closed else ()
        ):
            if item.resource and diagnosed_on(await parse_record(item.resource)) == day:
                return closed[item.id]
        return None

    async def close_visits(
        self,
        patient: bytes,
        written: Iterable[Resource],
        noted: Mapping[str, Category] | None = None,
    ) -> None:
        """Close the notes, complaints and medicines of visits whose diagnosis is now restricted.

        ``noted`` are further visits, by their ids, of which only the complaints are closed.
        """
        visits = dict(noted or {})
        for each in (e for e in written if e.category in RESTRICTED_CATEGORIES):
            if diagnosed_on(await parse_record(each.raw)) is None:
                continue
            with reads_to("select"):
                items = await self._node.timelines.held_items(patient, person=True)
            sources = {item.id for item in items if item.resource == each.raw}
            following = await self._following(items, sources, each.category)
            visits |= await _visits_of(each.raw, following, each.category)
            for item, steps in following:
                note_saved_so_far(
                    say("the new entries"),
                    say("make the earlier entries of this illness confidential too"),
                )
                await self._refile_copy(patient, item, steps)
        for revealing in await self._revealing_entries(patient, visits):
            note_saved_so_far(
                say("the new entries"),
                say("make the earlier entries of this illness confidential too"),
            )
            await self._split(patient, revealing)

    async def _revealing_entries(
        self, patient: bytes, visits: Mapping[str, Category]
    ) -> list[SplitEntry]:
        """This facility's open entries that have a complaint or a warning of these visits."""
        if not visits:
            return []
        node = self._node
        with reads_to("select"):
            items = await node.timelines.held_items(patient, person=True, purpose=Purpose.UPKEEP)
        size = sum(len(each.resource or b"") for each in items)
        found = await node.desk.by_size(
            size, revealing_entries, node.codes.catalogue(), items, visits
        )
        versioned = (each for each in found if not self._nameless.entry(each.item.id))
        return [each for each in versioned if self.can_refile(each.item.id)]

    async def _split(self, patient: bytes, entry: SplitEntry) -> Remedy | None:
        """Restrict an entry's telling words, and leave the rest open; ``None`` if it was done."""
        item, usual = entry.item, self._category(entry.item.id, patient)
        if usual is None or self._is_missing_key(item.patient, entry.category):
            return Remedy.CARD
        written = RecordBatch(self._node, item.patient)
        for raw in entry.parts:
            written.add(raw)
        if written:
            await written.write()
        # The restricted version hides those before it.
        steps = [(item.resource or b"", entry.category), (entry.rest, usual)]
        return await self._refile_copy(patient, item, steps)

    async def _split_visits(
        self, patient: bytes, visits: Mapping[str, Category]
    ) -> list[StillRead]:
        """Restrict the complaints of these visits; returns the entries where that failed."""
        return [
            self._still_read(each.item, remedy)
            for each in await self._revealing_entries(patient, visits)
            if (remedy := await self._split(patient, each))
        ]

    async def _exposed_complaints(
        self, patient: bytes, listed: set[bytes], *, close: bool
    ) -> list[ExposedEntry]:
        """The open complaints of restricted visits, as earlier versions wrote them."""
        if not self._node.restricted.has_any(patient):
            return []
        with reads_to("select"):
            items = await self._node.timelines.held_items(patient, purpose=Purpose.UPKEEP)
        entries = await heirs_of(self._node, (each for each in items if not each.retracted), ())
        own = {each.names[0]: each.restriction for each in entries if each.restriction}
        return [
            ExposedEntry(
                patient=patient,
                record=each.item.id,
                kind=each.item.kind,
                category=each.category,
                closed=close and not await self._split(patient, each),
                why_not=self._is_missing_key(patient, each.category),
            )
            for each in await self._revealing_entries(patient, restricted_visits(entries, own))
            if each.item.id not in listed
        ]

    async def close_pregnancies(
        self, patient: bytes, written: Iterable[Resource], *, only_recent: bool = False
    ) -> tuple[StillRead, ...]:
        """Close the entries that speak for a pregnancy which one of the resources just ``written``
        ended in a closed category, as far as this device may. Whoever cannot read the end would
        take the pregnancy to go on. ``only_recent`` leaves those that are over by time alone.

        Returns the entries that stay open, such as those of other places.
        """
        left = await self._close_ended(patient, written, only_recent=only_recent)
        if (reported := current_request().still_read) is not None:
            reported += left
        return left

    async def _close_ended(
        self,
        patient: bytes,
        resources: Iterable[Resource],
        *,
        only_recent: bool,
        beside: Container[bytes] = (),
    ) -> tuple[StillRead, ...]:
        """``beside`` are records that are about to be replaced: a version more would be a rival."""
        node, left = self._node, dict[bytes, StillRead]()
        for end, category in await ends_among(node, resources, only_recent=only_recent):
            with reads_to("select"):
                items = await node.timelines.held_items(patient, person=True)
            staying = [each for each in items if each.id not in beside]
            for item, steps in await self._of_pregnancy(staying, end, category):
                note_saved_so_far(
                    say("the new entries"),
                    say("make the earlier entries of this illness confidential too"),
                )
                if remedy := await self._refile_copy(patient, item, steps):
                    left[item.id] = self._still_read(item, remedy)
        return tuple(left.values())

    @contextmanager
    def collecting(self) -> Iterator[list[StillRead]]:
        """Collect what ``close_pregnancies`` leaves open within the block, to tell the writer."""
        reported: list[StillRead] = []
        with changed_request(still_read=reported):
            yield reported

    async def _of_pregnancy(
        self, items: list[TimelineItem], end: bytes, to: Category
    ) -> list[tuple[TimelineItem, Steps]]:
        reported = await standing_members(self._node, items)
        ended = pregnancy_ended_by(await parse_record(end), reported)
        return [
            (item, await new_versions(item.resource, reported[item.id], to))
            for item in items
            if item.resource and item.id in ended and not self.is_closed(item.id, item.patient)
        ]

    async def _refile_copy(self, patient: bytes, item: TimelineItem, steps: Steps) -> Remedy | None:
        """``None`` if it was done."""
        if self._why_not(item.id):
            return Remedy.ASK
        if self._nameless.entry(item.id) and not self._node.desk.knows(REFILE, 1):
            return Remedy.UPDATE
        try:
            version = item.id
            for content, category in steps:
                done = await self._refile(patient, version, content, category, beside_others=True)
                version = done.receipt.id
        except (*INPUT_ERRORS, Denied):  # a linked registration, whose key is not here
            return Remedy.CARD
        return None

    async def _sent(self, item: TimelineItem) -> StillRead | None:
        """A prescription or booking, unless it was only for this place."""
        is_nameless = self._nameless.entry(item.id)
        to = sent_to(await parse_record(item.resource)) if is_nameless and item.resource else None
        if to is None or clinic_of(self._node.desk).has_place(to):
            return None
        return replace(self._still_read(item, Remedy.CANCEL), place=to)

    def _still_read(self, item: TimelineItem, remedy: Remedy) -> StillRead:
        by = self._node.desk.describe(item.author)
        return StillRead(
            record=item.id,
            kind=item.kind,
            written=Moment(item.recorded_ms),
            place=by.place or by.name or "",
            remedy=remedy,
        )

    async def _refile(
        self, patient: bytes, record: bytes, raw: bytes, to: Category, *, beside_others: bool
    ) -> Refiled:
        if self._is_anothers(record):
            receipt = await file_for_this_place(self._node, patient, record, to)
            usual = self._category(record, patient)
            readers = self.readers(patient, usual) if usual else ()
            return Refiled(receipt=receipt, category=to, readers=readers, only_here=True)
        if nameless := self._nameless.entry(record):
            receipt, owner, to = await self._nameless.refile(
                patient, nameless, to, beside_others=beside_others
            )
            readers = self._readers_of_nameless(owner, nameless, to)
            return Refiled(receipt=receipt, category=to, readers=readers)
        entry = self._node.find(record)
        assert entry is not None  # it was just read
        node, owner = self._node, entry.envelope.subject
        resource = with_chosen_category(
            await in_thread_if_large(len(raw), reread_resource, raw), to
        )
        sealed = await sealed_ahead(node, record, resource, owner, refiled=True)
        must_be_whole(node.find(record) or entry)  # an erasure meanwhile leaves no new copy
        drafts = amendment(
            node, record, resource, owner, reason=REFILED, refiled=True, sealed=sealed
        )
        receipt = (await node.submit_drafts(drafts))[-1]
        return Refiled(receipt=receipt, category=to, readers=self.readers(owner, to))


def _judged(
    texts: Iterable[str], medicines: Iterable[str], closed: RestrictedWords
) -> list[tuple[str, Category | None, Category]]:
    """Each text with its secret, and its usual category."""
    with closed.in_force():
        return [
            *((text, hinted_restriction(text), Category.GENERAL) for text in texts),
            *((text, restricted_category_of(text), Category.MEDICATION) for text in medicines),
        ]


async def _visits_of(
    source: bytes, closed_with: Iterable[tuple[TimelineItem, Steps]], to: Category
) -> dict[str, Category]:
    """The visits whose notes are closed with an entry: by a diagnosis, a reason or a refill."""
    members = await parse_record(source)
    found = [members] if diagnosed_on(members) is not None else []
    for item, _ in closed_with:
        if item.resource and item.kind in ("Condition", "Encounter", *ORDERS):
            found.append(await parse_record(item.resource))
    return dict.fromkeys(map(origin_event_in, found), to)


def _with_ids(record: bytes, copies: Iterable[tuple[TimelineItem, Steps]]) -> set[bytes]:
    return {record, *(item.id for item, _ in copies)}
