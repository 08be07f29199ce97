"""``node.reactions``: report a suspected side effect, and count such reports.

Rule: the county gets counts, sealed as the monthly reports are, and a report does not send them:
that would tell every member whose it is. What is in a closed category stays at the facility.
"""

from __future__ import annotations

import asyncio
import json
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from datetime import date, datetime
from functools import cache
from typing import TYPE_CHECKING, Annotated, Any, Final

from p2pmed.errors import ConfigError, P2pmedError
from p2pmed.functions.asked import Day, Patient
from p2pmed.functions.calendars import EPOCH
from p2pmed.functions.finding import day_text, own_place
from p2pmed.functions.function import Says, act
from p2pmed.medical.care.vaccines.answers import AdverseEvent
from p2pmed.medical.care.vaccines.events import SYMPTOMS_MAX, VOID, SeriousReaction
from p2pmed.medical.care.vaccines.reactions import reported
from p2pmed.medical.oversight.reports.sealing import Cell, Sums
from p2pmed.medical.public_health.reactions import records, words
from p2pmed.medical.public_health.reactions.answers import (
    ReactionCount,
    ReactionCounts,
    ReactionKept,
    ReactionsSent,
    Suspects,
)
from p2pmed.medical.public_health.reactions.records import NAME_CHARS_MAX, REACTIONS, Seriousness
from p2pmed.medical.record.access.by_hand import by_hand
from p2pmed.medical.record.links import person_of
from p2pmed.medical.record.naming import GONE, Names
from p2pmed.medical.record.policy import SENSITIVE
from p2pmed.sentences import say

if TYPE_CHECKING:
    from p2pmed.medical.ports import Records

DAYS: Final = 365
AFTER_DOSE_DAYS: Final = 42
"""So long after a dose, a report about its vaccine is taken for the one that came with it."""
LOOK_S: Final = 3_600.0
_PERIOD: Final = "reactions"
_NOBODY: Final = Names(())
"""Takes telephones and names after a title out of what was typed as a medicine."""
_Key = tuple[str, str, str, bool | None]
"""Month, medicine, lot, and whether serious."""


class Reactions:
    """Suspected side effects of medicines."""

    def __init__(self, node: Records) -> None:
        self._node = node

    @act(
        example="3f2a 'rash on the trunk' --medicine amoxicillin --lot A17 --serious not-serious",
        words=words.kept,
        within=by_hand,
    )
    async def report(
        self,
        patient: Patient,
        what: Annotated[str, Says(help="what happened", limit=1_000)],
        *,
        medicine: Annotated[str, Says(limit=NAME_CHARS_MAX)] = "",
        lot: Annotated[str, Says(help="else the one that the record has", limit=40)] = "",
        serious: Seriousness | None = None,
        day: Day | None = None,
    ) -> ReactionKept:
        """Report a suspected side effect; a report that lacks something is kept all the same."""
        node = self._node
        if not what.strip():
            raise ConfigError("nothing was answered")
        began = await self._began(patient, day)
        names = await node.people.sure_names(patient)
        medicine, lot = self._listed(names.without(medicine.strip())), names.without(lot.strip())
        standing = [members for _, members in (await node.charts.open(patient)).records]
        first = self._first_report(standing, medicine, began, serious)
        if first and serious and len(what := what.strip()) <= SYMPTOMS_MAX:
            told = *first, lot, what, SeriousReaction(serious), day_text(began)
            if sent := await node.vaccines.follow_up(patient, *told):
                return ReactionKept(
                    receipt=sent.receipt, medicine=first[0], lot=sent.held, lacks=()
                )
        earlier = (each for each in standing if not records.is_after(each, began))
        given = [pair for members in earlier for pair in records.given(members)]
        if medicine and not lot:
            lots = {
                of for name, of in given if self._listed(name).casefold() == medicine.casefold()
            }
            lot = lots.pop() if len(lots) == 1 else ""
        is_given = records.lot_key(lot) in {records.lot_key(of) for _, of in given}
        said = patient, what.strip(), medicine, lot, serious or "", began
        raw = records.event(*said, is_given=is_given)
        asked = (
            (medicine, say("Find out which medicine it was.")),
            (lot, say("Find out its lot.")),
            (
                len(self._several(medicine)) == 1,
                say("If these are several medicines, report each by itself to give its lot."),
            ),
            (
                is_given or not records.may_name_somebody(lot),
                say("This lot may be a telephone number or a name, so the county does not get it."),
            ),
            (serious, say("Find out whether it is serious.")),
        )
        return ReactionKept(
            receipt=await node.patients.add(raw, patient=patient),
            medicine=medicine,
            lot=lot,
            lacks=tuple(question for known, question in asked if not known),
        )

    async def _began(self, patient: bytes, day: int | None) -> int:
        """The day of a side effect; if nobody says it, the last on which it can have been."""
        today = self._node.desk.days.this_day()
        if day is not None and day > today:
            raise ConfigError("day: that is in the future")
        chart = await self._node.charts.show(patient)
        died = chart.died[:10]
        if day is None:
            with suppress(ValueError):
                return min(today, (date.fromisoformat(died) - EPOCH).days)
            return today
        if day_text(day) < chart.birth_date:
            raise ConfigError("day: that is before the patient's birth")
        if died[:4].isdecimal() and died < day_text(day)[: len(died)]:
            raise ConfigError("the record says that this patient had died by then")
        return day

    def _first_report(
        self, standing: Iterable[Mapping[str, Any]], medicine: str, day: int, serious: str | None
    ) -> tuple[str, str] | None:
        """The vaccine and the day of a dose whose reported reaction has become graver.

        Raises ``ConfigError`` if it has not: the county gets no names, so it would count both.
        """
        found = None
        first, grave = day_text(day - AFTER_DOSE_DAYS), records.gravity(serious) if serious else 0
        for name, on, was in (each for one in standing for each in records.after_vaccine(one)):
            is_same = medicine and self._substance(name) == self._substance(medicine)
            if not (is_same and first <= on <= day_text(day)):
                continue
            if was >= grave:
                raise ConfigError(
                    say("a reaction to the dose of {0} is reported already", on),
                    hint="for another one, see `p2pmed vaccines reaction`",
                )
            found = name, on
        return found

    async def suspects(self, patient: bytes) -> Suspects:
        """The medicines and lots that a patient's record says were handed out."""
        standing = (await self._node.charts.open(patient)).records
        every = (pair for _, members in reversed(standing) for pair in records.given(members))
        return Suspects(given=tuple(dict.fromkeys(every)))

    @act(words=words.counted)
    async def show(self) -> ReactionCounts:
        """Count the side effects of the last twelve months by medicine and lot, vaccines too."""
        node, own, since = self._node, own_place(self._node.desk), self._since()
        by_place: dict[str, Counter[_Key]] = defaultdict(Counter)
        closed, silent = 0, []
        if node.reports.treats:
            by_place[own], closed = await self._own(secrets=node.desk.reads_records())
        for place in sorted(node.reports.places() - {own}) if node.reports.oversees else ():
            if (sums := node.reports.sums(_PERIOD, place)) is None:
                silent.append(place)
                continue
            by_place[place].update(dict(_read(sums)))
            closed += sums.not_counted[0]
        for told in self._of_doses().values():
            last, is_serious = told[-1], any(each.serious for each in told)
            by_place[told[0].place][last.day[:7], last.vaccine, last.lot.upper(), is_serious] += 1
        added = _added(by_place, since, cache(self._substance))
        counts = sorted(added, key=lambda e: (-e.serious, -e.reports, e.medicine))
        return ReactionCounts(
            since=since, counts=tuple(counts), closed=closed, silent=tuple(silent)
        )

    @act(does="Send")
    async def send(self) -> ReactionsSent:
        """Seal this facility's counts for the county, if they changed; a node does so daily."""
        node, (counts, closed) = self._node, await self._own(secrets=False)
        named = ((json.dumps(key, ensure_ascii=False), n) for key, n in counts.items())
        cells = tuple(Cell(name, number, True) for name, number in sorted(named))
        held = node.reports.sums(_PERIOD, own_place(node.desk))
        if held is not None and (held.cells, held.not_counted[0]) == (cells, closed):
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
        await node.reports.submit_sums(_PERIOD, sums)
        return ReactionsSent(is_sent=True)

    async def keep(self) -> None:
        """Background task: send what was reported on earlier days."""
        node, sent = self._node, None
        while True:
            await asyncio.sleep(LOOK_S)
            with suppress(P2pmedError), node.sessions.unattended():  # locked, or no county is known
                if node.reports.treats and sent != (today := node.desk.days.this_day()):
                    await self.send()
                    sent = today

    def _of_doses(self) -> dict[bytes, list[AdverseEvent]]:
        """The reports about each dose of a vaccine that count, the newest last."""
        found = defaultdict(list)
        for each in sorted(self._node.vaccines.events().events, key=lambda each: each.number):
            if (each.classified or each.found) not in VOID:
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
        linked = {each: person_of(self._node.state(), each) for each in patients}
        every = dict.fromkeys(one for some in linked.values() for one in some)
        worst: dict[bytes, int] = {}
        reports = sorted(reported(self._node, every), key=lambda each: each[1].envelope.hlc)
        for patient, entry, body in reports:
            grave = records.gravity(body.serious) if body.serious else 0
            if grave <= worst.get(body.sealed.key_id, 0):  # not serious, or told before
                continue
            worst[body.sealed.key_id] = grave
            written = datetime.fromtimestamp((entry.envelope.hlc >> 16) / 1_000).date().isoformat()
            day = max(written, day_text(body.day))  # it has the day of the dose, and not its own
            for each in linked.get(patient) or person_of(self._node.state(), patient):
                found[each].append((day, grave))
        return {each: found[each] for each in linked if found.get(each)}

    async def _own(self, *, secrets: bool) -> tuple[Counter[_Key], int]:
        """This facility's reports, and how many records are left out."""
        views, counts = self._node.views, Counter[_Key]()
        await views.refresh(REACTIONS)
        closed = views.closed(REACTIONS, ours=True)
        sql = """SELECT person, day, category, medicine, lot, serious, is_given FROM reaction
            JOIN registration USING (patient) WHERE is_own AND day >= ? ORDER BY lot = ''"""
        substance, several, sure = cache(self._substance), cache(self._several), set[str]()
        same: dict[tuple[Any, ...], list[tuple[str, str, int | None]]] = defaultdict(list)
        for *about, medicine, lot, serious, is_given in views.query(
            REACTIONS, sql, (self._since(),)
        ):
            sure.update([records.lot_key(lot)] if is_given else ())
            is_one = lot or (*about, substance(medicine)) in same  # a lot is of one product
            for one in [medicine] if is_one else several(medicine):
                same[(*about, substance(one))].append((one, lot, serious))
        doses = {e.event: substance(e.vaccine) for some in self._of_doses().values() for e in some}
        vaccines = frozenset(doses.values())
        for (person, day, category, of), said in same.items():
            if of in vaccines and self._came_with_dose(person, day, of, said, doses):
                continue
            if not secrets and category in SENSITIVE:
                closed += 1
                continue
            names = Names(() if secrets else self._terms(person), shapes=False)
            for key in {records.lot_key(lot) for _, lot, _ in said if lot} or {""}:
                of_lot = [each for each in said if records.lot_key(each[1]) in (key, "")]
                lot, medicine = max((lot, medicine) for medicine, lot, _ in of_lot)
                judged = max((bool(each) for *_, each in of_lot if each is not None), default=None)
                medicine = medicine if secrets else _NOBODY.without(names.without(medicine))
                is_named = names.without(lot) != lot or records.may_name_somebody(lot)
                if not secrets and key not in sure and is_named:
                    lot = GONE
                counts[day[:7], medicine, lot, judged] += 1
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
            for _, entry, body in reported(node, person_of(node.state(), person))
        )


def _read(sums: Sums) -> Iterator[tuple[_Key, int]]:
    for cell in sums.cells:
        with suppress(ValueError, TypeError):  # no honest device wrote that
            month, medicine, lot, serious = json.loads(cell.name)
            judged = None if serious is None else bool(serious)
            yield (str(month), str(medicine), str(lot), judged), max(cell.value, 0)


def _added(
    by_place: dict[str, Counter[_Key]], since: str, substance: Callable[[str], str]
) -> Iterator[ReactionCount]:
    spelled: dict[str, str] = {}
    found: dict[tuple[str, str], list[tuple[str, str, bool | None, int]]] = defaultdict(list)
    for place, counts in by_place.items():
        for (month, medicine, lot, serious), number in counts.items():
            if month >= since:
                shown = spelled.setdefault(records.lot_key(lot), lot)
                found[substance(medicine), shown].append((medicine, place, serious, number))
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
