"""A pregnancy as an episode: it begins with a record, and ends by a birth, a loss or time."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field
from datetime import date, timedelta
from typing import Final

from p2pmed.medical.catalogue import ConceptCatalogue, shipped_catalogue
from p2pmed.medical.catalogue.topics import OF_PREGNANCY, may_mean
from p2pmed.medical.catalogue.uncoded_words import waiting_in
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.patient.chart.age import Age
from p2pmed.medical.patient.chart.pregnancy_clues import Clue, Says, pregnancy_clues_in
from p2pmed.medical.patient.chart.sources import FactState, SourceRecord
from p2pmed.values import Redacted, replace

TERM_DAYS: Final = 40 * 7
"""From the last period to the due date."""
OVERDUE_WEEKS: Final = 41
"""From then on the WHO recommends inducing labour (Induction of labour at or beyond term, 2022)."""
LONGEST_DAYS: Final = 44 * 7 + 6
"""From the last period: no pregnancy goes beyond week 44."""
UNDATED_DAYS: Final = 300
"""From its first record, where no date gives the week."""
AFTER_DAYS: Final = 42
"""So long after its end the danger limits hold; and so long a maybe does."""
NOT_DAYS: Final = 28
"""Who was not pregnant may be a month later."""
SAME_END_DAYS: Final = 120
"""Within these, without a new pregnancy between them, two records speak of one birth."""
ASKED_DAYS: Final = 90
"""So long after the last day on which it could have ended, its outcome is asked for."""
USUAL_MONTHS: Final = (11 * 12, 55 * 12 + 1)
"""At these ages a pregnancy is thought of though no record says so."""
UNREAD_MONTHS: Final = 50 * 12
"""From this age on, words that nobody has coded are no reason to ask about one."""
POSSIBLE_MONTHS: Final = (8 * 12, 70 * 12)
"""At these a record that says so is believed: a newborn's may have its mother's codes."""


class Pregnancy(Redacted, kw_only=True):
    """Whether the patient is pregnant on the chart's day."""

    state: FactState = FactState.UNKNOWN
    begun: date | None = None
    """The first day of the last period."""
    weeks: int | None = None
    """Completed; ``None`` if every week is possible."""
    after: bool = False
    """A pregnancy ended within the last six weeks, or must have."""
    ended: date | None = None
    """On which day, where a record says so."""
    ask_outcome: bool = False
    """One was recorded some time ago, and nothing says how it went on."""
    records: tuple[bytes, ...] = ()
    outcome: str = ""
    """Beside ``ended``: ``birth`` or ``loss``; empty where nobody recorded how."""
    unread: bool = False
    """It is unknown, and recent words that wait to be coded may speak of one."""
    lapses: date | None = None
    """While it ``is_likely``: the day from which time alone ends that."""

    @property
    def is_likely(self) -> bool:
        """Whether a record speaks for it."""
        return self.state in (FactState.KNOWN, FactState.MAYBE, FactState.CONFLICT)

    @property
    def due(self) -> date | None:
        """The expected day of birth, if the last period is known."""
        return self.begun + timedelta(TERM_DAYS) if self.begun else None

    @property
    def is_overdue(self) -> bool:
        """Whether the pregnancy has reached 41 weeks with no record that it has ended."""
        return self.weeks is not None and self.weeks >= OVERDUE_WEEKS

    @property
    def alarms(self) -> bool:
        """Whether the danger signs and limits of a pregnant woman hold."""
        return self.is_likely or self.after


@dataclass(slots=True, repr=False)
class _Course:
    """What the clues so far say. Days are ordinals, and 0 for never."""

    first: int = 0
    """The first record of a pregnancy that has not ended."""
    begun: int = 0
    said: int = 0
    """The last record that speaks for one."""
    stated: int = 0
    """The last of these that is more than a maybe."""
    ended: int = 0
    outcome: str = ""
    denied: int = 0
    doubted: bool = False
    records: list[bytes] = field(default_factory=list)

    @property
    def last(self) -> int:
        """The last day that the pregnancy can have."""
        return self.begun + LONGEST_DAYS if self.begun else self.first + UNDATED_DAYS

    def take(self, clue: Clue) -> None:
        """Go on by the next clue."""
        is_open = bool(self.first) and clue.day <= self.last
        if clue.says in (Says.MAYBE, Says.PREGNANT):
            self._speaks_for(clue, is_open=is_open)
        elif clue.says is Says.PERIOD:
            if not (is_open and self._dates(clue)):
                return
            self.begun = clue.begun
        elif clue.says is Says.NEGATIVE or (clue.says is Says.NOT and self.stated == clue.day):
            self.doubted = is_open
            if not is_open and clue.day > self.said + AFTER_DAYS:
                self.first = self.begun = self.said = 0
        else:
            self._ends(clue, is_open=is_open)
        self.records.append(clue.record)

    def _dates(self, clue: Clue) -> bool:
        """Whether its date can be of a pregnancy that goes on at its day."""
        return clue.begun > self.ended and 0 <= clue.day - clue.begun <= LONGEST_DAYS

    def _speaks_for(self, clue: Clue, *, is_open: bool) -> None:
        dates, lately = self._dates(clue), clue.day - self.ended <= AFTER_DAYS
        if lately and not is_open and clue.says is Says.MAYBE:
            return  # the birth explains it
        self.said, self.denied = clue.day, 0
        self.stated = clue.day if clue.says is Says.PREGNANT else self.stated
        if clue.says is Says.MAYBE or (not is_open and not dates and (lately or clue.begun)):
            return  # a test stays positive for weeks after the end
        if not is_open:
            self.first, self.begun, self.records = clue.day, 0, []
        self.begun, self.doubted = clue.begun if dates else self.begun, False

    def _ends(self, clue: Clue, *, is_open: bool) -> None:
        if clue.says is Says.NOT:
            self.denied = clue.day
        if is_open or (clue.says is Says.ENDED and clue.day - self.ended > SAME_END_DAYS):
            self.ended, self.records, self.outcome = clue.day, [], ""
        self.outcome = clue.outcome or self.outcome
        self.first = self.begun = self.said = 0

    def on(self, day: int, unsaid: FactState) -> Pregnancy:
        """What holds on ``day``; ``unsaid`` where the clues do not tell."""
        records = tuple(dict.fromkeys(filter(None, self.records)))
        if self.first and day <= self.last:
            return Pregnancy(
                state=FactState.CONFLICT if self.doubted else FactState.KNOWN,
                begun=date.fromordinal(self.begun) if self.begun else None,
                weeks=(day - self.begun) // 7 if self.begun else None,
                records=records,
                lapses=_day_after(self.last),
            )
        after = day - self.ended <= AFTER_DAYS
        ended = date.fromordinal(self.ended) if after else None
        overdue = bool(self.first) and day - self.last <= ASKED_DAYS
        if day - self.said <= AFTER_DAYS:
            return Pregnancy(
                state=FactState.MAYBE,
                after=after,
                ask_outcome=overdue,
                records=records,
                lapses=_day_after(self.said + AFTER_DAYS),
            )
        if after or day - self.denied <= NOT_DAYS:
            return Pregnancy(
                state=FactState.NONE,
                after=after,
                ended=ended,
                records=records,
                outcome=self.outcome if after else "",
            )
        if overdue or (
            (not self.first or self.said > self.last) and day - self.said <= UNDATED_DAYS
        ):
            after = overdue and bool(self.begun) and day - self.last <= AFTER_DAYS
            return Pregnancy(after=after, ask_outcome=True, records=records)
        return Pregnancy(state=unsaid)


def _day_after(ordinal: int) -> date:
    return date.fromordinal(min(ordinal + 1, date.max.toordinal()))


def could_be_pregnant(gender: str, age: Age) -> bool:
    """Whether records can make this patient pregnant; of others none need be read."""
    return gender != "male" and age.may_be(*POSSIBLE_MONTHS)


def pregnancy_of(
    records: Iterable[SourceRecord],
    gender: str,
    age: Age,
    today: date,
    catalogue: ConceptCatalogue | None = None,
) -> Pregnancy:
    """By all that ``records`` say up to ``today``."""
    records, since = list(records), str(today - timedelta(UNDATED_DAYS))
    clues = (
        clue
        for record, members in records
        for clue in pregnancy_clues_in(record, members, catalogue)
    )
    found = pregnancy_by(clues, gender, age, today)
    recent = (members for _, members in records if occurred_day(members) >= since)
    known = catalogue or shipped_catalogue()
    waiting = (words for each in recent for _, words in waiting_in(known, each))
    is_open = found.state is FactState.UNKNOWN and age.may_be(0, UNREAD_MONTHS)
    unread = is_open and any(may_mean(known, each, OF_PREGNANCY) for each in waiting)
    return replace(found, unread=True) if unread else found


def pregnancy_by(reported: Iterable[Clue], gender: str, age: Age, today: date) -> Pregnancy:
    """The same, from clues that were read before."""
    if not could_be_pregnant(gender, age):
        return Pregnancy(state=FactState.NONE)
    clues = sorted(reported)
    day, course = today.toordinal(), _Course()
    for clue in clues:
        if 0 < clue.day <= day:
            course.take(clue)
    found = course.on(day, FactState.UNKNOWN if age.may_be(*USUAL_MONTHS) else FactState.NONE)
    undated = [each.record for each in clues if not each.day and each.says is Says.PREGNANT]
    if undated and found.state is FactState.UNKNOWN and not (course.ended or course.denied):
        return Pregnancy(state=FactState.MAYBE, records=tuple(filter(None, undated)))
    return found
