"""``node.vaccines``: who is due, doses given and corrected, and the vaccination card."""

from __future__ import annotations

import asyncio
import contextlib
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from datetime import date, timedelta
from functools import partial
from typing import TYPE_CHECKING, Annotated, Any, Final, TypeAlias

from p2pmed.errors import Invalid, NotFound, P2pmedError
from p2pmed.functions.argument_types import Day, Patient, Record
from p2pmed.functions.as_of import AS_OF_OWN_VIEW
from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.functions.columns import minute_text
from p2pmed.functions.completeness import reasons_from
from p2pmed.functions.function import Says, act
from p2pmed.functions.incomplete import Incomplete
from p2pmed.functions.partly_saved import note_saved_so_far
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.roles import CARE
from p2pmed.medical.care.certificates import Issued, issued, vaccination_card
from p2pmed.medical.care.vaccines import formatters
from p2pmed.medical.care.vaccines.answers import (
    AdverseEvents,
    DueList,
    OpenVial,
    Reported,
    Stand,
    ToVaccinate,
    TwiceGiven,
    Vaccinated,
    VaccineCard,
    VaccineDay,
)
from p2pmed.medical.care.vaccines.book import DOSES, VaccineBook, born_within
from p2pmed.medical.care.vaccines.dose_stock import DoseStock
from p2pmed.medical.care.vaccines.doses import (
    Child,
    Dose,
    NotVaccinated,
    VaccineSite,
    dose_of,
    given_in,
    twice,
)
from p2pmed.medical.care.vaccines.doubts import CheckFirst, against, judged
from p2pmed.medical.care.vaccines.engine import Verdict, accepts, schedule_progress
from p2pmed.medical.care.vaccines.event_readers import EventReaders
from p2pmed.medical.care.vaccines.event_service import EventDesk
from p2pmed.medical.care.vaccines.events import Reaction, SeriousReaction, VaccineEvent
from p2pmed.medical.care.vaccines.outreach import summed, team_days
from p2pmed.medical.care.vaccines.products import Product, line_for, named, product_in
from p2pmed.medical.care.vaccines.reactions import (
    decided_reaction,
    dose_id,
    last_reported,
    next_secret,
    valid_reactions,
)
from p2pmed.medical.care.vaccines.schedule import Vaccine, schedule_on
from p2pmed.medical.care.vaccines.schedule_service import VaccineStore, shipped_schedule
from p2pmed.medical.care.vaccines.sums_service import VaccineSums
from p2pmed.medical.care.vaccines.vaccination_status import (
    INCOMPLETE,
    Judged,
    card_of,
    due_list,
    without_advice,
)
from p2pmed.medical.care.vaccines.vial_counts import deducts_each_dose
from p2pmed.medical.care.vaccines.vial_service import VialDesk
from p2pmed.medical.care.vaccines.vials import vial_number
from p2pmed.medical.clinic_time import clinic_today, local_time
from p2pmed.medical.countries import country_of
from p2pmed.medical.fhir.display.parts import join_parts, stripped
from p2pmed.medical.parts import delegate
from p2pmed.medical.record.access import lookups, visitor_records
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.dates import check_dates
from p2pmed.medical.record.access.medicine_names import free_name, open_category_keys
from p2pmed.medical.record.decided_entries import DecidedEntry
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.named_things import UnlinkableNameUse, next_unlinkable_names
from p2pmed.medical.record.typed.resources import Immunization
from p2pmed.medical.supply.medicines import (
    AlreadyGiven,
    CheckedOrder,
    FindingLevel,
    SafetyFinding,
    SecondSigners,
    sentences,
)
from p2pmed.medical.supply.shops import store_place
from p2pmed.medical.supply.typed_lots import normalised_lot
from p2pmed.sentences import say
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.care.vaccines.context import VaccinesContext


LISTED: Final = 200
CHILD_YEARS: Final = 5
AT_ONCE: Final = 8
"""Children judged before other tasks get their turn."""

On: TypeAlias = Annotated[Day | None, Says(help="the day; today if empty")]


VaccineName: TypeAlias = Annotated[
    str, Says(help="the vaccine's code or name, such as penta", limit=80)
]
LotText: TypeAlias = Annotated[
    str, Says(seen_by="members", help="as printed on the vial", limit=20)
]
Because: TypeAlias = Annotated[
    str, Says(seen_by="readers", help="why the dose was given despite the warning", limit=200)
]


POSSIBLE: Final = frozenset({Stand.POSSIBLE, Stand.DUE, Stand.LATE})


class Vaccines:
    """``node.vaccines``: record doses, list who is due, and keep track of vials."""

    def __init__(self, node: VaccinesContext) -> None:
        self._desk = node.desk
        self._node = node
        self._store = VaccineStore(node.desk)
        self._events = EventDesk(node.desk, self._store)
        self._readers = EventReaders(node, self._events)
        self._vials = VialDesk(node.desk, self._store, self.drawn, self.singles, self._book_doses)
        self._stock = DoseStock(node, self._vials)
        self._sums = VaccineSums(node.desk, self._vials)
        self.book = VaccineBook(node)
        self._today = Judged((), clinic_today(node))
        self._reading: asyncio.Task[None] | None = None
        node.sessions._at_lock.append(self._forget)
        node.erasure.at_erasure.append(self._erased)

    @property
    def schedule(self) -> tuple[Vaccine, ...]:
        """The vaccination schedule in force, in the order of the vaccination card."""
        return self._store.schedule

    @property
    def shipped(self) -> tuple[Vaccine, ...]:
        """The default schedule that comes with p2pmed, whether or not it is in use here."""
        return shipped_schedule("", country_of(self._node.desk).code)

    @property
    def is_published(self) -> bool:
        """Whether an authority, county or regulator has published a schedule valid today."""
        return bool(schedule_on(self._desk.state(), self._desk.days.this_day()))

    def has_schedule(self) -> bool:
        """As ``is_published``."""
        return self.is_published

    def vaccine_order(self, name: str) -> CheckedOrder:
        """A vaccine, listed or not, as the safety checks of medicines take it."""
        return self.product(name, unlisted=True).order

    find = delegate("_store", VaccineStore.find)
    product = delegate("_store", VaccineStore.product)
    publish = delegate("_store", VaccineStore.publish)

    def event_facts(self) -> AdverseEvents:
        """As ``events``, without the details about patients, and so without an audit entry."""
        return self._events.listed()

    events = delegate("_readers", EventReaders.events)
    audit_lines = delegate("_readers", EventReaders.audit_lines)
    investigate = delegate("_events", EventDesk.investigate)
    classify = delegate("_events", EventDesk.classify)
    retract = delegate("_events", EventDesk.retract)
    report = delegate("_events", EventDesk.report)
    overseer = delegate("_events", EventDesk.overseer)

    vaccine_in = delegate("_vials", VialDesk.vaccine_in)
    open_vial = delegate("_vials", VialDesk.open_vial)
    outside = delegate("_vials", VialDesk.outside)
    lot_doubts = delegate("_vials", VialDesk.lot_doubts)
    vials = delegate("_vials", VialDesk.vials)
    close_vial = delegate("_vials", VialDesk.close_vial)
    evening = delegate("_vials", VialDesk.evening)
    recount = delegate("_vials", VialDesk.recount)
    rebook = delegate("_vials", VialDesk.rebook)

    need = delegate("_sums", VaccineSums.need)
    use = delegate("_sums", VaccineSums.use)
    line_of = delegate("_sums", VaccineSums.line_of)

    def _erased(self) -> None:
        self._today = Judged((), self._today.day)
        self.book.forget()

    def _forget(self) -> None:
        """The session is over."""
        if self._reading is not None:
            self._reading.cancel()
        self._reading, self._today = None, Judged((), self._today.day)
        self.book.forget()

    def is_read(self) -> bool:
        """Whether today's vaccination status of small children has been computed.

        If not, the computation starts in the background.
        """
        reading, now = self._reading, clinic_today(self._node)
        if reading is None or (reading.done() and not self._today.holds(self.schedule, now)):
            reading = self._reading = asyncio.create_task(self._read(now))
        return reading.done()

    async def _read(self, now: date) -> None:
        with contextlib.suppress(P2pmedError):  # whoever asks next is told
            judged = self._judged(now)
            for number, child in enumerate(
                await self.book.born_since(born_within(CHILD_YEARS, now))
            ):
                judged.of(child)
                if number % AT_ONCE == 0:
                    await self._node.sessions._give_way()
            await self._vaccinated_today()

    def _judged(self, day: date) -> Judged:
        """What children lack on a day; today it is kept."""
        if self._today.holds(self.schedule, day):
            return self._today
        judged = Judged(self.schedule, day)
        if day == clinic_today(self._node):
            self._today = judged
        return judged

    async def drawn(self) -> Mapping[str, int]:
        """How many doses were recorded from each open vial, by the vial's number."""
        opened = [row.vial.at for _, row in self._vials.still_open()]
        return _drawn(await self.book.vaccinated_since(min(opened))) if opened else {}

    async def singles(self) -> Mapping[tuple[str, str], int]:
        """Count today's doses at this facility that came from no opened vial, by vaccine
        and lot.
        """
        now = clinic_today(self._node)
        doses = [
            dose
            for child in await self._vaccinated_today()
            for dose in given_in(child.doses)
            if dose.day == now and dose.lot and not (dose.vial or dose.source)
        ]
        return Counter(
            (vaccine.code, dose.lot)
            for dose in doses
            if clinic_of(self._desk).shares_place(dose.by_device)
            if (vaccine := line_for(self.schedule, dose.products))
        )

    async def _book_doses(self) -> None:
        """Enter this computer's doses in the stock book, together and in no order."""
        if not deducts_each_dose(self._desk):
            return
        now, days = clinic_today(self._node), self._desk.days
        vials = {vial_number(vial): row.vial.at for vial, row in self._vials.still_open()}
        children = await self.book.vaccinated_since(
            min((days.begins_ms(days.this_day()), *vials.values()))
        )
        doses = (e for child in children for e in child.doses if e.day == now or e.vial in vials)
        await self._stock.follow(
            [e for e in doses if e.vial or clinic_of(self._desk).shares_place(e.by_device)]
        )
        await self._stock.book()

    async def _vaccinated_today(self) -> Sequence[Child]:
        days = self._desk.days
        return await self.book.vaccinated_since(days.begins_ms(days.this_day()))

    @act(CARE, words=formatters.due, reads_to="list")
    async def due(
        self,
        *,
        village: Annotated[str, Says(help="the whole name, or part of it", limit=80)] = "",
        on: Annotated[Day | None, Says(help="the day of the session; today if empty")] = None,
        late: Annotated[
            bool, Says(help="only those who have had a first dose and are late for the next")
        ] = False,
        years: Annotated[int, Says(help="up to this age", limit=99)] = CHILD_YEARS,
        limit: Annotated[
            int, Says(help="the maximum number of results to list", limit=5_000)
        ] = LISTED,
    ) -> DueList:
        """List who is due for vaccination, with telephone and village; most overdue first."""
        day = clinic_today(self._node) if on is None else DAY_ZERO + timedelta(days=on)
        found = await self._due(day, village, late, years, limit)
        await self._audit([each.patient for each in found.people])
        return await self._dated(found, late=late)

    async def _dated(self, found: DueList, *, late: bool) -> DueList:
        """With its oldest date. Nothing is due for a visitor whose news is old or has not come."""
        people, oldest = list[ToVaccinate](), AS_OF_OWN_VIEW
        async for each in self._desk.paced(found.people, 20):
            news = visitor_records.as_of(self._node, each.patient)
            if news.is_current or news.gaps:
                oldest = oldest.with_other(news)
            if news.is_current or not visitor_records.awaits_news(self._node, each.patient):
                people.append(each)
            elif news.gaps or not late:  # no news will close a gap: somebody must call her
                possible = tuple(replace(one, stand=Stand.POSSIBLE) for one in each.vaccines)
                people.append(replace(each, vaccines=possible, missing=0))
        reasons = reasons_from(closed=self._node.views.closed(DOSES, ours=True))
        if not oldest.is_current:
            reasons += (Incomplete.RECORDS_AWAITED,)
        return replace(found, people=tuple(people), as_of=oldest, incomplete_because=reasons)

    async def _audit(self, patients: Sequence[bytes]) -> None:
        """A list shows these people's names, and what their doses say."""
        await self._node.visits._people(patients)
        await self._node.reader.reading(lines=((each, Category.IMMUNIZATION) for each in patients))

    async def _due(self, day: date, village: str, late: bool, years: int, limit: int) -> DueList:
        return due_list(
            self._judged(day),
            await self.book.born_since(born_within(years, day)),
            village=village,
            late=late,
            until_age=years,
            limit=limit,
        )

    async def late(self) -> int | None:
        """How many people are overdue for a vaccine; ``None`` without a schedule, or while records
        are still being read.
        """
        if not self.schedule or not self.is_read():
            return None
        found = await self._due(clinic_today(self._node), "", True, CHILD_YEARS, LISTED)
        found = await self._dated(found, late=True)
        return len(found.people) + found.more

    async def lots_today(self) -> Mapping[str, str]:
        """The last lot of each vaccine that this device recorded today; none is offered while
        an import is still being read.
        """
        if await self._node.views.refresh(DOSES, patience_s=0):
            return {}
        now, found = clinic_today(self._node), dict[str, str]()
        doses = [
            dose
            for child in await self._vaccinated_today()
            for dose in given_in(child.doses)
            if dose.day == now and dose.lot and dose.by_device == self._desk.key
        ]
        for dose in sorted(doses, key=lambda each: each.told):
            line = line_for(self.schedule, dose.products)
            if line is not None and product_in(line, dose).is_usual:
                found[line.code] = dose.lot
        return found

    @act(CARE, words=formatters.vaccine_day, reads_to="list")
    async def day(self, *, on: On = None) -> VaccineDay:
        """Show a day's totals: each team's vials and doses, wastage, and who got a dose twice."""
        when = await self._day(on)
        number = (when - DAY_ZERO).days
        # A dose is written down on its day or later.
        begins_ms = self._desk.days.begins_ms(number)
        children = await self.book.vaccinated_since(begins_ms)
        teams = team_days(self._desk, store_place(self._desk), number, _drawn(children))
        doubled = tuple(self._twice(children, when))
        await self._audit([each.patient for each in doubled])
        closed = self._node.views.closed(DOSES, since_ms=begins_ms, ours=True)
        return VaccineDay(
            day=when.isoformat(),
            teams=tuple(map(self.line_of, teams)),
            sums=tuple(map(self.line_of, summed(teams))),
            twice=doubled,
            protected=self._protected(children, when),
            incomplete_because=reasons_from(closed=closed),
        )

    def _twice(self, children: Sequence[Child], when: date) -> Iterator[TwiceGiven]:
        for child in children:
            for vaccine, first, second in twice(self.schedule, child.doses):
                if when in (first.day, second.day):
                    pair = (first, second)
                    yield TwiceGiven(
                        patient=child.patient,
                        name=child.name,
                        phone=child.phone,
                        vaccine=vaccine.name,
                        days=tuple(each.day.isoformat() for each in pair if each.day),
                        givers=tuple(map(self._giver, pair)),
                    )

    def _giver(self, dose: Dose) -> str:
        """All laptops of a clinic write one name as the place, so ours are named themselves."""
        is_own = not dose.source and clinic_of(self._desk).shares_place(dose.by_device)
        place = self._desk.describe(dose.by_device).name if is_own else dose.place
        return ", ".join(filter(None, (place, dose.by))) or "an unknown place"

    def _protected(self, children: Sequence[Child], when: date) -> Mapping[str, int]:
        """People who got each vaccine on a day: who got it twice counts once."""
        found: Counter[str] = Counter()
        for child in children:
            doses = [each for each in given_in(child.doses) if each.day == when]
            for vaccine in self.schedule:
                found[vaccine.name] += any(accepts(vaccine, each.products) for each in doses)
        return {name: count for name, count in found.items() if count}

    async def _day(self, day: int | None, patient: bytes = b"") -> date:
        """Checked before the schedule is asked about it."""
        found = clinic_today(self._node) if day is None else DAY_ZERO + timedelta(days=day)
        await check_dates(self._node, [("on", found.isoformat())], patient)
        return found

    @act(CARE, example="3f2a", words=formatters.card, reads=True, reads_to="show")
    async def show(self, patient: Patient, *, on: On = None) -> VaccineCard:
        """Show a patient's vaccinations, and which are due next."""
        day = await self._day(on)
        card = card_of(self.schedule, await self._child(patient), day)
        card = replace(card, as_of=visitor_records.as_of(self._node, patient))
        words = {e.vaccine: e.product or e.vaccine for e in card.lines if e.stand in POSSIBLE}
        orders = {e.code: named(e, words[e.code]).order for e in self.schedule if e.code in words}
        found = await self._node.medicines.survey(patient, orders.values(), day=day)
        checked = dict(zip(orders, found, strict=True))
        if any(each.is_partial for each in found):
            card = await self._doubted(card, patient)
        # An allergy that nobody could compare is asked about at the dose, and bars nothing.
        barring = {
            code: sentences(one for one in each.found if one.is_compared)
            for code, each in checked.items()
        }
        return replace(
            card,
            lines=tuple(
                replace(each, stand=Stand.BARRED) if barring.get(each.vaccine) else each
                for each in card.lines
            ),
            against=tuple(dict.fromkeys(text for some in barring.values() for text in some)),
            unchecked=tuple(dict.fromkeys(gap for each in found for gap in each.unchecked)),
        )

    @act(
        CARE,
        example="77c0 'high fever, seizure' --serious hospital",
        words=formatters.reported,
        reads_to="show",
    )
    async def reaction(
        self,
        dose: Record,
        symptoms: Annotated[str, Says(seen_by="county", help="what happened, in words", limit=400)],
        *,
        serious: Annotated[
            SeriousReaction | None, Says(help="a high fever alone does not count as serious")
        ] = None,
        began: Annotated[
            str, Says(seen_by="county", help="when the first symptom began", limit=80)
        ] = "",
        diluent: Annotated[str, Says(seen_by="county", help="lot of the diluent", limit=80)] = "",
    ) -> Reported:
        """Report an adverse event after a vaccination.

        The event is added to the patient's record. If it is serious, the county is notified at
        once, and the lot is put on hold here until it has been investigated.
        """
        patient, reported, said = await self._to_report(dose, symptoms, began, diluent)
        decided = await decided_reaction(self._node, patient, reported, said["dose"])
        said["secret"] = next_secret(self._node, patient, decided)
        receipt = await self._events.send(decided, serious=serious.value if serious else "", **said)
        return Reported(
            receipt=receipt, held=reported.lot if serious else "", county=self.overseer()
        )

    async def given(self, patient: bytes) -> list[tuple[Dose, tuple[str, ...]]]:
        """A person's doses, each with the names that it goes by; its product's is the first."""
        with self._node.reader.nameless():
            child = await self.book.child(patient)
        lines = (
            (e, line_for(self.schedule, e.products)) for e in given_in(child.doses if child else ())
        )
        return [(e, (self._name_of(e), *((line.code,) if line else ()))) for e, line in lines]

    async def _to_report(
        self, dose: bytes, symptoms: str, began: str, diluent: str
    ) -> tuple[bytes, Reaction, dict[str, Any]]:
        """The patient, what is sealed, and further arguments of ``report``."""
        with self._node.reader.nameless():
            child, given = await self._dose(dose)
            number = await self.number_of(child.patient, dose, given.series) or given.number
        vaccine, day = self._vaccine_of(given), given.day or clinic_today(self._node)
        opened = next((row for _, row in self._vials.numbered(given.vial)), None)
        reported = Reaction(
            vaccine=self._name_of(given),
            lot=given.lot,
            diluent=diluent.strip(),
            dose=str(number or ""),
            vial=given.vial,
            opened=minute_text(opened.vial.at) if opened else "",
            given=day.isoformat(),
            by=given.by,
            began=began.strip(),
            symptoms=symptoms.strip(),
            person=" ".join(
                filter(None, (f"born {child.birth_date}" if child.birth else "", child.gender))
            ),
            contact=self._place(),
        )
        key = next(
            open_category_keys(self._node, child.patient, UnlinkableNameUse.REACTION.category), None
        )
        names = partial(next_unlinkable_names, UnlinkableNameUse.REACTION)
        under = free_name(self._node, key, child.patient, names) if key else b""
        return (
            child.patient,
            reported,
            {
                "vaccine": vaccine.code,
                "day": (day - DAY_ZERO).days,
                "under": under,
                "dose": dose_id(self._node, child.patient, dose),
            },
        )

    @act(CARE, example="3f2a", words=issued, reads_to="show")
    async def paper(self, patient: Patient) -> Issued:
        """Print a vaccination card that anybody can check without a network."""
        child = await self._child(patient)
        doses = [
            (self._name_of(each), each.day.isoformat())
            for each in given_in(child.doses)
            if each.day is not None
        ]
        day = (clinic_today(self._node) - DAY_ZERO).days
        reported, records = vaccination_card(doses, day), [e.record for e in given_in(child.doses)]
        return await self._node.certificates.issue(patient, day, reported, of=records)

    # --- how --------------------------------------------------------------------------------

    async def _doubted(self, card: VaccineCard, patient: bytes) -> VaccineCard:
        """Mark the card of an incomplete record. A gap alone changes no state on it."""
        if not card.as_of.is_set_by_gap or visitor_records.awaits_news(self._node, patient):
            return without_advice(card)
        opened = await self._node.charts._open(patient)
        if opened.missing or opened.earlier_namesakes:
            return without_advice(card)
        return replace(card, missing=card.missing or INCOMPLETE)

    async def _child(self, patient: bytes) -> Child:
        child = await self.book.child(patient)
        if child is None:
            raise lookups.unreadable(self._node, patient, hint="scan the card")
        return child

    async def _dose(self, record: bytes) -> tuple[Child, Dose]:
        """A dose that stands, and whose it is. Raises ``NotFound``."""
        entry = self._node.find(record)
        if entry and entry.envelope.subject:
            child = await self._child(entry.envelope.subject)
            for dose in child.doses:
                if dose.record == record:
                    return child, dose
        raise NotFound(
            "that record is not a vaccination, or it was withdrawn", hint="`p2pmed vaccines show`"
        )

    def _staff(self) -> str:
        return self._desk.staff().get(self._node.sessions._actor, "")

    def _place(self) -> str:
        return self._desk.clinic_name()

    def _vaccine_of(self, dose: Dose) -> Vaccine:
        """The line of the card on which a dose stands. Raises ``Invalid``."""
        line = line_for(self.schedule, dose.products)
        if line is None:
            hint = "choose which vaccine it was"
            raise Invalid.of("vaccine", "it is not in the vaccination schedule", hint=hint)
        return line

    def _name_of(self, dose: Dose) -> str:
        line = line_for(self.schedule, dose.products)
        return product_in(line, dose).name if line else dose.name

    async def number_of(self, patient: bytes, record: bytes, series: str) -> int | None:
        """A dose's number within ``series``; 0 if it does not count, ``None`` if the schedule has
        no such series.
        """
        for line in card_of(
            self.schedule, await self._child(patient), clinic_today(self._node)
        ).lines:
            for dose in line.doses if line.vaccine == series else ():
                if dose.record == record:
                    return (dose.number or 0) if dose.verdict is Verdict.VALID else 0
        return None

    @act(
        CARE,
        example="3f2a penta --lot L42 --site left-thigh",
        words=formatters.gave,
        reads_to="show",
    )
    async def give(
        self,
        patient: Patient,
        vaccine: VaccineName,
        *,
        vial: Annotated[str, Says(help="the vial's number, if several are open", limit=64)] = "",
        lot: LotText = "",
        site: Annotated[
            VaccineSite | None, Says(help="where on the body the dose was given")
        ] = None,
        on: On = None,
        because: Because = "",
        second: SecondSigners = (),
        happened: AlreadyGiven = False,
        unlisted: Annotated[
            bool,
            Says(help="this vaccine is not in the schedule: save it under the name that I typed"),
        ] = False,
    ) -> Vaccinated:
        """Record a dose that was given here; the lot is taken from the open vial.

        Raises ``CheckFirst`` if there is a safety warning and no reason to override it. A stop
        by the chart, such as an allergy, takes a second person too.
        """
        product = self.product(vaccine, unlisted=unlisted)
        child, day, found = await self._child(patient), await self._day(on), product.line
        # The open vial of a line is not that of another product.
        of_vial = product.is_usual or vial or lot
        source = await self._vial(found, vial, lot, day) if of_vial else None
        item, used = (source.item, source.lot) if source else (found.code, lot.strip())
        of_lot = self.lot_doubts(item, used, (day - DAY_ZERO).days) if used else ()
        of_timing = (
            *against(self.schedule, product, child, day),
            *_worn(source),
        )
        own = [SafetyFinding(level=FindingLevel.ASK, text=text) for text in of_timing]
        own += [SafetyFinding(level=FindingLevel.STOP, text=text) for text in of_lot]
        gate = await self._node.medicines.screen(patient, product.order, day=day, found=own)
        doubts, found_all = gate.against, gate.whole.found
        # A dose of an earlier day has happened, and a reason answers for a lot.
        grave = day == clinic_today(self._node) and any(
            each.level is FindingLevel.STOP and each not in own for each in found_all
        )
        if doubts and not (happened or (because.strip() and (second or not grave))):
            raise CheckFirst(
                [e.text for e in found_all if e.level > FindingLevel.NOTE], grave=grave
            )
        dose, _ = judged(self.schedule, product, child, day)
        note = join_parts(" ", (*map(say, sentences(gate.shared.found)), stripped(because)))
        note += self._node.medicines.seconded(second, gate) if second and gate.grave else ""
        made = self._made(patient, product, day, lot=lot, site=site, note=note)
        if source is not None:
            made = replace(made, lot=source.lot, vial=source.vial)
        if dose is not None:
            made = replace(made, dose=dose.dose or None, series=found.code)
        left = max(0, source.left - 1) if source else None
        receipt = await self._stock.give(made)
        if doubts and (happened or (gate.grave and not second)):
            await self._node.medicines.report(patient, gate, because)
        reported = self._judged_record(receipt, made, product, child, doubts=doubts, left=left)
        return replace(reported, unchecked=gate.whole.unchecked)

    async def had_today(self, patient: bytes, vaccine: str, on: date | None = None) -> bool:
        """Whether a dose of today, or ``on`` a day, counts towards the series of ``vaccine``."""
        line, now = self.product(vaccine, unlisted=True).line, on or clinic_today(self._node)
        doses = given_in((await self._child(patient)).doses)
        return any(each.day == now and accepts(line, each.products) for each in doses)

    @act(
        CARE,
        example="3f2a penta 2026-03-26 --source 'card seen'",
        words=formatters.gave,
        reads_to="show",
    )
    async def elsewhere(
        self,
        patient: Patient,
        vaccine: VaccineName,
        on: Annotated[Day, Says(help="the day the dose was given")],
        *,
        source: Annotated[
            str,
            Says(
                seen_by="readers", help="the source of this information, such as the card", limit=80
            ),
        ] = "card seen",
        lot: LotText = "",
        place: Annotated[
            str, Says(seen_by="readers", help="where the dose was given", limit=80)
        ] = "",
    ) -> Vaccinated:
        """Record a dose that was given at another facility."""
        found, child = self.product(vaccine), await self._child(patient)
        day = await self._day(on, patient)
        made = Immunization(
            patient=patient,
            vaccine=found.coding,
            occurred=day.isoformat(),
            lot=lot,
            place=place,
            source=source.strip() or "card seen",
        )
        return self._judged_record(await self._node.patients.add(made), made, found, child)

    @act(CARE, example="3f2a penta ill", reads_to="decide")
    async def skip(
        self,
        patient: Patient,
        vaccine: VaccineName,
        reason: Annotated[NotVaccinated, Says(help="why the dose was not given")],
        *,
        on: On = None,
    ) -> Receipt:
        """Record that a dose was not given, and why."""
        found, day = self.product(vaccine), await self._day(on)
        made = self._made(patient, found, day)
        return await self._node.patients.add(replace(made, not_given=reason.value))

    @act(CARE, example="77c0 --lot L43", words=formatters.gave, reads_to="show")
    async def correct(
        self,
        record: Record,
        *,
        vaccine: Annotated[
            str, Says(help="the correct vaccine, if the wrong one was recorded", limit=80)
        ] = "",
        lot: LotText = "",
        on: Annotated[On, Says(help="the right day; leave empty to keep the recorded one")] = None,
        given: Annotated[bool, Says(help="the dose was given after all")] = False,
        not_given: Annotated[
            NotVaccinated | None, Says(help="the dose was not given after all")
        ] = None,
    ) -> Vaccinated:
        """Correct a dose; the earlier entry stays readable."""
        entry = self._node.find(record)
        child = await self._child(entry.envelope.subject) if entry else None
        before = (
            next((each for each in child.doses if each.record == record), None) if child else None
        )
        if child is None or before is None:
            raise NotFound(
                "that record is not a vaccination, or it was withdrawn",
                hint="`p2pmed vaccines show`",
            )
        found = self.product(vaccine) if vaccine else product_in(self._vaccine_of(before), before)
        day = await self._day(on) if on is not None else before.day or clinic_today(self._node)
        others = replace(child, doses=tuple(each for each in child.doses if each is not before))
        dose, _ = judged(self.schedule, found, others, day)
        not_so = not_given.value if not_given else "" if given else before.not_given
        vial = before.vial if lot in ("", before.lot) else ""
        made = Immunization(
            patient=child.patient,
            vaccine=found.coding,
            occurred=day.isoformat(),
            lot=lot or before.lot,
            dose=dose.dose if dose and dose.dose and not not_so else None,
            series=found.line.code if dose and not not_so else "",
            site=before.site,
            by=before.by or self._staff(),
            place=before.place or self._place(),
            vial=vial,
            source=before.source,
            not_given=not_so,
            note=before.note,
        )
        receipt = await self._node.patients.amend(record, made, reason="dose-corrected")
        after = dose_of(made.to_fhir(), record=receipt.id, by_device=before.by_device, told=0)
        await self._restock(before, after)
        reported = self._judged_record(receipt, made, found, others)
        is_other = vaccine or made.lot != before.lot
        if not_given:
            await self._events.retract_later(dose_id(self._node, child.patient, record))
        moves = not not_so and (is_other or day != before.day)
        if moves and (doubts := await self._report_again(child.patient, receipt.id)) is not None:
            return replace(reported, doubts=(*reported.doubts, *doubts))
        if is_other or not_given:
            return replace(
                reported, doubts=(*reported.doubts, *self._outdated(child.patient, before))
            )
        return reported

    async def _report_again(self, patient: bytes, dose: bytes) -> list[str] | None:
        """Let a reported reaction follow its corrected dose; ``None`` if none is known.

        The new report waits: beside the correction, it would tell every member whose it is.
        """
        if (found := last_reported(self._node, patient, dose)) is None:
            return None
        (last, serious), waiting = found, self._desk.held_back
        was = last.told
        _, reported, said = await self._to_report(dose, was.symptoms, was.began, was.diluent)
        # With the same subject and key it is erased, closed and opened with the first one.
        said["under"] = last.entry.envelope.subject or said["under"]
        said["secret"] = last.key, last.body.name
        same = DecidedEntry(contents=reported, category=last.closed_as, key=None, is_typed=False)
        older = [
            each
            for each in waiting.entries()
            if isinstance(body := self._node.body(each), VaccineEvent)
            and body.sealed.key_id == said["dose"]
        ]
        await waiting.hold(*self._events.written(same, serious=serious, **said), instead_of=older)
        text = say("The serious reaction goes to the county again tonight. Report it again now.")
        return [text] if serious else []

    def _outdated(self, patient: bytes, dose: Dose) -> list[str]:
        """A report keeps the vaccine and the lot that it was sent with, and holds that lot."""
        lots = (body.lot for *_, body in valid_reactions(self._node, [patient]))
        said = say(
            "A reaction was reported with the earlier entry. Report it again, and ask the county "
            "to mark the first report as entered in error."
        )
        return [said] if dose.lot in lots else []

    @act(CARE, example="77c0", reads_to="decide")
    async def undo(self, dose: Record) -> Receipt:
        """Withdraw a dose that was recorded by mistake, such as for the wrong child."""
        _, before = await self._dose(dose)
        receipt = await self._node.patients.retract(dose, reason="typing-error")
        await self._restock(before, None)
        return receipt

    async def _restock(self, before: Dose, after: Dose | None) -> None:
        """Let the stock follow a dose that was corrected, or retracted."""
        note_saved_so_far(say("the change of the dose"), say("count the vaccine's stock"))
        drawn = _is_drawn(after) - _is_drawn(before)
        if deducts_each_dose(self._desk) and not self._stock.is_in_a_sum(before):
            await self._stock.take_back(before)
            if after and (after.vial or clinic_of(self._desk).shares_place(before.by_device)):
                await self._stock.deduct(after)
            if drawn:
                await self._vials.count_again(before.vial, drawn)
            return
        if drawn:
            await self.recount(before.vial, drawn)
        if after is None or _single(after) != _single(before):
            await self._rebook(before, -1)
            if after is not None:
                await self._rebook(after, 1)

    async def _rebook(self, dose: Dose, change: int) -> None:
        single = _single(dose)
        if single is not None and clinic_of(self._desk).shares_place(dose.by_device):
            lot, day = single
            await self.rebook(self._vaccine_of(dose).code, lot, (day - DAY_ZERO).days, change)

    # --- how --------------------------------------------------------------------------------

    async def _vial(self, vaccine: Vaccine, number: str, lot: str, day: date) -> OpenVial | None:
        """The open vial that a dose came out of: the one that is named, or the only one here."""
        if day != clinic_today(self._node) and not number:
            return None
        fitting = [
            each
            for each in (await self.vials()).vials
            if (known := self.vaccine_in(each.item)) and known.code == vaccine.code
        ]
        if number:
            wanted = number.strip().casefold()
            fitting = [each for each in fitting if each.vial.startswith(wanted)]
            if len(fitting) != 1:
                raise NotFound.of(
                    "vial",
                    "no open vial of {0} has that number",
                    vaccine.name,
                    hint="`p2pmed vaccines vials`, or enter the lot",
                )
        elif lot:
            fitting = [each for each in fitting if normalised_lot(each.lot) == normalised_lot(lot)]
        usable = [each for each in fitting if each.left and not each.over] or fitting
        mine = [each for each in usable if each.mine] or usable
        if len({each.lot for each in mine}) > 1:
            reported = ", ".join(f"{each.vial} (lot {each.lot})" for each in mine)
            raise Invalid.of("vial", "which one? The open vials are {0}", reported)
        return mine[0] if mine else None

    def _made(
        self,
        patient: bytes,
        product: Product,
        day: date,
        *,
        lot: str = "",
        site: VaccineSite | None = None,
        note: str = "",
    ) -> Immunization:
        now = local_time(self._node.desk.now_ms())
        return Immunization(
            patient=patient,
            vaccine=product.coding,
            occurred=now if now.startswith(day.isoformat()) else day.isoformat(),
            lot=lot.strip(),
            site=site.value if site else "",
            by=self._staff(),
            place=self._place(),
            note=note,
        )

    def _judged_record(
        self,
        receipt: Receipt,
        made: Immunization,
        product: Product,
        child: Child,
        *,
        doubts: tuple[str, ...] = (),
        left: int | None = None,
    ) -> Vaccinated:
        """What was recorded, judged beside the other doses of ``child``."""
        new = dose_of(made.to_fhir(), record=receipt.id, by_device=self._desk.key, told=0)
        assert new is not None
        after = replace(child, doses=(*child.doses, new))
        mine, following = None, None
        if child.birth is not None:
            day = max(new.day or clinic_today(self._node), clinic_today(self._node))
            for each in schedule_progress(self.schedule, child.birth, after.shots, day):
                if each.vaccine.code == product.line.code:
                    own = [one for one in each.judged if one.shot.record == receipt.id]
                    mine, following = next(iter(own), None), each.next
        return Vaccinated(
            receipt=receipt,
            name=product.name,
            dose=mine.dose if mine else None,
            verdict=mine.verdict if mine else None,
            dose_verdict=mine.verdict if mine else None,
            lot=made.lot,
            following=following.due.isoformat() if following else "",
            doubts=doubts,
            left=left,
            not_given=made.not_given,
        )


def _drawn(children: Sequence[Child]) -> Mapping[str, int]:
    """Doses out of each vial, by its number."""
    return Counter(dose.vial for each in children for dose in given_in(each.doses) if dose.vial)


def _is_drawn(dose: Dose | None) -> bool:
    return bool(dose and dose.vial and not dose.not_given)


def _worn(vial: OpenVial | None) -> Iterator[str]:
    """What speaks against a dose out of an open vial."""
    if vial is not None and vial.over:
        yield say("Vial {0} was to be used until {1}.", vial.vial, vial.until)
    if vial is not None and not vial.left:
        yield say("All {0} doses of vial {1} are recorded already.", vial.doses, vial.vial)


def _single(dose: Dose) -> tuple[str, date] | None:
    """Lot and day of a dose that was given here, and out of no open vial."""
    given = dose.lot and dose.day and not (dose.vial or dose.source or dose.not_given)
    return (dose.lot, dose.day) if given and dose.day else None
