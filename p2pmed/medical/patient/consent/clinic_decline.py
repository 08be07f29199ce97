"""End a whole clinic's access to a patient in one act. This is ``node.consent.declining``."""

from __future__ import annotations

from datetime import timedelta
from typing import TYPE_CHECKING

from p2pmed.errors import INPUT_ERRORS, Conflict, Denied, Invalid, NotFound
from p2pmed.functions.calendars import DAY_ZERO, lived_date
from p2pmed.ledger.drafts import Draft
from p2pmed.medical.patient.consent.kept_contacts import keep_contact, sealed_decline
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.ended_access import (
    ended_for_good,
    has_said_no,
    is_for_other_side,
    last_access_decline,
)
from p2pmed.medical.record.access.lookups import ending_refs
from p2pmed.medical.record.access.recall_contacts import declined_called, drop_contact
from p2pmed.medical.record.cards import cards_of
from p2pmed.medical.record.consent import AccessRevoke, Grant, patient_grants
from p2pmed.medical.record.declines import DECLINE, declined_patients
from p2pmed.medical.record.key_authority import is_grantee, is_managing, own_grants
from p2pmed.medical.record.keys.keyring import WrappedKeys
from p2pmed.medical.record.links import linked_pseudonyms
from p2pmed.medical.record.names.name_spelling import name_words
from p2pmed.medical.record.patients import patient_row
from p2pmed.mesh.membership import member
from p2pmed.mesh.successors import acts_as_device

if TYPE_CHECKING:
    from p2pmed.functions.receipts import Receipt
    from p2pmed.medical.patient.consent.context import ConsentContext
    from p2pmed.medical.record.access.patient_keys import UnlockedKeys


class Declining:
    """Writes a patient's ``access.decline``, and revokes the grants that it ends."""

    def __init__(self, node: ConsentContext) -> None:
        self._node = node

    def clinics_grants(self, patient: bytes) -> list[Grant]:
        """A patient's grants to any key of this clinic, ended ones too."""
        clinic = clinic_of(self._node.desk)
        # One that was put out still reads by the clinic's grants, but may not end them.
        own = {*self._node.sessions._boxes(), *(() if clinic.is_apart else clinic.key_ids())}
        return [
            each for each in patient_grants(self._node.state(), patient) if each.row.grantee in own
        ]

    async def decline(self, patient: bytes, *, keeps_contact: bool) -> Receipt:
        """End all of the clinic's grants in one commit; the receipt of its last entry."""
        node = self._node
        held = [each for each in self.clinics_grants(patient) if not each.row.revoked]
        if not held and not self._reads(patient):
            return await self._repeated(patient, keeps_contact=keeps_contact)
        drafts = []
        if node.desk.knows(DECLINE, 1):
            await node.arrivals.note()  # an answer that comes from now on is a late one
            body = await sealed_decline(node, patient, keeps_contact=keeps_contact)
            drafts.append(Draft(body=body, subject=patient, refs=node.consent.refs(patient)))
        # Under earlier rules, and for a contact too long for an entry, only this laptop has it.
        await (keep_contact if keeps_contact else drop_contact)(node, patient)
        if not (drafts := [*drafts, *self._revocations(patient, held)]):
            raise Denied(
                "this computer is not allowed to end this access", hint="use the patient's card"
            )
        return (await node.submit_drafts(drafts))[-1]

    def _reads(self, patient: bytes) -> bool:
        """Whether this clinic reads a person by any grant, or by a referral to it.

        Of one that has ended, it still reads the results that it wrote.
        """
        opener = self._node.opener
        names = linked_pseudonyms(self._node.state(), patient)
        return any(map(opener.grants, names)) or any(
            map(opener.lent_records.was_referred_here, names)
        )

    def birth_date(self, text: str | None) -> str:
        """A typed birth date as a FHIR date, read as a registration reads it; empty for none."""
        days = self._node.desk.days
        today = DAY_ZERO + timedelta(days=days.this_day())
        try:
            return lived_date(text, days.calendar, today, "birth date") if text else ""
        except INPUT_ERRORS as error:
            error.field = error.field or "birth_date"
            raise

    def key_without_card(self, patient: bytes) -> UnlockedKeys:
        """Her own key, with which staff record her word. Raises ``Denied``."""
        try:
            return self._node.hooks.alone(patient)
        except Denied:
            if not cards_of(self._node.state(), patient):
                raise Denied(
                    "this computer cannot record her consent",
                    hint="use the computer that registered her",
                ) from None
            raise Denied(
                "this patient has a card, and only her card can give access again",
                hint="scan her card; if it is lost, replace it first",
            ) from None

    def returning(self, patient: bytes | None, name: str, birth_date: str) -> bytes:
        """A patient who has said no, by her pseudonym or by what was kept for recalls."""
        if patient is None:
            if not (name_words(name) and birth_date):
                raise Invalid(
                    "which patient is it?", hint="scan her card, or enter her name and birth date"
                )
            if len(found := declined_called(self._node, name, birth_date)) != 1:
                raise NotFound(
                    "no patient who withdrew consent here has that name and birth "
                    "date, or several have",
                    hint="give her whole name, or her number",
                )
            [patient] = found
        if not has_said_no(self._node.desk, patient):
            is_unknown = patient_row(self._node.state(), patient) is None
            raise (NotFound if is_unknown else Conflict)(
                "this patient has not withdrawn consent here"
            )
        return patient

    async def _repeated(self, patient: bytes, *, keeps_contact: bool) -> Receipt:
        """Programs have ended a clinic's grants one by one, and the first call now ends all."""
        node = self._node
        ended = {each.row.entry for each in self.clinics_grants(patient)}
        earlier = (e for e in node.desk.about(patient) if e.kind == "access.revoke")
        names = [each.id for each in earlier if not ended.isdisjoint(each.envelope.refs)]
        if not names:
            error = NotFound if patient_row(node.state(), patient) is None else Denied
            raise error("this computer has no access to that patient")
        if not keeps_contact:  # she may ask for that later
            await drop_contact(node, patient)
            if last_access_decline(node.desk, patient):
                body = await sealed_decline(node, patient, keeps_contact=False)
                refs = node.consent.refs(patient)
                await node.submit_drafts([Draft(body=body, subject=patient, refs=refs)])
        return node.receipt(names[-1])

    async def finish(self) -> None:
        """Revoke this device's grants that a decline has ended, and its author could not revoke."""
        node = self._node
        for patient in declined_patients(node.state()):
            left = [each for each in ended_for_good(node.desk, patient) if not each.row.revoked]
            left = [each for each in left if not is_for_other_side(node.desk, each)]
            ours = self.clinics_grants(patient) if left else []
            if due := [each for each in left if each in ours and self._is_concerned(each)]:
                await node.submit_drafts(
                    [self._revocation(patient, e, e.row.epoch + 1) for e in due]
                )
                await node.catch_up()

    def _revocations(self, patient: bytes, held: list[Grant]) -> list[Draft]:
        """The first one gives the other readers new keys, if this device may do that."""
        epoch, wraps = max((each.row.epoch for each in held), default=0), tuple[WrappedKeys, ...]()
        if self._may_rotate(patient):
            ended = frozenset(each.id for each in held)
            try:
                epoch, wraps = self._node.consent.new_epoch(patient, ended=ended, above=epoch)
            except Denied, NotFound:  # a policy keeps the key for that on another laptop
                epoch += 1
        else:
            held, epoch = list(filter(self._is_concerned, held)), epoch + 1
        # The right to end a colleague's grant goes with this device's own, so those come last.
        held = sorted(held, key=self._is_concerned)
        return [
            self._revocation(patient, e, epoch, () if at else wraps) for at, e in enumerate(held)
        ]

    def _revocation(
        self, patient: bytes, grant: Grant, epoch: int, wraps: tuple[WrappedKeys, ...] = ()
    ) -> Draft:
        consent = self._node.consent
        body = AccessRevoke(grant=grant.id, epoch=epoch, wraps=wraps, proof=b"")
        refs = ending_refs(self._node, patient, grant.row.entry, *consent.standing(patient))
        return Draft(body=consent.by_patient(body, "revoke", patient), subject=patient, refs=refs)

    def _may_rotate(self, patient: bytes) -> bool:
        node, state = self._node, self._node.state()
        me = member(state, node.key)
        rows = own_grants(state, patient, me) if me else []
        is_manager = any(not row.revoked and is_managing(state, patient, row) for row in rows)
        return is_manager or bool(node.opener.hand(patient) or node.consent.own_place.hand(patient))

    def _is_concerned(self, grant: Grant) -> bool:
        """Whether the rules let this device end a grant without managing the patient's consent."""
        node, state = self._node, self._node.state()
        if (me := member(state, node.key)) is None or me.revoked:
            return False
        return is_grantee(state, me, grant.row) or acts_as_device(state, node.key, grant.row.author)
