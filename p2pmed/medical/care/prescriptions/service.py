"""``node.prescriptions``: written for a patient, printed, filled at any pharmacy, cancelled.

Rule of this file: who prescribes has the patient's record open, and so looks there for what speaks
against it. The pharmacy sees the prescription, with what was looked for and what could not be.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Sequence
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Annotated, Any, Final, NoReturn

import msgspec

from p2pmed.aio.write_locks import without_write_lock
from p2pmed.errors import INPUT_ERRORS, Conflict, Denied, Invalid, NotFound, P2pmedError
from p2pmed.functions.argument_types import Card, Patient
from p2pmed.functions.function import Says, act
from p2pmed.functions.importing.published_loads import write_table
from p2pmed.functions.partly_saved import note_saved_so_far, undone
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.references import references
from p2pmed.functions.roles import DISPENSING_ROLES, PRESCRIBER_ROLES
from p2pmed.functions.sheet_tables import read_sheet
from p2pmed.functions.typed_lookups import day_text, own_place
from p2pmed.functions.wide_parameters import OneOrMore
from p2pmed.identity.persons import Signer
from p2pmed.kinds.fields import check_body
from p2pmed.kinds.roles import OVERSEER_ROLES
from p2pmed.ledger.drafts import Draft
from p2pmed.medical.care.prescriptions import formatters
from p2pmed.medical.care.prescriptions.abroad import POLL_S, verdict_abroad
from p2pmed.medical.care.prescriptions.answers import (
    Ended,
    Gave,
    Holding,
    Issued,
    OnPaper,
    Published,
    Shown,
    Waiting,
)
from p2pmed.medical.care.prescriptions.argument_types import Every, LooseLot, Pharmacy, Prescription
from p2pmed.medical.care.prescriptions.bodies import (
    PrescriptionEnd,
    PrescriptionGive,
    PrescriptionHold,
    PrescriptionIssue,
    PrescriptionRefusal,
    PrescriptionRelease,
    PrescriptionUndo,
)
from p2pmed.medical.care.prescriptions.contents import (
    PACKS_MAX,
    PrescriptionContent,
    key_of,
    names_of,
    seal_prescribed,
    wrap_for_readers,
)
from p2pmed.medical.care.prescriptions.fhir import (
    NotedOrder,
    dispensed_as,
    label_doubts,
    label_of,
    prescribed_order,
)
from p2pmed.medical.care.prescriptions.formatters import NO_ANSWER
from p2pmed.medical.care.prescriptions.goods import joined_to_fit
from p2pmed.medical.care.prescriptions.in_records import (
    SHARED_CATEGORIES,
    audit,
    audit_lines,
    noted_order,
    patient_of,
    prescriptions_of,
    revoked,
)
from p2pmed.medical.care.prescriptions.loose import FromShelf, booking_of, from_shelf
from p2pmed.medical.care.prescriptions.origins import outside_a_visit, restriction_of
from p2pmed.medical.care.prescriptions.packs import hand_out, take_back
from p2pmed.medical.care.prescriptions.prescribers import prescriber_faults, refuse_unqualified
from p2pmed.medical.care.prescriptions.prescription_answer import (
    dispensed_of,
    line,
    shown,
    unfinished,
)
from p2pmed.medical.care.prescriptions.prescription_draft import (
    Wanted,
    counting_unit,
    must_be_read,
    never,
    terms_of,
    unit_doubts,
)
from p2pmed.medical.care.prescriptions.prescription_list import list_prescriptions
from p2pmed.medical.care.prescriptions.prescription_lookup import (
    FoundPrescription,
    as_of,
    find_prescription,
    find_shown,
    opened,
    renewed,
    thing_of,
    written_at,
)
from p2pmed.medical.care.prescriptions.privacy import own_words, secret_in
from p2pmed.medical.care.prescriptions.questions import (
    LINES_MAX,
    accepted,
    ask_about,
    ask_about_findings,
    fitting_lines,
    has_ledger,
    is_sole_decider,
    left_of,
    refusal,
    refuse_alone,
    unanswered,
)
from p2pmed.medical.care.prescriptions.readers import readers_of
from p2pmed.medical.care.prescriptions.renewals import NoteAside, as_listed, check_prescription
from p2pmed.medical.care.prescriptions.rows import Terms
from p2pmed.medical.care.prescriptions.sealed_notes import reported_here, supply_of
from p2pmed.medical.care.prescriptions.sentences import counted, why_not
from p2pmed.medical.care.prescriptions.sheet import PREFIX, Sheet, fitted, number_of, print_sheet
from p2pmed.medical.care.prescriptions.sheet_contents import sheet_contents
from p2pmed.medical.care.prescriptions.substitutes import Substitute
from p2pmed.medical.care.prescriptions.visit_cancellation import Voiding, report_given, voiding
from p2pmed.medical.earlier.stored_english import read_stored_sentence
from p2pmed.medical.fhir.secrecy import hinted_restriction, restricted_category_of
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.closed_places import closed_places, taken_over
from p2pmed.medical.record.access.colleague_notes import submit_noted
from p2pmed.medical.record.access.manual_restrictions import filing_as_chosen
from p2pmed.medical.record.access.medicine_names import free_name, medicine_keys, with_card
from p2pmed.medical.record.access.record_category import decide_entry_category
from p2pmed.medical.record.clinic_laptops import are_kept_apart
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.outsiders import not_of_the_clinic
from p2pmed.medical.record.public_reasons import CareReason
from p2pmed.medical.record.sealed_body import SealBinding
from p2pmed.medical.supply.medicines import (
    ALLERGY_QUESTION,
    SHEET,
    ByRoute,
    CheckedMedicine,
    CheckedProduct,
    Evening,
    Frequency,
    HowOften,
    IsCourse,
    Lasting,
    MedicationOrder,
    Medicine,
    MedicineOrder,
    OverrideReason,
    SafetyFinding,
    SecondSigners,
    SkinTested,
    Unit,
    asked_for,
    counted_in,
    example,
    for_checks,
    must_agree,
    must_be_one,
    open_for_checks,
    read_table,
    substances,
    timing_conflict,
    undefined,
    unit_in_medicine_name,
    with_options,
)
from p2pmed.medical.supply.medicines.skin_tests import as_tested_alone, stop_if_newly_positive
from p2pmed.medical.supply.stockbook import UndoResult, note_counted
from p2pmed.mesh.county import continued_in, deciding_ledger
from p2pmed.mesh.membership import member
from p2pmed.sentences import say
from p2pmed.values import replace
from p2pmed.wire.codec import Wire

if TYPE_CHECKING:
    from p2pmed.medical.care.prescriptions.context import PrescriptionsContext
    from p2pmed.medical.patient.chart import OpenedChart


WAIT_S: Final = 4.0
"""For the hold to be final: whoever has no answer by then is cut off. Another mesh has twice as
long."""
KIND: Final = "prescription.issue"
WATCH_S: Final = 60.0


class Prescriptions:
    """``node.prescriptions``: write, check, print, fill and cancel prescriptions."""

    def __init__(self, node: PrescriptionsContext) -> None:
        self._desk = node.desk
        self._node = node

    @act(DISPENSING_ROLES, name="show", example="3f2a91c7", words=formatters.shown, reads_to="show")
    async def look_up(self, prescription: Prescription) -> Shown:
        """Show a prescription, and how much is left to dispense."""
        await find_shown(self._desk, prescription)
        found = self._to_show(prescription)
        await audit(self._node, [found])
        return shown(self._desk, found)

    def show(self, prescription: str) -> Shown:
        """As ``look_up``; the audit entry is written on the loop's next turn."""
        found = self._to_show(prescription)
        self._audit_soon([found], [found.id] if found.prescribed else [])
        return shown(self._desk, found)

    def _audit_soon(self, found: Iterable[FoundPrescription], ids: Sequence[bytes]) -> None:
        work = partial(audit, self._node, found)
        self._node.reader.soon(work, service="prescriptions", shown=ids)

    async def audit_lines(self, shown: Sequence[bytes]) -> list[tuple[bytes, Category]]:
        """Internal: what to audit for prescriptions that were shown before the node stopped."""
        found = [opened(self._desk, each) async for each in self._desk.paced(shown, 20)]
        return await audit_lines(self._node, found, (e.id for e in found if not e.prescribed))

    def _to_show(self, prescription: str) -> FoundPrescription:
        """After a revocation it takes the patient's sheet to read what this place prescribed."""
        found = find_prescription(self._desk, prescription)
        if prescription.strip().upper().startswith(PREFIX) or found.id not in revoked(self._node):
            return found
        return replace(found, key=None, prescribed=None)

    @act(DISPENSING_ROLES, example="3f2a91c7", words=formatters.held, partly=True, reads_to="show")
    async def hold(self, prescription: Prescription) -> Holding:
        """Reserve a prescription for this pharmacy, until it is dispensed or released."""
        found = await find_shown(self._desk, prescription)
        self._refuse(found)
        left = found.facts.standing(self._desk.days.this_day()).left
        return Holding(
            receipt=await self._hold(found),
            number=number_of(found.id),
            left=counted(found.prescribed, left),
        )

    @act(DISPENSING_ROLES, example="3f2a91c7", partly=True, reads_to="decide")
    async def release(self, prescription: Prescription) -> Receipt:
        """End this pharmacy's reservation of a prescription, so that another may fill it."""
        found = find_prescription(self._desk, prescription)
        return await self._step(found, PrescriptionRelease(prescription=found.id))

    @act(
        DISPENSING_ROLES, example="3f2a91c7 14", words=formatters.gave, partly=True, reads_to="show"
    )
    async def give(
        self,
        prescription: Prescription,
        quantity: Annotated[
            int, Says(help="how much to give; 0 for all that is left", limit=1_000_000)
        ] = 0,
        *,
        medicine: Annotated[
            str, Says(help="only if you substitute another medicine", limit=200)
        ] = "",
        reason: Annotated[
            str, Says(help="why you are substituting another medicine", limit=200)
        ] = "",
        pack: Annotated[
            int, Says(help="units in a pack that cannot be split", limit=1_000_000)
        ] = 0,
        box_empty: Annotated[
            bool,
            Says(
                help=(
                    "the pharmacy's box on the printed prescription is empty, and "
                    "I am filling it in now"
                )
            ),
        ] = False,
        scan: Annotated[
            OneOrMore[str],
            Says(help="the scanned code of a pack that you hand over", items=PACKS_MAX),
        ] = (),
        because: OverrideReason = "",
        lot: LooseLot = "",
        short: Annotated[
            bool, Says(help="give the medicine even if the stock book shows too little")
        ] = False,
    ) -> Gave:
        """Hand over all or part of a prescription.

        Without a connection to the ledger of the prescription, only the pharmacy that is named on
        it gives all of it. Raises ``Conflict`` with the reason where nothing may be given,
        and for more than the stock book has, unless it is given ``short``.
        """
        self._must_be_known()  # before a pack leaves the shelf
        found = await find_shown(self._desk, prescription)
        self._refuse(found)
        unchecked = (*ask_about(self._desk, found, medicine, reason), *self._cautions(found))
        assert found.prescribed is not None
        other, left = dispensed_as(found.prescribed, medicine), left_of(self._desk, found)
        count = whole = quantity or other.count(left)
        if 0 < count - other.count(left) < pack:
            count = other.count(left)  # the last pack is given whole, and nothing is owed
        wanted = other.booked(count, left)
        changed = (count, other.prescribed.unit) != (wanted, found.prescribed.unit)
        new, gaps = await self.against(found, other.prescribed)
        if ask_about_findings(new, because):
            reason = f"{reason} (allergy considered: {because.strip()})".strip()[:200]

        async def take() -> FromShelf:
            requested = renewed(self._desk, found), other.prescribed, whole, scan, lot
            is_answered = bool(because.strip())
            return await from_shelf(
                self._node,
                *requested,
                is_answered=is_answered,
                is_typed=quantity > 0,
                asks=not short,
            )

        await take()  # a barred lot refuses it before it is reserved
        gave = other.prescribed.unit.many(count)
        if scan:
            self._must_be_qualified(found)
        alone = await self._is_alone(found, other, wanted, pack, box_empty=box_empty)
        note_saved_so_far(
            say("the prescription's reservation"),
            say("dispense the prescription again, or release it for other pharmacies"),
        )
        taken = await take()  # others had their turns while it was being reserved
        as_given = replace(found, prescribed=other.prescribed)
        packs = await hand_out(self._node, as_given, scan, 0 if pack else count)
        packs += (gave,) if changed else ()
        packs = joined_to_fit((*taken.goods.lines(), *packs))
        body = supply_of(self._desk, found, wanted, medicine=medicine, reason=reason, packs=packs)
        receipt = await self._supply(found, body, taken.rows)
        after = renewed(self._desk, found).facts.standing(self._desk.days.this_day())
        return Gave(
            receipt=receipt,
            gave=gave,
            owed=other.counted(after.left) if after.left else "",
            due=day_text(after.due) if after.due is not None else None,
            alone=alone,
            unchecked=(*unchecked, *gaps, *taken.unchecked, *label_doubts(other)),
            dose=label_of(other)[0],
            directions=label_of(other)[1],
            lots=taken.goods.lots,
            warnings=taken.warnings,
        )

    def _cautions(self, found: FoundPrescription) -> tuple[str, ...]:
        """What is in doubt about the sheet itself: old news, or its prescriber."""
        old = "" if as_of(self._desk, found).is_current else NO_ANSWER
        return (*filter(None, (old, *prescriber_faults(self._desk, found))),)

    async def _is_alone(
        self,
        found: FoundPrescription,
        other: Substitute,
        wanted: int,
        pack: int,
        *,
        box_empty: bool,
    ) -> bool:
        """Whether this place is cut off.

        Raises ``Invalid`` or ``Conflict`` if it may not give so much then.
        """
        alone = not (is_sole_decider(self._desk, found) or await self._may_give_all(found))
        try:
            self._refuse(renewed(self._desk, found), wanted)  # by what came during the wait
            if alone:
                refuse_alone(self._desk, found, other, wanted, pack, box_empty=box_empty)
        except INPUT_ERRORS:
            await self._let_go(found)
            raise
        return alone

    @act(DISPENSING_ROLES, example="3f2a91c7", reads_to="decide")
    async def undo(self, prescription: Prescription) -> Receipt:
        """Reverse this facility's last dispensing, while the medicine is still on the counter.

        Medicine that the patient took home is not restocked.
        """
        found = find_prescription(self._desk, prescription)
        last, number = self._last_dispensing(found)
        result = self._node.medicines.loose.return_result([number])
        await take_back(self._node, found, last)
        await self._node.medicines.loose.take_back(number)
        receipt = await self._write(found.name, PrescriptionUndo(prescription=found.id, given=last))
        note_counted(self._desk, result)
        return receipt

    def undo_result(self, prescription: str) -> UndoResult:
        """Tell what ``undo`` would do to the shelves. Raises ``NotFound``."""
        _, number = self._last_dispensing(find_prescription(self._desk, prescription))
        return self._node.medicines.loose.return_result([number])

    def _last_dispensing(self, found: FoundPrescription) -> tuple[bytes, bytes]:
        """The id of this facility's last dispensing, and its number in the stock book."""
        here = own_place(self._desk)
        own = [entry_id for entry_id, row in found.facts.given if row.place == here]
        if not own:
            raise NotFound.of(
                "prescription", "nothing was dispensed here, so there is nothing to undo"
            )
        last = max(own, key=lambda given: written_at(self._desk, given))  # not by their days
        return last, booking_of(self._node, found, before=written_at(self._desk, last))

    @act(DISPENSING_ROLES, example="3f2a91c7 not-wanted", words=formatters.ended, reads_to="show")
    async def close(self, prescription: Prescription, reason: CareReason) -> Ended:
        """Close a prescription when the patient does not want the remaining medicine."""
        return await self._end(find_prescription(self._desk, prescription), reason, cancelled=False)

    def _must_be_known(self) -> None:
        """Raises ``Conflict`` where the ledger would refuse whatever is written of it."""
        if not self._desk.knows(KIND, 1):
            raise Conflict(
                "prescriptions are not available until all computers are updated",
                hint=(
                    "update the program on every computer: `p2pmed mesh status` shows which need it"
                ),
                code="older-rules",
            )

    async def _write(
        self, name: bytes, body: Wire, rows: Sequence[tuple[bytes, bytes]] = ()
    ) -> Receipt:
        """``rows`` of this device alone are stored with it."""
        self._must_be_known()
        if not rows:
            return await self._desk.submit(body, patient=name)
        refs = await references(self._node, body, name, ())
        draft = Draft(body=body, subject=name, refs=tuple(refs))
        return (await submit_noted(self._node, [draft], rows))[0]

    async def _step(self, found: FoundPrescription, body: Wire) -> Receipt:
        """Write what a ledger accepts only after the issue, which may be another place's."""
        if self._desk.is_in_logs(found.id):
            return await self._write(found.name, body)
        async with self._desk.asking.writing(thing_of(self._desk, found)) as written:
            written.append(await self._write(found.name, body))
        return written[0]

    async def _end(self, found: FoundPrescription, reason: str, *, cancelled: bool) -> Ended:
        day = self._desk.days.this_day()
        if cancelled and are_kept_apart(self._desk.state(), self._desk.key, found.by):
            raise not_of_the_clinic()
        body = PrescriptionEnd(prescription=found.id, day=day, cancelled=cancelled, reason=reason)
        holder = found.facts.holder(day)
        given = sum(row.quantity for _, row in found.facts.given)
        return Ended(
            receipt=await self._step(found, body),
            holder=holder.place if holder and not clinic_of(self._desk).is_own(holder.by) else "",
            given=counted(found.prescribed, given) if given else "",
        )

    def _refuse(self, found: FoundPrescription, quantity: int = 1) -> None:
        """Raises ``Conflict`` with a sentence if so much cannot be given here today."""
        if stop := prescriber_faults(self._desk, found)[0]:
            raise Conflict(stop, code="prescriber-barred")
        no = refusal(self._desk, found, quantity)
        if no is not None:
            raise Conflict(why_not(found, no, self._desk.days.this_day()))

    async def _supply(
        self, found: FoundPrescription, body: PrescriptionGive, loose: Sequence[tuple[bytes, bytes]]
    ) -> Receipt:
        """Write a supply, and undo one that this ledger refuses: others would count it as given."""
        receipt = await self._write(found.name, body, loose)
        if self._desk.counties and receipt.verdict_here.code.startswith("qualification"):
            await self._write(found.name, PrescriptionUndo(prescription=found.id, given=receipt.id))
        return receipt

    def _must_be_qualified(self, found: FoundPrescription) -> None:
        """Write no pack that this ledger refuses: other places would count it as handed over."""
        body = PrescriptionRelease(prescription=found.id)  # it takes the same qualification
        if self._desk.counties:
            refuse_unqualified(self._desk, body, found.name)

    async def _hold(self, found: FoundPrescription) -> Receipt:
        day, reported = self._desk.days.this_day(), reported_here(self._desk, found)
        body = PrescriptionHold(prescription=found.id, day=day, told=reported)
        return await self._step(found, body)

    async def _may_give_all(self, found: FoundPrescription) -> bool:
        """Whether nobody else can be giving it: raises ``Conflict`` if somebody is."""
        here = own_place(self._desk)
        if found.terms.pharmacy == here and here:
            return True
        issued = self._desk.find(found.id)
        if issued is None or not has_ledger(self._desk, found):
            return False
        # One that has lapsed keeps nobody away, though it was final once.
        held = found.facts.holder(self._desk.days.this_day())
        ours = held is not None and held.place == here
        hold = self._desk.receipt(held.id if held and ours else (await self._hold(found)).id)
        written_for = issued.envelope.ledger
        deciding = deciding_ledger(self._desk.chains, written_for, self._node.ledger or b"")
        abroad = self._node.ledger not in (written_for, deciding)
        try:
            patience_s = 2 * WAIT_S if abroad and self._desk.has_peers else WAIT_S
            async with without_write_lock(), asyncio.timeout(patience_s):
                if abroad:
                    verdict = await verdict_abroad(self._node, found, hold.entry)
                else:
                    final = await hold.decided()
                    verdict = final.verdict
        except TimeoutError:
            return False
        if not verdict.applied:
            await self._lost(found, verdict.code, abroad=abroad)
        if abroad:
            await self._until_free(found)
            return True
        own, state = self._desk.chains.relatives(final.ledger), self._desk.state()
        relatives = self._desk.chains.relatives(written_for)
        return written_for in own or any(continued_in(state, each) in own for each in relatives)

    async def _lost(self, found: FoundPrescription, code: str, *, abroad: bool) -> NoReturn:
        """Raises ``Conflict`` with the reason why the deciding ledger has refused a hold."""
        again = renewed(self._desk, found)
        holder = again.facts.held
        if abroad or (holder is not None and self._desk.is_judged_elsewhere(holder.by)):
            # Another ledger may have ordered this hold first, and would keep it for days.
            await self._step(found, PrescriptionRelease(prescription=found.id))
            undone()
        if code not in set(PrescriptionRefusal):
            raise Conflict(self._desk.meaning(code), code="refused")
        if holder is not None and clinic_of(self._desk).has_place(
            holder.place
        ):  # by the order here
            again = replace(again, facts=replace(again.facts, held=None))
        raise Conflict(why_not(again, PrescriptionRefusal(code), self._desk.days.this_day()))

    async def _until_free(self, found: FoundPrescription) -> None:
        """Wait for the release of a hold that came first here, and second where it counts."""
        for _ in range(int(WAIT_S / POLL_S)):
            if refusal(self._desk, renewed(self._desk, found)) is not PrescriptionRefusal.HELD:
                return
            async with without_write_lock():
                await asyncio.sleep(POLL_S)
            await self._desk.asking.ask(thing_of(self._desk, found), force=True)
        await self._lost(found, PrescriptionRefusal.HELD.value, abroad=True)

    async def _let_go(self, found: FoundPrescription) -> None:
        """Nobody waits for a pharmacy that gives nothing."""
        held = renewed(self._desk, found).facts.held
        if held is not None and held.by == self._desk.key:
            await self._step(found, PrescriptionRelease(prescription=found.id))
            undone()

    @act(
        PRESCRIBER_ROLES,
        example='3f2a "Amoxicillin 250 mg" 2 --times 2 --days 5',
        words=formatters.issued,
        within=filing_as_chosen,
        partly=True,
        reads_to="show",
    )
    async def issue(
        self,
        patient: Patient,
        medicine: Annotated[str, Says(help="the medicine's name, with its strength", limit=200)],
        dose: Annotated[str, Says(help="amount in one dose: 2, 1/2, or 500 mg", limit=40)] = "",
        *,
        times: Annotated[int, Says(help="how many times a day", limit=24)] = 1,
        days: Annotated[int, Says(help="the number of days", limit=366)] = 0,
        every: Every = 1,
        quantity: Annotated[
            int,
            Says(
                help="the total amount, if it cannot be worked out from the dose", limit=1_000_000
            ),
        ] = 0,
        unit: Annotated[Unit | None, Says(help="the unit, such as tablet")] = None,
        directions: Annotated[str, Says(help="how it is taken, in words", limit=200)] = "",
        frequency: HowOften = None,
        evening: Evening = "",
        route: ByRoute = None,
        lasting: Lasting = False,
        course: IsCourse = False,
        skin_test: SkinTested = None,
        repeats: Annotated[int, Says(help="how many refills", limit=12)] = 0,
        controlled: Annotated[
            bool, Says(help="treat it as a controlled medicine, though it is not listed as one")
        ] = False,
        pharmacy: Pharmacy = None,
        fixed: Annotated[bool, Says(help="do not substitute another brand")] = False,
        phone: Annotated[
            str, Says(help="this clinic's telephone number, for questions", limit=40)
        ] = "",
        valid_days: Annotated[
            int,
            Says(
                help="for how many days the prescription is valid, including today; "
                "only if fewer than usual",
                limit=366,
            ),
        ] = 0,
        renews: Annotated[
            bool, Says(help="this prescription continues a medicine that the patient already takes")
        ] = False,
        stops: Annotated[Sequence[bytes], Says(hidden=True)] = (),
        because: OverrideReason = "",
        second: SecondSigners = (),
        card: Card | None = None,
        close: OneOrMore[str] = (),
        leave_open: OneOrMore[str] = (),
    ) -> Issued:
        """Prescribe a medicine.

        The ledger shows other members the quantity, but not the medicine or the patient. Those can
        be read in the patient's record, and by the pharmacy that is named or is shown the printed
        sheet. Raises ``Denied`` if this device has no key for the patient's medicines; the
        patient's card provides one. The checks count ``stops``, FHIR resources that end what it
        replaces, as written; the caller writes them.
        """
        _must_be_own(card, patient)
        must_be_one(medicine)
        if not every:
            raise never()
        entered = asked_for(" ".join(medicine.split()), dose, times, days, quantity)
        entered = with_options(entered, frequency, evening, route, lasting=lasting, course=course)
        entered = as_tested_alone(self._node, replace(entered, every=every, skin_test=skin_test))
        order, checked = self._read(entered, unit, directions.strip())
        with with_card(self._node, card):
            await stop_if_newly_positive(self._node, patient, entered)
        wanted = Wanted(
            order=order,
            checked=checked,
            medicine=entered.medicine,
            repeats=repeats,
            controlled=controlled,
            pharmacy=pharmacy or "",
            fixed=fixed,
            phone=phone.strip(),
            valid_days=valid_days,
            renews=renews,
            stops=tuple(stops),
        )
        issued = await self.prescribe(patient, wanted, because, second, card)
        doubts = unit_doubts(order, unit)
        return replace(issued, unchecked=(*doubts, *issued.unchecked))

    async def prescribe(
        self,
        patient: bytes,
        wanted: Wanted,
        because: str,
        second: Sequence[Signer],
        card: Card | None = None,
    ) -> Issued:
        """Internal: check and issue an order that was read already."""
        wanted = as_listed(self._node, wanted)
        terms = terms_of(wanted, self._desk.days.this_day())
        with with_card(self._node, card), self._node.reader.nameless():
            prescribed, judged, record = await self._checked(patient, wanted, because, second)
            noted = NotedOrder(wanted.order, wanted.checked) if wanted.checked else None
            in_visit = bool(wanted.origin.event)
            origin = wanted.origin if in_visit else outside_a_visit(self._node, record)
            note = NoteAside(noted, judged.marks, origin)
            issued = await self._issue(patient, terms, prescribed, note, in_visit=in_visit)
            return replace(issued, unchecked=fitting_lines(judged.whole.unchecked))

    def _counted(
        self, entered: MedicationOrder, unit: Unit | None
    ) -> tuple[MedicineOrder, Medicine | None]:
        if entered.frequency == Frequency.AS_NEEDED and entered.times == 1:
            entered = replace(entered, times=0)  # the default is no ceiling
        must_agree(timing_conflict(entered))
        row = self._node.medicines.row_of(
            entered.medicine, unit or unit_in_medicine_name(entered.medicine)
        )
        return counted_in(entered, counting_unit(entered, unit, row), row), row

    def _read(
        self, entered: MedicationOrder, unit: Unit | None, directions: str
    ) -> tuple[MedicineOrder, CheckedProduct | None]:
        """The order of a prescription that is counted in ``unit``, or as its name says.

        Raises ``Invalid`` if neither its name nor the list says in what it is counted.
        """
        order, row = self._counted(entered, unit)
        order = replace(order, instruction=directions)
        must_be_read(order)
        if order.dose:
            substances = row.ingredients if row else ()
            return order, CheckedProduct(product=order.product, substances=substances)
        is_needed = order.frequency is Frequency.AS_NEEDED  # else its words say how often
        return order if is_needed else replace(order, frequency=None), None

    async def _checked(
        self,
        patient: bytes,
        wanted: Wanted,
        because: str,
        second: Sequence[Signer],
    ) -> tuple[PrescriptionContent, CheckedMedicine, OpenedChart]:
        """What is prescribed, as a pharmacy may know it; all of the checks; and the record."""
        if wanted.pharmacy and not self._desk.readers_at(wanted.pharmacy):
            raise NotFound.of(
                "pharmacy",
                "no pharmacy is known at {0}",
                repr(wanted.pharmacy),
                hint="leave the pharmacy empty, and any pharmacy may fill the prescription",
            )
        prescribed = await sheet_contents(self._node, patient, wanted)
        record = await open_for_checks(self._node, patient)
        check = await check_prescription(self._node, patient, wanted, record)
        whole, checked = check.judged.whole, check.judged.shared
        accepted(whole, because, second)  # the prescriber answers for closed findings too
        against = (*accepted(checked, because, second), *check.lines)
        said = (prescribed.patient, prescribed.birth, wanted.medicine, *against)
        on_sheet = msgspec.structs.replace(
            prescribed,
            checked=checked.checked[:LINES_MAX],
            unchecked=fitting_lines(checked.unchecked),
            accepted=against[:8],
            agreed=self._node.medicines.agreed(second if against else (), said) or check.agreed,
        )
        return on_sheet, check.judged, record

    async def _issue(
        self,
        patient: bytes,
        terms: Terms,
        prescribed: PrescriptionContent,
        note: NoteAside,
        *,
        in_visit: bool,
    ) -> Issued:
        decided = await decide_entry_category(
            self._node,
            patient,
            prescribed,
            typed=lambda each: restricted_category_of(own_words(each)),
            given=secret_in,
            inherited=lambda: restriction_of(self._node, patient, prescribed.medicine, note.origin),
        )
        medicines = next(iter(medicine_keys(self._node, patient)), None)
        if medicines is None:
            raise Denied(
                "this computer has no access to the patient's medicines",
                hint="scan the patient's card (--card)",
            )
        check_body(prescribed)
        desk, name = self._desk, free_name(self._node, medicines, patient, names_of)
        key = key_of(decided.key_or(medicines), name)
        sheet = Sheet(
            version=1,
            network=desk.network,
            prescription=bytes(32),
            name=name,
            key=key,
            terms=terms,
            prescribed=prescribed,
        )
        sheet = fitted(sheet)
        is_sensitive = (
            decided.key is not None or hinted_restriction(prescribed.medicine) is not None
        )
        readers = readers_of(self._node, terms.pharmacy, is_sensitive=is_sensitive)
        place = SealBinding(network=desk.network, patient=name, author=desk.key)
        body = PrescriptionIssue(
            terms=terms,
            told=wrap_for_readers(key, readers, network=desk.network, name=name),
            sealed=seal_prescribed(decided, usual=medicines, place=place, entropy=desk.entropy),
        )
        self._must_be_known()
        if not in_visit:  # a visit is saved all the same, and names what was refused
            refuse_unqualified(self._desk, body, name)
        secret = decided.category if decided.key else None
        receipt = await note.write_with(self._node, patient, name, body, secret)
        return Issued(
            receipt=receipt,
            number=number_of(receipt.id),
            medicine=prescribed.medicine,
            quantity=prescribed.unit.many(terms.quantity),
            supplies=terms.supplies,
            until=day_text(terms.until),
            checked=prescribed.checked,
            unchecked=tuple(read_stored_sentence(each, "warned") for each in prescribed.unchecked),
            accepted=tuple(read_stored_sentence(each, "warned") for each in prescribed.accepted),
            closed=decided.key is not None,
            left_open=decided.key is None and hinted_restriction(prescribed.medicine) is not None,
            code=self._code(msgspec.structs.replace(sheet, prescription=receipt.id)),
        )

    def _code(self, sheet: Sheet) -> str:
        return print_sheet(fitted(sheet), seed=self._node.keys.signing_seed, signer=self._desk.key)

    @act(
        DISPENSING_ROLES,
        name="sheet",
        example="3f2a91c7",
        words=formatters.printed,
        reads_to="show",
    )
    async def print_out(self, prescription: Prescription) -> OnPaper:
        """Make a printable prescription, with its text and a signed code to scan."""
        await find_shown(self._desk, prescription)
        found = self._to_show(prescription)
        await audit(self._node, [found])
        return self._on_paper(found)

    async def paper_for(self, patient: bytes, prescription: bytes) -> tuple[OnPaper, MedicineOrder]:
        """Internal: the paper of a patient's prescription that opens here, and its order."""
        await find_shown(self._desk, prescription.hex())
        found = self._to_show(prescription.hex())
        await audit(self._node, [found])
        said, noted = found.prescribed, noted_order(self._node, patient, found.id, found.terms.days)
        paper = self._on_paper(found, noted)
        assert said is not None  # or there were no paper
        row = self._node.medicines.row_of(said.medicine, said.unit)
        return paper, prescribed_order(said, noted, row)

    def sheet(self, prescription: str) -> OnPaper:
        """As ``print_out``; the audit entry is written on the loop's next turn."""
        found = self._to_show(prescription)
        self._audit_soon([found], [found.id] if found.prescribed else [])
        return self._on_paper(found)

    def _on_paper(self, found: FoundPrescription, noted: NotedOrder | None = None) -> OnPaper:
        if found.key is None or found.prescribed is None:
            raise Denied(
                "this facility has no access to the prescription", hint="ask the prescriber"
            )
        sheet = Sheet(
            version=1,
            network=self._desk.network,
            prescription=found.id,
            name=found.name,
            key=found.key,
            terms=found.terms,
            prescribed=found.prescribed,
        )
        read_there = shown(self._desk, found, noted, at=found.terms.pharmacy)
        return OnPaper(number=number_of(found.id), code=self._code(sheet), shown=read_there)

    @act(
        PRESCRIBER_ROLES,
        example="3f2a91c7 typing-error",
        words=formatters.ended,
        does="Cancel the prescription",
        partly=True,
        reads_to="show",
    )
    async def cancel(self, prescription: Prescription, reason: CareReason) -> Ended:
        """Cancel a prescription. Only the facility that prescribed it can do this.

        If that place has closed, a clinic that took over the patient closes the prescription.
        """
        found = find_prescription(self._desk, prescription)
        if not await self._is_taken_over(found):
            return await self._end(found, reason, cancelled=True)
        self._refuse(found, 0)
        await self._hold(found)  # the ledger lets only the prescriber or a holder end it
        return await self._end(renewed(self._desk, found), reason, cancelled=False)

    async def with_visit(
        self, patient: bytes, prescriptions: Sequence[bytes], reason: str
    ) -> tuple[Voiding, set[bytes]]:
        """Cancel the prescriptions of a visit that is undone.

        Returns what must be written with the withdrawal, and the prescriptions that stay open.
        Under rules before edition 6 they are cancelled here and now.
        """
        if not self._desk.knows("prescription.void", 1):
            ends = {each: await self.cancel(each.hex(), reason) for each in prescriptions}
            return Voiding(), {e for e, end in ends.items() if not end.receipt.verdict.applied}
        readable = prescriptions_of(self._node, patient) if prescriptions else ()
        found = [each for each in readable if each.id in prescriptions and each.key]
        stay = {*prescriptions} - {each.id for each in found}
        return voiding(self._node, patient, found, reason), stay

    async def keep(self) -> None:
        """Background task: report what a pharmacy gave after the visit was undone."""
        while True:
            with suppress(P2pmedError):  # a full disk, say: it waits for the next round
                await report_given(self._node)
            await asyncio.sleep(WATCH_S)

    async def _is_taken_over(self, found: FoundPrescription) -> bool:
        """Whether its prescriber's place has closed, and its patient is this place's now."""
        closed = closed_places(self._desk.state())
        if self._desk.describe(found.by).place not in closed or clinic_of(self._desk).is_own(
            found.by
        ):
            return False
        async for patient in taken_over(self._node, closed):
            if any(each.id == found.id for each in prescriptions_of(self._node, patient)):
                return True
        return False

    @act(DISPENSING_ROLES, name="list", words=formatters.listed, reads_to="list")
    async def listed(
        self,
        *,
        patient: Annotated[
            Patient | None,
            Says(help="list all of this patient's prescriptions, including finished ones"),
        ] = None,
        card: Card | None = None,
    ) -> Waiting:
        """List the open prescriptions that concern this facility.

        It wrote or reserved them, filled a part, or is their only pharmacy. With ``patient``, list
        all of that patient's.
        """
        return await list_prescriptions(self._node, self.unfinished, patient, card)

    def unfinished(self, *, patient: bytes | None = None, card: Card | None = None) -> Waiting:
        """As ``listed``; the audit entry is written on the loop's next turn."""
        if patient is None:
            waiting = unfinished(self._desk, revoked(self._node))
            read = [each.prescription for each in waiting.prescriptions if each.patient]
            self._audit_soon((opened(self._desk, each) for each in read), read)
            return waiting
        with with_card(self._node, card):
            found = prescriptions_of(self._node, patient)
            if any(each.prescribed for each in found):
                self._node.reader.reading_soon((patient, each) for each in SHARED_CATEGORIES)
        return Waiting(prescriptions=tuple(line(self._desk, each) for each in found))

    def uncoded(self, *, shown: bool = False) -> list[str]:
        """Internal: the names of unknown medicines on open prescriptions; audited if ``shown``."""
        lines = [e for e in unfinished(self._desk, revoked(self._node)).prescriptions if e.patient]
        codes = self._node.medicines.resolver()
        names = {
            e.prescription: it.name
            for e in lines
            if not (it := codes.product(e.medicine)).substances
        }
        if shown and names:
            self._audit_soon((opened(self._desk, each) for each in names), [*names])
        return [*names.values()]

    @act(DISPENSING_ROLES, name="facts", example="medicines.json", words=formatters.published)
    async def publish(
        self,
        table: Annotated[
            dict[str, Any] | None,
            Says(
                form="json",
                sheet=SHEET,
                help="a table of medicines; if empty, the practice example is used",
            ),
        ] = None,
    ) -> Published:
        """Publish what prescriptions are checked against: allergies, doses, interactions.

        For an authority, a county or a regulator, which is responsible for the content. p2pmed
        ships only an example table, which only a practice network accepts.
        """
        me = member(self._desk.state(), self._desk.key)
        if me is not None and OVERSEER_ROLES.isdisjoint(me.roles):
            raise Invalid(
                "only a health authority, a county or a regulator can publish a table of medicines",
                hint="for practice, do it at the county's site: `p2pmed practice county`",
            )
        if table is None and not self._node.is_practice:
            raise Invalid.of(
                "table",
                "a file is needed; the example is for practice networks",
                hint="the person responsible for medicines here must write or confirm the table",
            )
        known = substances(self._desk.state())
        given = table if table is not None else example()
        self._desk.days.must_be_sure()
        body, left_out = await self._desk.reading(
            table, lambda _: read_sheet(given, SHEET, lambda rows: read_table(rows, known))
        )
        unconfirmed = sum(not each.confirmed_by for each in body.substances)
        bodies, changes = self._node.medicines.rulebook.keeping_rules(body)
        return Published(
            changes=changes,
            receipt=await write_table(self._desk, SHEET, bodies, len(body.substances)),
            substances=len(body.substances),
            unconfirmed=unconfirmed,
            undefined=undefined(body, {*known, *self._node.medicines.tables}),
            left_out=left_out,
        )

    def patient_named(self, name: bytes) -> dict[str, str]:
        """The patient to whom this facility dispensed the prescription ``name``; empty if not
        readable.
        """
        entries, ended = list(self._node.desk.about(name)), revoked(self._node)
        for entry in entries:
            if entry.id not in ended and (dispensed := dispensed_of(self._desk, entry.id)):
                issued = [each.id for each in entries if each.kind == KIND]
                self._audit_soon((opened(self._desk, each) for each in issued), issued)
                reported = {"name": dispensed.patient, "birth_date": dispensed.birth}
                return {**reported, "phone": dispensed.reach}
        return {}

    async def against(
        self, found: FoundPrescription, said: PrescriptionContent
    ) -> tuple[list[SafetyFinding], tuple[str, ...]]:
        """Repeat a prescription's safety checks against the patient's record as it is today.

        Returns the warnings that the prescriber has not overridden, and the checks that could not
        be made because the record is not readable here.
        """
        patient = await patient_of(self._node, found)
        if patient is None:
            gap = (f"allergies recorded since it was prescribed. {ALLERGY_QUESTION}",)
            return [], gap if clinic_of(self._desk).is_own(found.by) else ()
        noted = noted_order(self._node, patient, found.id, found.terms.days)
        row = self._node.medicines.row_of(said.medicine, said.unit)
        entered = prescribed_order(said, noted, row)
        order = for_checks(entered, said.medicine, is_new=False, is_direct=False)
        return unanswered(said, await self._node.medicines.screen(patient, order)), ()


def _must_be_own(card: Card | None, patient: bytes) -> None:
    if card is not None and card.patient != patient:
        raise Invalid("that card is another patient's")
