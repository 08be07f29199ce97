"""One dispute, opened for one reader: its texts, its decision, and what it waits for.

Rule: a party reads what the other said, and arbiters also what was handed in for them alone. The
office holds the dispute's key to pass it on, and is shown no evidence. An arbiter is shown nothing
after being replaced or losing the qualification, and no evidence once the dispute has ended.
"""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from functools import cached_property
from typing import TYPE_CHECKING, Any, Final, TypeVar

from p2pmed.errors import REQUEST_ERRORS, DecodeError, NotFound
from p2pmed.identity import sealing
from p2pmed.identity.persons import PersonKeys
from p2pmed.kinds.fields import DAY_MS
from p2pmed.medical.fhir.secrecy import hinted_restriction
from p2pmed.medical.insurance.arbitration import rules
from p2pmed.medical.insurance.arbitration.answers import Stage
from p2pmed.medical.insurance.arbitration.rules import PURPOSE, Side, Step, StepRow
from p2pmed.medical.insurance.arbitration.texts import (
    TEXT_BYTES_MAX,
    Complaint,
    Opinion,
    Statement,
    decide,
)
from p2pmed.medical.offices import holds_office
from p2pmed.medical.record.access.patient_keys import UnlockedKeys
from p2pmed.medical.record.decided_entries import sealed_category
from p2pmed.medical.record.keys.category_keys import Category, CategoryKey
from p2pmed.medical.record.named_things import key_of_one, unwrapped_key
from p2pmed.medical.record.sealed_body import open_body
from p2pmed.mesh.membership import member
from p2pmed.mesh.postponed_steps import all_postponed
from p2pmed.mesh.successors import acts_as_device
from p2pmed.values import Redacted
from p2pmed.wire import cbor, codec
from p2pmed.wire.codec import Wire
from p2pmed.wire.hashing import labelled_digest

if TYPE_CHECKING:
    from p2pmed.medical.context import Records

T = TypeVar("T", bound=Wire)
OFFICE: Final = "office"
ARBITER: Final = "arbiter"
OFFICE_STEPS: Final = ("arbitration.seat", "arbitration.close")
ENDED: Final = (Stage.CLOSED, Stage.WITHDRAWN, Stage.UNREADABLE)


def speaker_of(unlocked_keys: UnlockedKeys, name: bytes) -> PersonKeys:
    """The patient's keys for the dispute ``name``: the same with every later card, and nobody can
    tell whose they are.
    """
    seed = unlocked_keys.secrets.sign(cbor.encode(["p2pmed/1", PURPOSE, name]), generation=0)
    return PersonKeys(
        labelled_digest("arbitration sign", seed), labelled_digest("arbitration box", seed)
    )


def text_key(key: bytes) -> CategoryKey:
    """A dispute's or a statement's key, as sealed bodies take it."""
    return key_of_one(key, labelled_digest("arbitration key", key)[:16], Category.INSURANCE)


def secret_in_text(text: Complaint | Statement | Opinion) -> Category | None:
    """Return the restricted category that a dispute's text or its file name hints at, if any."""
    said = text.statement if isinstance(text, Complaint) else text
    typed = (said.reasons,) if isinstance(said, Opinion) else (said.words, said.file_name)
    return next(filter(None, map(hinted_restriction, typed)), None)


class Outcome(Redacted, kw_only=True):
    """A panel's decision, and the votes that made it certain."""

    opinion: Opinion
    votes: tuple[StepRow, ...]

    @property
    def appeal_until(self) -> int:
        """The end of the time to appeal, in milliseconds since 1970."""
        return self.votes[-1].at + rules.APPEAL_DAYS * DAY_MS


class DisputeFile:
    """A dispute as this device, the person signed in, or the holder of a card reads it."""

    def __init__(self, node: Records, dispute: bytes, card: UnlockedKeys | None = None) -> None:
        self._node, self.id, self._state = node, dispute, node.state()
        row = rules.DISPUTES.get(self._state, dispute)
        if row is None:
            raise NotFound(rules.Refused.UNKNOWN.meaning, hint="see `p2pmed arbitration list`")
        self.row, self.matter, self.now = row, row.matter, node.desk.now_ms()
        self.steps = rules.steps(self._state, dispute)
        self.panels = self.of(Step.PANEL)
        self.speaker = speaker_of(card, row.subject) if card else None
        self._types: dict[bytes, str] = {}
        """The sealed type of each text that was opened."""

    def of(self, step: Step, panel: StepRow | None = None) -> list[StepRow]:
        """The steps of one sort, of all panels or of one."""
        found = (each for each in self.steps if each.step is step)
        return [each for each in found if panel is None or each.panel == panel.id]

    @cached_property
    def role(self) -> str:
        """The reader's part: a side, ``arbiter`` or ``office``; empty for a stranger."""
        node, matter = self._node, self.matter
        if self.speaker:
            return Side.PATIENT if self.speaker.person == matter.speaker else ""
        if side := rules.side_of(self._state, matter, node.key, member(self._state, node.key)):
            return side
        person = node.sessions.person
        is_on_panel = bool(self.panels) and person in self.panels[-1].people
        if is_on_panel and not rules.unfit(self._state, matter, person, self.now):
            return ARBITER
        return OFFICE if holds_office(node.desk, matter.office) else ""

    @cached_property
    def _secrets(self) -> Mapping[bytes, Any]:
        if self.speaker:
            return {sealing.public_key_id(self.speaker.box_public): self.speaker.box_secret}
        sessions = self._node.sessions
        own = sessions._own_vault.kept([sessions._person_box]) if self.role == ARBITER else {}
        return {**self._node.desk.secrets(), **own}

    def _body(self, name: bytes) -> Any:
        entry = self._node.find(name)
        return self._node.body(entry) if entry else None

    def _shared_key(self, *names: bytes) -> bytes | None:
        reported = [each for name in names for each in getattr(self._body(name), "told", ())]
        network, subject = self._node.network, self.row.subject
        return unwrapped_key(reported, self._secrets, domain=PURPOSE, network=network, name=subject)

    @cached_property
    def key(self) -> bytes | None:
        """The dispute's key, if the reader has a part in it."""
        return (
            self._shared_key(self.id, *(each.id for each in self.panels[-1:]))
            if self.role
            else None
        )

    def is_private(self, step: StepRow) -> bool:
        """Whether a statement is for the arbiters alone."""
        return bool(getattr(self._body(step.id), "told", ()))

    def _text(self, name: bytes, key: bytes | None, sort: type[T]) -> T | None:
        entry, opener = self._node.find(name), self._node.opener
        if key is None or entry is None or entry.is_blank:
            return None
        sealed, place = self._body(name).sealed, opener.place(entry.envelope.subject, entry.author)
        with suppress(*REQUEST_ERRORS, DecodeError):
            parts = opener.parts(sealed.parts)
            opened = open_body(sealed, key=text_key(key), place=place, parts=parts)
            self._types[name] = opened.type
            return codec.decode(opened.resource, sort, limit=TEXT_BYTES_MAX)
        return None

    def category_of(self, name: bytes, text: Statement | Opinion) -> Category | None:
        """Return the restricted category under which a dispute's text was encrypted, if any."""
        return sealed_category(self._types[name], lambda: secret_in_text(text))

    @cached_property
    def complaint(self) -> Complaint | None:
        """``None`` if it does not open here."""
        return self._text(self.id, self.key, Complaint)

    def statement(self, step: StepRow) -> Statement | None:
        """``None`` if it does not open here."""
        key = self._shared_key(step.id) if self.is_private(step) else self.key
        return self._text(step.id, key, Statement)

    def opinions(self, panel: StepRow) -> dict[StepRow, Opinion]:
        """A panel's votes, the oldest first. One that grants what nobody asked for is left out."""
        found = {each: self._text(each.id, self.key, Opinion) for each in self.of(Step.VOTE, panel)}
        requested = self.complaint
        return {
            at: each
            for at, each in found.items()
            if each and requested and requested.admits(each.amount)
        }

    def outcome_of(self, panel: StepRow) -> Outcome | None:
        """What a panel has decided; ``None`` while it has not."""
        votes = self.opinions(panel)
        for count in range(1, len(votes) + 1):
            assert self.complaint is not None  # no vote is read without it
            if made := decide(self.complaint, list(votes.values())[:count], len(panel.people)):
                return Outcome(opinion=made, votes=tuple(votes)[:count])
        return None

    @cached_property
    def outcome(self) -> Outcome | None:
        """The last panel's decision."""
        return self.outcome_of(self.panels[-1]) if self.panels else None

    @cached_property
    def waiting(self) -> frozenset[Side]:
        """The parties that lost something, and have not accepted the decision."""
        requested, matter = self.complaint, self.matter
        if self.outcome is None or requested is None:
            return frozenset()
        amount = self.outcome.opinion.amount
        lost = {matter.claimant: amount != requested.sought, matter.respondent: amount is not None}
        accepted = {each.side for each in self.of(Step.ACCEPT, self.panels[-1])}
        return frozenset(side for side, has_lost in lost.items() if has_lost) - accepted

    @cached_property
    def stage(self) -> Stage:
        """What it waits for. An appeal that was written in time counts, however late it arrives."""
        return Stage.NOT_KNOWN if self._is_missing_step() else self._stage_by_steps()

    def _is_missing_step(self) -> bool:
        """Whether a step of the office waits here for what it rests on."""
        waiting = (name for name, row in all_postponed(self._state) if row.kind in OFFICE_STEPS)
        found = filter(None, map(self._node.find, waiting))
        entries = (
            each for each in found if acts_as_device(self._state, each.author, self.matter.office)
        )
        return any(getattr(self._node.body(each), "dispute", b"") == self.id for each in entries)

    def _stage_by_steps(self) -> Stage:
        panel, outcome = self.panels[-1] if self.panels else None, self.outcome
        if self.complaint is None:
            return Stage.UNREADABLE
        if any(self._is_before_decision(each) for each in self.of(Step.WITHDRAW)):
            return Stage.WITHDRAWN
        if panel is None:
            return Stage.PANEL
        if outcome is None:
            received = rules.is_heard(self._state, self.id, self.row, self.now)
            return Stage.VOTES if received else Stage.ANSWER
        appeals = () if panel.appeal else self.of(Step.APPEAL, panel)
        if any(each.at <= outcome.appeal_until for each in appeals):
            return Stage.APPEALED
        if self.of(Step.CLOSE, panel):
            return Stage.CLOSED
        is_open = self.waiting and not panel.appeal and self.now <= outcome.appeal_until
        return Stage.DECIDED if is_open else Stage.TO_CLOSE

    def _is_before_decision(self, withdrawal: StepRow) -> bool:
        """A claimant cannot undo a decision by withdrawing."""
        made = filter(None, map(self.outcome_of, self.panels))
        is_late = any(each.votes[-1].hlc < withdrawal.hlc for each in made)
        return not is_late and not self.of(Step.CLOSE)

    def is_about(self, matter: rules.Matter, requested: Complaint) -> bool:
        """Whether a new complaint repeats this one. A claim that has changed is a new matter."""
        own, outcome = self.complaint, self.outcome
        if own is None or self.stage is Stage.WITHDRAWN or own.operation != requested.operation:
            return False
        if (matter.claimant, matter.respondent) != (self.matter.claimant, self.matter.respondent):
            return False
        granted = outcome.opinion.amount if outcome and matter.insurer else None
        return requested.before == (own.before if granted is None else granted)

    @property
    def is_on_appeal(self) -> bool:
        """Whether a panel that is seated now decides finally."""
        return self.stage is Stage.APPEALED or any(each.appeal for each in self.panels)

    @property
    def is_overdue(self) -> bool:
        """Whether a decision should have been made by now."""
        since = max([self.row.at, *(each.at for each in self.of(Step.APPEAL))])
        is_open = self.stage in (Stage.PANEL, Stage.ANSWER, Stage.VOTES, Stage.APPEALED)
        return is_open and self.now > since + rules.DECIDE_DAYS * DAY_MS

    @property
    def owed(self) -> int:
        """What the provider has to pay the patient, by a binding decision."""
        if self.stage is not Stage.CLOSED or self.matter.insurer or self.outcome is None:
            return 0
        return self.outcome.opinion.amount or 0

    def paid(self, side: Side) -> int:
        """What one side says was paid in all."""
        said = (self.statement(each) for each in self.of(Step.EVIDENCE) if each.side == side)
        return max((each.paid for each in said if each), default=0)

    @cached_property
    def may(self) -> dict[str, bool]:
        """The acts that the reader can do now, each with whether the dispute waits for it."""
        role, stage, matter = self.role, self.stage, self.matter
        is_running = stage in (Stage.PANEL, Stage.ANSWER, Stage.VOTES)
        found = {}
        if role in (OFFICE, ARBITER):
            needs_one = stage in (Stage.PANEL, Stage.APPEALED)
            if holds_office(self._node.desk, matter.office) and stage is Stage.TO_CLOSE:
                found["close"] = True
            elif holds_office(self._node.desk, matter.office) and (is_running or needs_one):
                found["seat"] = needs_one or self.is_overdue
            if role == ARBITER and stage is Stage.VOTES:
                voters = (each.people for each in self.of(Step.VOTE, self.panels[-1]))
                found |= {} if (self._node.sessions.person,) in voters else {"vote": True}
            return found
        if role and (is_running or stage is Stage.APPEALED):
            is_silent = all(each.side != role for each in self.steps)
            found["evidence"] = role == matter.respondent and is_silent
        if role == matter.claimant and is_running and not self.of(Step.APPEAL):
            found["withdraw"] = False
        if stage is Stage.DECIDED and role in self.waiting:
            found |= {"accept": True, "appeal": False}
        if self.owed and self.paid(Side(role)) < self.owed:
            found["paid"] = True
        return found
