"""How somebody stands with each vaccine, and who is to be vaccinated."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from datetime import date
from typing import Final

from p2pmed.medical.care.vaccines.answers import (
    DueList,
    DueVaccine,
    GivenDose,
    Stand,
    ToVaccinate,
    VaccineCard,
    VaccineLine,
    Village,
)
from p2pmed.medical.care.vaccines.doses import Child, Dose
from p2pmed.medical.care.vaccines.engine import (
    Next,
    VaccineProgress,
    Verdict,
    accepts,
    later,
    missed,
    schedule_progress,
)
from p2pmed.medical.care.vaccines.products import Product, named, next_of
from p2pmed.medical.care.vaccines.schedule import Span, Vaccine
from p2pmed.medical.fhir.display.parts import join_parts
from p2pmed.sentences import say
from p2pmed.values import replace

GIRL = "female"

INCOMPLETE: Final = say("the record is not complete; ask for the paper card")


def stand_of(following: Next | None, today: date) -> Stand:
    """Where the next dose is on the calendar."""
    if following is None:
        return Stand.COMPLETE
    if following.is_over(today):
        return Stand.OVER
    if today < following.earliest:
        return Stand.AHEAD
    if today < following.due:
        return Stand.POSSIBLE
    return Stand.LATE if today >= following.late else Stand.DUE


def card_of(vaccines: Sequence[Vaccine], child: Child, today: date) -> VaccineCard:
    """All that the record says, line by line."""
    found = _progress_of(vaccines, child, today)
    lines = tuple(line_of(each, child, today) for each in found)
    reported = {dose.record for line in lines for dose in line.doses}
    missing = ""
    if not vaccines:
        missing = say("no authority has published a vaccination schedule")
    elif child.birth is None:
        missing = say("the day of birth is not known")
    return VaccineCard(
        patient=child.patient,
        name=child.name,
        birth_date=child.birth_date,
        lines=lines,
        others=tuple(
            _given_dose(each) for each in _by_day(child.doses) if each.record not in reported
        ),
        missing=missing,
    )


def without_advice(card: VaccineCard) -> VaccineCard:
    """For a record that lacks entries: a dose that seems due or late may have been given."""
    lines = tuple(
        replace(each, stand=Stand.POSSIBLE) if each.stand in (Stand.DUE, Stand.LATE) else each
        for each in card.lines
    )
    return replace(card, lines=lines, missing=INCOMPLETE)


def line_of(status: VaccineProgress, child: Child, today: date) -> VaccineLine:
    """One vaccine."""
    verdicts = {each.shot.record: each for each in status.judged}
    own = [
        each
        for each in _by_day(child.doses)
        if each.record in verdicts
        or ((each.not_given or each.is_ahead) and accepts(status.vaccine, each.products))
    ]
    following, product = status.next, _next_product(status, child, today)
    return VaccineLine(
        vaccine=status.vaccine.code,
        name=product.name,
        product="" if product.is_usual else product.word,
        stand=stand_of(following, today),
        dose=following.dose if following else None,
        earliest=following.earliest.isoformat() if following else "",
        due=following.due.isoformat() if following else "",
        late=following.late.isoformat() if following else "",
        doses=tuple(
            _given_dose(
                each,
                verdicts[each.record].verdict if each.record in verdicts else None,
                verdicts[each.record].dose if each.record in verdicts else each.number,
            )
            for each in own
        ),
    )


def _next_product(status: VaccineProgress, child: Child, today: date) -> Product:
    line, following = status.vaccine, status.next
    if following is None or child.birth is None:
        return named(line, line.code)
    return next_of(line, child.birth, following.dose, max(today, following.earliest))


class Judged:
    """What each child lacks on a day: worked out once, and again when a child's record changes."""

    def __init__(self, vaccines: Sequence[Vaccine], day: date) -> None:
        self.day = day
        self._vaccines = vaccines
        self._known: dict[bytes, tuple[Child, tuple[DueVaccine, ...], int]] = {}

    def holds(self, vaccines: Sequence[Vaccine], day: date) -> bool:
        """Whether it is of this schedule and day."""
        return (self._vaccines, self.day) == (vaccines, day)

    def of(self, child: Child) -> tuple[tuple[DueVaccine, ...], int]:
        """What can be given to ``child``, and how many doses are late."""
        known = self._known.get(child.patient)
        if known is None or known[0] is not child:
            stands = _progress_of(self._vaccines, child, self.day)
            late = sum(missed(each, child.birth, self.day) for each in stands if child.birth)
            known = child, tuple(_possible(stands, child, self.day)), late
            self._known[child.patient] = known
        return known[1:]


def due_list(
    judged: Judged,
    children: Iterable[Child],
    *,
    village: str = "",
    late: bool = False,
    until_age: int,
    limit: int,
) -> DueList:
    """Who can be vaccinated on the day of ``judged``: most late doses first, then the youngest.

    ``late``: only whoever began a series and is late. Who died or moved is on no list.
    """
    people, followed, behind = list[ToVaccinate](), Counter[str](), Counter[str]()
    today = judged.day
    for child in children:
        young = child.birth is not None and today < later(child.birth, Span(12 * until_age))
        if not young or child.died or child.has_moved:
            continue
        if village and village.casefold() not in child.village.casefold():
            continue
        followed[child.village] += 1
        found, missing = judged.of(child)
        began = any(not each.not_given for each in child.doses)
        behind[child.village] += bool(missing and began)
        due = any(each.stand is not Stand.POSSIBLE for each in found)
        if (missing and began) if late else due:
            people.append(_listed(child, found, missing))
    people.sort(key=lambda each: each.name)
    people.sort(key=lambda each: each.birth_date, reverse=True)
    people.sort(key=lambda each: -each.missing)
    return DueList(
        day=today.isoformat(),
        people=tuple(people[:limit]),
        villages=tuple(
            Village(village=name, late=behind[name], followed=count)
            for name, count in sorted(followed.items(), key=lambda pair: (-behind[pair[0]], pair))
        ),
        more=max(0, len(people) - limit),
    )


def _progress_of(
    vaccines: Sequence[Vaccine], child: Child, today: date
) -> tuple[VaccineProgress, ...]:
    if child.birth is None:
        return ()
    found = schedule_progress(vaccines, child.birth, child.shots, today)
    return tuple(
        each
        for each in found
        if each.judged or not each.vaccine.girls or child.gender in ("", "unknown", GIRL)
    )


def _possible(found: Iterable[VaccineProgress], child: Child, today: date) -> Iterator[DueVaccine]:
    for each in found:
        stand = stand_of(each.next, today)
        if each.next is not None and stand in (Stand.POSSIBLE, Stand.DUE, Stand.LATE):
            yield DueVaccine(
                vaccine=each.vaccine.code,
                name=_next_product(each, child, today).name,
                dose=each.next.dose,
                stand=stand,
            )


def _listed(child: Child, found: Sequence[DueVaccine], missing: int) -> ToVaccinate:
    return ToVaccinate(
        patient=child.patient,
        name=child.name,
        birth_date=child.birth_date,
        phone=child.phone,
        address=child.address,
        village=child.village,
        missing=missing,
        vaccines=tuple(found),
        has_history=bool(child.doses),
    )


def _by_day(doses: Iterable[Dose]) -> list[Dose]:
    return sorted(doses, key=lambda each: (each.day or date.min, each.told))


def _given_dose(dose: Dose, verdict: Verdict | None = None, number: int | None = None) -> GivenDose:
    return GivenDose(
        record=dose.record,
        day=dose.day.isoformat() if dose.day else "",
        name=dose.name,
        lot=dose.lot,
        verdict=Verdict.AHEAD if dose.is_ahead and not dose.not_given else verdict,
        number=number if number is not None else dose.number,
        site=dose.site,
        by=dose.by,
        place=dose.place,
        source=dose.source,
        not_given=dose.not_given,
        note=join_parts(
            " ",
            (say("This dose was too weak to count.") if dose.is_weak else "", dose.note.strip()),
        ),
    )
