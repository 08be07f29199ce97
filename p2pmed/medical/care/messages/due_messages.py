"""Who is to be told what today, and who agreed to messages: derived from records, never stored.

Rule: each question is asked of the person, under all linked registrations, and of the place, with
all its computers.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import AsyncIterator, Iterable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Final

from p2pmed.functions.purposes import reads_to
from p2pmed.functions.typed_lookups import day_text
from p2pmed.identity.sealing import derive_hkdf
from p2pmed.kinds.fields import DAY_MS
from p2pmed.medical.care.messages.call_notes import noted_fate, noted_outcome, read_calls
from p2pmed.medical.care.messages.lots_apart import LotsApart
from p2pmed.medical.care.messages.message_parser import DIGITS_MIN, dialled, is_same_number
from p2pmed.medical.care.messages.recipients import LotRecipient, recipients
from p2pmed.medical.care.messages.resources import TEXTED
from p2pmed.medical.care.messages.rows import CALL, KEY_BYTES, OUT, Fate, modem_of
from p2pmed.medical.care.messages.texts import Occasion, Tongue
from p2pmed.medical.care.visits import (
    DayFact,
    DayFactKind,
    DayList,
    DayListRow,
    last_plan,
    rows_about,
    rows_of,
)
from p2pmed.medical.clinic_time import local_time
from p2pmed.medical.supply.drugs import REACHED, devices_sharing_shelf, holders_of_lot
from p2pmed.medical.supply.medicines.lots.recalled_lots import Recalls
from p2pmed.values import Redacted, replace
from p2pmed.wire.hashing import labelled_digest

if TYPE_CHECKING:
    from p2pmed.medical.care.messages.context import MessagesContext

AHEAD_DAYS: Final = 3
"""Friday reminds of Monday: records open only while somebody is signed in."""
LATE_DAYS: Final = 30
"""What was missed or answered longer ago is not reminded of."""
CHILDREN_MAX: Final = 500
CLOCKS_MS: Final = 3_600_000
"""So far the network's clock may be behind ours."""
NOTIFIED: Final = "told"
"""The outcome of a call that was ticked off on the list of reminders."""
MUST_SPEAK: Final = (Occasion.RECALL, Occasion.LOT)
_ASKS_TO_COME: Final = (Occasion.VISIT, Occasion.MISSED, Occasion.READING, Occasion.VACCINE)
_FURTHEST: Final = (Fate.CALLED, Fate.SENT, Fate.QUEUED, Fate.FAILED, Fate.WITHDRAWN, None)


class Due(Redacted):
    """One reminder."""

    patient: bytes
    occasion: Occasion
    key: bytes
    """The same for the same occasion, and tells nothing of it."""
    name: str
    """As ``key``, and the same on every computer; it stands only inside the record."""
    same: str
    """As ``name``, and shared by all registrations of the person."""
    fate: Fate | None
    day: str = ""
    lot: str = ""
    outcome: str = ""
    """What came of the call about a lot; empty if nobody has called."""
    code: str = ""
    """Of the lot's product."""
    pack_lot: str = ""


class Agreed(Redacted, kw_only=True):
    """A person's last word about messages."""

    patient: bytes
    record: bytes
    number: str
    """Empty for no."""
    language: Tongue
    written_ms: int


class Occasions:
    """Asks the other functions for their lists."""

    def __init__(self, node: MessagesContext) -> None:
        self._node, self._apart = node, LotsApart(node)

    def key(self, *parts: object) -> bytes:
        """A keyed hash, which is the same on this device after a restore."""
        seed, said = self._node.keys.signing_seed, repr(parts).encode()
        return derive_hkdf(seed, salt=said, info=b"p2pmed messages")[:KEY_BYTES]

    def names(self, patient: bytes) -> list[bytes]:
        """All registrations of a person."""
        return sorted({patient, *self._node.linking.person(patient)})

    def facts(self, patient: bytes) -> list[DayFact]:
        """The visits, plans and calls of a person."""
        return self._facts_of([patient])[patient]

    def _facts_of(self, patients: Iterable[bytes]) -> dict[bytes, list[DayFact]]:
        names = {each: self.names(each) for each in patients}
        found = self._node.visits._agenda.facts(e for some in names.values() for e in some)
        return {
            patient: [each for name in some for each in found.get(name, ())]
            for patient, some in names.items()
        }

    def planned(self, patient: bytes) -> Due | None:
        """The reminder of the visit that was planned last."""
        plan = last_plan(self.facts(patient))
        return self._of_visit(patient, plan.day) if plan else None

    def recorded(self, name: str) -> Fate | None:
        """What the record says of a reminder, whichever computer of this place wrote it."""
        return self._recorded([name]).get(name)

    def _recorded(self, names: Iterable[str]) -> dict[str, Fate]:
        sql = "SELECT name, fate FROM text_told WHERE name IN ({})"
        rows = [*rows_about(self._node.views, TEXTED, sql, names)]
        last_wins = Fate.SENT, Fate.FAILED, Fate.CALLED
        return {name: each for each in last_wins for name, fate in rows if fate == each}

    def noted(self, due: Due) -> Fate | None:
        """The same of an appointment's reminder, which notes tell in place of the record."""
        is_noted = due.occasion in (Occasion.HOSPITAL, Occasion.CHANGED)
        return noted_fate(self._node, due.patient, self.key(due.name)) if is_noted else None

    def agreed(self, patient: bytes) -> Agreed | None:
        """The last word of a person at this place, under any registration."""
        sql = (
            "SELECT written, record, patient, number, language FROM text_consent WHERE patient = ?"
        )
        rows = [
            row for e in self.names(patient) for row in self._node.views.query(TEXTED, sql, [e])
        ]
        if not rows:
            return None
        written, record, owner, number, language = max(rows, key=lambda row: (row[0], not row[3]))
        return Agreed(
            patient=owner,
            record=record,
            number=number,
            language=Tongue(language),
            written_ms=written,
        )

    def is_wrong(self, patient: bytes) -> bool:
        """Whether a message said "wrong number", and nobody has recorded a consent since."""
        agreed, sql = self.agreed(patient), "SELECT 1 FROM text_wrong WHERE name = ?"
        return bool(agreed and self._node.views.query(TEXTED, sql, [agreed.record.hex()]))

    def allowed(self, patient: bytes) -> Agreed | None:
        """The consent, if it holds: the patient lives, kept that number, and it is not wrong."""
        agreed = self.agreed(patient)
        if agreed is None or not agreed.number:
            return None
        facts = self.facts(patient)
        calls = (
            e.code for e in facts if e.what is DayFactKind.CALLED and e.told > agreed.written_ms
        )
        if any(e.what is DayFactKind.DIED for e in facts) or not {"wrong", "died"}.isdisjoint(
            calls
        ):
            return None
        sql = "SELECT number FROM text_phone WHERE patient = ? AND lacked > ?"
        regained = self._node.views.query(TEXTED, sql, [agreed.patient, agreed.written_ms])
        if any(is_same_number(agreed.number, number) for (number,) in regained):
            return None
        return agreed if agreed.patient in self.holders(agreed.number) else None

    def is_doubted(self, patient: bytes, sender: str, sent_ms: int) -> bool:
        """Whether a patient's number may have been somebody else's when a message was sent."""
        names, agreed = self.names(patient), self.agreed(patient)
        facts = self.facts(patient)
        checked = agreed.written_ms if agreed and agreed.number else 0
        calls = (e.code for e in facts if e.what is DayFactKind.CALLED and e.told > checked)
        if "wrong" in calls or self.is_wrong(patient):
            return True
        sql, number = "SELECT number, since FROM text_phone WHERE patient = ?", dialled(sender)
        rows = [row for each in names for row in self._node.views.query(TEXTED, sql, [each])]
        return not any(is_same_number(number, e) and at <= sent_ms + CLOCKS_MS for e, at in rows)

    def holders(self, sender: str) -> list[bytes]:
        """The registrations of living patients that have this number."""
        number = dialled(sender)
        sql = (
            "SELECT DISTINCT patient, number FROM text_phone WHERE tail = ? AND NOT died ORDER BY 1"
        )
        rows = self._node.views.query(TEXTED, sql, [number[-DIGITS_MIN:]])
        return [patient for patient, known in rows if is_same_number(number, known)]

    async def all(self) -> list[Due]:
        """Every reminder of today, whether it was given or not; the most urgent first."""
        found = [each async for each in self._of_packs()]
        found += [each async for each in self._of_others()] + [*self._of_visits(), *self._own()]
        found += [*self._cancelled(), *self.of_lots()]
        once = self.wanted({each.same: each for each in reversed(found)}.values())
        return sorted(once, key=lambda e: (list(Occasion).index(e.occasion), e.day, e.patient))

    def wanted(self, reminders: Iterable[Due]) -> list[Due]:
        """Not those for the dead, nor for somebody who is said to have died or moved away."""
        every = [*reminders]
        facts = self._facts_of(each.patient for each in every)
        return [each for each in every if _is_wanted(each, facts[each.patient])]

    def _due(self, patient: bytes, occasion: Occasion, which: object, day: str = "") -> Due:
        return self._dues(occasion, [(patient, which, day)])[0]

    def _dues(self, occasion: Occasion, wanted: Iterable[tuple[bytes, object, str]]) -> list[Due]:
        """By patient, which one and day: each under the registration with which it got furthest."""
        people = [[*self._of_registrations(e, occasion, which, day)] for e, which, day in wanted]
        every = [due for some in people for due in some]
        recorded = self._recorded(each.name for each in every)
        keys = [each.patient + each.key for each in every]
        rows = dict(zip(keys, OUT.get_all(self._node.desk.disk, keys), strict=True))

        def with_fate(due: Due) -> Due:
            fate = recorded.get(due.name) or self.noted(due)
            row = rows[due.patient + due.key]
            # The computer with the modem knows best.
            return replace(due, fate=Fate(row[0]) if row and fate is not Fate.CALLED else fate)

        return [min(map(with_fate, some), key=lambda e: _FURTHEST.index(e.fate)) for some in people]

    def _of_registrations(
        self, patient: bytes, occasion: Occasion, which: object, day: str
    ) -> Iterator[Due]:
        names = self.names(patient)
        for each in dict.fromkeys((patient, *names)):
            name, same = (_name(e, occasion, which) for e in (each, names[0]))
            yield Due(each, occasion, self.key(each, occasion.value, which), name, same, None, day)

    async def _of_packs(self) -> AsyncIterator[Due]:
        node, reached = self._node, {each.value for each in REACHED}
        for gtin, name in Recalls(node.desk).pack_lots():
            shelf = devices_sharing_shelf(state := node.state(), node.key)
            ours = [each for each in holders_of_lot(state, gtin, name) if each.holder in shelf]
            if 0 < sum(len(each.dispensed) for each in ours) <= sum(each.reached for each in ours):
                continue  # each look at its patients is audited
            for got in await node.drugs.got_packs(gtin, name):
                if got.patient and got.outcome not in reached:
                    patient = self._apart.owner_of(got.patient)
                    due = self._due(patient, Occasion.RECALL, f"{gtin}{name}".encode())
                    yield replace(due, code=gtin, pack_lot=name)

    async def _of_others(self) -> AsyncIterator[Due]:
        node = self._node
        today = node.desk.days.this_day()
        listed = await node.visits._agenda.rows(today)
        here = {  # nobody in the waiting room is asked to come
            name
            for patient, rows in listed.items()
            if any(row.on is DayList.WAITING and row.day >= today for row in rows)
            for name in self.names(patient)
        }
        for due in self._of_missed(listed, here, today):
            yield due
        for late in (await node.monitoring.alarms()).late:
            if late.late <= LATE_DAYS and late.patient not in here:
                yield self._due(late.patient, Occasion.READING, late.due)
        if node.vaccines.schedule:
            for due in await self._of_children(here):
                yield due

    async def _of_children(self, here: set[bytes]) -> list[Due]:
        children = (await self._node.vaccines.due(late=True, limit=CHILDREN_MAX)).people
        late = [each.patient for each in children if each.patient not in here]
        rounds = self._rounds(late)
        return self._dues(Occasion.VACCINE, ((child, rounds[child], "") for child in late))

    def _of_missed(
        self, listed: Mapping[bytes, Sequence[DayListRow]], here: set[bytes], today: int
    ) -> list[Due]:
        away = ((patient, rows) for patient, rows in listed.items() if patient not in here)
        missed = (each for patient, rows in away for each in self._missed(patient, rows, today))
        return self._dues(Occasion.MISSED, missed)

    def _missed(
        self, patient: bytes, rows: Sequence[DayListRow], today: int
    ) -> Iterator[tuple[bytes, int, str]]:
        """``rows`` are those of one registration, so a linked person's are worked out again."""
        if any(row.on is DayList.MISSED for row in rows) and len(self.names(patient)) > 1:
            rows = [*rows_of(self.facts(patient), today)]
        for row in rows:
            if row.on is DayList.MISSED and row.late <= LATE_DAYS:
                yield patient, row.day, day_text(row.day)

    def _rounds(self, children: Iterable[bytes]) -> dict[bytes, int]:
        """How many reminders of a vaccine are over ``LATE_DAYS`` old: each allows another."""
        sql = """SELECT patient, max(written) FROM text_told
            WHERE patient IN ({}) AND occasion = 'vaccine' GROUP BY patient, name"""
        names = {child: self.names(child) for child in children}
        rows = rows_about(
            self._node.views, TEXTED, sql, {e for some in names.values() for e in some}
        )
        since = self._node.desk.now_ms() - LATE_DAYS * DAY_MS
        old = Counter(patient for patient, written in rows if written < since)
        return {child: max(old[each] for each in some) for child, some in names.items()}

    async def refresh(self, patience_s: float | None, *, is_asked: bool = False) -> int:
        """Read what is new; returns how many patients are still unread.

        Lots outside the records are read only after a recall, or if one ``is_asked`` for.
        """
        unread = 0
        if is_asked or self.has_recalls():
            unread = await self._apart.refresh(patience_s)
        await read_calls(self._node, self.key)
        return max(unread, await self._node.views.refresh(TEXTED, patience_s=patience_s))

    def of_lots(self, requested: tuple[str, str] | None = None) -> Iterator[Due]:
        """Who got a medicine or an implant: of a lot that is recalled, or of the ``requested``
        one."""
        return map(self.call_to, recipients(self._node, requested))

    def call_to(self, got: LotRecipient) -> Due:
        """The reminder for somebody who got a lot."""
        due = self._due(got.patient, Occasion.LOT, (got.code, got.lot))
        return self._with_call(replace(due, code=got.code, lot=got.lot))

    def _with_call(self, due: Due) -> Due:
        """What came of the last call decides whether the patient is still to be reached."""
        said = noted_outcome(self._node, due.patient, self.key(due.name)) or CALL.get(
            self._node.desk.disk, due.patient + due.key
        )
        outcome = said.decode() if said else NOTIFIED * (due.fate is Fate.CALLED)
        is_reached = outcome in (NOTIFIED, *(each.value for each in REACHED))
        unreached = None if due.fate is Fate.CALLED else due.fate
        return replace(due, outcome=outcome, fate=Fate.CALLED if is_reached else unreached)

    def has_recalls(self) -> bool:
        """Whether any lot is recalled: of loose goods, of packs or of devices."""
        return Recalls(self._node.desk).has_any

    def _of_visit(self, patient: bytes, day: int, occasion: Occasion = Occasion.VISIT) -> Due:
        """A visit's reminder or cancellation; a day that is planned again gets new ones."""
        which: object = day
        while _was_notified(self._due(patient, Occasion.CANCELLED, which)):
            which = (which,)
        return self._due(patient, occasion, which, day_text(day))

    def _cancelled(self) -> Iterator[Due]:
        """Who expects a day that no longer holds, and has heard of no other since."""
        node, today = self._node, self._node.desk.days.this_day()
        sql = """SELECT patient, max(written) FROM text_told
            WHERE occasion = 'visit' AND written > ? GROUP BY +patient"""
        since = node.desk.now_ms() - (AHEAD_DAYS + 1) * DAY_MS
        for patient, written in node.views.query(TEXTED, sql, [since]):
            facts = self.facts(patient)
            planned = plan.day if (plan := last_plan(facts)) else 0
            if (
                _has_come(facts, written)
                or today < planned <= today + AHEAD_DAYS
                or _was_notified(self._of_visit(patient, planned))
            ):
                continue
            for day in range(today, today + AHEAD_DAYS + 1):
                if day != planned and _was_notified(self._of_visit(patient, day)):
                    yield self._of_visit(patient, day, Occasion.CANCELLED)

    def _of_visits(self) -> Iterator[Due]:
        node = self._node
        today = node.desk.days.this_day()
        for day in range(today, today + AHEAD_DAYS + 1):
            for patient in node.visits._agenda.expected(day):
                is_timely = day > today or self._was_planned_overnight(patient, today)
                if is_timely and (due := self.planned(patient)) and due.day == day_text(day):
                    yield due
        with reads_to("select"):
            booked = node.appointments.booked().visits
        for visit in booked:
            start = local_time(visit.time.start)[:16].replace("T", " ")
            if visit.patient and visit.tell:
                yield self._due(visit.patient, Occasion.CHANGED, visit.booking, start)
            elif visit.patient and start[:10] <= day_text(today + AHEAD_DAYS):
                yield self._due(visit.patient, Occasion.HOSPITAL, visit.booking, start)

    def _was_planned_overnight(self, patient: bytes, today: int) -> bool:
        """Whether today's visit was planned while no message could leave, and is still to come."""
        modem, facts = modem_of(self._node.desk.disk), self.facts(patient)
        if modem is None or (plan := last_plan(facts)) is None:
            return False
        evening = f"{day_text(today - 1)}T{modem.until_hour:02}"
        morning = f"{day_text(today)}T{modem.from_hour:02}"
        has_come = any(e.what is DayFactKind.VISIT and e.mine and e.day == today for e in facts)
        is_here = any(row.on is DayList.WAITING for row in rows_of(facts, today))
        return evening <= local_time(plan.told) < morning and not (has_come or is_here)

    def _own(self) -> Iterator[Due]:
        query, since = self._node.views.query, self._node.desk.now_ms() - LATE_DAYS * DAY_MS
        sql = """SELECT a.patient, a.question, a.written FROM text_answer a
            JOIN text_came c ON c.name = a.question WHERE a.written > ?"""
        for patient, question, written in query(TEXTED, sql, [since]):
            if not _has_come(self.facts(patient), written):
                yield self._due(patient, Occasion.ANSWER, question)
        sql = "SELECT DISTINCT patient FROM text_consent WHERE number != '' AND written > ?"
        for (patient,) in query(TEXTED, sql, [since]):
            if (agreed := self.agreed(patient)) and agreed.number:
                yield self._welcome(agreed)

    def _welcome(self, agreed: Agreed) -> Due:
        ends = "SELECT record FROM text_consent WHERE patient = ? AND number = ''"
        stops = len(self._node.views.query(TEXTED, ends, [agreed.patient]))
        which = agreed.number, agreed.language.value, stops
        return self._due(agreed.patient, Occasion.WELCOME, which)

    def shared_welcomes(self, agreed: Agreed) -> set[Fate | None]:
        """What became of the greetings of others who get this language on this telephone."""
        others = filter(None, map(self.allowed, self.holders(agreed.number)))
        return {
            self._welcome(each).fate
            for each in others
            if each.patient != agreed.patient and each.language is agreed.language
            if is_same_number(each.number, agreed.number)
        }


def _is_wanted(due: Due, facts: list[DayFact]) -> bool:
    if any(each.what is DayFactKind.DIED for each in facts):
        return False
    seen = (e for e in facts if e.what in (DayFactKind.VISIT, DayFactKind.PLANNED) and e.mine)
    last = max(
        (*seen, *(e for e in facts if e.what is DayFactKind.CALLED)),
        key=_notified_day,
        default=None,
    )
    said = last.code if last and last.what is DayFactKind.CALLED else ""
    if said == "died":
        return due.occasion in MUST_SPEAK
    return not (said == "moved" and due.occasion in _ASKS_TO_COME)


def _name(patient: bytes, occasion: Occasion, which: object) -> str:
    return labelled_digest("reminder", repr((patient, occasion.value, which)).encode())[
        :KEY_BYTES
    ].hex()


def _notified_day(fact: DayFact) -> int:
    return fact.told


def _was_notified(due: Due) -> bool:
    return due.fate in (Fate.SENT, Fate.CALLED)


def _has_come(facts: list[DayFact], since_ms: int) -> bool:
    return any(
        each.what is DayFactKind.VISIT and each.mine and each.told > since_ms for each in facts
    )
