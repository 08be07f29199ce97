"""What a site writes about a participant: consent, forms, withdrawal and safety reports.

Rule: each is committed at once and sealed to the sponsor and the escrow key. None is written beside
an entry with the pseudonym, so the record is read without naming the patient.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from datetime import timedelta
from enum import StrEnum
from typing import TYPE_CHECKING, Any, Final

from p2pmed.errors import Conflict, Denied, Invalid, NotFound
from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.typed_lookups import (
    day_number_of,
    day_text,
    find_by_id_prefix,
    own_place,
    validated_body,
)
from p2pmed.kinds.fields import DAY_MS
from p2pmed.medical.fhir.json import JsonNumber, encode_json
from p2pmed.medical.fhir.secrecy import hinted_restriction
from p2pmed.medical.offices import office_holder
from p2pmed.medical.public_health.trials import formatters, packets
from p2pmed.medical.public_health.trials.answers import TrialParticipant, TrialVisit, TrialWritten
from p2pmed.medical.public_health.trials.in_records import (
    NAMES,
    closed_as,
    grades,
    key_of,
    names_of,
)
from p2pmed.medical.public_health.trials.rules import (
    SITE_READERS_MAX,
    Step,
    TrialEntry,
    TrialSafety,
    What,
)
from p2pmed.medical.public_health.trials.tally import FORM_DAYS, Board, Participant
from p2pmed.medical.record.access.dates import check_dates
from p2pmed.medical.record.access.medicine_names import free_name, open_category_keys, sealing_key
from p2pmed.medical.record.access.record_category import decide_entry_category
from p2pmed.medical.record.decided_entries import DecidedEntry, categorised_contents
from p2pmed.medical.record.erasure_rules import is_erased
from p2pmed.medical.record.keys.category_keys import CategoryKey
from p2pmed.medical.record.links import LINKS, linked_pseudonyms
from p2pmed.medical.record.named_things import UnlinkableNameUse
from p2pmed.medical.record.names.anonymiser import Names
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES
from p2pmed.mesh.membership import member
from p2pmed.sentences import say
from p2pmed.values import Redacted, replace

if TYPE_CHECKING:
    from p2pmed.medical.public_health.trials.context import TrialsContext

ADULT_MONTHS: Final = 18 * 12
REPORT_DAYS: Final = 1
"""From an event to the site's safety report. No regulator confirmed it."""
ONSET_DAYS: Final = 7
"""So long after the day that a safety report gives, the record may date the same event."""
_DEATH: Final = 3
WATCHED_DAYS: Final = 30
"""After a withdrawal, which the event itself may have caused. No regulator confirmed it."""


class ConsentBy(StrEnum):
    """Who signed the paper of consent."""

    PATIENT = "patient"
    WITNESS = "witness"
    """The patient cannot write, and agreed before an impartial witness."""
    GUARDIAN = "guardian"


class SafetyGrade(StrEnum):
    """How serious an adverse event is."""

    DEATH = "death"
    DANGER = "danger-to-life"
    SERIOUS = "serious"
    NOT = "not-serious"


class TrialEnrolment(Redacted):
    """A patient in a trial."""

    patient: bytes
    """The registration whose key gives the name."""
    under: CategoryKey
    name: bytes
    label: str


class TrialSite:
    """One trial at this facility."""

    def __init__(self, node: TrialsContext, board: Board) -> None:
        self._node, self._board, self._place = node, board, own_place(node.desk)
        self._today = node.desk.days.this_day()

    def seat(self, patient: bytes) -> TrialEnrolment | None:
        """The patient's place in the trial, under any linked registration."""
        return next(iter(self._enrolments(patient)), None)

    def _enrolments(self, patient: bytes) -> list[TrialEnrolment]:
        """The earliest first. Several after a late link, or if two devices each enrolled one."""
        found = [
            (one.first.hlc, TrialEnrolment(each, key, name, one.label))
            for each in linked_pseudonyms(self._node.state(), patient)
            for key, name, _ in names_of(self._node, each)
            if (one := self._board.participants.get(name))
        ]
        return [enrolment for _, enrolment in sorted(found, key=lambda each: each[0])]

    async def consent(
        self, patient: bytes, version: int, how: ConsentBy, day: int | None
    ) -> Receipt:
        """Enrol a patient, or record the consent to a later version."""
        board, enrolment = self._board, self.seat(patient)
        state = board.state(self._today if day is None else day)
        if enrolment is None and (state != "enrolling" or board.state(self._today) == "overdue"):
            raise Conflict(formatters.STATES[state if state == "registered" else "closed"])
        signed = self._signed(version, day)
        if enrolment is None and self._elsewhere() and self._has_closed_link(patient):
            raise Invalid(
                "a linked registration does not open here, and may be enrolled at another site",
                hint="ask the patient for a grant to that record, then record the consent",
            )
        one = board.participants[enrolment.name] if enrolment else None
        is_same = one and (one.standing.what, one.standing.about) == (What.CONSENT, signed.id)
        if one and is_same and day in (None, one.standing.day):
            raise Conflict("this consent is recorded already")
        if one and one.standing.what == What.WITHDRAWAL and day is None:
            _must_follow(self._today, one)
        if day is not None:
            _must_follow(day, one)
            if day < (signed.hlc >> 16) // DAY_MS - 1:  # the site's day may be behind the sponsor's
                raise Invalid.of("day", "that is before this version was written")
        await self._must_be_able(patient, how, day)
        ours = (e.number for e in board.entries if (e.what, e.place) == (What.CONSENT, self._place))
        count = one.first.number if one else max(ours, default=0) + 1
        enrolment = enrolment or self._new_enrolment(patient, count)
        return await self._write(enrolment, What.CONSENT, count, day, {"how": how.value}, signed)

    def _elsewhere(self) -> bool:
        """Whether another site has participants."""
        return any(each.first.place != self._place for each in self._board.participants.values())

    def _has_closed_link(self, patient: bytes) -> bool:
        """Whether this person has a registration whose events and enrolments are not seen here."""
        node, state = self._node, self._node.state()
        others = [
            e for e in linked_pseudonyms(state, patient) if e != patient and not is_erased(state, e)
        ]
        category = hinted_restriction(self._board.terms.title) or UnlinkableNameUse.TRIAL.category
        return any(next(open_category_keys(node, each, category), None) is None for each in others)

    def _signed(self, number: int, day: int | None) -> Step:
        """The version in force, or an earlier one that held on the day of a paper."""
        board, in_force = self._board, self.in_force()
        for each in board.versions[number - 1 : number] if number > 0 else ():
            held = day is not None and board.held_on(each.id, day) and self._place in each.sites
            if held or each.id == in_force.id:
                return each
        raise self._must_consent()

    def _must_consent(self, hint: str = "") -> Conflict:
        number = self._board.number_of(self.in_force().id)
        return Conflict(say("the patient must consent to version {0}", number), hint=hint)

    async def form(
        self, patient: bytes, visit: int, response: Mapping[str, Any], reason: str
    ) -> Receipt:
        """Commit a visit's case form; a second one corrects the first, which stays."""
        enrolment, one = self.may_fill(patient, visit)
        if one.visit(visit, What.FORM) and not reason.strip():
            raise Conflict("this visit has a form: say why it is corrected", field="reason")
        if not reason.strip():
            hint = "if the visit took place before that, say so as the reason"
            if one.standing.what == What.WITHDRAWAL:
                raise Conflict("this participant has withdrawn", hint=hint)
            if one.standing.about != self.in_force().id:
                raise self._must_consent(hint)
        if not one.visit(visit, What.FORM):
            await self._must_have_lived(patient, self._planned(one, visit) - FORM_DAYS)
        names = await self._names(enrolment)
        if names.without(typed := _texts(_answers(response))) != typed:
            raise Invalid(
                "an answer has the patient's name or number, and the form will be published",
                hint="nothing was saved: correct these answers",
            )
        said = {"answers": response} | ({"reason": reason.strip()} if reason.strip() else {})
        version, last = self.version_for(one, visit), (None, *one.visit(visit, What.FORM))[-1]
        return await self._write(enrolment, What.FORM, visit, None, said, version, target=last)

    def may_fill(self, patient: bytes, visit: int) -> tuple[TrialEnrolment, Participant]:
        """Raises ``Invalid`` unless a form of this visit may be committed."""
        enrolment, one = self._visited(patient, visit)
        self.version_for(one, visit)
        return enrolment, one

    def version_for(self, one: Participant, visit: int) -> Step:
        """The version whose form a visit takes. Raises ``ConfigError`` if it takes none.

        A form is corrected in its own version, also after a withdrawal: it stays counted, so a
        value that is known to be false must not have to stay with it. A visit up to the day of a
        withdrawal, or before a new version, takes the version that was consented to last.
        """
        board, planned = self._board, self._planned(one, visit)
        forms = one.visit(visit, What.FORM)
        if (agreed := forms[0] if forms else one.consent_for(planned)) is None:
            raise _not_due(one)
        own = next((each for each in board.versions if each.id == agreed.about), None)
        is_over = forms or one.standing.what == What.WITHDRAWAL
        if own and (is_over or own.id == self.in_force().id or board.held_on(own.id, planned)):
            return own
        raise self._must_consent()

    async def missing(self, patient: bytes, visit: int, reason: str) -> Receipt:
        """Declare that a visit has no form."""
        enrolment, one = self._visited(patient, visit)
        if one.visit(visit, What.FORM):
            raise Conflict("this visit has a form")
        if one.consent_for(self._planned(one, visit)) is None:
            raise _not_due(one)
        return await self._write(enrolment, What.MISSING, visit, None, {"reason": _said(reason)})

    async def withdraw(self, patient: bytes, reason: str, day: int | None = None) -> Receipt:
        """End a participant's consent; nobody has to say why."""
        self._enrolled(patient)
        every = self._board.participants
        enrolments = [
            e for e in self._enrolments(patient) if every[e.name].standing.what != What.WITHDRAWAL
        ]
        if not enrolments:
            raise Conflict("this participant has withdrawn")
        if day is None:  # today, or the day of the death
            last = await self._node.charts._lived_day(patient, None, or_last=True)
            day = max(last, *(every[each.name].standing.day for each in enrolments))
            day = None if day >= self._today else day
        else:
            for each in enrolments:
                _must_follow(day, every[each.name])
        said = {"reason": reason.strip() or "no reason given"}
        receipts = [await self._write(each, What.WITHDRAWAL, 0, day, said) for each in enrolments]
        return receipts[0]

    async def safety(
        self,
        patient: bytes,
        text: str,
        grade: SafetyGrade,
        *,
        expected: bool,
        day: int | None = None,
    ) -> Receipt:
        """Report an adverse event, whatever has become of the consent or the trial."""
        said: dict[str, Any] = {"text": _said(text), "grade": grade.value, "expected": expected}
        if day is not None:
            said["began"] = day_text(day)
            await check_dates(self._node, [("day", said["began"])])
        first = self._enrolled(patient)[0]
        return await self._write(self._own(patient) or first, What.SAFETY, 0, None, said)

    async def retract(self, patient: bytes, digits: str, reason: str) -> Receipt:
        """Say that an entry should not have been written; it stays committed."""
        self._enrolled(patient)
        enrolments, board = {each.name: each for each in self._enrolments(patient)}, self._board
        ours = {e.id: e for e in board.entries if e.name in enrolments and e.place == self._place}
        step = ours[find_by_id_prefix(ours, digits, "entry", "see `p2pmed patient timeline`")]
        if step.id in board.retracted:
            raise Conflict("this entry was taken back already")
        if step.what == What.RETRACTION:
            raise Conflict("a retraction cannot be taken back", hint="write the entry again")
        one = board.participants[step.name]
        if step == one.first and any(e.what != What.RETRACTION for e in one.steps if e != step):
            raise Conflict(
                "an enrolment cannot be taken back while other entries stand",
                hint="take those back first, or withdraw the participant",
            )
        said = {"entry": step.id.hex(), "reason": _said(reason)}
        return await self._write(enrolments[step.name], What.RETRACTION, 0, None, said, target=step)

    def in_force(self) -> Step:
        """The version that holds. Raises ``Invalid`` unless one names this site."""
        version = self._board.in_force
        if version is None or self._place not in version.sites:
            raise Invalid("no approved version of this trial names this facility")
        return version

    async def participants(self) -> list[TrialParticipant]:
        """Those enrolled here; with names, as far as this device has the keys of their records.

        Somebody who has moved here is listed too while a safety report is owed: the site that
        enrolled them may not be able to read the event.
        """
        ours = [e for e in self._board.participants.values() if e.first.place == self._place]
        paced = self._node.desk.paced
        patients = [self._patient(each) async for each in paced(ours, 20)]
        async for enrolment in paced(await self._moved(), 20):
            ours.append(self._board.participants[enrolment.name])
            patients.append(enrolment.patient)
        linked = {who: linked_pseudonyms(self._node.state(), who) for who in patients if who}
        people = await self._node.visits._people([e for some in linked.values() for e in some])
        serious = await self._node.reactions.serious(people) if people else {}
        found = []
        async for one, who in paced(zip(ours, patients, strict=True), 20):
            person = people.get(who) if who else None
            shown = self.shown(one, who, person.name if person else "")
            first = self.seat(who) if who else None
            if who and shown.version:
                shown = replace(shown, has_closed_link=self._has_closed_link(who))
            if first and first.name != one.first.name:  # the mark stands at the first
                shown = replace(shown, same_as=first.label)
            elif who and person:
                died = max((people[e].died for e in linked[who] if e in people), key=len)
                since = await self._owes(one, who, died, serious.get(who, []))
                is_late = bool(since) and since < day_text(self._today - REPORT_DAYS)
                shown = replace(shown, has_died=bool(died and shown.version))
                shown = replace(
                    shown, must_report=bool(since), report_since=since, is_overdue=is_late
                )
            if one.first.place == self._place or shown.must_report:
                found.append(shown)
        return found

    async def _moved(self) -> list[TrialEnrolment]:
        """The places of other sites' participants who have a linked registration."""
        if not (self._elsewhere() and self._place in self._board.sites):
            return []
        links = [row for _, row in LINKS.scan(self._node.state()) if not row.undone_by]
        enrolments = [self.seat(each.one) async for each in self._node.desk.paced(links, 20)]
        every, once = self._board.participants, {each.name: each for each in enrolments if each}
        return [
            enrolment for name, enrolment in once.items() if every[name].first.place != self._place
        ]

    async def of_patient(self, patient: bytes) -> TrialParticipant | None:
        """A patient's participant; with the entries of later numbers, so they can be taken back."""
        if not (enrolments := self._enrolments(patient)):
            return None
        first, *later = (self._board.participants[each.name] for each in enrolments)
        more = [
            replace(entry, participant=one.label)
            for one in later
            for entry in self.shown(one, patient).entries
        ]
        shown = self.shown(first, patient)
        is_closed = bool(shown.version) and self._has_closed_link(patient)
        return replace(shown, entries=(*shown.entries, *more), has_closed_link=is_closed)

    async def _owes(
        self,
        one: Participant,
        patient: bytes,
        died: str,
        serious: list[tuple[str, int]],
    ) -> str:
        """The day of the first event during the trial without a report of its own, if any."""
        gravity = self._node.reactions.gravity
        began, end = day_text(one.first.day), one.standing
        left = day_text(end.day + WATCHED_DAYS) if end.what == What.WITHDRAWAL else "9999"
        is_undated = bool(died) and not died[:4].isdecimal()
        died = began if is_undated else died
        every = [*serious, *([(died[:10], gravity("death"))] if died else ())]
        events = [(day, grave) for day, grave in every if began[: len(day)] <= day <= left]
        if not events:
            return ""
        sent = []
        for enrolment in self._enrolments(patient):
            steps = self._board.participants[enrolment.name].steps
            reports = (each.id for each in steps if each.what == What.SAFETY)
            sent += await grades(self._node, enrolment.patient, reports)
        reported = [
            ("" if is_undated and grade == SafetyGrade.DEATH else since, written, gravity(grade))
            for since, written, grade in sent
        ]
        return min(unreported(events, reported), default="")

    def shown(self, one: Participant, patient: bytes | None, name: str = "") -> TrialParticipant:
        """A participant with the state of each visit."""
        board, is_in = self._board, one.standing.what == What.CONSENT and not one.is_erased
        visits, name_of = board.visits(one, self._today), one.first.name
        has_some = any(each.what == What.RETRACTION for each in one.steps)
        is_behind = is_in and bool(board.in_force and board.in_force.id != one.standing.about)
        gone = (
            [e for e in board.entries if e.name == name_of and e.id in board.retracted]
            if has_some
            else []
        )
        return TrialParticipant(
            participant=one.label,
            patient=patient,
            name=name,
            version=board.number_of(one.standing.about) if is_in else 0,
            must_consent=is_behind,
            typed_twice=tuple(
                number
                for number in range(1, len(board.terms.visits) + 1)
                if board.is_conflict(one.visit(number, What.FORM))
            ),
            visits=tuple(
                TrialVisit(
                    number=number,
                    day=day_text(at),
                    state=state,
                    before_withdrawal=not (is_in or one.is_erased) and bool(one.consent_for(at)),
                    before_version=is_behind and board.held_on(one.standing.about, at),
                )
                for number, at, state in visits
            ),
            entries=tuple(
                TrialWritten(
                    entry=each.id,
                    what=each.what.value,
                    visit=each.number if each.what in (What.FORM, What.MISSING) else 0,
                    day=day_text(each.day),
                    retracted=each.id in board.retracted,
                    by=self._node.desk.describe(each.device).name or "",
                )
                for each in sorted((*one.steps, *gone), key=lambda e: (e.hlc, e.id))
                if each.what != What.RETRACTION
            ),
        )

    def _patient(self, one: Participant) -> bytes | None:
        node, entry = self._node, self._node.find(one.first.id)
        body = node.body(entry) if entry and not entry.is_blank else None
        reported = body.who if isinstance(body, TrialEntry) else ()
        for patient in packets.unwrapped(
            reported, list(node.desk.secrets().values()), one.first.name
        ):
            if any(name == one.first.name for _, name, _ in names_of(node, patient)):
                return patient
        return None

    async def _must_be_able(self, patient: bytes, how: ConsentBy, day: int | None) -> None:
        charts = self._node.charts
        on = DAY_ZERO + timedelta(days=await charts._lived_day(patient, day))
        with self._node.reader.nameless():
            age = (await charts.read(patient, day=on)).age
        if how != ConsentBy.GUARDIAN and (not age.is_known or age.youngest < ADULT_MONTHS):
            raise Invalid(
                "the record does not show that this patient is 18 or older",
                hint="correct the date of birth, or let a guardian consent",
            )

    async def _must_have_lived(self, patient: bytes, day: int) -> None:
        """A form of a visit after the death is somebody else's."""
        died = await self._node.people.died(patient, unnamed=True)
        if died[:4].isdecimal() and died < day_text(day)[: len(died)]:
            raise Conflict(
                "the record says that this patient had died by that date", code="patient-died"
            )

    def _own(self, patient: bytes) -> TrialEnrolment | None:
        """The place of this very registration, while it is enrolled: a link may be a mistake."""
        every = self._board.participants
        own = (each for each in self._enrolments(patient) if each.patient == patient)
        return next((e for e in own if every[e.name].standing.what == What.CONSENT), None)

    def _planned(self, one: Participant, visit: int) -> int:
        return one.first.day + self._board.terms.visits[visit - 1]

    async def _names(self, enrolment: TrialEnrolment) -> Names:
        with self._node.reader.nameless():
            return await self._node.people.sure_names(enrolment.patient)

    def _new_enrolment(self, patient: bytes, number: int) -> TrialEnrolment:
        node, secret = self._node, hinted_restriction(self._board.terms.title)
        under = sealing_key(node, patient, secret, needed=secret is not None)
        under = under or node.opener.ring(patient).current(UnlinkableNameUse.TRIAL.category)
        name = free_name(node, under, patient, NAMES)
        return TrialEnrolment(patient, under, name, f"{self._place} {number}-{name.hex()[:4]}")

    def _enrolled(self, patient: bytes) -> tuple[TrialEnrolment, Participant]:
        if self._place not in self._board.sites:
            raise Denied("no approved version of this trial names this facility")
        if (enrolment := self.seat(patient)) is None:
            raise NotFound("this device knows of no consent of this patient to this trial")
        return enrolment, self._board.participants[enrolment.name]

    def _visited(self, patient: bytes, visit: int) -> tuple[TrialEnrolment, Participant]:
        (enrolment, one), days = self._enrolled(patient), self._board.terms.visits
        if (own := self._own(patient)) and own.name != enrolment.name:
            raise Invalid(
                say("{0} is the same person as {1}.", own.label, enrolment.label),
                hint="if so, use the earlier number's registration; if not, undo the link",
            )
        if not 1 <= visit <= len(days):
            raise Invalid(say("this trial has the visits 1 to {0}", len(days)))
        if self._today < (day := self._planned(one, visit)) - FORM_DAYS:
            raise Invalid(say("this visit is planned for {0}", day_text(day)))
        return enrolment, one

    def _packed(
        self,
        enrolment: TrialEnrolment,
        decided: DecidedEntry[packets.Item],
        readers: Iterable[bytes],
    ) -> packets.Packet:
        """By the patient's current key. What this device cannot close stays out of the record."""
        item = categorised_contents(decided)
        category = (
            enrolment.under.category
            if enrolment.under.category in RESTRICTED_CATEGORIES
            else decided.category
        )
        under = sealing_key(
            self._node,
            enrolment.patient,
            category or UnlinkableNameUse.TRIAL.category,
            needed=False,
        )
        key = key_of(under, item.commitment) if under else self._node.desk.entropy.token(32)
        escrow = packets.escrow_key(self._board.terms.points)
        return packets.packed(decided, key, [escrow, *readers])

    async def _write(
        self,
        enrolment: TrialEnrolment,
        what: What,
        number: int,
        day: int | None,
        said: Mapping[str, Any],
        version: Step | None = None,
        *,
        target: Step | None = None,
    ) -> Receipt:
        desk, board = self._node.desk, self._board
        if free := [each for each in ("text", "reason") if each in said]:
            names = await self._names(
                enrolment
            )  # taken out, not refused: a safety report never waits
            said = {**said, **{each: names.without(said[each]) for each in free}}
        if day is not None and not board.terms.day <= day <= self._today:
            raise Invalid.of("day", "it is in the future, or before the trial was registered")
        day = self._today if day is None else day
        version = version or board.in_force or board.versions[0]
        head = {"what": what.value, "participant": enrolment.label, "day": day_text(day)}
        head["version"] = JsonNumber(board.number_of(version.id))
        head |= {"visit": JsonNumber(number)} if what in (What.FORM, What.MISSING) else {}
        content = encode_json({**head, **said}).decode()
        item, is_safety = packets.salted(content, desk.entropy), what == What.SAFETY
        is_told = is_safety or (target is not None and target.what == What.SAFETY)
        reported = (board.sponsor, *([board.terms.board] if is_told else ()))
        readers = [
            each.box_key for device in reported if (each := office_holder(desk.state(), device))
        ]
        decided = await decide_entry_category(
            self._node,
            enrolment.patient,
            item,
            typed=lambda _: hinted_restriction(_texts(dict(said))),
            given=lambda _: closed_as(self._node, enrolment.patient, target.id) if target else None,
        )
        body = (TrialSafety if is_safety else TrialEntry)(
            trial=board.id,
            version=version.id,
            what=what,
            number=number,
            day=day,
            packet=self._packed(enrolment, decided, readers),
            who=self._who(enrolment) if what == What.CONSENT else (),
            target=target.id if target else b"",
        )
        return await desk.submit(validated_body(lambda: body), patient=enrolment.name)

    def _who(self, enrolment: TrialEnrolment) -> tuple[bytes, ...]:
        desk, me = self._node.desk, member(self._node.state(), self._node.key)
        others = (
            []
            if enrolment.under.category in RESTRICTED_CATEGORIES
            else desk.readers_at(self._place)
        )
        readers = list(dict.fromkeys([*([me.box_key] if me else ()), *others]))[:SITE_READERS_MAX]
        return tuple(packets.wrapped(each, enrolment.patient, enrolment.name) for each in readers)


def unreported(events: Iterable[tuple[str, int]], sent: list[tuple[str, str, int]]) -> list[str]:
    """The days of ``events`` without a report; a report settles one day, so it hides no other.

    An event is its day and gravity; a report is its event's day or "", its own day and gravity.
    """
    owed = dict(sorted(events))  # the gravest of each day
    for began, written, grave in sorted(sent, key=lambda e: (not e[0], e[1], e[2])):
        fitting = [d for d, was in owed.items() if began[: len(d)] <= d <= written and was <= grave]
        deaths = [d for d, was in owed.items() if was == grave == _DEATH and d <= written]
        if deaths:  # a person dies once, however many days the record has for it
            owed = {d: was for d, was in owed.items() if d not in (*deaths, began)}
            continue
        if began:
            last = day_text((day_number_of(began) or 0) + ONSET_DAYS)
            fitting = [d for d in fitting if d <= last]
        if fitting:
            del owed[fitting[0] if began else max(fitting, key=lambda day: (owed[day], day))]
    return list(owed)


def _not_due(one: Participant) -> Conflict:
    if one.standing.what == What.WITHDRAWAL:
        return Conflict("this participant has withdrawn")
    return Conflict("this visit is not due: the participant had withdrawn at that time")


def _must_follow(day: int, one: Participant | None) -> None:
    """A paper that is typed in late must not undo what the participant has said since."""
    if one and day < one.standing.day:
        raise Conflict.of(
            "day", "this participant decided again on {0}", day_text(one.standing.day)
        )


def _answers(value: Any) -> list[Any]:
    """What was answered in a QuestionnaireResponse, without its questions."""
    found = []
    for each in (*value.get("item", ()), *value.get("answer", ())):
        found += [each.get("valueString"), *_answers(each)]
    return found


def _said(text: str) -> str:
    if not text.strip():
        raise Invalid("nothing was answered")
    return text.strip()


def _texts(value: Any) -> str:
    """All words of a JSON value."""
    if isinstance(value, dict | list):
        return "; ".join(map(_texts, value.values() if isinstance(value, dict) else value))
    return value if isinstance(value, str) else ""
