"""``node.reactions``: report a suspected side effect, and count such reports.

Rule: the county gets counts, sealed as the monthly reports are, and a report does not send them:
that would tell every member whose it is. What is in a closed category stays at the facility.
"""

from __future__ import annotations

import json
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cache
from typing import TYPE_CHECKING, Annotated, Any, Final

from p2pmed.errors import Conflict, Invalid
from p2pmed.functions.argument_types import Day, Patient
from p2pmed.functions.function import Says, act
from p2pmed.functions.roles import ADMIN_ROLES, CARE
from p2pmed.functions.typed_lookups import clinic_day_at, day_number_of, day_text, own_place
from p2pmed.functions.wide_parameters import OneOrMore
from p2pmed.kinds.fields import DAY_MS
from p2pmed.medical.care.vaccines import (
    SYMPTOMS_MAX,
    AdverseEvent,
    Dose,
    SeriousReaction,
    valid_reactions,
)
from p2pmed.medical.fhir.secrecy import hinted_restriction
from p2pmed.medical.oversight.reports import Cell, Sums
from p2pmed.medical.public_health.reactions import formatters, records, upkeep
from p2pmed.medical.public_health.reactions.answers import (
    ReactionCount,
    ReactionCounts,
    ReactionKept,
    ReactionsSent,
    Suspects,
)
from p2pmed.medical.public_health.reactions.records import NAME_CHARS_MAX, REACTIONS, Seriousness
from p2pmed.medical.record.access.manual_restrictions import filing_as_chosen
from p2pmed.medical.record.access.record_category import decide_entry_category
from p2pmed.medical.record.links import linked_pseudonyms
from p2pmed.medical.record.names.anonymiser import GONE, Names
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES
from p2pmed.sentences import say
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.public_health.reactions.context import ReactionsContext

DAYS: Final = 365
AFTER_DOSE_DAYS: Final = 42
"""So long after a dose, a report about its vaccine is taken for the one that came with it."""
LOT_DAYS: Final = 90
"""A lot that was last handed out longer ago is not blamed unless somebody names it."""
SAME_DAYS: Final = 30
REPEAT_DAYS: Final = 28
"""Counts are sent again after so long, so that the county can tell "none" from silence."""
STALE_DAYS: Final = 61
_PERIOD: Final = "reactions"
_NOBODY: Final = Names(())
"""Takes telephones and names after a title out of what was typed as a medicine."""
Members = Mapping[str, Any]
_Key = tuple[str, str, str, bool | None]
"""Month, medicine, lot, and whether serious."""
_Counts = Counter[tuple[_Key, str]]
"""Also by the first digits of the device that wrote the event's first report."""


class Reactions:
    """Suspected side effects of medicines."""

    def __init__(self, node: ReactionsContext) -> None:
        self._node = node

    @act(
        CARE,
        example="3f2a 'rash on the trunk' --medicine amoxicillin --lot A17 --serious not-serious",
        words=formatters.kept,
        within=filing_as_chosen,
        reads_to="show",
    )
    async def report(
        self,
        patient: Patient,
        what: Annotated[str, Says(help="what happened", limit=1_000)],
        *,
        medicine: Annotated[
            str, Says(help="the suspected medicine's name", limit=NAME_CHARS_MAX)
        ] = "",
        lot: Annotated[str, Says(help="else the one that the record has", limit=40)] = "",
        serious: Annotated[Seriousness | None, Says(help="how serious the event is")] = None,
        day: Annotated[Day | None, Says(help="the day it began; else today")] = None,
        close: OneOrMore[str] = (),
        leave_open: OneOrMore[str] = (),
    ) -> ReactionKept:
        """Report a suspected side effect; an incomplete report is saved too."""
        node = self._node
        if not what.strip():
            raise Invalid("nothing was answered")
        with node.reader.nameless():  # it may go on as a report about a dose, which names nobody
            began = await node.charts._lived_day(patient, day, or_last=True)
            names, opened = await node.people.sure_names(patient), await node.charts._open(patient)
        what, known = what.strip(), [members for _, members in opened.records]
        medicine, lot = (names.without(records.answered(each)) for each in (medicine, lot))
        medicine = self._listed(medicine)
        dose = await self._dose(patient, medicine, lot, began)
        is_graver = dose is not None and self._is_graver(known, dose, serious)
        is_recorded = opened.died or serious != Seriousness.DEATH
        is_secret = bool(
            (await decide_entry_category(node, patient, what, typed=hinted_restriction)).category
        )
        is_told = len(what) <= SYMPTOMS_MAX and not is_secret
        if dose and is_graver and serious and is_told:
            kept = await self._follow_up(dose, names.without(what), serious, began)
            return replace(kept, lacks=() if is_recorded else (formatters.DEATH,))
        given = [pair for each in known for pair in records.given(each)]
        given += [(medicine, dose.lot)] if dose else []
        lot = lot or (records.answered(dose.lot) if dose else self._lot_of(known, medicine, began))
        is_given = records.lot_key(lot) in {records.lot_key(of) for _, of in given}
        is_known = dose or medicine in dict(given) or node.medicines.ingredients(medicine)
        again = self._reported_on(known, medicine, began)
        requested = (
            (medicine, say("Find out which medicine it was.")),
            (lot, say("Find out its lot.")),
            (len(self._several(medicine)) == 1, formatters.SEVERAL),
            (is_given or not records.may_name_somebody(lot), formatters.NO_LOT),
            (serious, say("Find out whether it is serious.")),
            (is_known or not medicine, formatters.NOT_LISTED),
            (not again, formatters.same_event(again)),
            (not dose or serious in (None, Seriousness.NOT), formatters.WITH_DOSE),
            (not (medicine and is_secret) or serious == Seriousness.NOT, formatters.CLOSED),
            (is_recorded, formatters.DEATH),
        )
        raw = records.event(patient, what, medicine, lot, serious or "", began, is_given=is_given)
        return ReactionKept(
            receipt=await node.patients.add(raw, patient=patient),
            medicine=medicine,
            lot=lot,
            lacks=tuple(question for is_clear, question in requested if not is_clear),
        )

    async def _follow_up(self, dose: Dose, what: str, serious: str, began: int) -> ReactionKept:
        """Tell the county that the reaction to a dose has become graver."""
        sent = await self._node.vaccines.reaction(
            dose.record,
            what[:SYMPTOMS_MAX],
            serious=SeriousReaction(serious),
            began=day_text(began),
        )
        return ReactionKept(receipt=sent.receipt, medicine=dose.name, lot=sent.held, lacks=())

    async def _dose(self, patient: bytes, medicine: str, lot: str, day: int) -> Dose | None:
        """The last dose of that vaccine and lot in the weeks up to ``day``, if it is a vaccine."""
        first, wanted = day_text(day - AFTER_DOSE_DAYS), self._substance(medicine)
        doses = (
            replace(each, name=names[0])
            for each, names in (await self._node.vaccines.given(patient) if medicine else ())
            if each.day and first <= str(each.day) <= day_text(day)
            if wanted in map(self._substance, names)
            if records.lot_key(lot) in ("", records.lot_key(each.lot))
        )
        return max(doses, key=lambda each: str(each.day), default=None)

    def _is_graver(self, known: Sequence[Members], dose: Dose, serious: str | None) -> bool:
        """Whether a reaction to this dose was reported, and has become graver.

        Raises ``Conflict`` if it has not: the county gets no names, so it would count both.
        """
        reports = (each for one in known for each in records.after_vaccine(one))
        was = [grave for *about, grave in reports if about == [dose.name, str(dose.day)]]
        if was and max(was) >= (records.gravity(serious) if serious else 0):
            raise Conflict(
                say("a reaction to the dose of {0} is reported already", str(dose.day)),
                hint="for another one, see `p2pmed vaccines reaction`",
            )
        return bool(was)

    def _lot_of(self, known: Sequence[Members], medicine: str, day: int) -> str:
        """The only lot of a medicine that was handed out up to ``day``, if that was lately."""
        lots = [
            (lot, on)
            for each in (known if medicine else ())
            for name, lot in records.given(each)
            if self._listed(name).casefold() == medicine.casefold()
            if (on := records.given_on(each)) <= day_text(day)
        ]
        is_recent = any(not on or on >= day_text(day - LOT_DAYS) for _, on in lots)
        return lots[0][0] if is_recent and len(dict(lots)) == 1 else ""

    def _reported_on(self, known: Sequence[Members], medicine: str, day: int) -> str:
        """A nearby day with a report that may be about the same event; empty if there is none."""
        near, wanted = range(day - SAME_DAYS, day + SAME_DAYS + 1), self._substance(medicine)
        for name, on in (each for one in known for each in records.reports_in(one)):
            is_same = self._substance(name) == wanted
            is_counted_once = is_same and day_number_of(on) == day
            if day_number_of(on) in near and (is_same or not name) and not is_counted_once:
                return on
        return ""

    async def suspects(self, patient: bytes) -> Suspects:
        """The medicines and lots that a patient's record says were handed out."""
        known = (await self._node.charts._open(patient)).records
        every = (pair for _, members in reversed(known) for pair in records.given(members))
        return Suspects(given=tuple(dict.fromkeys(every)))

    @act(CARE | ADMIN_ROLES, words=formatters.counted, reads_to="list")
    async def show(self) -> ReactionCounts:
        """Count the side effects of the last twelve months by medicine and lot, vaccines too."""
        node, own, since = self._node, own_place(self._node.desk), self._since()
        by_place: dict[str, Counter[_Key]] = defaultdict(Counter)
        closed, silent, stale = 0, [], []
        if node.reports.treats:
            ours, closed = await self._own(secrets=node.desk.reads_records())
            for (key, _), number in ours.items():
                by_place[own][key] += number
        for place in sorted(node.reports.places() - {own}) if node.reports.oversees else ():
            if (sums := node.reports.sums(_PERIOD, place)) is None:
                silent.append(place)
                continue
            for (key, _), number in _read(sums):
                by_place[place][key] += number
            closed += sums.not_counted[0]
            stale += [place] if self._age(sums) > STALE_DAYS else []
        for reported in self._of_doses().values():
            last, is_serious = reported[-1], any(each.serious for each in reported)
            by_place[reported[0].place][
                last.day[:7], last.vaccine, last.lot.upper(), is_serious
            ] += 1
        added = _added(by_place, since, cache(self._substance))
        counts = sorted(added, key=lambda e: (-e.serious, -e.reports, e.medicine))
        return ReactionCounts(
            since=since,
            counts=tuple(counts),
            closed=closed,
            silent=tuple(silent),
            stale=tuple(stale),
        )

    def _age(self, sums: Sums) -> int:
        """Days since these counts were sent."""
        return self._node.desk.days.this_day() - sums.at // DAY_MS

    @act(CARE, does="Send", reads_to="list")
    async def send(self) -> ReactionsSent:
        """Seal this facility's counts for the county, if they changed; this also happens daily."""
        node, (counts, closed) = self._node, await self._own(secrets=False)
        if held := node.reports.sums(_PERIOD, own_place(node.desk)):
            counts |= self._of_colleagues(held)
        named = ((json.dumps([*key, by], ensure_ascii=False), n) for (key, by), n in counts.items())
        cells = tuple(Cell(name, number, True) for name, number in sorted(named))
        is_same = held is not None and (held.cells, held.not_counted[0]) == (cells, closed)
        if held is not None and is_same and abs(self._age(held)) < REPEAT_DAYS:
            return ReactionsSent(is_sent=False)
        sums = Sums(
            definition=node.reports.period("")[1],
            cells=cells,
            names=(),
            not_counted=(closed, 0, 0),
            by="",
            at=node.desk.now_ms(),
            read=(),
        )
        # A laptop that waits for admission sends for this place too, and would drop counts that
        # it cannot read. They name no patient.
        others = node.consent.facility.unadmitted_keys()
        await node.reports.submit_sums(_PERIOD, sums, also_for=others)
        return ReactionsSent(is_sent=True)

    def _of_colleagues(self, held: Sums) -> _Counts:
        """What was sent of devices that have patients whose records do not open here.

        A facility's counts replace its earlier ones, so these would be lost otherwise.
        """
        sql = """SELECT record FROM closed WHERE view = ? AND ours
            AND patient NOT IN (SELECT patient FROM reaction_names)"""
        rows = self._node.views.query(REACTIONS, sql, (REACTIONS.name,))
        others = {self._written(record)[1] for (record,) in rows} - {_digits(self._node.key)}
        since = self._since()
        return Counter(
            {(key, by): n for (key, by), n in _read(held) if by in others and key[0] >= since}
        )

    def _written(self, record: bytes) -> tuple[int, str]:
        """When a record was written, and by which device."""
        entry = self._node.find(record)
        return (entry.envelope.hlc, _digits(entry.author)) if entry else (0, "")

    async def keep(self) -> None:
        """Background task: send what was reported on earlier days."""
        await upkeep.keep(self._node)

    def _of_doses(self) -> dict[bytes, list[AdverseEvent]]:
        """The reports about each dose of a vaccine that count, the newest last."""
        found = defaultdict(list)
        for each in sorted(self._node.vaccines.event_facts().events, key=lambda each: each.number):
            if not each.withdrawn:
                found[each.first].append(each)
        return found

    def _several(self, medicine: str) -> list[str]:
        """Each medicine of a list; but a combination on the list of medicines is one."""
        medicines, parts = self._node.medicines, records.pieces(medicine)
        known = [medicines.ingredients(each) for each in parts] if len(parts) > 1 else [()]
        if not all(known) or len(dict.fromkeys(known)) < len(known):
            return [medicine]
        whole = sorted(medicines.ingredients(medicine))
        is_one = any(sorted(each.ingredients) == whole for each in medicines.rows().values())
        return [medicine] if is_one else parts

    def _since(self) -> str:
        return day_text(self._node.desk.days.this_day() - DAYS)[:7]

    def _listed(self, medicine: str) -> str:
        """As the list of medicines spells it, if it is clear which is meant."""
        row = self._node.medicines.row_of(medicine) if medicine else None
        return row.name[:NAME_CHARS_MAX] if row else medicine

    def _substance(self, medicine: str) -> str:
        """The same for all names of a medicine that the tables know."""
        return " + ".join(self._node.medicines.ingredients(medicine)) or medicine.casefold()

    def gravity(self, seriousness: str) -> int:
        """3 for a death, 2 for a danger to life, 1 for what else is serious, and 0."""
        return records.gravity(seriousness)

    async def serious(self, patients: Iterable[bytes]) -> dict[bytes, list[tuple[str, int]]]:
        """The day and gravity of each serious side effect of ``patients``, whoever recorded it."""
        views, found = self._node.views, defaultdict(list)
        await views.refresh(REACTIONS)
        sql = """SELECT one.patient, day, serious FROM reaction
            JOIN registration AS own USING (patient)
            JOIN registration AS one ON one.person = own.person WHERE serious"""
        for patient, day, gravity in views.query(REACTIONS, sql):
            found[patient].append((day, gravity))
        linked = {each: linked_pseudonyms(self._node.state(), each) for each in patients}
        every = dict.fromkeys(one for some in linked.values() for one in some)
        worst: dict[bytes, int] = {}
        reports = sorted(valid_reactions(self._node, every), key=lambda each: each[1].envelope.hlc)
        for patient, entry, body in reports:
            grave = records.gravity(body.serious) if body.serious else 0
            if grave <= worst.get(body.sealed.key_id, 0):  # not serious, or told before
                continue
            worst[body.sealed.key_id] = grave
            written = clinic_day_at(self._node.desk.days, entry.envelope.hlc >> 16)
            day = day_text(max(written, body.day))  # it has the day of the dose, and not its own
            for each in linked.get(patient) or linked_pseudonyms(self._node.state(), patient):
                found[each].append((day, grave))
        return {each: found[each] for each in linked if found.get(each)}

    async def _own(self, *, secrets: bool) -> tuple[_Counts, int]:
        """This facility's reports, and how many records are left out."""
        views, counts = self._node.views, _Counts()
        await views.refresh(REACTIONS)
        closed = views.closed(REACTIONS, ours=True)
        sql = """SELECT record, person, day, category, medicine, lot, serious, is_given
            FROM reaction JOIN registration USING (patient)
            WHERE is_own AND day >= ? ORDER BY lot = ''"""
        substance, several, sure = cache(self._substance), cache(self._several), set[str]()
        same: dict[tuple[Any, ...], list[tuple[str, str, int | None]]] = defaultdict(list)
        records_of: dict[tuple[Any, ...], list[bytes]] = defaultdict(list)
        for record, person, day, category, medicine, lot, serious, is_given in views.query(
            REACTIONS, sql, (self._since(),)
        ):
            about = person, day, not secrets and category in RESTRICTED_CATEGORIES
            sure.update([records.lot_key(lot)] if is_given else ())
            is_one = lot or (*about, substance(medicine)) in same  # a lot is of one product
            for one in [medicine] if is_one else several(medicine):
                same[(*about, substance(one))].append((one, lot, serious))
                records_of[(*about, substance(one))].append(record)
        doses = {e.event: substance(e.vaccine) for some in self._of_doses().values() for e in some}
        vaccines = frozenset(doses.values())
        async for (person, day, is_closed, of), said in self._node.desk.paced(same.items(), 20):
            if of in vaccines and self._came_with_dose(person, day, of, said, doses):
                continue
            if is_closed:
                closed += 1
                continue
            names = Names(() if secrets else self._terms(person), shapes=False)
            _, by = min(map(self._written, records_of[person, day, is_closed, of]))
            for key in {records.lot_key(lot) for _, lot, _ in said if lot} or {""}:
                of_lot = [each for each in said if records.lot_key(each[1]) in (key, "")]
                lot, medicine = max((lot, medicine) for medicine, lot, _ in of_lot)
                judged = max((bool(each) for *_, each in of_lot if each is not None), default=None)
                medicine = medicine if secrets else _NOBODY.without(names.without(medicine))
                is_named = names.without(lot) != lot or records.may_name_somebody(lot)
                if not secrets and key not in sure and is_named:
                    lot = GONE
                counts[(day[:7], medicine, lot, judged), by] += 1
        return counts, closed

    def _terms(self, person: bytes) -> list[str]:
        """The whole names and long numbers of a person, under all registrations."""
        sql = "SELECT terms FROM reaction_names JOIN registration USING (patient) WHERE person = ?"
        rows = self._node.views.query(REACTIONS, sql, (person,))
        return [term for (terms,) in rows for term in terms.splitlines()]

    def _came_with_dose(
        self,
        person: bytes,
        day: str,
        substance: str,
        said: list[tuple[str, str, int | None]],
        doses: Mapping[bytes, str],
    ) -> bool:
        """Whether a report that was sent with a dose counts for these already."""
        node, is_serious = self._node, any(serious for *_, serious in said)
        lots = {records.lot_key(lot) for _, lot, _ in said if lot}
        return any(
            doses.get(entry.id) == substance
            and day_text(body.day) <= day <= day_text(body.day + AFTER_DOSE_DAYS)
            and lots <= {records.lot_key(body.lot)}
            and (body.serious or not is_serious)
            for _, entry, body in valid_reactions(node, linked_pseudonyms(node.state(), person))
        )


def _digits(device: bytes) -> str:
    return device.hex()[:8]


def _read(sums: Sums) -> Iterator[tuple[tuple[_Key, str], int]]:
    for cell in sums.cells:
        with suppress(ValueError, TypeError):  # no honest device wrote that
            month, medicine, lot, serious, *by = json.loads(cell.name)
            judged = None if serious is None else bool(serious)
            key = str(month), str(medicine), str(lot), judged
            yield (key, "".join(by)), max(cell.value, 0)


def _added(
    by_place: dict[str, Counter[_Key]], since: str, substance: Callable[[str], str]
) -> Iterator[ReactionCount]:
    normalised: dict[str, str] = {}
    found: dict[tuple[str, str], list[tuple[str, str, bool | None, int]]] = defaultdict(list)
    for place, counts in by_place.items():
        for (month, medicine, lot, serious), number in counts.items():
            if month >= since:
                shown = normalised.setdefault(records.lot_key(lot), records.answered(lot))
                name = records.answered(medicine)
                found[substance(name), shown].append((name, place, serious, number))
    for (_, lot), rows in found.items():
        names = {each[0].casefold(): each[0] for each in sorted(rows, key=lambda e: e[0])[::-1]}
        yield ReactionCount(
            medicine="; ".join(sorted(names.values())),
            lot=lot,
            reports=sum(number for *_, number in rows),
            serious=sum(number for *_, serious, number in rows if serious),
            unjudged=sum(number for *_, serious, number in rows if serious is None),
            places=tuple(sorted({each[1] for each in rows})),
        )
