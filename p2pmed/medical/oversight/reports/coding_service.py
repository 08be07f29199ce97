"""*To be coded*: the part of ``node.reports`` that lists waiting words, and gives them a code."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from itertools import chain
from typing import TYPE_CHECKING, Annotated, Final

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.errors import Denied, Invalid, NotFound
from p2pmed.functions.argument_types import Patient
from p2pmed.functions.function import Says, act
from p2pmed.functions.partly_saved import note_saved_so_far
from p2pmed.functions.roles import CARE
from p2pmed.functions.wide_parameters import OneOrMore
from p2pmed.medical.catalogue import Certainty, ConceptCatalogue, ConceptRow, LabResult
from p2pmed.medical.catalogue.choices import SUBSTANCES, meaning_of, picked, typed
from p2pmed.medical.catalogue.name_spelling import normalised_name as folded
from p2pmed.medical.catalogue.topics import can_wait
from p2pmed.medical.catalogue.uncoded_words import coded
from p2pmed.medical.fhir.json import encode_json, parse_json
from p2pmed.medical.fhir.resources import read_resource
from p2pmed.medical.fhir.secrecy import hinted_restriction
from p2pmed.medical.oversight.reports import formatters, period_reader
from p2pmed.medical.oversight.reports.answers import Coded, ToBeCoded, Uncoded
from p2pmed.medical.oversight.reports.chosen_codes import CODED
from p2pmed.medical.oversight.reports.facts import CODED_WITH, IS_DIAGNOSED, REPORT_FACTS_VIEW
from p2pmed.medical.patient.importing import WayBack, restricting_after
from p2pmed.medical.record.access.record_batch import RecordBatch
from p2pmed.medical.record.access.returned_records import CORRECTED, returned_entry
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES
from p2pmed.medical.record.records import first_record_version
from p2pmed.medical.supply.medicines import all_allergens, all_substances, kept_name, medicine_name
from p2pmed.sentences import say
from p2pmed.values import asdict

if TYPE_CHECKING:
    from p2pmed.functions.receipts import Receipt
    from p2pmed.medical.oversight.reports.context import ReportsContext

_ROWS_OF: Final = {
    "diagnosis": "problem",
    "reason": "problem",
    "test": "test",
    "allergy": "allergen",
    "medicine": "substance",
}
_NAMED: Final = """SELECT DISTINCT record, patient FROM report_named
    WHERE kind = ? AND words = ? AND patient = coalesce(?, patient)"""
NO_NAME: Final = say("a name is short, and means one row whoever has it, however certain")
BACKLOG: Final = 200
"""More wordings than this are urgent unread, since reading them would slow *Today*."""
SHOWN: Final = 30
"""Wordings on the list, and patients beside each."""


class Coding:
    """This facility's reasons, diagnoses, tests, allergies and medicines that nobody coded."""

    def __init__(self, node: ReportsContext) -> None:
        self._node = node

    async def _waiting(
        self, patience_s: float | None, *, shown: bool = False, every_complaint: bool = False
    ) -> dict[tuple[str, str], int]:
        if not self._node.desk.reads_records():
            raise Denied(say("this needs one of these roles: {0}", "nurse, prescriber"))
        await self._node.catch_up()
        await self._node.codes.current()
        await self._node.views.refresh(REPORT_FACTS_VIEW, patience_s=patience_s)
        # No index has prescriptions, so who cannot wait counts without them.
        names = self._node.prescriptions.uncoded(shown=shown) if patience_s is None else ()
        recorded = await self._recorded(every_complaint=every_complaint)
        return Counter(dict(recorded)) + Counter(("medicine", e) for e in names)

    async def _recorded(self, *, every_complaint: bool) -> tuple[tuple[tuple[str, str], int], ...]:
        """What waits in the view. It is kept, since each visit's complaint is looked at."""
        node = self._node

        async def counted() -> tuple[tuple[tuple[str, str], int], ...]:
            return (*period_reader.uncoded(node, every_complaint=every_complaint).items(),)

        requested = every_complaint, node.codes.catalogue(), node.medicines.tables
        return await node.timelines.kept.across("uncoded words", requested, counted)

    async def count_uncoded(self, *, patience_s: float | None = None) -> int:
        """How many entries wait to be coded."""
        return sum((await self._waiting(patience_s)).values())

    async def has_urgent_coding(self, *, patience_s: float | None = None) -> bool:
        """Whether an uncoded entry may matter to an outbreak, to privacy or to a safety check."""
        waiting, catalogue = await self._waiting(patience_s), self._node.codes.catalogue()
        if any(kind == "medicine" for kind, _ in waiting):
            for row in (e for e in self._node.medicines.rows().values() if not e.ingredients):
                waiting.pop(("medicine", medicine_name(row.name)), None)
        return len(waiting) > BACKLOG or not all(can_wait(catalogue, *each) for each in waiting)

    def _catalogue(self, kind: str) -> ConceptCatalogue:
        if kind == "medicine":
            return all_substances(self._node.medicines.tables)
        held = self._node.codes.catalogue()
        return all_allergens(self._node.medicines.tables, held) if kind == "allergy" else held

    def _entries(self, kind: str, text: str, patient: bytes | None) -> list[tuple[bytes, bytes]]:
        """The records with these words; complaints that need no code come last."""
        sql = f"""SELECT DISTINCT record, patient FROM report_uncoded WHERE kind = ? AND words = ?
            AND patient = coalesce(?, patient) ORDER BY {IS_DIAGNOSED}, day DESC"""  # noqa: S608
        requested = (
            self._node.views.query(REPORT_FACTS_VIEW, e, (kind, text, patient))
            for e in (sql, _NAMED)
        )
        return [*chain(*requested)]

    async def _codable(self) -> Counter[tuple[str, str]]:
        """All that ``code`` takes: also words that need no code, or count by a known name."""
        waiting = Counter(await self._waiting(None, every_complaint=True))
        named = self._node.views.query(REPORT_FACTS_VIEW, "SELECT kind, words FROM report_named")
        return waiting + Counter((kind, text) for kind, text in named)

    @act(CARE, words=formatters.to_be_coded, reads=True, reads_to="list")
    async def uncoded(
        self,
        *,
        skip: Annotated[int, Says(help="how many results to skip", limit=2**31)] = 0,
        language: Annotated[
            str, Says(help="the language for medicine names: zh, ar, fr or es", limit=8)
        ] = "",
    ) -> ToBeCoded:
        """List typed diagnoses that still need a code, with suggested codes."""
        node, waiting, lines, shown = self._node, await self._waiting(None, shown=True), [], []
        catalogue = await node.codes.searchable()
        others = {kind: self._catalogue(kind) for kind in SUBSTANCES}
        for (kind, text), count in list(waiting.items())[skip : skip + SHOWN]:
            entries = self._entries(kind, text, None)[: min(count, SHOWN)]
            patients = tuple(dict.fromkeys(patient for _, patient in entries))
            rows, who = others.get(kind, catalogue), period_reader.who_of(node, patients)
            meaning = asdict(meaning_of(rows, kind, text, language, who=who))
            lines.append(Uncoded(**meaning, entries=count, patients=patients))
            shown += [node.find(record) for record, _ in entries]
            await yield_to_loop()
        async with node.reader.reading(list(filter(None, shown))):
            more = max(0, len(waiting) - skip - SHOWN)
            return ToBeCoded(entries=sum(waiting.values()), lines=tuple(lines), more=more)

    @act(
        CARE,
        example="'susp. measles' measles --certainty suspected",
        words=formatters.coded,
        reads_to="show",
    )
    async def code(
        self,
        text: Annotated[
            str, Says(help="the typed text, exactly as the list shows it", limit=12_000)
        ],
        rows: Annotated[
            OneOrMore[str],
            Says(
                help="the diagnosis name or code; for a test, add its result: "
                "'malaria-test: positive'",
                items=8,
            ),
        ],
        *,
        certainty: Annotated[
            Certainty | None, Says(help="leave empty to keep what was recorded")
        ] = None,
        patient: Annotated[Patient | None, Says(help="only this patient's entries")] = None,
        kind: Annotated[
            str, Says(help="only entries of this kind", choices={e: e for e in _ROWS_OF})
        ] = "",
        keep: Annotated[
            bool,
            Says(
                help="remember this text; every clinic can read it, unless the illness is "
                "confidential"
            ),
        ] = False,
    ) -> Coded:
        """Choose the code for a typed diagnosis; each record that has the text gets the code."""
        node, receipts, count = self._node, [], 0
        waiting = await self._codable()
        same = [e for e in waiting if folded(e[1]) == folded(text) and kind in ("", e[0])]
        same = [e for e in same if not patient or self._entries(*e, patient)]
        if not same:
            raise NotFound(say("no entry waits with these words"), hint="`p2pmed reports uncoded`")
        if len({_ROWS_OF[each] for each, _ in same}) > 1:
            raise Invalid(say("did you mean {0}?", ", ".join(f"--kind {e}" for e, _ in same)))
        if not rows:
            raise Invalid(say("choose what the words count as"))
        if not (keep or any(self._entries(*each, patient) for each in same)):
            raise Invalid(
                say("a prescription cannot be changed: keep its words as a name"), hint="--keep"
            )
        # Beside an amended record, a name would tell whose illness that is. A public name needs no
        # amendment. A restricted one does, to close the record, so the name is written later.
        is_plain = not (certainty or patient)
        note_saved_so_far(
            say("the coding of some entries"),
            say("repeat the action: nothing will be saved twice"),
        )
        if keep and (named := await self._name(*same[0], rows, is_plain=is_plain)):
            row, key, is_restricted = named
            if is_restricted and node.codes.can_seal() and self._closes(same, patient):
                await node.codes.hold_name(row, key)
            else:
                receipts.append(await node.codes.define([row], key, is_restricted=is_restricted))
        still = {} if receipts else waiting
        for each in same:
            for _, owner in self._entries(*each, patient):
                count += 1
                if each in still:
                    receipts += await self._amend(owner, *each, rows, certainty or "")
        if not receipts:
            raise Invalid(NO_NAME)
        return Coded(receipt=receipts[-1], entries=count or waiting[same[0]])

    def _closes(self, same: Sequence[tuple[str, str]], patient: bytes | None) -> bool:
        """Whether a record with these words is not restricted yet."""
        records = (record for each in same for record, _ in self._entries(*each, patient))
        return not all(map(self._node.closing.is_closed, records))

    async def _name(
        self, kind: str, text: str, rows: tuple[str, ...], *, is_plain: bool
    ) -> tuple[ConceptRow, str, bool] | None:
        """The name to keep, as ``codes.name_for``; none if a restricted one would be public."""
        if kind == "allergy":
            return await self._node.codes.name_for(text, " ".join(rows))
        catalogue = self._catalogue(kind)
        if kind == "medicine":
            row = catalogue.rows.get(rows[0]) or catalogue.named(rows[0], ["allergen"])
            if row is None or len(rows) > 1 or len(text) > 80 or not is_plain:
                raise Invalid(NO_NAME)
            return kept_name(text, row), folded(text), hinted_restriction(row.name()) is not None
        own, meant = typed(catalogue, kind, text), picked(catalogue, kind, rows[0])
        name, row = own.words, meant.row
        if isinstance(own, LabResult) and isinstance(meant, LabResult):
            name, row = (own.said, meant.answer) if own.row else (name, None if meant.said else row)
            is_plain &= not (own.row and any(map(str.isdecimal, name)))  # 1:80 depends on the test
        elif row and meant.counts_as() != row.name():
            row = None
        if row is None or len(rows) > 1 or len(name) > 80 or not is_plain:
            raise Invalid(NO_NAME)
        if row.secret and not self._node.codes.can_seal():
            return None
        return await self._node.codes.name_for(name, row.id)

    async def _amend(
        self, patient: bytes, kind: str, text: str, rows: tuple[str, ...], sure: str
    ) -> list[Receipt]:
        node, written = self._node, RecordBatch(self._node, patient)
        await node.views.refresh(REPORT_FACTS_VIEW, patients=[patient])
        # Looked up again: closing one entry gives its copies new versions too.
        record = next((each for each, _ in self._entries(kind, text, patient)), b"")
        if (source := period_reader.source_of(node, record)) is None:
            raise NotFound(say("no entry waits with these words"), hint="`p2pmed reports uncoded`")
        first, *more = coded(
            self._catalogue(kind), parse_json(source, "record"), kind, text, rows, sure
        )
        category = read_resource(encode_json(first)).category
        was_closed = node.closing.is_closed(record)
        is_returned = returned_entry(node, record) is not None
        if category in RESTRICTED_CATEGORIES and not (was_closed or is_returned):
            await node.closing.close(patient, record, category=category)  # the words tell it too
        written.add(encode_json(first), instead=record, reason=CORRECTED if is_returned else CODED)
        origin = {"source": CODED_WITH + first_record_version(node.state(), record).hex()}
        for each in more:
            each["meta"] = each.get("meta", {}) | origin
            written.add(encode_json(each), about=record if was_closed else b"")
        with restricting_after(node.desk, patient, written):
            receipts = await written.write()
            WayBack(node).follow(patient, record, receipts[0].id)
            await node.desk.flush()
            await node.closing.close_pregnancies(patient, written.filed)
            await node.closing.close_visits(patient, written.filed)
        return list(receipts)
