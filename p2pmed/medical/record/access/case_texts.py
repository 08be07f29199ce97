"""Texts under a key of one case: written in parts, told of before they are read.

Rule of this file: what is read under a case's key is a reading like any other. An ``audit.read``
that names the case where a grant would stand is durable on this disk before any plaintext is
handed out; what this device itself wrote since it was opened is not told again. Shared by
``referrals`` and ``consultations``.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from functools import partial
from typing import TYPE_CHECKING, TypeVar

from p2pmed.errors import Denied, NotFound
from p2pmed.functions.desk import Desk
from p2pmed.functions.hooks import Result
from p2pmed.identity.credentials import place_covers
from p2pmed.identity.roles import Role
from p2pmed.identity.sealing import public_key_id
from p2pmed.kinds.roles import CARE_ROLES
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.transaction import Entry
from p2pmed.limits import RECORD_BYTES_MAX
from p2pmed.medical.fhir.labels import NARROWEST_CATEGORY
from p2pmed.medical.fhir.resources import Resource, reread_resource
from p2pmed.medical.fhir.secrecy import hinted_restriction
from p2pmed.medical.record.access import lookups
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.ended_access import has_said_no, last_access_decline
from p2pmed.medical.record.access.exposed_keys import exposed_keys
from p2pmed.medical.record.access.late_answers import is_late_answer
from p2pmed.medical.record.access.medicine_names import open_category_keys
from p2pmed.medical.record.access.parties import claimants, devices_at, pharmacy_keys_at, shared_key
from p2pmed.medical.record.access.pieces import must_be_whole
from p2pmed.medical.record.access.record_category import (
    carried_category,
    decide_entry_category,
    with_category,
)
from p2pmed.medical.record.access.role_limit import require_role_for, role_limit
from p2pmed.medical.record.decided_entries import (
    DecidedEntry,
    categorised_contents,
    sealed_category,
    sealed_type,
)
from p2pmed.medical.record.facilities import facility_keys
from p2pmed.medical.record.keys.case_keys import CaseKeys, open_case
from p2pmed.medical.record.keys.keyring import Category, CategoryKey, WrappedKeys
from p2pmed.medical.record.patients import patient_keys
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES
from p2pmed.medical.record.sealed_body import (
    OpenedBody,
    SealedContent,
    SealedDraft,
    body_key,
    open_body,
    seal_body,
)
from p2pmed.mesh.colleagues import is_refused
from p2pmed.mesh.membership import MEMBER_TABLE, member
from p2pmed.mesh.pharmacies import is_only_pharmacy
from p2pmed.sentences import say
from p2pmed.values import replace
from p2pmed.wire import codec
from p2pmed.wire.codec import Wire

if TYPE_CHECKING:
    from p2pmed.medical.access_context import RecordAccess

W = TypeVar("W", bound=Wire)
T = TypeVar("T", bound=Wire | bytes)

PARTIES_AT_A_PLACE_MAX = 4


def sealed_drafts(
    sealed: SealedDraft,
    make: Callable[[SealedContent], Wire],
    *,
    patient: bytes,
    refs: tuple[bytes, ...],
    before: int = 0,
    actor: bytes = b"",
) -> list[Draft]:
    """The drafts of one sealed body, with ``before`` others before them in the submission."""
    parts = [Draft(body=part, subject=patient, refs=refs, actor=actor) for part in sealed.parts]

    def body(ids: Sequence[bytes]) -> Wire:
        return make(sealed.named(ids[before : before + len(parts)]))

    return [*parts, Draft(body=body, subject=patient, refs=refs, actor=actor)]


def own_records(node: RecordAccess, patient: bytes, records: Iterable[bytes]) -> tuple[bytes, ...]:
    """Deduplicate the ids of attached medical records, and raise if one is another patient's."""
    chosen = tuple(dict.fromkeys(records))
    for each in chosen:
        node.desk.refuse_anothers("records", each, patient)
    return chosen


def facility_parties(desk: Desk, place: str) -> list[bytes]:
    """X25519 keys of a facility: its shared key, or those of its carers' devices.

    Raises ``NotFound`` if nobody of that place is known here.
    """
    exposed = exposed_keys(desk)
    if listed := desk.listed_places().get(place):  # the county's list may be older than a put-out
        return exposed.safe(listed.keys) or exposed.safe_keys_at(place) or list(listed.keys)
    devices, me = devices_at(desk, place), member(desk.state(), desk.key)
    shared = shared_key(desk, next(iter(devices))) if devices else None
    found = exposed.safe(filter(None, [shared])) or [row.box_key for row in devices.values()]
    if me and me.place == place and is_only_pharmacy(me):  # it reads what it writes for its place
        found = list(dict.fromkeys((*pharmacy_keys_at(desk, place), *found)))
    if not found:
        raise NotFound(
            say("no clinic, hospital or pharmacy at {0} is known here", repr(place)),
            hint=_why_unknown(desk, place),
        )
    return found[:PARTIES_AT_A_PLACE_MAX]


def referral_parties(desk: Desk, place: str) -> list[bytes]:
    """The readers of a referral; a clinic that refers to its own place means the hospital there.

    That ends with the place's first key, and never holds for a laptop that was refused.
    """
    found, state = facility_parties(desk, place), desk.state()
    me = member(state, desk.key)
    if not me or me.place != place or Role.HOSPITAL in me.roles or facility_keys(state, place):
        return found
    hospitals = (
        row.box_key
        for key, row in claimants(desk, place).items()
        if Role.HOSPITAL in row.roles and not is_refused(state, key)
    )
    return list(dict.fromkeys((*found, *hospitals)))[:PARTIES_AT_A_PLACE_MAX]


def readers_at(desk: Desk, place: str) -> list[bytes]:
    """The readers at a place. A laptop that is not admitted at its own place reads alone."""
    me = member(desk.state(), desk.key)
    if me is None or me.place != place or is_only_pharmacy(me) or CARE_ROLES.isdisjoint(me.roles):
        return facility_parties(desk, place)
    clinic = clinic_of(desk)
    if me.revoked or not (clinic.devices and place):
        return facility_parties(desk, place)
    own = [row.box_key for row in clinic.devices.values() if not is_only_pharmacy(row)]
    return [clinic.key] if clinic.key else own[:PARTIES_AT_A_PLACE_MAX]


def _why_unknown(desk: Desk, place: str) -> str:
    """Say what to do about a place where no facility is known."""
    if suggestion := _hospitals_under(desk, place):
        return suggestion
    rows = (row for _, row in MEMBER_TABLE.scan(desk.state()) if row.place == place)
    if any(Role.COUNTY in row.roles for row in rows):
        return say("a county's office treats nobody: refer to its hospital")
    return say(
        "if it has just joined, its keys have not arrived yet: "
        "let both sync with the county, and try again"
    )


def _hospitals_under(desk: Desk, place: str) -> str:
    """Suggest the hospitals below a place: an invited one has its name after the invitation's."""
    rows = (row for _, row in MEMBER_TABLE.scan(desk.state()) if Role.HOSPITAL in row.roles)
    known = {*desk.listed_places(), *(row.place for row in rows if not row.revoked)}
    below = sorted(each for each in known if place_covers(place, each))
    return say("did you mean {0}?", ", ".join(below[:5])) if below else ""


class Islands:
    """Opens and seals for one kind of case."""

    def __init__(self, node: RecordAccess, purpose: str) -> None:
        self._node = node
        self.purpose = purpose
        """What the wraps are bound to."""

    def keys(self, patient: bytes, wraps: Sequence[WrappedKeys]) -> CaseKeys:
        """What this device, its facility or a card that is here holds of a case.

        Raises ``Denied``.
        """
        opener, network = self._node.opener, self._node.network
        secrets = opener.case_secrets(patient)
        case = open_case(wraps, secrets, network=network, patient=patient, purpose=self.purpose)
        return replace(case, key=opener.fresh_keys.of_case(patient, case.key))

    def is_declined(self, case: Entry) -> bool:
        """Whether a patient's no covers a letter or question; her card still opens it.

        It then opens only with the keys of its categories. What another facility sends afterwards
        is not covered, since she has gone there for it.
        """
        desk, patient = self._node.desk, case.envelope.subject
        if self._node.opener.hand(patient) or not has_said_no(desk, patient):
            return False
        no = last_access_decline(desk, patient)
        return clinic_of(desk).shares_place(case.author) or bool(no and case.envelope.hlc < no.hlc)

    def refuse_withdrawn(self, case: Entry) -> None:
        """Raise ``Denied`` if the patient's decline closes a letter or question here."""
        if self.is_declined(case) and self.lacks_key(case.envelope.subject, Category.GENERAL):
            raise Denied(
                "the patient has ended this clinic's access", hint="ask the patient for access"
            )

    async def allowed(self, case: Entry, results: Iterable[Result]) -> list[Result]:
        """Those of a case's entries that a patient's no leaves open, by their categories."""
        if not self.is_declined(case):
            return list(results)
        by_size, patient = self._node.desk.by_size, case.envelope.subject
        kept = [(e, await by_size(len(e.resource), category_in, e.resource)) for e in results]
        return [each for each, category in kept if self.escapes_no(patient, each.id, category)]

    def escapes_no(self, patient: bytes, entry: bytes, category: Category) -> bool:
        """Whether she has allowed an entry's category again, or it is an ordinary late answer."""
        if not self.lacks_key(patient, category):
            return True
        found = self._node.find(entry) if category not in RESTRICTED_CATEGORIES else None
        return found is not None and is_late_answer(self._node, found)

    def worth_opening(self, case: Entry, answers: Iterable[Entry]) -> list[Entry]:
        """A case's answers without those that a no closes, whatever their category."""
        if not self.is_declined(case) or self._node.opener.grants(case.envelope.subject):
            return list(answers)
        return [each for each in answers if is_late_answer(self._node, each)]

    def must_treat(self) -> None:
        """Raises ``Denied`` at a device that may not write of cases: before anything is written,
        and before leave to read is given that no case would end.
        """
        me = member(self._node.state(), self._node.key)
        if me is not None and CARE_ROLES.isdisjoint(me.roles):
            raise Denied(
                say(
                    "this computer is set up as {0}, and cannot record treatment",
                    " and ".join(me.roles),
                ),
                hint=(
                    "do it at a device of the hospital; if this is one, enrol it again as such: "
                    "`p2pmed network answer --role hospital`"
                ),
            )

    def own_parties(
        self, patient: bytes, *, secret: Category | None = None, is_alone: bool = False
    ) -> list[bytes]:
        """Keys that every case is wrapped to: this facility's (or device's), and the patient's.

        A case with a ``secret`` is for this device alone, unless its facility reads that category;
        with ``is_alone`` it is in any case.
        """
        if not patient_keys(self._node.state(), patient):
            raise NotFound("no such patient is known here", code="unknown-patient")
        opener, own = self._node.opener, lookups.own_key(self._node)
        shared = (each for each in opener.grants(patient) if each.row.grantee == public_key_id(own))
        is_shared = not secret or any(secret in opener.categories_of(patient, e) for e in shared)
        if is_alone or not is_shared:
            own = self._node.keys.box_public
        return [own, *filter(None, [exposed_keys(self._node.desk).patient_key(patient)])]

    async def decide(
        self, patient: bytes, text: T, phrase: str, records: Iterable[bytes] = ()
    ) -> DecidedEntry[T]:
        """Decide whether a clinical text, such as a referral letter, must be confidential.

        That depends on its ``phrase``, the patient's restricted diagnoses and its ``records``.
        """
        along = tuple(records)
        return await decide_entry_category(
            self._node,
            patient,
            text,
            typed=lambda _: hinted_restriction(phrase),
            given=lambda _: self.restriction_among(along),
            inherited=lambda: self._node.hooks.restriction_among(patient, along),
        )

    def restriction_among(self, records: Iterable[bytes]) -> Category | None:
        """Return the privacy category of the first restricted record among these, if any."""
        kept = (lookups.category_of(self._node, self._node.find(each)) for each in records)
        return next((each for each in kept if each in RESTRICTED_CATEGORIES), None)

    def withholds(self, answer: Entry, requester: bytes, secret: Category | None) -> bool:
        """Whether an answer names a ``secret`` that this colleague of the ``requester`` may not
        read.

        The key of an open case went to all the facility's devices before the answer was known.
        """
        patient = answer.envelope.subject
        return self.is_for_colleague(answer, requester) and self.lacks_key(patient, secret)

    def is_colleagues(self, case: Entry) -> bool:
        """Whether another device of this facility wrote the letter or question ``case``."""
        return case.author != self._node.key and clinic_of(self._node.desk).shares_place(
            case.author
        )

    def lacks_key(self, patient: bytes, secret: Category | None) -> bool:
        """Whether there is a ``secret``, and this device has no key of its category."""
        return secret is not None and not any(open_category_keys(self._node, patient, secret))

    def is_for_colleague(self, answer: Entry, requester: bytes) -> bool:
        """Whether another facility wrote ``answer`` for another device of this one."""
        desk = self._node.desk
        is_colleague = requester != self._node.key and clinic_of(desk).shares_place(requester)
        return is_colleague and not clinic_of(desk).shares_place(answer.author)

    def seal_text(
        self, decided: DecidedEntry[T], *, kind: str, key: CategoryKey, patient: bytes
    ) -> SealedDraft:
        """Encrypt a clinical letter, such as a referral, together with its privacy category."""
        text = categorised_contents(decided)
        raw = text if isinstance(text, bytes) else codec.encode(text)
        return self._seal(raw, kind=sealed_type(kind, decided), key=key, patient=patient)

    def seal_result(self, decided: Resource, *, key: CategoryKey, patient: bytes) -> SealedDraft:
        """Encrypt a FHIR resource that answers a referral, together with its privacy category."""
        return self._seal(with_category(decided), kind=decided.type, key=key, patient=patient)

    def _seal(self, content: bytes, *, kind: str, key: CategoryKey, patient: bytes) -> SealedDraft:
        return seal_body(
            content,
            kind=kind,
            key=key.for_writing,
            place=self._node.opener.place(patient),
            entropy=self._node.desk.entropy,
        )

    def open(self, entry: Entry, sealed: SealedContent, key: CategoryKey) -> OpenedBody:
        """A text of the case. Raises ``Denied``, ``DecodeError`` or ``Unavailable``."""
        must_be_whole(entry)
        place = self._node.opener.place(entry.envelope.subject, entry.author)
        parts = self._node.opener.parts(sealed.parts)
        return _for_role(open_body(sealed, key=key, place=place, parts=parts))

    async def decoded(
        self, entry: Entry, sealed: SealedContent, key: CategoryKey, kind: type[W]
    ) -> tuple[W, str]:
        """Decrypt and parse a text such as a referral letter; also return its content type.

        A long text is decoded in a thread.
        The caller checks the permission afterwards, since it may end meanwhile.
        """
        must_be_whole(entry)
        opened = _for_role(await self._node.opener.open_by(sealed, entry, body_key(sealed, key)))
        decode = partial(codec.decode, opened.resource, kind, limit=RECORD_BYTES_MAX)
        text = await self._node.desk.by_size(len(opened.resource), decode)
        must_be_whole(self._node.find(entry.id) or entry)
        return text, opened.type

    def entry(self, name: bytes, kind: type[Wire]) -> tuple[Entry, Wire]:
        """A transaction of ``kind`` by its id. Raises ``NotFound`` if it is not here.

        An urgent one is found before its log is here.
        """
        early = (each for each in self._node.urgent() if each.id == name)
        entry = self._node.find(name) or next(early, None)
        body = self._node.body(entry) if entry else None
        if entry is None or not isinstance(body, kind):
            raise NotFound("no such case is here")
        return entry, body


def category_in(raw: bytes) -> Category:
    """The privacy category of a FHIR resource that is encrypted under a case's key."""
    return carried_category(raw) or reread_resource(raw).category


def _for_role(text: OpenedBody) -> OpenedBody:
    """A case's key tells no category, so a role's limit goes by the one in the text's type."""
    if role_limit():
        require_role_for(
            [sealed_category(text.type, lambda: NARROWEST_CATEGORY) or Category.GENERAL]
        )
    return text


def refuse_closed(closed: bytes, until_ms: int, now_ms: int) -> None:
    """Raises ``Denied`` if leave by a case's key has ended."""
    if closed:
        raise Denied("the case is closed, and no longer gives access to the record")
    if until_ms and now_ms >= until_ms:
        raise Denied("the access that came with the case has ended", hint="ask for a new one")
