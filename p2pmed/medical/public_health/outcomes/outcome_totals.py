"""When a patient is asked, and what the answers add up to. Pure.

Rule: everybody whose time has come is in the denominator, asked or not. A mean never stands without
the number of answers that it is made of. The times are start values that no clinician confirmed.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from p2pmed.medical.public_health.outcomes.answers import OutcomeRow
from p2pmed.sentences import say
from p2pmed.values import Redacted, replace

BEFORE: Final = say("before")
END: Final = say("at the end")
AFTER: Final = {
    say("after 30 days"): (21, 59),
    say("after 90 days"): (60, 179),
    say("after a year"): (300, 449),
}
"""The days after an operation on which an answer counts for each."""
AROUND_END: Final = 14, 30
"""Days before and after the planned end of a rehabilitation."""
PAIN_MATTERS: Final = 2


class Said(Redacted):
    """One answer; ``None`` is a question that was left out."""

    day: int
    pain: int | None
    work: int | None
    regret: int | None
    written_ms: int


class Course(Redacted, kw_only=True):
    """An operation or a rehabilitation of one patient."""

    id: bytes
    record: bytes
    patient: bytes
    title: str
    place: str
    day: int | None
    """Of the operation, ``None`` while it is planned; or the rehabilitation's first."""
    at_ms: int | None = None
    """When the operation took place."""
    ends: int | None = None
    """Of a rehabilitation."""
    died: int | None = None
    said_dead: bool = False
    """The outcome of one of the person's operations is a death, whatever the chart says."""
    is_readable: bool = True
    said: tuple[Said, ...] = ()

    def windows(self) -> dict[str, tuple[int, int]]:
        """For each time after it: the first and the last day on which an answer counts."""
        if self.day is None:
            return {}
        if self.ends is not None:
            return {END: (max(self.day + 1, self.ends - AROUND_END[0]), self.ends + AROUND_END[1])}
        return {name: (self.day + a, self.day + b) for name, (a, b) in AFTER.items()}

    @property
    def purpose(self) -> str:
        """What a rehabilitation is for; empty if nobody said."""
        return self.title.partition(": ")[2]

    def goes_on_in(self, first: int, last: int, purpose: str) -> bool:
        """Whether a rehabilitation on these days is this one, begun again or prolonged."""
        if self.day is None or self.ends is None:
            return False
        ours, theirs = (" ".join(each.casefold().split()) for each in (self.purpose, purpose))
        touches = first <= self.ends + 1 and self.day <= last + 1
        return first == self.day or (touches and (ours == theirs or not (ours and theirs)))

    def is_around(self, day: int) -> bool:
        """Whether this is a rehabilitation about which an answer of that day can be."""
        if self.day is None or self.ends is None:
            return False
        return self.day - AROUND_END[1] <= day <= self.ends + AROUND_END[1]

    def time_of(self, said: Said) -> str:
        """For which time an answer counts; empty if for none."""
        if self.day is None or said.day < self.day:
            return BEFORE
        if said.day == self.day and (self.at_ms is None or said.written_ms < self.at_ms):
            return BEFORE
        return next((name for name, (a, b) in self.windows().items() if a <= said.day <= b), "")

    def answer(self, time: str) -> Said | None:
        """What counts for a time: of each question the newest answer."""
        fitting = [each for each in self.said if self.time_of(each) == time]
        if not fitting:
            return None
        fitting.sort(key=lambda each: (each.day, each.written_ms), reverse=True)
        requested = zip(*((each.pain, each.work, each.regret) for each in fitting), strict=True)
        pain, work, regret = (next((e for e in some if e is not None), None) for some in requested)
        return Said(fitting[0].day, pain, work, regret, fitting[0].written_ms)

    def state(self, time: str, today: int) -> str:
        """``answered``, ``due``, ``missed``, ``died``, ``closed``; empty before its time."""
        first, last = self.windows().get(time, (0, -1))
        if self.day is None:
            return ""
        if time == BEFORE and self.ends is not None and self.died is None:
            last = self.day  # a rehabilitation's patient can be asked on its first day
        if today < first:  # an early death must not wait for the time of asking
            earlier = [e for e, (begins, _) in self.windows().items() if begins < first]
            is_shown = any(self.state(each, today) == "died" for each in earlier)
            return "died" if self.died is not None and not is_shown else ""
        if self.answer(time):
            return "answered"
        if not self.is_readable:
            return "closed"
        if self.died is not None and time != BEFORE and self.died <= last:
            return "died"
        return "due" if today <= last else "missed"


def joined(courses: Sequence[Course], answers: Iterable[tuple[bytes, Said]]) -> list[Course]:
    """One person's courses with their ``answers``, and each rehabilitation once.

    The last of its entries says its end. It takes over the answers of one that was withdrawn, such
    as for a wrong first day.
    """
    found: list[Course] = []
    given: dict[bytes, list[Said]] = defaultdict(list)
    known, said_dead = {e.id for e in courses}, any(e.said_dead for e in courses)
    for name, answer in answers:
        heirs = (e.id for e in courses if len(e.id) == len(name) and e.is_around(answer.day))
        given[name if name in known else next(heirs, name)].append(answer)
    for each in (replace(e, said=tuple(given[e.id]), said_dead=said_dead) for e in courses):
        if each.day is not None and each.ends is not None:
            for at, one in enumerate(found):
                if one.goes_on_in(each.day, each.ends, each.purpose):
                    first, said = min(one.day or each.day, each.day), (*one.said, *each.said)
                    named = one if one.purpose or not each.purpose else each
                    found[at] = replace(named, id=one.id, day=first, ends=each.ends, said=said)
                    break
            else:
                found.append(each)
        else:
            found.append(each)
    return found


def rows(courses: Sequence[Course], today: int) -> Iterator[OutcomeRow]:
    """A row for each place, kind and time that has come for somebody."""
    for place, is_rehab in sorted({(each.place, each.ends is not None) for each in courses}):
        alike = [e for e in courses if (e.place, e.ends is not None) == (place, is_rehab)]
        kind = say("Rehabilitation") if is_rehab else say("Operation")
        for time in (BEFORE, END) if is_rehab else (BEFORE, *AFTER):
            states = Counter(filter(None, (each.state(time, today) for each in alike)))
            if states:
                begun = [each for each in alike if each.state(time, today)]
                yield _row(place, kind, time, states, begun)


def _row(place: str, kind: str, time: str, n: Counter[str], alike: list[Course]) -> OutcomeRow:
    pairs = [(said, each.answer(BEFORE)) for each in alike if (said := each.answer(time))]
    pains = [now.pain for now, _ in pairs if now.pain is not None]
    falls = [
        then.pain - now.pain
        for now, then in pairs
        if time != BEFORE and then and then.pain is not None and now.pain is not None
    ]
    work = [now.work for now, _ in pairs if now.work is not None]
    regret = [now.regret for now, _ in pairs if now.regret is not None]
    expected = n.total() - n["died"]
    return OutcomeRow(
        place=place,
        kind=kind,
        time=time,
        expected=expected,
        answered=n["answered"],
        percent=(200 * n["answered"] + expected) // (2 * expected) if expected else None,
        due=n["due"],
        died=n["died"],
        closed=n["closed"],
        pain=round(sum(pains) / len(pains), 1) if pains else None,
        pain_of=len(pains),
        better=(sum(each >= PAIN_MATTERS for each in falls), len(falls)),
        works=(sum(work), len(work)),
        regrets=(sum(regret), len(regret)),
    )
