"""A year in a made-up village, as the operations that its clinic would have carried out.

Rule: pure. The same village, number of people and last day give the same steps, so that writing
them can be interrupted and taken up again.
"""

from __future__ import annotations

import random
from collections import Counter
from collections.abc import Iterator, Sequence
from datetime import date, datetime, time, timedelta
from itertools import cycle, islice
from typing import Any, Final, NamedTuple

from p2pmed.cli.demo.village import Illness, Order, Village
from p2pmed.medical.fhir.display.absence import NONE_KNOWN
from p2pmed.medical.record.typed.fields import SNOMED_CT, Coding, codeable_concept, fhir_json
from p2pmed.sentences import say, say_as

YEAR_DAYS: Final = 364
SEED: Final = 1_120
ILLNESSES_A_YEAR: Final = 4
"""Of each person."""
PATIENT: Final = "THE-PATIENT"
"""Stands for the pseudonym in a step's FHIR."""
GOALS: Final = {"upper": 140, "lower": 90, "sugar": 7}
"""After a visit that misses one, the next has a form too."""
PACKED: Final = "09506000134369"
"""The GTIN of the packs with codes."""
CONTACT_WEEKS: Final = (11, 20, 26, 30, 34, 38)


class Role(NamedTuple):
    """Somebody's part in the story. Months are those of the calendar, counted back from today's."""

    sex: str
    months_old: int
    chronic: tuple[str, ...] = ()
    found: int = 11
    """The month in which the chronic illness was found."""
    last: int = 0
    """The month after which the person stayed away, or a child got no further vaccine."""
    birth: int | None = None
    """The month in which she gives birth; below zero, it is still to come."""


ROLES: Final = (
    Role("female", 68 * 12, ("pressure",)),
    Role("male", 58 * 12, ("pressure", "diabetes"), last=1),
    Role("female", 34 * 12),
    Role("male", 12),
    Role("female", 27 * 12, birth=-3),
    Role("male", 52 * 12, ("pressure",), found=1),
    Role("female", 61 * 12, ("pressure",), found=2),
    Role("male", 73 * 12, ("pressure",), found=6),
    Role("female", 49 * 12, ("pressure",), found=7),
    Role("female", 13, last=9),
    Role("female", 31 * 12, birth=1),
    Role("female", 23 * 12, birth=0),
    Role("female", 71 * 12, ("diabetes",)),
    Role("male", 77 * 12, ("pressure",), last=6),
    Role("male", 5),
    Role("male", 8 * 12),
    Role("male", 41 * 12),
    Role("female", 82 * 12),
    Role("male", 19 * 12),
    Role("female", 45 * 12),
    Role("male", 66 * 12),
    Role("female", 10 * 12),
    Role("male", 36 * 12),
    Role("female", 56 * 12),
)
"""The first few make a small village whole; a large one repeats them."""


class Step(NamedTuple):
    """One operation."""

    at: datetime
    operation: str
    values: dict[str, Any]
    person: int | None = None
    """The patient, by the number in ``Year.people``."""

    def values_for(self, patients: Sequence[str], visit: str = "") -> dict[str, Any]:
        """Its values, now that the people have these pseudonyms; a medicine is of the ``visit``."""
        if self.person is None:
            return self.values
        patient = patients[self.person]
        values = self.values | {
            "mother" if self.operation == "episodes.birth" else "patient": patient
        }
        values |= {"encounter": visit} if self.operation == "medicines.give" else {}
        return values | (
            {"fhir": values["fhir"].replace(PATIENT, patient)} if "fhir" in values else {}
        )


class Year:
    """``people`` to register, and then the ``steps`` of the year that ends on ``today``."""

    def __init__(self, village: Village, count: int, today: date) -> None:
        self._village, self._today = village, today
        self._first = today - timedelta(YEAR_DAYS)
        self._roles = list(islice(cycle(ROLES), max(count, 0)))
        self._dice = random.Random(SEED)  # noqa: S311 (a story, no secret)
        self._given: list[tuple[date, Order]] = []
        self.people = [self._person(number, role) for number, role in enumerate(self._roles)]

    def _month(self, back: int, day: int = 1) -> date:
        year, month = divmod(self._today.year * 12 + self._today.month - 1 - back, 12)
        return date(year, month + 1, day)

    def _born(self, number: int) -> date:
        months = self._roles[number].months_old
        return (
            self._month(months)
            if months < 24
            else self._month(months + number % 9, 1 + number % 28)
        )

    def _person(self, number: int, role: Role) -> dict[str, Any]:
        village = self._village
        names = village.women if role.sex == "female" else village.men
        alike = sum(each.sex == role.sex for each in self._roles[:number])
        return {
            "family": village.families[number % len(village.families)],
            "given": [names[alike % len(names)]],
            "gender": role.sex,
            "birth_date": str(self._born(number)),
            "address": village.villages[number % len(village.villages)],
            "phones": [f"{village.phone}{number:03}"],
            "another_person": True,
        }

    def steps(self) -> list[Step]:
        """In the order of their times."""
        self._dice.seed(SEED)
        self._given.clear()
        care = [
            step
            for number in range(len(self._roles))
            for part in (self._chronic, self._pregnancy, self._infancy, self._programmes)
            for step in part(number)
        ]
        care += self._illnesses()
        care += map(self._no_allergy, range(len(self._roles)))
        every = (
            *self._deliveries(),
            *care,
            *self._housekeeping(),
            *self._packs(),
            *self._lately(),
            *self._office(),
        )
        return sorted(every, key=lambda each: each.at)

    # --- care -----------------------------------------------------------------------------------

    def _visit(
        self, number: int, day: date, orders: Sequence[Order] = (), **values: Any
    ) -> Iterator[Step]:
        """A visit of the past year; in its last two months somebody also noted the arrival."""
        if not self._first < day < self._today:
            return
        at = datetime.combine(day, time(self._dice.randint(8, 15), self._dice.randrange(60)))
        if day >= self._month(1):
            came = at - timedelta(minutes=self._dice.randint(4, 40))
            arrival = {"reasons": values["reasons"], "at": f"{came:%F %R}"}
            yield Step(came, "visits.arrive", arrival, number)
        self._given += [(day, each) for each in orders]
        when = {"at": f"{at:%F %R}"}
        yield Step(at, "visits.record", values | when | {"sure": True}, number)
        for each in orders:
            order = each._asdict() | {"dose": str(each.dose), "happened": True}
            is_lasting = each in (
                self._village.medicines.pressure,
                self._village.medicines.diabetes,
            )
            order |= {"lasting": True} if is_lasting else {}  # a few days' supply is a course
            yield Step(at, "medicines.give", order | when, number)

    def _form(self, number: int, day: date, name: str) -> Iterator[Step]:
        """A programme's form, where the country has it; it takes its numbers from the visit."""
        form = self._village.forms.get(name)
        if form and self._first < day < self._today:
            values = {"form": form.url, "answers": dict(form.answers), "at": f"{day} 16:30"}
            yield Step(datetime.combine(day, time(16, 30)), "forms.fill", values, number)

    def _no_allergy(self, number: int) -> Step:
        day = max(self._first, self._born(number))
        said = fhir_json(
            resourceType="AllergyIntolerance",
            code=codeable_concept(Coding(NONE_KNOWN, SNOMED_CT, "No known allergy")),
            patient={"reference": f"Patient/{PATIENT}"},
            recordedDate=str(day),
        )
        return Step(datetime.combine(day, time.min), "patient.add", {"fhir": said.decode()}, number)

    def _body(self, number: int, day: date) -> dict[str, str]:
        """Weight and height that fit the age."""
        months, spread = (day - self._born(number)).days / 30.4, number * 7 % 11 - 5
        if months < 24:
            kg, cm = 3.3 + 1.7 * months**0.53, 50 + 5.4 * months**0.62
        elif months < 18 * 12:
            kg, cm = 8 + months / 5, min(77 + months / 2, 165)
        else:
            kg, cm = (66, 168) if self._roles[number].sex == "male" else (56, 157)
            kg, cm = kg + spread + self._dice.uniform(-0.8, 0.8), cm + spread
        return {"weight": f"{kg:.1f} kg", "height": f"{cm:.0f}"}

    def _pressure(self, upper: float) -> dict[str, str]:
        upper += self._dice.uniform(-5, 5)
        lower = 0.5 * upper + self._dice.uniform(10, 17)
        return {"upper": f"{upper:.0f}", "lower": f"{lower:.0f}"}

    def _chronic(self, number: int) -> Iterator[Step]:
        """A visit in each month; the values come down, for every third person not far enough."""
        role, village = self._roles[number], self._village
        if not role.chronic:
            return
        names = [village.words[each] for each in role.chronic]
        orders = [getattr(village.medicines, each) for each in role.chronic]
        quarters, was_high = set[tuple[int, int]](), False
        for visit, back in enumerate(range(role.found, role.last - 1, -1)):
            day, left = self._month(back, 1 + number * 5 % 23), 0.65**visit
            is_hard = number % 3 == 1
            values = self._body(number, day) | {"next": str(day + timedelta(30))}
            if "pressure" in role.chronic:
                values |= self._pressure(128 + 14 * is_hard + 28 * left)
            else:
                values |= self._pressure(124)
            if "diabetes" in role.chronic:
                sugar = 6.1 + 1.3 * is_hard + 4 * left + self._dice.uniform(-0.4, 0.4)
                values["sugar"] = f"{sugar:.1f}"
            if visit:
                del values["height"]
            found = names if not visit else []
            yield from self._visit(number, day, orders, reasons=names, diagnoses=found, **values)
            quarter = day.year, (day.month - 1) // 3
            if was_high or (quarter not in quarters and (back or number % 2)):
                quarters.add(quarter)
                yield from (step for each in role.chronic for step in self._form(number, day, each))
            was_high = any(float(values.get(name, 0)) >= goal for name, goal in GOALS.items())

    def _pregnancy(self, number: int) -> Iterator[Step]:
        role, village = self._roles[number], self._village
        if role.birth is None:
            return
        birth = self._month(role.birth)
        period = birth - timedelta(weeks=39, days=3)
        orders = [village.medicines.pregnancy] if village.medicines.pregnancy else []
        days = [period + timedelta(weeks=each) for each in CONTACT_WEEKS]
        for day, following in zip(days, (*days[1:], None), strict=True):
            values = self._pressure(108) | {"weight": f"{52 + (day - period).days / 25:.1f} kg"}
            values |= {"last_period": str(period)} if day == days[0] else {}
            values |= {"next": str(following)} if following else {}
            reasons = [village.words["pregnancy"]]
            yield from self._visit(number, day, orders, reasons=reasons, **values)
        if birth <= self._today:
            sex, names = ("female", village.women) if number % 2 else ("male", village.men)
            gap = " " * names[0].isascii()
            name = f"{self.people[number]['family']}{gap}{names[-1 - number % 3]}"
            values = {"day": str(birth), "name": name, "sex": sex, "weight": "3.2 kg"}
            yield Step(datetime.combine(birth, time(7)), "episodes.birth", values, number)

    def _infancy(self, number: int) -> Iterator[Step]:
        role = self._roles[number]
        if role.months_old >= 24:
            return
        until = self._month(role.last) if role.last else self._today
        for days, codes in self._village.doses:
            day = self._born(number) + timedelta(days)
            if day >= until:
                return
            at = datetime.combine(day, time(9))
            for code in codes:
                if code in self._village.vaccines:
                    values = {"vaccine": code, "on": str(day), "lot": "2401", "happened": True}
                    yield Step(at, "vaccines.give", values, number)
                else:
                    values = {
                        "vaccine": code,
                        "on": str(day),
                        "place": self._village.words["hospital"],
                    }
                    yield Step(at, "vaccines.elsewhere", values, number)
            if days > 30:
                reasons = [self._village.words["child"]]
                yield from self._visit(number, day, (), reasons=reasons, **self._body(number, day))

    def _programmes(self, number: int) -> Iterator[Step]:
        """Most people have an archive, and some of the old were examined."""
        role, forms = self._roles[number], self._village.forms
        if role.months_old >= 24 and number % 8 != 5:
            yield from self._form(number, self._first + timedelta(1 + number % 40), "archive")
        if role.months_old >= 66 * 12 and number % 4 != 1 and "examination" in forms:
            day = self._month(number % 5, 1) - timedelta(1 + number % 5)
            values = self._body(number, day) | self._pressure(132)
            reasons = [self._village.words["examination"]]
            yield from self._visit(number, day, (), reasons=reasons, **values)
            yield from self._form(number, day, "examination")

    def _illnesses(self) -> Iterator[Step]:
        """Spread evenly, so that a village of the usual size has no week without a visit."""
        count = ILLNESSES_A_YEAR * len(self._roles)
        numbers = [n for n, e in enumerate(self._roles) if e.birth is None and e.months_old >= 24]
        for round_number, number in zip(range(count), cycle(numbers)):
            day = self._today - timedelta(1 + round_number * (YEAR_DAYS - 2) // count)
            years = (day - self._born(number)).days // 366
            fitting = [e for e in self._village.illnesses if e.years[0] <= years < e.years[1]]
            weights = [3 if day.month in each.season else 1 for each in fitting]
            yield from self._ill(number, day, self._dice.choices(fitting, weights)[0])
        # Whatever the dice say, the epidemic curve of the last weeks has a few cases.
        [cluster] = (
            e for e in self._village.illnesses if e.reason == self._village.words["cluster"]
        )
        adults = (each for each in numbers if self._roles[each].months_old >= 18 * 12)
        for number, back in zip(adults, (13, 12, 12, 10), strict=False):
            yield from self._ill(number, self._today - timedelta(back), cluster)

    def _ill(self, number: int, day: date, illness: Illness) -> Iterator[Step]:
        values: dict[str, Any] = {"reasons": [illness.reason], "tests": list(illness.tests)}
        values["diagnoses"] = [illness.diagnosis or illness.reason]
        values["weight"] = self._body(number, day)["weight"]
        if illness.warmth:
            values["temperature"] = f"{illness.warmth + self._dice.uniform(-0.4, 0.4):.1f}"
        yield from self._visit(number, day, illness.gives, **values)

    # --- the clinic itself ----------------------------------------------------------------------

    def _deliveries(self) -> Iterator[Step]:
        """In each quarter of the year comes what it will use, so that the stock stays as it was."""
        used = Counter[tuple[int, str]]()
        for day, order in self._given:
            used[(day - self._first).days // 91, order.medicine] += (
                order.dose * order.times * order.days
            )
        for (quarter, medicine), amount in sorted(used.items()):
            day = self._first + timedelta(91 * quarter)
            lot = {"lot": f"{day:%y%m}", "expiry": f"{day + timedelta(450):%Y-%m}"}
            values = {"item": medicine, "quantity": str(amount), "day": str(day), **lot}
            yield Step(datetime.combine(day, time(6)), "stock.receive", values)

    def _housekeeping(self) -> Iterator[Step]:
        """The refrigerator's last fortnight, and the last weeks' waste."""
        words = self._village.words
        for back in range(14, 0, -1):
            for hour in (8, 17):
                at = datetime.combine(self._today - timedelta(back), time(hour))
                degrees = f"{self._dice.uniform(3.5, 6):.1f}"
                values = {"sensor": words["fridge"], "degrees": degrees, "at": f"{at:%F %R}"}
                yield Step(at, "cold.read", values)
        for bag, back in enumerate((22, 15, 8, 1), 1):
            at = datetime.combine(self._today - timedelta(back), time(17, 10))
            weight = f"{self._dice.uniform(0.8, 2.4):.1f}"
            values = {"number": f"{bag:04}", "kind": "sharps", "weight": weight}
            yield Step(at, "waste.seal", values | {"at": f"{at:%F %R}"})
            if back > 1:
                burnt = {"how": "burnt", "bags": [values["number"]], "at": f"{at:%F} 18:00"}
                yield Step(at, "waste.treat", burnt)

    def _packs(self) -> Iterator[Step]:
        """Two lots of packs with codes, of which one expires soon; the first pack is handed out."""
        now, name = datetime.combine(self._today, time.max), self._village.medicines.instead
        yield Step(
            now, "medicines.add", {"name": self._village.listed(name).name, "gtins": [PACKED]}
        )
        for lot, days, count in (("2402", 70, 4), ("2403", 600, 12)):
            packs = {"lot": lot, "expiry": str(self._today + timedelta(days)), "count": count}
            yield Step(now, "drugs.commission", packs | {"gtin": PACKED, "prefix": f"{lot}-"})
        if self._roles:
            given = {"gtin": PACKED, "serial": "2402-0001", "happened": True}
            yield Step(now, "drugs.dispense", given, 0)

    def _office(self) -> Iterator[Step]:
        """The needs of a day are stated, and the last months' and weeks' reports are signed."""
        now, used = datetime.combine(self._today, time.max), Counter[str]()
        for _, order in self._given:
            used[order.medicine] += order.dose * order.times * order.days
        english = {each: self._village.listed(each).name for each in self._village.stock}
        for item in (*self._village.stock, *self._village.vaccines, "gloves"):
            daily = max(1, round(used[item] / YEAR_DAYS))
            yield Step(now, "reserves.need", {"item": english.get(item, item), "daily": str(daily)})
        for back in (3, 2, 1):
            yield Step(now, "reports.sign", {"period": f"{self._month(back):%Y-%m}"})
        for back in range(self._today.isoweekday(), (self._today - self._month(3)).days + 1, 7):
            yield Step(now, "reports.sign", {"period": f"{self._today - timedelta(back):%GW%V}"})

    def _lately(self) -> Iterator[Step]:
        """What the lists of today need, and what cannot be dated back."""
        village, words, now = (
            self._village,
            self._village.words,
            datetime.combine(self._today, time.max),
        )
        yield Step(now, "equipment.register", {"name": words["equipment"], "kind": "refrigerator"})
        gloves = {"item": "gloves", "quantity": "300", "lot": "G1", "expiry": f"{now.year + 2}-03"}
        yield Step(now, "stock.item", {"code": "gloves", "name": words["gloves"], "unit": "pair"})
        yield Step(now, "stock.receive", gloves)
        for _ in range(2):
            sold = {"lines": [words["consultation"]], "currency": village.currency}
            yield Step(now, "cashier.sell", sold)
        if len(self._roles) < 3:
            return
        for back in range(12, 0, -2):
            at = datetime.combine(self._today - timedelta(back), time(7, 30))
            pressure = "{upper}/{lower}".format(**self._pressure(150))
            yield Step(at, "monitoring.record", {"pressure": pressure, "at": f"{at:%F %R}"}, 1)
        yield from self._visit(
            2, self._today - timedelta(2), reasons=[words["uncoded"]], diagnoses=[words["uncoded"]]
        )
        order = {"medicine": village.medicines.instead, "dose": "1", "times": 1, "days": 3}
        yield Step(now, "prescription.issue", order, 2)
        letter = fhir_json(
            resourceType="ServiceRequest",
            status="active",
            intent="order",
            code={"text": say("Referral on paper: {0}", say_as("hospital", words["hospital"]))},
            subject={"reference": f"Patient/{PATIENT}"},
            authoredOn=str(self._today - timedelta(5)),
            reasonCode=[{"text": words["question"]}],
        )
        yield Step(now, "patient.add", {"fhir": letter.decode()}, 1)
        swollen = {"what": words["side_effect"], "medicine": village.medicines.pressure.medicine}
        yield Step(now, "reactions.report", swollen | {"serious": "not-serious"}, 1)
        course = {
            "until": str(self._today),
            "day": str(self._month(3)),
            "of": words["rehabilitation"],
        }
        yield Step(now, "outcomes.begin", course, 0)
        before = {"pain": 7, "work": "no", "day": course["day"]}
        yield Step(now, "outcomes.answer", before, 0)
