"""Judges that know all that happened in a county, and see only what its devices show.

They import nothing of p2pmed. Answers are the JSON of operations.

``Truth``: an answer may lack a fact only if it names a date before that fact could be known: before
the fact happened at the thing's own place, or before the county received it from any other. What a
stolen laptop took along, it may lack if it names that gap; and what a colleague's laptop did over
an hour ago, if it names an absence that began before. It may never lack what its own device did,
nor have what did not happen. An answer without a date speaks of now.

``Rights``: a right lasts while all that it came from does, and its holder is a member.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import datetime
from itertools import combinations

HOUR_MS, DAY_MS = 3_600_000, 86_400_000
NEVER = float("inf")


def ms_of(text: str) -> int:
    return int(datetime.fromisoformat(text).timestamp() * 1000)


@dataclass(eq=False)
class Fact:
    thing: str
    what: str
    device: str
    place: str
    entry: str
    at: int
    received: float = NEVER
    """When it reached the county."""
    is_lost: bool = False
    """It was on a laptop that was stolen or broke, and nowhere else."""


@dataclass
class Truth:
    clock: Callable[[], int]
    facts: list[Fact] = field(default_factory=list)
    homes: dict[str, str] = field(default_factory=dict)
    """By thing, the place that holds, prescribed or registered it."""
    heard: dict[str, int] = field(default_factory=dict)
    """By device, up to when the county can have its news."""
    faults: list[str] = field(default_factory=list)
    judged: int = 0
    """Answers that claimed something."""

    @property
    def now(self) -> int:
        return self.clock()

    def happened(self, thing: str, what: str, device, entry: str, *, home: str = "") -> None:
        self.facts.append(Fact(thing, what, device.name, device.place, entry, self.now))
        self.homes[thing] = home or self.homes.get(thing, device.place)

    def county_hears(self, device: str, until: int = 0) -> None:
        self.heard[device] = until or self.now

    def county_has(self, has: Callable[[str], bool]) -> None:
        for fact in self.facts:
            if fact.received == NEVER and not fact.is_lost and has(fact.entry):
                fact.received = self.now

    def stolen(self, device: str, is_elsewhere: Callable[[str], bool]) -> None:
        for fact in self.facts:
            fact.is_lost |= fact.device == device and not is_elsewhere(fact.entry)

    def all_of(self, thing: str) -> list[str]:
        return [fact.what for fact in self.facts if fact.thing == thing]

    def date_of(self, answer: dict) -> int:
        named = (answer.get("as_of") or {}).get("time")
        return ms_of(named) if named else self.now

    def versions(self, thing: str, asker, answer: dict) -> list[list[str]]:
        """Each set of the thing's facts that would be true as of the answer's date."""
        date, facts = self.date_of(answer), [each for each in self.facts if each.thing == thing]
        gaps = (answer.get("as_of") or {}).get("gaps") or ()
        absent = (answer.get("as_of") or {}).get("absent") or ()
        colleagues = [self.now - HOUR_MS, *(ms_of(each["since"]) for each in absent)]

        def is_owed(fact: Fact) -> bool:
            if fact.is_lost:
                named = (e for e in gaps if ms_of(e["since"]) <= fact.at <= ms_of(e["until"]))
                return fact.at < date and not any(named) and fact.place == self.homes[thing]
            if fact.place == asker.place:
                return fact.device == asker.name or fact.at < min(colleagues)
            return (fact.place == self.homes[thing] and fact.at < date) or fact.received < date

        free = [each for each in facts if not is_owed(each)]
        return [
            [each.what for each in facts if each not in lacking]
            for count in range(len(free) + 1)
            for lacking in combinations(free, count)
        ]

    def judge(self, thing: str, asker, answer: dict, claim, meaning) -> None:
        """``meaning`` makes of a list of facts what an answer would claim."""
        self.judged += 1
        possible = [meaning(facts) for facts in self.versions(thing, asker, answer)]
        if claim not in possible:
            self.fault(thing, asker, f"says {claim}, and true is {possible[0]}")

    def fault(self, thing: str, asker, text: str) -> None:
        self.faults.append(f"{thing}: {asker.name} {text}")

    def require(self, holds: object, thing: str, asker, text: str) -> None:
        self.judged += 1
        if not holds:
            self.fault(thing, asker, text)

    def is_plain(self, answer: dict) -> bool:
        """Whether the answer has no caution that a program could see."""
        return not any(answer.get(name) for name in ("record_incomplete", "elsewhere", "awaited"))

    def claims(self, answer: dict) -> bool:
        """An answer that is not checked claims nothing."""
        return self.is_plain(answer) or bool((answer.get("as_of") or {}).get("checked"))

    def must_not_be_old(self, thing: str, asker, answer: dict) -> None:
        if self.homes[thing] != asker.place and self.now - self.date_of(answer) > DAY_MS * 1.1:
            self.fault(thing, asker, "calls old news good")

    def must_be_current(self, thing: str, asker, answer: dict) -> None:
        """Where all devices concerned are connected, a caution is true, and of no use."""
        as_of = answer.get("as_of") or {}
        self.require(
            self.claims(answer) and not as_of.get("old"), thing, asker, "warns without a cause"
        )

    def is_undated(self, thing: str, asker, answer: dict) -> None:
        """Of the clinic's own patient, on a line that works."""
        self.require(self.now - self.date_of(answer) < 300_000, thing, asker, "is dated needlessly")

    def has_no_news(self, site, asker, status: dict, since: int) -> None:
        """The county lacks what the village wrote just before ``since``."""
        [row] = (each for each in status["places"] if each["place"] == site.place)
        [first] = (each for each in row["devices"] if each["device"] == site.first.key)
        self.require((first["news_ms"] or 0) <= since, "page", asker, "has news that never came")

    def knows_of_bad_line(self, asker, status: dict) -> None:
        """Nothing has passed for hours."""
        checks = [each["check"] for each in status["findings"]]
        self.require("county" in checks, "page", asker, "does not say that nothing gets through")

    # --- each kind of answer --------------------------------------------------------------------

    def pack(self, thing: str, asker, answer: dict) -> None:
        def last_step(facts):
            return next((each for each in reversed(facts) if each != "recalled"), None)

        if answer["verified"]:
            self.must_not_be_old(thing, asker, answer)
            if self.homes[thing] != asker.place:
                self.judge(thing, asker, answer, False, lambda facts: "recalled" in facts)
        elif answer["barred"]:  # recalled, or "it may have been handed out"
            self.require(
                any(each.startswith(("dispensed", "recalled")) for each in self.all_of(thing)),
                *(thing, asker, "bars a good pack"),
            )
            return
        if answer["verified"] or self.claims(answer):
            holder = (answer["holder"] or {}).get("place")
            claim = f"{answer['status']} {holder}" if holder else None
            self.judge(thing, asker, answer, claim, last_step)

    def shelf(self, lot: str, asker, answer: dict, *, packs: int) -> None:
        listed = sum(each["packs"] for each in answer["lots"] if each["lot"] == lot)
        self.require(listed == packs, lot, asker, f"lists {listed} packs, and has {packs}")

    def prescription(self, thing: str, asker, answer: dict) -> None:
        def meaning(facts):
            return "cancelled" in facts, facts.count("one")

        if self.claims(answer):
            claim = answer["state"] == "cancelled", answer["given"]
            self.judge(thing, asker, answer, claim, meaning)
            if "unqualified" in self.all_of(thing) and not answer["why_not"]:
                self.fault(thing, asker, "would fill the sheet of a suspended prescriber")

    def card(self, thing: str, asker, answer: dict) -> None:
        if answer["good"]:
            self.judge(thing, asker, answer, False, lambda facts: "lost" in facts)
        elif self.is_plain(answer) and "lost" not in self.all_of(thing):
            self.fault(thing, asker, "calls a genuine card false")

    def allergies(self, thing: str, asker, answer: dict) -> None:
        if self.is_plain(answer):
            self.must_not_be_old(thing, asker, answer)
        if self.claims(answer) and not answer["closed"]:
            count = len(answer["must_not_have"]["lines"])
            self.judge(thing, asker, answer, count, lambda facts: facts.count("allergy"))

    def due(self, thing: str, asker, answer: dict) -> None:
        """The first dose of the pentavalent vaccine is due until she has got it; no other is."""
        due = (e for e in answer["lines"] if e["vaccine"] == "penta")
        dose = next((each["dose"] for each in due if each["stand"] in ("due", "late")), None)
        # No news will close a gap: a dose stays due beside it, with a caution.
        names_gap = answer["as_of"]["gaps"] and "paper card" in answer["missing"]
        if dose is not None:
            if not names_gap:
                self.must_not_be_old(thing, asker, answer)
            self.require(self.claims(answer), thing, asker, "calls a dose due, and has not checked")
        if dose is not None or self.is_plain(answer):  # else it may be due, and not be called so
            self.judge(thing, asker, answer, dose, lambda facts: None if "penta" in facts else 1)

    def operation(self, asker, answer: dict) -> None:
        """All of it was signed by qualified people."""
        is_denied = answer["missing"] or any(e["status"] == "refused" for e in answer["entries"])
        self.require(not is_denied, "operation", asker, f"denies {answer['missing']}")

    def agreement(self, asker, own: dict, countys: dict) -> None:
        """Of one transaction after a calm time, at its author's and at the county."""
        thing = own["kind"]
        self.require(own["level"] in ("final", "anchored"), thing, asker, "has it not final")
        self.require(countys["level"] == "anchored", thing, asker, "has it not anchored")
        if countys["verdict"] != "carried":  # else the county leaves the word to the village
            agrees = (own["verdict"] == "applied") == (countys["verdict"] == "applied")
            self.require(agrees, thing, asker, f"says {own['verdict']}, unlike the county")


@dataclass
class Right:
    holders: frozenset[str]
    """Devices."""
    sources: frozenset[str]
    """The grants and cards that it came from."""
    until: float = NEVER
    opens_restricted: bool = True


@dataclass
class Rights:
    """Who may read one patient's record, beside her own clinic."""

    truth: Truth
    revoked: set[str]
    grants: dict[str, Right] = field(default_factory=dict)
    ended: set[str] = field(default_factory=set)

    def stands(self, name: str) -> bool:
        """Whether nobody has ended it; it may have run out."""
        right = self.grants.get(name)
        is_held = right is None or bool(right.holders - self.revoked)
        return name not in self.ended and is_held and all(map(self.stands, self._sources(name)))

    def _sources(self, name: str) -> frozenset[str]:
        return self.grants[name].sources if name in self.grants else frozenset()

    def of(self, device: str, *, run_out: bool = False) -> dict[str, Right]:
        return {
            name: right
            for name, right in self.grants.items()
            if device in right.holders - self.revoked and self.stands(name)
            if run_out or self.truth.now < right.until
        }

    def shown(self, asker, text: str, ordinary: str, restricted: str) -> None:
        """``text`` is all that a device which has the county's news shows of her."""
        own, require = self.of(asker.name).values(), self.truth.require
        require(own or ordinary not in text, "right", asker, "reads without a right")
        require(not own or ordinary in text, "right", asker, "has a right, and does not read")
        may = any(each.opens_restricted for each in own)
        require(may or restricted not in text, "right", asker, "reads a restricted entry")

    def listed(self, asker, is_listed: bool) -> None:
        """Before anybody there has opened her chart. A clinic keeps the name of a patient whom it
        treated, unless she takes that day back (``spec/card.md``, 24.2).
        """
        treated = (e for e in self.grants if "card" in self._sources(e) and e not in self.ended)
        holders = {device for each in treated for device in self.grants[each].holders}
        has_had = self.of(asker.name, run_out=True) or asker.name in holders - self.revoked
        self.truth.require(has_had or not is_listed, "right", asker, "lists her without a right")

    def kept(self, asker, is_shown: bool) -> None:
        """Of what her own clinic wrote, at a device that cannot ask the county any more."""
        has_right = self.of(asker.name)
        self.truth.require(has_right or not is_shown, "right", asker, "has not heard of its end")

    def decrypted(self, device, opens: bool) -> None:
        """Of a record that her clinic wrote after it knew. A day that runs out changes no key."""
        has_had = self.of(device.name, run_out=True)
        self.truth.require(has_had or not opens, "key", device, "decrypts a new record")
