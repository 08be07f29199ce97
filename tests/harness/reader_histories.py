"""Histories of links, referrals and a patient's no, against a model of who reads a record.

Two laptops of one clinic and a hospital have each registered the same woman. After every step the
judge compares the model with what each laptop reads, with every laptop's list of readers, and with
what the hospital's and the clinic's raw keys decrypt.
"""

from __future__ import annotations

import json
from contextlib import suppress
from dataclasses import dataclass, field
from itertools import count
from random import Random

from raw_copy import RawCopy, box_of

from p2pmed.errors import Denied
from p2pmed.functions.answers import plain
from p2pmed.medical import Category
from p2pmed.medical.care.referrals.chart_part import ChartPart

CLINIC, HOSPITAL = "shan/mu", "shan/town"
HOMES = {"first": CLINIC, "second": CLINIC, "theirs": HOSPITAL}
GENERAL, LAB, MEDICINES, HIV = (
    Category.GENERAL,
    Category.LABORATORY,
    Category.MEDICATION,
    Category.HIV_STI,
)
JUDGED = frozenset({GENERAL, LAB, MEDICINES, HIV})
ORDINARY = JUDGED - {HIV}
WORDS = {GENERAL: "Gout", LAB: "Haemoglobin", HIV: "HIV infection"}
SHEETS = {"Amlodipine 5 mg tablet": {MEDICINES}, "Dolutegravir 50 mg tablet": {MEDICINES, HIV}}
LETTERS = {"a lump": {GENERAL}, "HIV infection, worse": {GENERAL, HIV}}


@dataclass
class Right:
    record: str
    place: str
    categories: frozenset[Category]
    at: int
    is_hers: bool = False
    is_by_link: bool = False
    is_passed_on: bool = False
    is_revoked: bool = False


@dataclass
class Model:
    rights: list[Right] = field(default_factory=list)
    links: dict[frozenset[str], bytes] = field(default_factory=dict)
    noes: dict[str, int] = field(default_factory=dict)
    """By registration: when she last said no to the clinic."""

    def person(self, record: str) -> set[str]:
        found = {record}
        for _ in HOMES:
            found |= {each for ends in self.links if ends & found for each in ends}
        return found

    def no(self, record: str) -> tuple[int, str] | None:
        return max(
            ((at, e) for e, at in self.noes.items() if e in self.person(record)), default=None
        )

    def held(self, record: str, place: str) -> list[Right]:
        return [
            e for e in self.rights if (e.record, e.place, e.is_revoked) == (record, place, False)
        ]

    def reads(self, record: str, place: str) -> frozenset[Category]:
        given = frozenset(c for each in self.held(record, place) for c in each.categories)
        if place != CLINIC or not (no := self.no(record)):
            return given
        later = (e for name in (record, no[1]) for e in self.held(name, place) if e.at > no[0])
        return given & {c for each in later if each.is_hers for c in each.categories}


def result(words: str) -> bytes:
    category = [{"coding": [{"code": "laboratory"}]}]
    members = {"resourceType": "Observation", "status": "final", "category": category}
    return json.dumps(members | {"code": {"text": words}}).encode()


class History:
    """Each step is a method. ``play`` takes their names and arguments; ``draw`` chooses them."""

    def __init__(self, laptops, opened_at) -> None:
        self._laptops, self._opened_at = laptops, opened_at
        self.model, self._clock, self.told = Model(), count(1), []
        self.ids, self.letters, self.letters_back = {}, {}, []
        self.following, self.values = set(), {}
        """The referrals that pass corrections on; by value of the referred result, if it did."""

    async def begin(self, *, has_card: bool) -> None:
        self.a, self.b = await self._laptops.open("A"), await self._laptops.open("B")
        self.hospital = await self._opened_at("Town", "hospital", HOSPITAL)
        await self._laptops.admit(self.a, self.b, self.hospital)
        self.homes = {"first": self.a, "second": self.b, "theirs": self.hospital}
        self.boxes = {CLINIC: box_of(self.a), HOSPITAL: box_of(self.hospital)}
        for name, node in self.homes.items():
            person = {"given": ["Su"], "birth_date": "1985-04-05", "another_person": True}
            self.ids[name] = patient = (
                await node.registration.receive(family="Khin", **person)
            ).patient
            await node.patients.add(result(WORDS[LAB]), patient=patient)
            for words, sheet in zip((WORDS[GENERAL], WORDS[HIV]), SHEETS, strict=True):
                await node.visits.record(patient, diagnoses=[words])
                if name == "first":
                    await node.prescriptions.issue(
                        patient, sheet, "1", times=1, days=30, because="known"
                    )
            self._give(name, HOMES[name], JUDGED)
        self.card = (await self.a.cards.make(self.ids["first"])).text if has_card else None
        self.result = (await self.a.patients.add(result("Sodium 0"), patient=self.ids["first"])).id
        for text in LETTERS:
            await self.refer(text)
        await self.sync()

    async def sync(self) -> None:
        await self._laptops.sync(self.a, self.b, self.hospital)

    def _give(self, record: str, place: str, categories, **how) -> None:
        self.model.rights.append(
            Right(record, place, frozenset(categories), next(self._clock), **how)
        )

    # --- steps ----------------------------------------------------------------------------------

    async def refer(self, text: str) -> None:
        sent = await self.a.referrals.send(
            self.ids["first"],
            HOSPITAL,
            reason="diagnosis",
            text=text,
            records=[self.result],
            patient_agrees=True,
        )
        self.letters[sent.receipt.id] = text
        self.following.add(sent.receipt.id)

    async def correct(self) -> None:
        """The clinic corrects the result that went along."""
        if LAB in self.model.reads("first", CLINIC) and not self.model.no("first"):
            words = f"Sodium {next(self._clock)}."
            amended = await self.a.patients.amend(self.result, result(words), reason="mistake")
            self.result = amended.id
            self.values[words] = bool(self.following or self.model.reads("first", HOSPITAL))

    async def end_hospitals_access(self, at: str = "first") -> None:
        """Staff end for her all that the list has of the hospital."""
        if self.following and not self.model.no("first"):
            await self.homes[at].consent.withdraw(self.ids["first"], reader="Town")
            self.following.clear()
            for each in self.model.rights:  # what the hospital passed on ends with it
                is_passed_on = each.is_passed_on or each.place == HOSPITAL
                each.is_revoked |= each.record == "first" and is_passed_on

    async def link_or_undo(self, other: str, undoes: str = "") -> None:
        """Link the first registration with another, at that one's laptop."""
        ends, model = frozenset({"first", other}), self.model
        if link := model.links.pop(ends, None):
            await self.homes[undoes or other].linking.unlink(link, reason="mistake")
            for each in model.rights:
                each.is_revoked |= each.is_by_link and each.record == other
            return
        node = self.homes[other]
        made = await node.linking.link(self.ids[other], self.ids["first"], reason="same-person")
        model.links[ends] = made.id
        if other == "theirs" and not model.held(other, CLINIC):
            self._give(other, CLINIC, ORDINARY, is_by_link=True)

    async def say_no(self, record: str, at: str = "first") -> None:
        if self.model.reads(record, CLINIC):
            await self.homes[at].consent.withdraw(self.ids[record], own=True)
            self.model.noes[record] = next(self._clock)
            for each in self.model.held(record, CLINIC):
                each.is_revoked = True

    async def say_yes(self, record: str, *categories: Category) -> None:
        if self.model.no(record):
            node = self.homes[record]
            card = await node.cards.open(self.card) if self.card and record == "first" else None
            chosen = (Category.DEMOGRAPHICS, *categories)
            await node.consent.allow(self.ids[record], categories=chosen, card=card)
            self._give(record, CLINIC, categories, is_hers=True)

    async def hospital_writes(self) -> None:
        """It sends its own registration to the clinic, with whole categories."""
        sent = await self.hospital.referrals.send(
            self.ids["theirs"],
            CLINIC,
            patient_agrees=True,
            reason="follow-up",
            text="a dressing",
            categories=[LAB],
            leave_out=[*ChartPart],
        )
        self.letters_back.append((sent.receipt.id, next(self._clock)))
        self._give("theirs", CLINIC, {LAB})

    async def hospital_grants_back(self) -> None:
        """It passes on to the clinic what it has of the first registration."""
        if held := self.model.reads("first", HOSPITAL):
            reader = self.hospital.desk.reader(f"place:{CLINIC}")
            await self.hospital.consent.share(self.ids["first"], reader, categories=sorted(held))
            if not self.model.no("first"):
                self._give("first", CLINIC, held, is_passed_on=True)

    async def grant_hospital(self) -> None:
        if not self.model.noes:
            await self.a.consent.share(self.ids["first"], self.hospital.keys.box_public)
            self._give("first", HOSPITAL, ORDINARY)

    def draw(self, seed: int, steps: int):
        dice = Random(seed)
        yield ("grant_hospital",)
        for _ in range(steps):
            own = dice.choice(["first", "second"])
            yield dice.choice(
                [
                    ("link_or_undo", "second", own),
                    ("link_or_undo", "theirs", dice.choice(["first", "theirs"])),
                    ("say_no", own, dice.choice(["first", "second"])),
                    ("say_yes", own, *dice.sample(sorted(JUDGED), dice.randint(1, 4))),
                    ("hospital_grants_back",),
                    ("correct",),
                    ("end_hospitals_access", own),
                ]
            )

    async def play(self, steps) -> None:
        for name, *arguments in steps:
            self.told.append((name, *arguments))
            await getattr(self, name)(*arguments)
            await self.sync()
            await self.judge()

    # --- the judge ------------------------------------------------------------------------------

    async def judge(self) -> None:
        for record in self.ids:
            await self._judge_reading(record)
            await self._judge_lists(record)
        await self._judge_sheets()
        await self._judge_letters()
        await self._judge_corrections()
        await self._judge_new_entry()

    def _same(self, what: str, found, right) -> None:
        assert found == right, f"{what}: {found}, not {right}, after {self.told}"

    async def _text(self, node, record: str) -> str:
        items = await node.timelines.of(self.ids[record])
        return " ".join(each.resource.decode() for each in items if each.resource)

    async def _judge_reading(self, record: str) -> None:
        right = self.model.reads(record, CLINIC)
        for node in (self.a, self.b):
            text = await self._text(node, record)
            self._same(
                f"the clinic reads {record}",
                {c for c in WORDS if WORDS[c] in text},
                right & {*WORDS},
            )
            if not self.model.no(record) or right or record == "theirs":
                continue
            rows = (await node.patients.everybody()).patients
            named = [e for e in rows if e.patient == self.ids[record] and "Khin" in str(plain(e))]
            self._same(f"{record} is listed by name", named, [])

    async def _judge_lists(self, record: str) -> None:
        """Each laptop that reads the record names the places whose keys open it."""
        places = {e for e in (CLINIC, HOSPITAL) if self.model.reads(record, e)}
        for node in (self.a, self.b):
            rows = node.consent.overview(self.ids[record]).readers
            whole = {e.place for e in rows if e.basis != "referral" or e.categories != ()}
            self._same(f"listed for {record}", whole, places)
            sent = {e.grant: not e.is_ended for e in rows if e.basis == "referral"}
            for name in self.letters if record == "first" else ():
                self._same(
                    "a referral passes corrections on", sent.get(name), name in self.following
                )

    async def _judge_sheets(self) -> None:
        reads = self.model.reads("first", CLINIC)
        right = {name for name, needs in SHEETS.items() if needs <= reads}
        for node in (self.a, self.b):
            listed = json.dumps(plain(await node.prescriptions.listed()), default=str)
            for where, text in (("list", listed), ("record", await self._text(node, "first"))):
                self._same(f"prescriptions in the {where}", {e for e in SHEETS if e in text}, right)

    async def _judge_letters(self) -> None:
        reads, no = self.model.reads("first", CLINIC), self.model.no("theirs")
        for node in (self.a, self.b):
            for name, text in self.letters.items():
                is_open = (await node.referrals.show(name)).text is not None
                self._same(f"the letter {text!r} opens", is_open, LETTERS[text] <= reads)
            for name, at in self.letters_back:
                if not no or at > no[0]:
                    assert "a dressing" in (await node.referrals.show(name)).text, self.told

    async def _judge_corrections(self) -> None:
        """The hospital keeps the letters, and has the newest value only while it is listed."""
        shown = [await self.hospital.referrals.show(each) for each in self.letters]
        assert all(each.text for each in shown), self.told
        text = json.dumps(plain(shown), default=str) + await self._text(self.hospital, "first")
        for words, was_sent in list(self.values.items())[-1:]:
            if was_sent == bool(self.following):
                self._same(f"the hospital has {words}", words in text, was_sent)

    async def _judge_new_entry(self) -> None:
        """Raw keys open the hospital's new result only while a grant stands, whatever limits it."""
        entry = await self.hospital.patients.add(result("Potassium"), patient=self.ids["theirs"])
        await self.sync()
        logs = self.hospital.desk.logs
        every = [e for log, end in logs.frontier() for e in logs.entries(log, 0, end)]
        opens = RawCopy(every, self.a.network).plunder([self.boxes[CLINIC]]).opens(entry.id)
        self._same("the clinic's keys open it", opens, bool(self.model.held("theirs", CLINIC)))
        is_read = False
        with suppress(Denied):
            is_read = bool(await self.b.reader.read([e for e in [self.b.find(entry.id)] if e]))
        self._same("the clinic reads it", is_read, LAB in self.model.reads("theirs", CLINIC))
