"""What follows from a trial's public steps: who takes part, what is due, and what is hidden. Pure.

Rule: no secret key is used here. Each due form is in exactly one count. Implements
``spec/trials.md``, clauses 5 to 7.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Container, Iterable, Iterator, Mapping, Sequence
from typing import Final

from msgspec.structs import replace

from p2pmed.kinds.fields import DAY_MS
from p2pmed.medical.public_health.trials.answers import TrialCounts, TrialGap
from p2pmed.medical.public_health.trials.packets import THRESHOLD, Revealed
from p2pmed.medical.public_health.trials.rules import OF_SITES, Step, TrialRow, What
from p2pmed.values import Value

FORM_DAYS: Final = 7
"""So long before and after its day a form is in time."""
ESCROW_DAYS: Final = 30


class Participant(Value):
    """Somebody who consented, with the entries that stand, in order."""

    steps: tuple[Step, ...]
    is_erased: bool

    @property
    def first(self) -> Step:
        """The enrolment."""
        return next(each for each in self.steps if each.what == What.CONSENT)

    @property
    def label(self) -> str:
        """Site and number; the digits tell two apart who were enrolled on devices out of touch."""
        return f"{self.first.place} {self.first.number}-{self.first.name.hex()[:4]}"

    @property
    def standing(self) -> Step:
        """The newest consent or withdrawal."""
        return decisions(self.steps)[-1]

    def consent_for(self, day: int, before: Step | None = None) -> Step | None:
        """The consent under which a visit of ``day`` is committed, now or ``before`` an entry.

        A withdrawal ends it, but for the visits up to its day: their paper may be typed later.
        """
        steps = decisions(self.steps[: self.steps.index(before)] if before else self.steps)
        consents = [each for each in steps if each.what == What.CONSENT]
        return consents[-1] if consents and not _is_out(steps, day) else None

    def visit(self, number: int, what: What) -> list[Step]:
        """All forms of a visit, or all declarations that it is missing."""
        return [each for each in self.steps if (each.what, each.number) == (what, number)]


def decisions(steps: Iterable[Step]) -> list[Step]:
    """Consents and withdrawals, without a further consent older than a withdrawal before it.

    A device that had not heard of the withdrawal may have typed that paper in later.
    """
    found, left, is_enrolled = [], 0, False
    for each in steps:
        if each.what == What.WITHDRAWAL:
            found.append(each)
            left = max(left, each.day)
        elif each.what == What.CONSENT and (each.day >= left or not is_enrolled):
            found.append(each)
            is_enrolled = True
    return found


def _is_out(steps: Iterable[Step], day: int, *, on_the_day: bool = False) -> bool:
    """Whether a visit's ``day`` is after a withdrawal, and no new consent came in time for it."""
    is_out = False
    for each in steps:
        if each.what == What.WITHDRAWAL and each.day < day + on_the_day:
            is_out = True
        elif each.what == What.CONSENT and each.day <= day + FORM_DAYS:
            is_out = False
    return is_out


def _retractions(entries: Sequence[Step]) -> dict[bytes, Step]:
    """Those of a site about its own entry under the same name.

    An enrolment stands while anything else of its name does, so that no form leaves the counts.
    """
    whose = {e.id: (e.name, e.place) for e in entries if e.what != What.RETRACTION}
    found = {
        each.about: each
        for each in reversed(entries)
        if each.what == What.RETRACTION and whose.get(each.about) == (each.name, each.place)
    }
    enrolments = {e.name: e.id for e in reversed(entries) if e.what == What.CONSENT}
    for entry, (name, _) in whose.items():
        if entry not in found:
            found.pop(enrolments.get(name, b""), None)
    return found


class Board:
    """A trial with the steps that count."""

    def __init__(
        self,
        row: TrialRow,
        steps: Iterable[Step],
        erased: Container[bytes],
        replaced: Mapping[bytes, bytes],
    ) -> None:
        """``erased`` are the names of participants who were erased; for ``replaced`` see
        ``rules.replaced_parties``.
        """
        self._replaced = replaced
        self.id, self.sponsor, self.terms = row.id, row.sponsor, row.terms
        self._erased = erased
        self._steps = sorted(steps, key=lambda e: (e.hlc, e.id))
        self.versions = self.steps(What.VERSION, (row.sponsor,))
        self.approved = {each.about for each in self.steps(What.APPROVAL, (row.terms.board,))}
        self.holding = {each.device for each in self.steps(What.HOLDING, row.terms.holders)}
        self.releases = self.steps(What.RELEASE, row.terms.holders)
        shares = dict.fromkeys((self.party(each.about), each.device) for each in self.releases)
        given = Counter(to for to, _ in shares)
        self.openers = {row.sponsor, *(to for to, n in given.items() if n >= THRESHOLD)}
        self.reveals = self.steps(What.REVEAL, self.openers)
        self.sites = {site for each in self.versions for site in each.sites}
        self.entries = [e for e in self._steps if e.what in OF_SITES and e.place in self.sites]
        by_name: dict[bytes, list[Step]] = defaultdict(list)
        self.retracted = _retractions(self.entries)
        """By the id of an entry that should not have been written: the first step that says so."""
        for each in self.entries:
            if each.id not in self.retracted:
                by_name[each.name].append(each)
        self.participants = {
            name: Participant(tuple(steps), name in erased)
            for name, steps in by_name.items()
            if any(each.what == What.CONSENT for each in steps)
        }

    def steps(self, what: What, devices: Collection[bytes]) -> list[Step]:
        """Those of one sort that these parties wrote; a successor's count as its party's."""
        found = (e for e in self._steps if e.what == what and self.party(e.device) in devices)
        return [replace(each, device=self.party(each.device)) for each in found]

    def party(self, device: bytes) -> bytes:
        """Return the key that the trial's terms use for a device: its own, or its predecessor's."""
        return self._replaced.get(device, device)

    @property
    def in_force(self) -> Step | None:
        """The newest version that the board approved."""
        return next((each for each in reversed(self.versions) if each.id in self.approved), None)

    def held_on(self, version: bytes, day: int) -> bool:
        """Whether a version is approved, and no later one was until after ``day``."""
        later = {each.id for each in self.versions[self.number_of(version) :]}
        ends = (e for e in self.steps(What.APPROVAL, (self.terms.board,)) if e.about in later)
        return version in self.approved and all(day < (e.hlc >> 16) // DAY_MS for e in ends)

    def number_of(self, version: bytes) -> int:
        """A version's number, from 1; 0 if it is not known here."""
        return next((n for n, each in enumerate(self.versions, 1) if each.id == version), 0)

    @property
    def committed(self) -> list[Step]:
        """All that has a content to reveal."""
        return [*self.versions, *self.entries]

    @property
    def listed(self) -> set[bytes]:
        """What the ledger says was revealed."""
        return {item for each in self.reveals for item in each.items}

    def state(self, today: int) -> str:
        """``registered``, ``enrolling``, ``closed``, ``overdue``, ``revealed`` or ``opened``."""
        if self.reveals:
            return "revealed" if all(e.device == self.sponsor for e in self.reveals) else "opened"
        if today > self.terms.promised:
            return "overdue"
        if self.in_force is None or len(self.holding) < len(self.terms.holders):
            return "registered"
        return "closed" if today + max(self.terms.visits) > self.terms.promised else "enrolling"

    def visits(self, one: Participant, today: int) -> Iterator[tuple[int, int, str]]:
        """Each visit's number, day and state."""
        decided = decisions(one.steps)
        for number, days in enumerate(self.terms.visits, 1):
            day = one.first.day + days
            if one.visit(number, What.FORM):
                state = "committed"
            elif one.visit(number, What.MISSING):
                state = "missing"
            elif one.is_erased or _is_out(decided, day, on_the_day=True):
                state = "withdrawn"
            else:
                state = "silent" if today > day + FORM_DAYS else "awaited"
            yield number, day, state

    def counts(self, today: int, shown: set[bytes] | None) -> tuple[TrialCounts, list[TrialGap]]:
        """The flow of forms. ``shown`` are the entries that were revealed; ``None`` before that."""
        n, gaps = Counter[str](), list[TrialGap]()
        for one in self.participants.values():
            for number, day, state in self.visits(one, today):
                n[state] += 1
                if forms := one.visit(number, What.FORM):
                    n["late"] += (forms[0].hlc >> 16) // DAY_MS > day + FORM_DAYS
                    n["conflicting" if self.is_conflict(forms) else "corrected"] += len(forms) > 1
                    n["unconsented"] += not all(self._is_consented(one, each) for each in forms)
                    if shown is not None:
                        is_shown = all(each.id in shown for each in forms)
                        state = (
                            "revealed" if is_shown else "erased" if one.is_erased else "withheld"
                        )
                        n[state] += 1
                if state in ("silent", "withheld"):
                    gaps.append(TrialGap(participant=one.label, visit=number, state=state))
        for each in self.committed if shown is not None else ():
            is_form = each.name in self.participants and self._is_form(each)
            is_counted = is_form or each.name in self._erased
            n["other_withheld"] += not is_counted and each.id not in (shown or ())
        n["retracted"] = len(self.retracted)
        ever = {each.name for each in self.entries if each.what == What.CONSENT}
        n["unenrolled"] = len(ever) - len(self.participants)
        n["enrolled"] = len(self.participants)
        n["due"] = n["committed"] + n["missing"] + n["silent"]
        return TrialCounts(**n), gaps

    def is_conflict(self, forms: Sequence[Step]) -> bool:
        """Whether a visit's newest form was written without knowing the one before it."""
        if len(forms) < 2 or forms[-1].device == forms[-2].device:
            return False
        before, seen = forms[-2], forms[-1].items
        if before.id in seen:
            return False
        since = (e for e in self.entries if e.id in seen and e.id in self.retracted)
        return not any(each.hlc > before.hlc for each in since)

    def _is_form(self, step: Step) -> bool:
        stands = step.what == What.FORM and step.id not in self.retracted
        return stands and 1 <= step.number <= len(self.terms.visits)

    def _is_consented(self, one: Participant, form: Step) -> bool:
        """Whether a consent to a form's version stood when it was written, and that is approved."""
        first = one.visit(form.number, What.FORM)[0]
        if form.about == first.about:  # a correction of what was collected under that consent
            form = first
        agreed = one.consent_for(one.first.day + self.terms.visits[form.number - 1], form)
        return agreed is not None and agreed.about == form.about and form.about in self.approved

    def compared(self, file: Revealed) -> tuple[set[bytes], int, int]:
        """Which entries a file truly reveals; how many it changed; how many it added or repeats."""
        known = {each.id.hex(): each.commitment for each in self.committed}
        shown, changed, added = set[bytes](), 0, 0
        for item in file.items:
            if (commitment := known.pop(item.id, None)) is None:
                added += 1
            elif commitment == item.commitment:
                shown.add(bytes.fromhex(item.id))
            else:
                changed += 1
        return shown, changed, added
